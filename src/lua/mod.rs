//! Lua 5.1 as scripts of Redis have it, in a machine that knows no keys.
//!
//! Nothing in here recurses on the host's stack: what is nested stands in lists of its own. A running program is a value
//! that stops after a number of steps, at a call of the host's functions, or when its bytes are used up, and goes on at
//! the next [`Machine::run`]. No error of these kinds can be caught by the program.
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
//! From the bottom: [`value`] and [`table`] are what programs handle, [`heap`] has their bytes and [`collect`] frees
//! them; [`compiler`] makes [`function`]s of text; [`execute`] runs them, [`operations`] does for it what is rare,
//! [`call`] changes which function runs; [`libraries`] are what a program finds. [`machine`] is the door.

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
