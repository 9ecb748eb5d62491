//! The `struct` library: packs and unpacks numbers and strings with the C type sizes of a 64-bit machine.

use super::integer;
use crate::lua::call::{Arguments, Next};
use crate::lua::heap::Fault;
use crate::lua::machine::Machine;
use crate::lua::value::Value;

type Result<T> = std::result::Result<T, Fault>;

pub(super) fn open(machine: &mut Machine) -> Result<()> {
    machine.library(b"struct", &[(b"pack", pack), (b"unpack", unpack), (b"size", size)])?;
    Ok(())
}

/// The maximum size of an integer in bytes.
const MAX_INTEGER_SIZE: usize = 32;

/// A parser for format strings.
struct Format {
    text: Vec<u8>,
    at: usize,
    big: bool,
    align: usize,
}

impl Format {
    fn new(machine: &mut Machine, arguments: Arguments) -> Result<Format> {
        let text = machine.string_argument(arguments, 1)?;
        let text = machine.heap.copy(crate::bytes::c_text(machine.heap.strings.bytes(text)))?;
        Ok(Format { text, at: 0, big: false, align: 1 })
    }

    fn number(&mut self, machine: &mut Machine, default: usize) -> Result<usize> {
        let mut number = None;
        while let Some(&digit) = self.text.get(self.at).filter(|byte| byte.is_ascii_digit()) {
            let next = number.unwrap_or(0i32).checked_mul(10).and_then(|tens| tens.checked_add((digit - b'0') as i32));
            if next.is_none() {
                return machine.fail(b"integral size overflow");
            }
            number = next;
            self.at += 1;
        }
        Ok(number.map_or(default, |number| number as usize))
    }

    /// Returns the next option, its size, and the alignment padding before it.
    fn next(&mut self, machine: &mut Machine, position: usize) -> Result<Option<(u8, usize, usize)>> {
        let Some(&option) = self.text.get(self.at) else { return Ok(None) };
        self.at += 1;
        machine.heap.work(1)?;
        let size = match option {
            b'b' | b'B' | b'x' => 1,
            b'h' | b'H' => 2,
            b'f' => 4,
            b'l' | b'L' | b'T' | b'd' => 8,
            b'c' => self.number(machine, 1)?,
            b'i' | b'I' => {
                let size = self.number(machine, 4)?;
                if size > MAX_INTEGER_SIZE {
                    let mut text = b"integral size ".to_vec();
                    crate::bytes::number::push_i64(&mut text, size as i64);
                    text.extend_from_slice(b" is larger than limit of 32");
                    return machine.fail(&text);
                }
                size
            }
            _ => 0,
        };
        let align = size.min(self.align);
        let skip = if size == 0 || option == b'c' {
            0
        } else {
            align.wrapping_sub(position & align.wrapping_sub(1)) & align.wrapping_sub(1)
        };
        Ok(Some((option, size, skip)))
    }

    /// Applies an option that has no value: byte order, alignment or a space.
    fn control(&mut self, machine: &mut Machine, option: u8) -> Result<()> {
        match option {
            b' ' => {}
            b'>' => self.big = true,
            b'<' => self.big = false,
            b'!' => {
                let align = self.number(machine, 8)?;
                if !align.is_power_of_two() {
                    let mut text = b"alignment ".to_vec();
                    crate::bytes::number::push_i64(&mut text, align as i64);
                    text.extend_from_slice(b" is not a power of 2");
                    return machine.fail(&text);
                }
                self.align = align;
            }
            _ => {
                let text = [b"invalid format option '", &[option][..], b"'"].concat();
                return machine.bad_argument(1, &text);
            }
        }
        Ok(())
    }
}

/// Appends little-endian bytes in the requested byte order.
fn push(out: &mut Vec<u8>, bytes: &[u8], big: bool) {
    let start = out.len();
    out.extend_from_slice(bytes);
    if big {
        out[start..].reverse();
    }
}

fn pack(machine: &mut Machine, arguments: Arguments) -> Result<Next> {
    let mut format = Format::new(machine, arguments)?;
    // The C implementation pushes a `nil` after the arguments, which is visible in error messages.
    let arguments = Arguments { count: arguments.count + 1, ..arguments };
    machine.thread.stack[(arguments.function + arguments.count) as usize] = Value::NIL;
    let mut out = Vec::new();
    let mut argument = 2;
    while let Some((option, size, skip)) = format.next(machine, out.len())? {
        machine.heap.make_room(&mut out, skip)?;
        out.resize(out.len() + skip, 0);
        match option {
            b'b' | b'B' | b'h' | b'H' | b'l' | b'L' | b'T' | b'i' | b'I' => {
                let number = machine.number_argument(arguments, argument)?;
                argument += 1;
                let value = if number < 0.0 { integer(number) as u64 } else { super::format::unsigned(number) };
                let mut bytes = [0; MAX_INTEGER_SIZE];
                bytes[..8].copy_from_slice(&value.to_le_bytes());
                push(&mut out, &bytes[..size], format.big);
            }
            b'x' => out.push(0),
            b'f' => {
                let number = machine.number_argument(arguments, argument)? as f32;
                argument += 1;
                push(&mut out, &number.to_le_bytes(), format.big);
            }
            b'd' => {
                let number = machine.number_argument(arguments, argument)?;
                argument += 1;
                push(&mut out, &number.to_le_bytes(), format.big);
            }
            b'c' | b's' => {
                let text = machine.string_argument(arguments, argument)?;
                argument += 1;
                let length = machine.heap.strings.bytes(text).len();
                let size = if size == 0 { length } else { size };
                if length < size {
                    return machine.bad_argument(argument, b"string too short");
                }
                machine.heap.make_room(&mut out, size)?;
                out.extend_from_slice(&machine.heap.strings.bytes(text)[..size]);
                if option == b's' {
                    out.push(0);
                }
            }
            _ => format.control(machine, option)?,
        }
    }
    machine.return_string(arguments, out)
}

fn unpack(machine: &mut Machine, arguments: Arguments) -> Result<Next> {
    let mut format = Format::new(machine, arguments)?;
    let data = machine.string_argument(arguments, 2)?;
    let length = machine.heap.strings.bytes(data).len();
    let position = machine.optional_integer(arguments, 3, 1)?;
    if position < 1 {
        return machine.bad_argument(3, b"offset must be 1 or greater");
    }
    let mut position = (position - 1).min(i32::MAX as i64) as usize;
    let mut values: Vec<Value> = Vec::new();
    while let Some((option, mut size, skip)) = format.next(machine, position)? {
        machine.heap.reserve(&mut values, 2)?;
        position += skip;
        let fits = |position: usize, size: usize| size <= length && position <= length - size;
        if !fits(position, size) {
            return machine.bad_argument(2, b"data string too short");
        }
        let mut bytes = [0; MAX_INTEGER_SIZE];
        if size <= MAX_INTEGER_SIZE {
            bytes[..size].copy_from_slice(&machine.heap.strings.bytes(data)[position..position + size]);
            if format.big {
                bytes[..size].reverse();
            }
        }
        let low = u64::from_le_bytes([bytes[0], bytes[1], bytes[2], bytes[3], bytes[4], bytes[5], bytes[6], bytes[7]]);
        match option {
            b'b' | b'h' | b'l' | b'i' => {
                // Sign-extend. As in the C code on x86, the shift count is taken modulo 64.
                let mask = u64::MAX.wrapping_shl((size as u32).wrapping_mul(8).wrapping_sub(1));
                let value = if low & mask != 0 { low | mask } else { low };
                values.push(Value::calculated(value as i64 as f64));
            }
            b'B' | b'H' | b'L' | b'T' | b'I' => values.push(Value::calculated(low as f64)),
            b'x' => {}
            b'f' => values.push(Value::number(f32::from_bits(low as u32) as f64)),
            b'd' => values.push(Value::number(f64::from_bits(low))),
            b'c' => {
                if size == 0 {
                    let Some(number) = values.last().and_then(|&value| machine.to_number(value)) else {
                        return machine.fail(b"format 'c0' needs a previous size");
                    };
                    values.pop();
                    size = super::format::unsigned(number) as usize;
                    if !fits(position, size) {
                        return machine.bad_argument(2, b"data string too short");
                    }
                }
                values.push(machine.heap.part(data, position, position + size)?);
            }
            b's' => {
                let text = &machine.heap.strings.bytes(data)[position..];
                let Some(end) = text.iter().position(|&byte| byte == 0) else {
                    machine.heap.work(text.len() / 4)?;
                    return machine.fail(b"unfinished string in data");
                };
                values.push(machine.heap.part(data, position, position + end)?);
                size = end + 1;
            }
            _ => format.control(machine, option)?,
        }
        if !machine.fits_stack_limit(arguments, values.len() + 2) {
            return machine.fail(b"stack overflow (too many results)");
        }
        position += size;
    }
    values.push(Value::calculated(position as f64 + 1.0));
    machine.return_values(arguments, &values)
}

fn size(machine: &mut Machine, arguments: Arguments) -> Result<Next> {
    let mut format = Format::new(machine, arguments)?;
    let mut position = 0;
    while let Some((option, size, skip)) = format.next(machine, position)? {
        position += skip;
        match option {
            b's' => return machine.bad_argument(1, b"option 's' has no fixed size"),
            b'c' if size == 0 => return machine.bad_argument(1, b"option 'c0' has no fixed size"),
            _ if !option.is_ascii_alphanumeric() => format.control(machine, option)?,
            _ => {}
        }
        position += size;
    }
    machine.return_number(arguments, position as f64)
}
