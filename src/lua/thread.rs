//! A thread of Lua: the main program or a coroutine. All of its state is here, none of it on the host's stack.

use super::libraries::Task;
use super::table::NONE;
use super::value::Value;

/// How a function came to run, and so who goes on with its results.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Entry {
    /// By a call in the function below.
    Call,
    /// For an operator of the function below: a metamethod, an iterator.
    Operation,
    /// The same, when the result is to be negated: `a <= b` by `not (b < a)`.
    Negated,
    /// By the native below, which goes on with the results.
    Task,
    /// It is the first of its thread.
    Start,
}

impl Entry {
    /// Whether 5.1 calls itself for it: such calls are limited, and no `yield` passes them.
    #[inline]
    pub fn is_nested(self) -> bool {
        matches!(self, Entry::Operation | Entry::Negated | Entry::Task)
    }
}

/// A function that was called and has not returned.
#[derive(Clone, Copy)]
pub(crate) struct Frame {
    /// The closure's place, or [`NONE`] for a native that waits.
    pub closure: u32,
    /// Where the function stands in the stack; its results go there.
    pub function: u32,
    /// Its first register; for a native the first place that is free.
    pub base: u32,
    pub pc: u32,
    /// How many results are wanted; -1 for all.
    pub want: i32,
    /// Calls that this one took the place of.
    pub tail_calls: u32,
    pub entry: Entry,
}

impl Frame {
    #[inline(always)]
    pub fn is_native(&self) -> bool {
        self.closure == NONE
    }
}

/// What a thread is doing.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Status {
    /// It waits to be resumed, for the first time or behind a `yield`.
    Suspended,
    Running,
    /// It has resumed another one.
    Normal,
    #[default]
    Dead,
}

/// Room for functions in each other at first: 5.1 doubles it, up to the first power of two that is too much.
const FRAMES: u32 = 16_384;

/// A thread; see the module.
pub(crate) struct Thread {
    pub stack: Vec<Value>,
    pub frames: Vec<Frame>,
    /// What each native among the frames is doing.
    pub tasks: Vec<Task>,
    /// Upvalues that are still in the stack, lowest first.
    pub open: Vec<u32>,
    /// Where an open row of values ends.
    pub top: u32,
    pub status: Status,
    /// Who resumed it.
    pub resumer: u32,
    /// Calls of 5.1 to itself, those of its resumers included, and how many there were at its start.
    pub depth: u32,
    pub start_depth: u32,
    /// How many functions may be in each other: more once that was an error, as 5.1 has it.
    pub capacity: u32,
    /// The table of its globals.
    pub environment: u32,
}

impl Thread {
    /// Empties a main thread that has returned, and keeps its allocations for the next program.
    pub fn reset(&mut self) {
        debug_assert!(self.tasks.is_empty());
        self.stack.clear();
        (self.top, self.status, self.capacity) = (0, Status::Dead, FRAMES);
    }

    /// Bytes that the thread has allocated.
    pub fn size(&self) -> usize {
        self.stack.len() * size_of::<Value>()
            + self.frames.capacity() * size_of::<Frame>()
            + self.open.capacity() * size_of::<u32>()
            + self.tasks.capacity() * size_of::<Task>()
            + self.tasks.iter().map(Task::size).sum::<usize>()
    }
}

impl Default for Thread {
    fn default() -> Self {
        Thread {
            stack: Vec::new(),
            frames: Vec::new(),
            tasks: Vec::new(),
            open: Vec::new(),
            top: 0,
            status: Status::Dead,
            resumer: NONE,
            depth: 0,
            start_depth: 0,
            capacity: FRAMES,
            environment: 0,
        }
    }
}

impl crate::memory::Relocate for Thread {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        mover.vector(&mut self.stack);
        mover.vector(&mut self.frames);
        mover.vector(&mut self.tasks);
        mover.vector(&mut self.open);
    }
}
