//! A Lua thread: the main program or a coroutine. It holds all of its call state, so it can be suspended at any time.

use super::libraries::Task;
use super::table::NONE;
use super::value::Value;

/// How a function was called, which determines where its results go.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Entry {
    /// By a call instruction in the frame below.
    Call,
    /// As a metamethod or iterator for an instruction in the frame below.
    Operation,
    /// Like `Operation`, but the result is negated: `a <= b` evaluated as `not (b < a)`.
    Negated,
    /// By the native in the frame below, whose task continues with the results.
    Task,
    /// As the first function of its thread.
    Start,
}

impl Entry {
    /// Whether this is a nested C call in Lua 5.1. The depth of such calls is limited, and `yield` cannot cross them.
    #[inline]
    pub fn is_nested(self) -> bool {
        matches!(self, Entry::Operation | Entry::Negated | Entry::Task)
    }
}

/// A call frame.
#[derive(Clone, Copy)]
pub(crate) struct Frame {
    /// The closure's index, or [`NONE`] for a suspended native.
    pub closure: u32,
    /// The stack index of the function, where its results are written.
    pub function: u32,
    /// The stack index of the first register. For a native, the first free slot.
    pub base: u32,
    pub pc: u32,
    /// The number of results that the caller expects, or -1 for all.
    pub want: i32,
    /// The number of frames that this one has replaced through tail calls.
    pub tail_calls: u32,
    pub entry: Entry,
}

impl Frame {
    #[inline(always)]
    pub fn is_native(&self) -> bool {
        self.closure == NONE
    }
}

/// A thread's state, as reported by `coroutine.status`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Status {
    /// It has not started yet, or has yielded.
    Suspended,
    Running,
    /// It has resumed another thread.
    Normal,
    #[default]
    Dead,
}

/// The initial limit on call depth. Lua 5.1 doubles its frame array, and overflows only when doubling this size exceeds
/// its limit of 20,000.
const INITIAL_FRAME_LIMIT: u32 = 16_384;

/// The stack, call frames and status of one thread.
pub(crate) struct Thread {
    pub stack: Vec<Value>,
    pub frames: Vec<Frame>,
    /// The continuation of each native frame in `frames`.
    pub tasks: Vec<Task>,
    /// Open upvalues, in ascending order of stack index.
    pub open: Vec<u32>,
    /// The end of a variable-length list of arguments or results on the stack.
    pub top: u32,
    pub status: Status,
    /// The thread that resumed this one, or [`NONE`].
    pub resumer: u32,
    /// The depth of nested C calls (see [`Entry::is_nested`]), including those of the resuming threads, and its value
    /// when this thread was resumed.
    pub depth: u32,
    pub start_depth: u32,
    /// The current limit on call depth. As in Lua 5.1, it doubles after a stack overflow so that error handlers can
    /// run.
    pub capacity: u32,
    /// The table of its globals.
    pub environment: u32,
}

impl Thread {
    /// Empties a main thread that has returned, and keeps its allocations for the next program.
    pub fn reset(&mut self) {
        debug_assert!(self.tasks.is_empty());
        self.stack.clear();
        (self.top, self.status, self.capacity) = (0, Status::Dead, INITIAL_FRAME_LIMIT);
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
            capacity: INITIAL_FRAME_LIMIT,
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
