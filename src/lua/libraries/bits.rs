//! The `bit` library: 32-bit operations, compatible with Lua BitOp.

use crate::lua::call::{Arguments, Next};
use crate::lua::heap::Fault;
use crate::lua::machine::Machine;
use crate::lua::value::Value;

type Result = std::result::Result<Next, Fault>;

pub(super) fn open(machine: &mut Machine) -> std::result::Result<(), Fault> {
    machine.library(
        b"bit",
        &[
            (b"tobit", |machine, arguments| unary(machine, arguments, |a| a)),
            (b"bnot", |machine, arguments| unary(machine, arguments, |a| !a)),
            (b"band", |machine, arguments| fold(machine, arguments, |a, b| a & b)),
            (b"bor", |machine, arguments| fold(machine, arguments, |a, b| a | b)),
            (b"bxor", |machine, arguments| fold(machine, arguments, |a, b| a ^ b)),
            (b"lshift", |machine, arguments| shift(machine, arguments, u32::wrapping_shl)),
            (b"rshift", |machine, arguments| shift(machine, arguments, u32::wrapping_shr)),
            (b"arshift", |machine, arguments| shift(machine, arguments, |a, by| (a as i32).wrapping_shr(by) as u32)),
            (b"rol", |machine, arguments| shift(machine, arguments, u32::rotate_left)),
            (b"ror", |machine, arguments| shift(machine, arguments, u32::rotate_right)),
            (b"bswap", |machine, arguments| unary(machine, arguments, u32::swap_bytes)),
            (b"tohex", tohex),
        ],
    )?;
    Ok(())
}

/// Rounds an argument to an integer and returns its low 32 bits. Adding 1.5 × 2^52 moves them to the low end of the
/// mantissa.
fn bits(machine: &mut Machine, arguments: Arguments, at: u32) -> std::result::Result<u32, Fault> {
    let number = machine.number_argument(arguments, at)?;
    Ok((number + 6_755_399_441_055_744.0).to_bits() as u32)
}

fn return_value(machine: &mut Machine, arguments: Arguments, bits: u32) -> Result {
    machine.return_value(arguments, Value::calculated(bits as i32 as f64))
}

fn unary(machine: &mut Machine, arguments: Arguments, calculate: fn(u32) -> u32) -> Result {
    let bits = bits(machine, arguments, 1)?;
    return_value(machine, arguments, calculate(bits))
}

fn fold(machine: &mut Machine, arguments: Arguments, calculate: fn(u32, u32) -> u32) -> Result {
    let mut result = bits(machine, arguments, 1)?;
    for at in (2..=arguments.count).rev() {
        result = calculate(result, bits(machine, arguments, at)?);
    }
    return_value(machine, arguments, result)
}

fn shift(machine: &mut Machine, arguments: Arguments, calculate: fn(u32, u32) -> u32) -> Result {
    let (value, by) = (bits(machine, arguments, 1)?, bits(machine, arguments, 2)?);
    return_value(machine, arguments, calculate(value, by & 31))
}

fn tohex(machine: &mut Machine, arguments: Arguments) -> Result {
    let value = bits(machine, arguments, 1)?;
    let count = if arguments.count < 2 { 8 } else { bits(machine, arguments, 2)? as i32 };
    let digits = if count < 0 { b"0123456789ABCDEF" } else { b"0123456789abcdef" };
    let count = count.unsigned_abs().min(8);
    let text = (0..count).rev().map(|at| digits[(value >> (4 * at) & 15) as usize]).collect();
    machine.return_string(arguments, text)
}
