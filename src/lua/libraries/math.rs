//! The `math` library and `os.clock`. `math.random` uses the drand48 generator as Redis does, so a seed yields the same
//! sequence on every platform.

use super::{Run, integer};
use crate::lua::call::{Arguments, Next};
use crate::lua::heap::Fault;
use crate::lua::machine::Machine;
use crate::lua::value::Value;

type Result = std::result::Result<Next, Fault>;

macro_rules! functions {
    ($($name:ident $calculate:expr;)*) => {
        $(fn $name(machine: &mut Machine, arguments: Arguments) -> Result {
            let number = machine.number_argument(arguments, 1)?;
            let calculate: fn(f64) -> f64 = $calculate;
            machine.return_value(arguments, Value::number(calculate(number)))
        })*
    };
}

functions! {
    abs f64::abs;
    acos f64::acos;
    asin f64::asin;
    atan f64::atan;
    ceil f64::ceil;
    cos f64::cos;
    cosh f64::cosh;
    deg |angle| angle / (std::f64::consts::PI / 180.0);
    exp f64::exp;
    floor f64::floor;
    log f64::ln;
    log10 f64::log10;
    rad |angle| angle * (std::f64::consts::PI / 180.0);
    sin f64::sin;
    sinh f64::sinh;
    sqrt f64::sqrt;
    tan f64::tan;
    tanh f64::tanh;
}

pub(super) fn open(machine: &mut Machine) -> std::result::Result<(), Fault> {
    // Registered in the same order as in Lua 5.1, because it affects the order of `pairs`.
    let functions: [(&[u8], Run); 28] = [
        (b"abs", abs),
        (b"acos", acos),
        (b"asin", asin),
        (b"atan2", atan2),
        (b"atan", atan),
        (b"ceil", ceil),
        (b"cosh", cosh),
        (b"cos", cos),
        (b"deg", deg),
        (b"exp", exp),
        (b"floor", floor),
        (b"fmod", fmod),
        (b"frexp", frexp),
        (b"ldexp", ldexp),
        (b"log10", log10),
        (b"log", log),
        (b"max", max),
        (b"min", min),
        (b"modf", modf),
        (b"pow", pow),
        (b"rad", rad),
        (b"random", random),
        (b"randomseed", randomseed),
        (b"sinh", sinh),
        (b"sin", sin),
        (b"sqrt", sqrt),
        (b"tanh", tanh),
        (b"tan", tan),
    ];
    let math = machine.library(b"math", &functions)?;
    let modulo = machine.field(math, b"fmod");
    let constants =
        [(&b"pi"[..], Value::number(std::f64::consts::PI)), (b"huge", Value::number(f64::INFINITY)), (b"mod", modulo)];
    for (name, value) in constants {
        let name = machine.heap.string(name)?;
        machine.heap.set(math, name, value)?;
    }
    machine.library(b"os", &[(b"clock", clock)])?;
    Ok(())
}

fn clock(machine: &mut Machine, arguments: Arguments) -> Result {
    let seconds = machine.read_clock();
    machine.return_value(arguments, Value::number(seconds))
}

/// Reads two number arguments. Like the compiled C code, it checks the second one first, which determines the error if
/// both are invalid.
fn two(machine: &mut Machine, arguments: Arguments) -> std::result::Result<(f64, f64), Fault> {
    let second = machine.number_argument(arguments, 2)?;
    Ok((machine.number_argument(arguments, 1)?, second))
}

fn atan2(machine: &mut Machine, arguments: Arguments) -> Result {
    let (y, x) = two(machine, arguments)?;
    machine.return_value(arguments, Value::number(y.atan2(x)))
}

fn fmod(machine: &mut Machine, arguments: Arguments) -> Result {
    let (a, b) = two(machine, arguments)?;
    machine.return_value(arguments, Value::number(a % b))
}

fn pow(machine: &mut Machine, arguments: Arguments) -> Result {
    let (a, b) = two(machine, arguments)?;
    machine.return_value(arguments, Value::number(crate::lua::number::power(a, b)))
}

/// Splits a number into a fraction with a magnitude in 0.5..1 and a binary exponent, like C's `frexp`.
pub(super) fn split(number: f64) -> (f64, i32) {
    if number == 0.0 || !number.is_finite() {
        return (number, 0);
    }
    let bits = number.to_bits();
    if bits >> 52 & 0x7FF == 0 {
        let (fraction, exponent) = split(number * (1u64 << 54) as f64);
        return (fraction, exponent - 54);
    }
    let exponent = (bits >> 52 & 0x7FF) as i32 - 1022;
    (f64::from_bits(bits & !(0x7FF << 52) | 1022 << 52), exponent)
}

fn frexp(machine: &mut Machine, arguments: Arguments) -> Result {
    let (fraction, exponent) = split(machine.number_argument(arguments, 1)?);
    machine.return_values(arguments, &[Value::number(fraction), Value::number(exponent as f64)])
}

/// `number` × 2^`exponent`, rounded once.
pub(super) fn scale(number: f64, exponent: i32) -> f64 {
    if number == 0.0 || !number.is_finite() {
        return number;
    }
    let (fraction, own) = split(number);
    let exponent = (own as i64 + exponent as i64).clamp(-3000, 3000) as i32;
    if exponent >= -1021 {
        // Scale in two steps, so that only the last one can overflow.
        let half = exponent / 2;
        fraction * 2f64.powi(half) * 2f64.powi(exponent - half)
    } else {
        fraction * 2f64.powi(-1021) * 2f64.powi((exponent + 1021).max(-1000))
    }
}

fn ldexp(machine: &mut Machine, arguments: Arguments) -> Result {
    let (number, exponent) = two(machine, arguments)?;
    let exponent = integer(exponent) as i32;
    machine.return_value(arguments, Value::number(scale(number, exponent)))
}

fn modf(machine: &mut Machine, arguments: Arguments) -> Result {
    let number = machine.number_argument(arguments, 1)?;
    let fraction = if number.is_infinite() { 0f64.copysign(number) } else { (number % 1.0).copysign(number) };
    machine.return_values(arguments, &[Value::number(number.trunc()), Value::number(fraction)])
}

fn extreme(machine: &mut Machine, arguments: Arguments, replaces: fn(f64, f64) -> bool) -> Result {
    let mut best = machine.number_argument(arguments, 1)?;
    for at in 2..=arguments.count {
        let number = machine.number_argument(arguments, at)?;
        if replaces(number, best) {
            best = number;
        }
    }
    machine.return_value(arguments, Value::number(best))
}

fn max(machine: &mut Machine, arguments: Arguments) -> Result {
    extreme(machine, arguments, |a, b| a > b)
}

fn min(machine: &mut Machine, arguments: Arguments) -> Result {
    extreme(machine, arguments, |a, b| a < b)
}

fn random(machine: &mut Machine, arguments: Arguments) -> Result {
    const GREATEST: u64 = i32::MAX as u64;
    machine.random = machine.random.wrapping_mul(0x5_DEEC_E66D).wrapping_add(0xB) & ((1 << 48) - 1);
    let part = (machine.random >> 17) % GREATEST;
    let part = part as f64 / GREATEST as f64;
    let number = match arguments.count {
        0 => part,
        1 => {
            let high = machine.integer_argument(arguments, 1)? as i32;
            if high < 1 {
                return machine.bad_argument(1, b"interval is empty");
            }
            (part * high as f64).floor() + 1.0
        }
        2 => {
            let low = machine.integer_argument(arguments, 1)? as i32;
            let high = machine.integer_argument(arguments, 2)? as i32;
            if low > high {
                return machine.bad_argument(2, b"interval is empty");
            }
            (part * high.wrapping_sub(low).wrapping_add(1) as f64).floor() + low as f64
        }
        _ => return machine.fail(b"wrong number of arguments"),
    };
    machine.return_value(arguments, Value::number(number))
}

fn randomseed(machine: &mut Machine, arguments: Arguments) -> Result {
    let seed = integer(machine.number_argument(arguments, 1)?) as i32;
    machine.seed(seed);
    Ok(Next::Values(0))
}
