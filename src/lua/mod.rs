//! A Lua 5.1 interpreter with the libraries of Redis scripts. It has no access to the keyspace.
//!
//! Nothing here recurses on the native stack: nesting uses explicit stacks on the heap. A run returns to the host when
//! its step budget is used up or the program calls a host function, and the next [`Machine::run`] resumes it. Running
//! out of memory ends the program. The program cannot catch any of these with `pcall`.
//!
//! ```
//! use cachelet::lua::{Machine, Outcome};
//!
//! let mut machine = Machine::new(16 << 20);
//! let double = machine.host_function(7);
//! let globals = machine.globals();
//! machine.set_field(globals, b"double", double);
//! let program = machine.load(b"return double(20) + 2", b"@user_script").unwrap();
//! machine.start(program, &[]);
//! assert!(matches!(machine.run(1000), Outcome::Call(7)));
//! let number = machine.arguments()[0].as_number().unwrap();
//! machine.answer(&[cachelet::lua::Value::number(number * 2.0)]);
//! assert!(matches!(machine.run(1000), Outcome::Done));
//! assert_eq!(machine.results()[0].as_number(), Some(42.0));
//! ```
//!
//! From the bottom up: [`value`] and [`table`] define the data types, [`heap`] stores objects and [`collect`] frees
//! them. [`compiler`] turns source text into [`function`]s. [`execute`] is the interpreter loop, [`operations`] holds
//! its slow paths, and [`call`] handles calls, errors and coroutines. [`libraries`] is the standard library, and
//! [`machine`] is the public interface.
//!
//! A *native* is a function implemented in Rust, the equivalent of a C function in the reference implementation. The
//! *host* is the code that embeds the machine.

mod arena;
mod budget;
mod call;
mod clock;
mod collect;
mod compiler;
mod execute;
mod function;
mod heap;
mod libraries;
mod machine;
mod names;
mod number;
mod operations;
mod relocation;
mod spare;
mod table;
mod thread;
mod value;

pub use budget::excerpt;
pub use function::preallocate;
pub use machine::{Failure, Machine, Outcome, Pin};
pub use value::{Kind, Value};

#[cfg(test)]
mod tests;
