//! Compiled functions: register-based bytecode, and debug information for the lines and variable names in error
//! messages.

use super::table::NONE;
use super::value::Value;
use std::cell::Cell;
use std::rc::Rc;

/// An opcode. `R` is a register, `K` a constant, and `RK` either one: operands from [`CONSTANT`] up are constants.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(crate) enum Op {
    /// `R[a] = R[b]`
    Move,
    /// `R[a] = K[c]`
    Constant,
    /// `R[a] = (b == 1)`, then skips the next instruction if `c` is set.
    Boolean,
    /// `R[a]..=R[b] = nil`
    Nil,
    /// `R[a] = upvalue b`
    GetUpvalue,
    /// `R[a] = environment[K[c]]`
    GetGlobal,
    /// `R[a] = R[b][RK[c]]`
    GetTable,
    /// `R[a] = R[b][K[c]]`, where `K[c]` is a short string.
    GetField,
    /// `environment[K[c]] = R[a]`
    SetGlobal,
    /// `upvalue b = R[a]`
    SetUpvalue,
    /// `R[a][RK[b]] = RK[c]`
    SetTable,
    /// `R[a] = {}` with capacity for `b` items and `c` fields, both encoded by [`pack_size`].
    NewTable,
    /// `R[a + 1] = R[b]; R[a] = R[b][RK[c]]`
    Method,
    /// `R[a] = RK[b] + RK[c]`. The next five opcodes have the same operands.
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
    /// `pc += c`
    Jump,
    /// Skips the next instruction unless `(RK[b] == RK[c]) == a`. `Less` and `LessEqual` have the same operands.
    Equal,
    Less,
    LessEqual,
    /// Skips the next instruction unless the truthiness of `R[a]` equals `c`.
    Test,
    /// Like `Test` for `R[b]`, and sets `R[a] = R[b]` if it does not skip.
    TestSet,
    /// `R[a].. = R[a](R[a + 1]..)` with `b - 1` arguments and `c - 1` results. An operand of 0 means a variable number.
    Call,
    /// `return R[a](…)`
    TailCall,
    /// `return R[a]..` with `b - 1` values, or all values if `b` is 0.
    Return,
    /// One iteration of a numeric `for` loop, whose state is in `R[a]..=R[a + 3]`.
    ForLoop,
    /// Prepares a numeric `for` loop and jumps to its `ForLoop`.
    ForPrepare,
    /// One iteration of a generic `for` loop: `R[a + 3].. = R[a](R[a + 1], R[a + 2])` with `c` results.
    ForEach,
    /// `R[a][(c - 1) * 50 + i] = R[a + i]` for `b` values, or all values if `b` is 0.
    SetList,
    /// Closes the upvalues of `R[a]` and higher registers.
    Close,
    /// `R[a]` = a closure of prototype `c`. Its `b` captures follow as `Move` and `GetUpvalue` pseudo-instructions.
    Closure,
    /// `R[a].. = ...` with `b - 1` values, or all values if `b` is 0.
    Vararg,
}

/// The lowest `RK` operand that refers to a constant.
pub(crate) const CONSTANT: u16 = 256;

/// The maximum number of values per `SetList` in a table constructor.
pub(crate) const LIST_CHUNK: u32 = 50;

/// An instruction.
#[derive(Clone, Copy)]
pub(crate) struct Code {
    pub op: Op,
    pub a: u8,
    pub b: u16,
    pub c: i32,
}

/// Encodes a size in eight bits, rounding up: an exponent and a three-bit mantissa, as in Lua's `luaO_int2fb`. The
/// rounding determines the initial sizes of tables.
pub(crate) fn pack_size(mut size: u32) -> u32 {
    let mut exponent = 0;
    while size >= 16 {
        size = size.div_ceil(2);
        exponent += 1;
    }
    if size < 8 { size } else { (exponent + 1) << 3 | (size - 8) }
}

/// The inverse of [`pack_size`].
pub(crate) fn unpack_size(packed: u32) -> usize {
    let exponent = packed >> 3 & 31;
    if exponent == 0 { packed as usize } else { ((packed as usize & 7) + 8) << (exponent - 1) }
}

/// A local variable's name and the range of instructions in which it is in scope.
pub(crate) struct Local {
    pub name: Value,
    pub start: u32,
    pub end: u32,
}

/// A function prototype: the compiled code that closures share.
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
    /// Whether this vararg function needs the Lua 5.0 style `arg` table.
    pub needs_arg: bool,
    /// How many registers it uses.
    pub registers: u8,
    /// The shortened chunk name for error messages.
    pub chunk: Rc<[u8]>,
    /// The full chunk name.
    pub source: Rc<[u8]>,
    /// The number of the last collection that marked its constants.
    pub marked: Cell<u32>,
    /// The number of the last compaction pass that visited it.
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

/// A Lua function: a prototype and its upvalues.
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

/// Allocates the empty prototype that all machines share. Compaction cannot move it, so it should exist before the heap
/// fills.
pub fn preallocate() {
    drop(Closure::default());
}

/// A captured variable. It is open (in a thread's stack) while the variable is in scope, and closed (in `value`)
/// afterwards.
#[derive(Clone, Copy)]
pub(crate) struct Upvalue {
    pub value: Value,
    /// The index in the stack of `thread`, or [`NONE`] once the upvalue is closed.
    pub slot: u32,
    pub thread: u32,
}

impl Default for Upvalue {
    fn default() -> Self {
        Upvalue { value: Value::NIL, slot: NONE, thread: NONE }
    }
}
