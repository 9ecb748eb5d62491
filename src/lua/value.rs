//! Lua values, NaN-boxed into eight bytes. A number is stored as its `f64` bits. Every other value is a NaN that
//! arithmetic never produces: a tag in the top 16 bits, 16 bits of a short string's hash, and the object's arena index.
//!
//! Arithmetic on both targets produces only NaNs with an empty payload, so only numbers from outside need to be checked
//! ([`Value::number`]). A value holds an index and not a pointer, so any bit pattern is memory-safe.

/// A Lua value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Value(u64);

/// The lowest bit pattern that is not a number.
const FIRST_TAGGED: u64 = 0xFFF9 << 48;

const SHORT: u64 = 0xFFFA;
const LONG: u64 = 0xFFFB;
const TABLE: u64 = 0xFFFC;
const CLOSURE: u64 = 0xFFFD;
const NATIVE: u64 = 0xFFFE;
const OTHER: u64 = 0xFFFF;

/// Subtypes of `OTHER`, distinguished by the bits in which a short string stores its hash.
const THREAD: u64 = OTHER << 16;
const PROXY: u64 = OTHER << 16 | 1;
const POINTER: u64 = OTHER << 16 | 2;

/// The Lua type of a value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// `nil`
    Nil,
    /// `true` or `false`
    Boolean,
    /// A double.
    Number,
    /// A byte string.
    String,
    /// A table.
    Table,
    /// A Lua or native function.
    Function,
    /// A coroutine.
    Thread,
    /// A result of `newproxy`, or `cjson.null`.
    Userdata,
}

impl Kind {
    /// The name that Lua's `type` returns.
    pub fn name(self) -> &'static [u8] {
        match self {
            Kind::Nil => b"nil",
            Kind::Boolean => b"boolean",
            Kind::Number => b"number",
            Kind::String => b"string",
            Kind::Table => b"table",
            Kind::Function => b"function",
            Kind::Thread => b"thread",
            Kind::Userdata => b"userdata",
        }
    }
}

impl Value {
    /// `nil`
    pub const NIL: Value = Value(FIRST_TAGGED);
    /// `false`
    pub const FALSE: Value = Value(FIRST_TAGGED | 1);
    /// `true`
    pub const TRUE: Value = Value(FIRST_TAGGED | 2);
    /// Replaces a table key that was garbage collected. No value that a script can hold equals it.
    pub(crate) const DEAD: Value = Value(FIRST_TAGGED | 3);
    /// A null pointer, which represents `cjson.null`.
    pub const NULL: Value = Value(POINTER << 32);

    /// Wraps any `f64`. NaNs are normalized so that they cannot be mistaken for tagged values.
    pub fn number(number: f64) -> Value {
        if number.is_nan() { Value(f64::NAN.to_bits()) } else { Value(number.to_bits()) }
    }

    /// Wraps the result of arithmetic, which needs no NaN normalization.
    #[inline(always)]
    pub(crate) fn calculated(number: f64) -> Value {
        Value(number.to_bits())
    }

    /// `true` or `false`
    #[inline(always)]
    pub fn boolean(yes: bool) -> Value {
        Value(FIRST_TAGGED | (1 + yes as u64))
    }

    #[inline(always)]
    pub(crate) fn short(place: u32, hash: u32) -> Value {
        Value(SHORT << 48 | (hash as u64 & 0xFFFF) << 32 | place as u64)
    }

    #[inline(always)]
    pub(crate) fn long(place: u32) -> Value {
        Value(LONG << 48 | place as u64)
    }

    #[inline(always)]
    pub(crate) fn table(place: u32) -> Value {
        Value(TABLE << 48 | place as u64)
    }

    #[inline(always)]
    pub(crate) fn closure(place: u32) -> Value {
        Value(CLOSURE << 48 | place as u64)
    }

    #[inline(always)]
    pub(crate) fn native(place: u32) -> Value {
        Value(NATIVE << 48 | place as u64)
    }

    pub(crate) fn thread(place: u32) -> Value {
        Value(THREAD << 32 | place as u64)
    }

    pub(crate) fn proxy(place: u32) -> Value {
        Value(PROXY << 32 | place as u64)
    }

    /// The object's index in the arena for its type.
    #[inline(always)]
    pub(crate) fn place(self) -> u32 {
        self.0 as u32
    }

    /// The lowest 16 bits of a short string's hash.
    #[inline(always)]
    pub(crate) fn hash16(self) -> u32 {
        (self.0 >> 32) as u32 & 0xFFFF
    }

    pub(crate) fn bits(self) -> u64 {
        self.0
    }

    #[inline(always)]
    fn tag(self) -> u64 {
        self.0 >> 48
    }

    /// Whether it is a number.
    #[inline(always)]
    pub fn is_number(self) -> bool {
        self.0 < FIRST_TAGGED
    }

    /// The number, or `None` for other types.
    #[inline(always)]
    pub fn as_number(self) -> Option<f64> {
        self.is_number().then(|| f64::from_bits(self.0))
    }

    /// Reinterprets the bits as a number without checking the type. Other types yield a NaN.
    #[inline(always)]
    pub(crate) fn raw_number(self) -> f64 {
        f64::from_bits(self.0)
    }

    /// Whether it is `nil`.
    #[inline(always)]
    pub fn is_nil(self) -> bool {
        self.0 == FIRST_TAGGED
    }

    /// Whether it is truthy: neither `nil` nor `false`.
    #[inline(always)]
    pub fn is_true(self) -> bool {
        self.0.wrapping_sub(FIRST_TAGGED) > 1
    }

    /// Whether it is a string.
    #[inline(always)]
    pub fn is_string(self) -> bool {
        self.tag() & !1 == SHORT
    }

    #[inline(always)]
    pub(crate) fn is_short(self) -> bool {
        self.tag() == SHORT
    }

    #[inline(always)]
    pub(crate) fn is_long(self) -> bool {
        self.tag() == LONG
    }

    /// Whether it is a table.
    #[inline(always)]
    pub fn is_table(self) -> bool {
        self.tag() == TABLE
    }

    /// Whether it is a function.
    pub fn is_function(self) -> bool {
        self.tag() & !3 == CLOSURE & !3 && matches!(self.tag(), CLOSURE | NATIVE)
    }

    #[inline(always)]
    pub(crate) fn is_closure(self) -> bool {
        self.tag() == CLOSURE
    }

    #[inline(always)]
    pub(crate) fn is_native(self) -> bool {
        self.tag() == NATIVE
    }

    pub(crate) fn is_thread(self) -> bool {
        self.0 >> 32 == THREAD
    }

    pub(crate) fn is_proxy(self) -> bool {
        self.0 >> 32 == PROXY
    }

    /// The value's Lua type.
    pub fn kind(self) -> Kind {
        if self.is_number() {
            return Kind::Number;
        }
        match self.tag() {
            SHORT | LONG => Kind::String,
            TABLE => Kind::Table,
            CLOSURE | NATIVE => Kind::Function,
            OTHER if self.is_thread() => Kind::Thread,
            OTHER => Kind::Userdata,
            _ if self.is_nil() => Kind::Nil,
            _ => Kind::Boolean,
        }
    }
}
