//! INCREX: an increment with bounds and an expiration, which makes a rate limiter one command.

use super::values::Lifetime;
use super::{Context, Handled, Outcome};
use crate::bytes::extended::Extended;
use crate::bytes::number::{I64_TEXT, format_i64, parse_i64};
use crate::commands::Options;
use crate::keyspace::{Class, Str, Value};
use crate::resp::{Args, Fault, Reply};

/// A counter's value, an increment or a bound. All numbers of one command have the same variant.
#[derive(Clone, Copy)]
enum Number {
    Int(i64),
    Float(Extended),
}

impl Number {
    fn parse(text: &[u8], is_float: bool) -> Option<Self> {
        match is_float {
            true => Extended::parse(text).map(Number::Float),
            false => parse_i64(text).map(Number::Int),
        }
    }

    /// Parses the argument that error messages call `name`.
    fn argument(text: &[u8], is_float: bool, name: &str) -> Result<Self, Fault> {
        let problem = if is_float { " is not a valid float" } else { " is not an integer or out of range" };
        Number::parse(text, is_float).ok_or_else(|| Fault::naming("ERR ", name.as_bytes(), problem))
    }

    /// An integer that sorts as the number does.
    fn rank(self) -> i128 {
        match self {
            Number::Int(number) => number.into(),
            Number::Float(number) => number.rank(),
        }
    }

    fn is_finite(self) -> bool {
        !matches!(self, Number::Float(number) if !number.is_finite())
    }

    /// The sum, or `None` if it overflows.
    fn plus(self, other: Self) -> Option<Self> {
        match (self, other) {
            (Number::Int(a), Number::Int(b)) => a.checked_add(b).map(Number::Int),
            (Number::Float(a), Number::Float(b)) => Some(Number::Float(a + b)).filter(|sum| sum.is_finite()),
            _ => None,
        }
    }

    /// The increment that leads from `previous` to this value.
    fn since(self, previous: Self) -> Result<Self, Fault> {
        match (self, previous) {
            (Number::Int(a), Number::Int(b)) => {
                a.checked_sub(b).map(Number::Int).ok_or(Fault::Text("ERR applied increment would overflow"))
            }
            (_, Number::Float(b)) => {
                self.plus(Number::Float(-b)).ok_or(Fault::Text("ERR applied increment would be Infinity"))
            }
            _ => Err(Fault::NotFloat),
        }
    }

    fn text(self) -> Vec<u8> {
        let mut text = Vec::new();
        match self {
            Number::Int(number) => text.extend_from_slice(format_i64(number, &mut [0; I64_TEXT])),
            Number::Float(number) => number.push(&mut text),
        }
        text
    }

    fn reply(self, reply: &mut Reply) {
        match self {
            Number::Int(number) => reply.int(number),
            // `Reply::double` would round the digits to those of an `f64`.
            Number::Float(_) if reply.resp3() => reply.raw(&[b",", &self.text()[..], b"\r\n"].concat()),
            Number::Float(_) => reply.bulk(&self.text()),
        }
    }
}

/// The validated arguments of INCREX.
struct Request {
    increment: Number,
    lower: Number,
    upper: Number,
    saturates: bool,
    /// The expiration time to set, in Unix milliseconds.
    deadline: Option<i64>,
    persists: bool,
    /// ENX: an existing expiration is not replaced.
    keeps_expiry: bool,
}

impl Request {
    fn parse(ctx: &Context, args: Args) -> Result<Self, Fault> {
        let (mut increment, mut lower, mut upper, mut lifetime) = (None, None, None, None);
        let (mut saturates, mut persists, mut keeps_expiry) = (false, false, false);
        let mut options = Options::new(args, 2);
        while options.left() > 0 {
            let is_float = args.is(options.at(), "BYFLOAT");
            if increment.is_none() && (options.take("BYINT") || options.take("BYFLOAT")) {
                let number = Number::argument(options.value()?, is_float, "Increment")?;
                if !number.is_finite() {
                    return Err(Fault::Text("ERR BYFLOAT increment cannot be Infinity"));
                }
                increment = Some(number);
            } else if lower.is_none() && options.take("LBOUND") {
                lower = Some(options.value()?);
            } else if upper.is_none() && options.take("UBOUND") {
                upper = Some(options.value()?);
            } else if !saturates && options.take("SATURATE") {
                saturates = true;
            } else if !keeps_expiry && !persists && options.take("ENX") {
                keeps_expiry = true;
            } else if lifetime.is_some() || persists {
                return Err(Fault::Syntax);
            } else if !keeps_expiry && options.take("PERSIST") {
                persists = true;
            } else {
                lifetime = Some(Lifetime::timed(&mut options)?);
            }
        }

        let increment = increment.unwrap_or(Number::Int(1));
        let is_float = matches!(increment, Number::Float(_));
        let (min, max) = match is_float {
            true => (Number::Float(-Extended::MAX), Number::Float(Extended::MAX)),
            false => (Number::Int(i64::MIN), Number::Int(i64::MAX)),
        };
        let lower = lower.map_or(Ok(min), |text| Number::argument(text, is_float, "LBOUND"))?;
        let upper = upper.map_or(Ok(max), |text| Number::argument(text, is_float, "UBOUND"))?;
        if lower.rank() > upper.rank() {
            return Err(Fault::Text("ERR LBOUND can't be greater than UBOUND"));
        }
        if keeps_expiry && lifetime.is_none() {
            return Err(Fault::Text("ERR ENX flag requires an expiration"));
        }
        let deadline = lifetime.map_or(Ok(None), |lifetime| lifetime.deadline(ctx))?;
        Ok(Request { increment, lower, upper, saturates, deadline, persists, keeps_expiry })
    }

    /// Parses the counter's stored value.
    fn current(&self, text: &[u8]) -> Result<Number, Fault> {
        let is_float = matches!(self.increment, Number::Float(_));
        match Number::parse(text, is_float) {
            Some(number) if number.is_finite() => Ok(number),
            Some(_) => Err(Fault::Text("ERR value cannot be Infinity")),
            None => Err(if is_float { Fault::NotFloat } else { Fault::NotInteger }),
        }
    }

    /// The counter's next value, or `None` if a bound refuses the increment.
    fn next(&self, current: Number) -> Option<Number> {
        let is_too_high = match current.plus(self.increment) {
            Some(sum) if (self.lower.rank()..=self.upper.rank()).contains(&sum.rank()) => return Some(sum),
            Some(sum) => sum.rank() > self.upper.rank(),
            None => self.increment.rank() > 0,
        };
        self.saturates.then_some(if is_too_high { self.upper } else { self.lower })
    }
}

pub(super) fn increx(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    let request = Request::parse(ctx, args)?;
    let has_expiry = (request.keeps_expiry || request.persists) && ctx.keys.expiry(key).flatten().is_some();
    let deadline = request.deadline.filter(|_| !has_expiry);
    let is_past = deadline.is_some_and(|at| ctx.keys.is_past(at));

    let held = ctx.keys.string_mut(key)?;
    let current = match &held {
        Some(held) => request.current(held.get().bytes(&mut [0; I64_TEXT]))?,
        None => request.current(b"0")?,
    };
    let next = request.next(current);
    let value = next.unwrap_or(current);
    let applied = value.since(current)?;
    ctx.reply.array(2);
    value.reply(&mut ctx.reply);
    applied.reply(&mut ctx.reply);
    if next.is_none() || is_past && held.is_none() {
        return Ok(Outcome::Done);
    }
    ctx.pass.validated()?;
    if is_past {
        if ctx.keys.delete(key) {
            ctx.keys.effect(&[b"DEL", key]);
        }
        return Ok(Outcome::Done);
    }

    match (held, value) {
        (Some(held), Number::Int(number)) => held.set_int(number),
        (Some(held), Number::Float(_)) => held.set_text(&value.text()),
        (None, Number::Int(number)) => _ = ctx.keys.put(key, Value::Str(Str::Int(number))),
        (None, Number::Float(_)) => _ = ctx.keys.put(key, Value::Str(Str::Fixed(value.text().as_slice().into()))),
    }
    ctx.keys.modified(key, Class::STRING, if matches!(value, Number::Int(_)) { "incrby" } else { "incrbyfloat" });
    if deadline.is_some() || request.persists && has_expiry {
        ctx.keys.set_expiry(key, deadline);
        ctx.keys.notify(key, Class::GENERIC, if request.persists { "persist" } else { "expire" });
    }
    if ctx.keys.space().changes.record_effects {
        let text = value.text();
        match deadline {
            Some(at) => ctx.keys.effect(&[b"SET", key, &text, b"PXAT", format_i64(at, &mut [0; I64_TEXT])]),
            None if request.persists => ctx.keys.effect(&[b"SET", key, &text]),
            None => ctx.keys.effect(&[b"SET", key, &text, b"KEEPTTL"]),
        }
    }
    Ok(Outcome::Done)
}
