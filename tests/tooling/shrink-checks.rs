//! The program that shrink-checks.test.mjs compiles. Each export uses data or code that a wrong reachability analysis would
//! erase. `black_box` keeps the compiler from replacing the references with their values.
#![no_std]

use core::cell::RefCell;
use core::ffi::CStr;
use core::fmt::{self, Write};
use core::hint::black_box;
use core::panic::{Location, PanicInfo};

#[link(wasm_import_module = "host")]
unsafe extern "C" {
    /// Passes bytes to the test.
    safe fn print(start: *const u8, length: usize);
}

struct Host;

impl Write for Host {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        print(text.as_ptr(), text.len());
        Ok(())
    }
}

#[panic_handler]
fn report(info: &PanicInfo) -> ! {
    let _ = write!(Host, "{info}");
    core::arch::wasm32::unreachable()
}

fn show(text: &str) {
    let _ = Host.write_str(text);
}

// Failed checks. The test expects an export that starts with `check_` to trap without a message.

static NUMBERS: [u32; 3] = [11, 22, 33];

#[unsafe(no_mangle)]
extern "C" fn check_index(at: usize) -> u32 {
    black_box(&NUMBERS[..])[at]
}

#[unsafe(no_mangle)]
extern "C" fn check_string_slice(at: usize) {
    show(&black_box("aéb")[at..]);
}

#[unsafe(no_mangle)]
extern "C" fn check_division(divisor: u32) -> u32 {
    100 / divisor
}

#[unsafe(no_mangle)]
extern "C" fn check_unwrap(at: usize) -> u32 {
    *NUMBERS.get(at).unwrap()
}

#[unsafe(no_mangle)]
extern "C" fn check_expect(at: usize) -> u32 {
    *NUMBERS.get(at).expect("a number")
}

#[unsafe(no_mangle)]
extern "C" fn check_borrow(at: usize) -> usize {
    let cell = RefCell::new(at);
    let _guard = (at > 1).then(|| black_box(&cell).borrow_mut());
    *black_box(&cell).borrow()
}

/// Its `Debug` implementation is reachable only through the vtable that a failed check passes on.
struct DeadError;

impl fmt::Debug for DeadError {
    fn fmt(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        formatter.write_str("dead text of a vtable")
    }
}

#[unsafe(no_mangle)]
extern "C" fn check_dead_message(at: usize) -> u32 {
    *NUMBERS.get(at).ok_or(DeadError).expect("dead message")
}

static SHARED: &str = "message of a check and of live code";

#[unsafe(no_mangle)]
extern "C" fn check_shared_message(at: usize) -> u32 {
    *NUMBERS.get(at).ok_or(DeadError).expect(SHARED)
}

#[unsafe(no_mangle)]
extern "C" fn shared_message() {
    show(SHARED);
}

/// The linker merges C strings, so that one can be the end of another.
static DEAD_WHOLE: &CStr = c"dead start, live end";
static LIVE_END: &CStr = c"live end";
static LIVE_WHOLE: &CStr = c"live start, dead end";
static DEAD_END: &CStr = c"dead end";

const fn as_str(text: &CStr) -> &str {
    match text.to_str() {
        Ok(text) => text,
        Err(_) => "",
    }
}

#[unsafe(no_mangle)]
extern "C" fn check_merged_strings(at: usize) -> u32 {
    NUMBERS.get(at / 2).ok_or(DeadError).expect(const { as_str(DEAD_WHOLE) })
        + NUMBERS.get(at).ok_or(DeadError).expect(const { as_str(DEAD_END) })
}

#[unsafe(no_mangle)]
extern "C" fn merged_strings() {
    show(const { as_str(LIVE_END) });
    show(const { as_str(LIVE_WHOLE) });
}

/// The failed check reports a location that its caller passes.
#[track_caller]
#[inline(never)]
fn tracked(at: usize) -> u32 {
    *NUMBERS.get(at).unwrap()
}

#[unsafe(no_mangle)]
extern "C" fn check_tracked(at: usize) -> u32 {
    tracked(at) + tracked(at / 2)
}

// Everything below must behave exactly as before.

#[unsafe(no_mangle)]
extern "C" fn explicit_panic(at: usize) {
    if at > 1 {
        panic!("panic with {at}");
    }
}

#[track_caller]
#[inline(never)]
fn show_caller() {
    let _ = write!(Host, "{}", Location::caller());
}

#[unsafe(no_mangle)]
extern "C" fn live_location() {
    show_caller();
}

struct Node {
    name: &'static str,
    next: &'static Node,
}

/// A cycle in which only the first node is named by code.
static FIRST: Node = Node { name: "first", next: &SECOND };
static SECOND: Node = Node { name: "second", next: &THIRD };
static THIRD: Node = Node { name: "third", next: &FIRST };

#[unsafe(no_mangle)]
extern "C" fn data_from_data(steps: usize) {
    let node = (0..steps).fold(black_box(&FIRST), |node, _| node.next);
    show(node.name);
}

static MIDDLE: [u8; 8] = *b"abcdefgh";
static PAST_END: [u8; 8] = *b"ijklmnop";
static BEFORE_START: [u8; 8] = *b"qrstuvwx";
static IN_DATA: [u8; 8] = *b"yz012345";
static END_OF_IN_DATA: &[u8] = IN_DATA.split_at(8).1;

/// Relocations with addends, whose addresses are not the start of the object that they keep alive.
#[unsafe(no_mangle)]
extern "C" fn addends() {
    print(black_box(MIDDLE[5..].as_ptr()).wrapping_sub(5), 8);
    print(black_box(PAST_END.as_ptr_range().end).wrapping_sub(8), 8);
    print(black_box(BEFORE_START.as_ptr().wrapping_sub(40)).wrapping_add(40), 8);
    print(black_box(&END_OF_IN_DATA).as_ptr().wrapping_sub(8), 8);
}

/// The table's address is the offset of a load, and not an `i32.const`.
#[unsafe(no_mangle)]
extern "C" fn lookup(at: usize) -> u8 {
    static TABLE: [u8; 4] = [7, 3, 9, 5];
    TABLE[at % 4]
}

trait Named {
    fn name(&self, unused: usize) -> &'static str;
}

impl Named for u8 {
    fn name(&self, _: usize) -> &'static str {
        "through a vtable"
    }
}

#[unsafe(no_mangle)]
extern "C" fn function_pointers(at: usize) {
    static CALLBACKS: [fn(usize); 2] = [|_| show("first slot"), |_| show("second slot")];
    black_box(&CALLBACKS)[at % 2](at);
    black_box::<fn(usize)>(|_| show("pointer in code"))(at);
    show(black_box::<&dyn Named>(&0u8).name(at));
}

static mut COUNTER: usize = 1000;
static mut ZEROED: usize = 0;

#[unsafe(no_mangle)]
extern "C" fn mutable_statics(step: usize) -> usize {
    // SAFETY: There is one thread, and no reference to these statics.
    unsafe {
        COUNTER += step;
        ZEROED += COUNTER;
        ZEROED
    }
}

/// No code uses this. The host finds it through an exported global.
#[unsafe(no_mangle)]
static EXPORTED: &[u8; 21] = b"read by the host only";

/// The linker generates the calls of constructors, and writes no relocations for them.
#[used]
#[unsafe(link_section = ".init_array")]
static CONSTRUCTOR: extern "C" fn() = {
    extern "C" fn construct() {
        // SAFETY: As above.
        unsafe { COUNTER += black_box(&NUMBERS)[0] as usize };
    }
    construct
};
