//! Compiled functions: instructions for a machine with registers, and what errors need to name a line and a variable.

use super::table::NONE;
use super::value::Value;
use std::cell::Cell;
use std::rc::Rc;

/// What an instruction does. `R` is a register, `K` a constant, `RK` one or the other: constants begin at [`CONSTANT`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(crate) enum Op {
    /// `R[a] = R[b]`
    Move,
    /// `R[a] = K[c]`
    Constant,
    /// `R[a] = b is 1; skips the next one if c is set`
    Boolean,
    /// `R[a]..=R[b] = nil`
    Nil,
    /// `R[a] = upvalue b`
    GetUpvalue,
    /// `R[a] = the environment's K[c]`
    GetGlobal,
    /// `R[a] = R[b][RK[c]]`
    GetTable,
    /// `R[a] = R[b][K[c]], K[c] being a short string`
    GetField,
    /// `The environment's K[c] = R[a]`
    SetGlobal,
    /// `Upvalue b = R[a]`
    SetUpvalue,
    /// `R[a][RK[b]] = RK[c]`
    SetTable,
    /// `R[a]` = a table with room for b and c values, packed as [`pack_size`] does
    NewTable,
    /// `R[a + 1] = R[b]; R[a] = R[b][RK[c]]`
    Method,
    /// `R[a] = RK[b] + RK[c], and so on`
    Add,
    Subtract,
    Multiply,
    Divide,
    Modulo,
    Power,
    /// `R[a] = -R[b]`
    Negate,
    /// `R[a] = not R[b]`
    Not,
    /// `R[a] = #R[b]`
    Length,
    /// `R[a] = R[b] .. … .. R[c]`
    Concat,
    /// Goes on c instructions further.
    Jump,
    /// `Skips the next one unless (RK[b] == RK[c]) is a, and so on`
    Equal,
    Less,
    LessEqual,
    /// `Skips the next one unless R[a] is as true as c`
    Test,
    /// `The same for R[b], which R[a] then gets`
    TestSet,
    /// `R[a].. = R[a](R[a + 1]..): b - 1 arguments and c - 1 results, or as many as there are where it is 0`
    Call,
    /// `return R[a](…)`
    TailCall,
    /// `return R[a]..: b - 1 values, or as many as there are`
    Return,
    /// `The numeric loop's step: R[a]..R[a + 3]`
    ForLoop,
    /// What precedes its first
    ForPrepare,
    /// `The general loop's step: R[a + 3].. = R[a](R[a + 1], R[a + 2]), c values`
    ForEach,
    /// `R[a][(c - 1) * 50 + i] = R[a + i] for b values, or as many as there are`
    SetList,
    /// `Closes upvalues from R[a] on`
    Close,
    /// `R[a]` = a closure of function c; b captures follow as `Move` and `GetUpvalue`
    Closure,
    /// `R[a].. = the additional arguments: b - 1, or as many as there are`
    Vararg,
}

/// The first operand that names a constant.
pub(crate) const CONSTANT: u16 = 256;

/// Values that one `SetList` stores.
pub(crate) const LIST_CHUNK: u32 = 50;

/// An instruction.
#[derive(Clone, Copy)]
pub(crate) struct Code {
    pub op: Op,
    pub a: u8,
    pub b: u16,
    pub c: i32,
}

/// A size in eight bits, rounded up: three bits of mantissa below an exponent. The sizes of tables follow from it.
pub(crate) fn pack_size(mut size: u32) -> u32 {
    let mut exponent = 0;
    while size >= 16 {
        size = size.div_ceil(2);
        exponent += 1;
    }
    if size < 8 {
        size
    } else {
        (exponent + 1) << 3 | (size - 8)
    }
}

/// The size that [`pack_size`] packed.
pub(crate) fn unpack_size(packed: u32) -> usize {
    let exponent = packed >> 3 & 31;
    if exponent == 0 {
        packed as usize
    } else {
        ((packed as usize & 7) + 8) << (exponent - 1)
    }
}

/// A local variable's name and the instructions at which it is there.
pub(crate) struct Local {
    pub name: Value,
    pub start: u32,
    pub end: u32,
}

/// A compiled function.
#[derive(Default)]
pub(crate) struct Proto {
    pub code: Vec<Code>,
    pub lines: Vec<u32>,
    pub constants: Vec<Value>,
    pub protos: Vec<Rc<Proto>>,
    pub locals: Vec<Local>,
    pub upvalues: Vec<Value>,
    pub parameters: u8,
    pub is_vararg: bool,
    /// Whether it wants the table `arg`, as old functions do.
    pub needs_arg: bool,
    /// How many registers it uses.
    pub registers: u8,
    /// How the chunk is named in errors.
    pub chunk: Rc<[u8]>,
    /// The chunk's whole name.
    pub source: Rc<[u8]>,
    /// The collection that marked its constants last.
    pub marked: Cell<u32>,
    /// The last pass of compaction that has visited it.
    pub relocated: Cell<u32>,
}

impl Proto {
    /// Allocated bytes, excluding nested functions and the chunk's names.
    pub fn size(&self) -> usize {
        size_of::<Proto>()
            + 2 * super::heap::OVERHEAD
            + self.code.capacity() * size_of::<Code>()
            + self.lines.capacity() * size_of::<u32>()
            + (self.constants.capacity() + self.upvalues.capacity()) * size_of::<Value>()
            + self.protos.capacity() * size_of::<Rc<Proto>>()
            + self.locals.capacity() * size_of::<Local>()
    }
}

/// A function with what it captured.
pub(crate) struct Closure {
    pub proto: Rc<Proto>,
    pub upvalues: Box<[u32]>,
    /// The table of its globals.
    pub environment: u32,
}

impl Default for Closure {
    /// Fills a free slot. The prototype is shared because freeing a closure must not allocate.
    fn default() -> Self {
        thread_local! {
            static EMPTY: Rc<Proto> = Rc::default();
        }
        Closure { proto: EMPTY.with(Rc::clone), upvalues: Box::default(), environment: 0 }
    }
}

/// Allocates what all machines share. Compaction cannot move it, so it should exist before the heap fills.
pub fn preallocate() {
    drop(Closure::default());
}

/// A variable that outlives its function, or a place in a stack until then.
#[derive(Clone, Copy)]
pub(crate) struct Upvalue {
    pub value: Value,
    /// The place in the stack of `thread`, or [`NONE`] once `value` has it.
    pub slot: u32,
    pub thread: u32,
}

impl Default for Upvalue {
    fn default() -> Self {
        Upvalue { value: Value::NIL, slot: NONE, thread: NONE }
    }
}
