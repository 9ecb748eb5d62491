//! The commands that read and write whole strings: SET, GET and their variants.

use super::conditions::Comparison;
use super::{Context, Handled, Outcome};
use crate::bytes::number::{I64_TEXT, format_i64};
use crate::commands::spec::{Spec, marks};
use crate::commands::{Options, Size, int, int_in};
use crate::keyspace::{Class, Expiry, ValueRef};
use crate::memory::{Need, UNCHECKED, note_shortage};
use crate::resp::{Args, Fault};

/// An expiration option of SET or GETEX, with its unparsed number.
#[derive(Clone, Copy)]
pub(super) enum Lifetime<'a> {
    Seconds(&'a [u8]),
    Millis(&'a [u8]),
    AtSecond(&'a [u8]),
    AtMilli(&'a [u8]),
    Keep,
    Persist,
}

impl<'a> Lifetime<'a> {
    /// Reads EX, PX, EXAT or PXAT with its number. Anything else is a syntax error.
    pub(super) fn timed(options: &mut Options<'a>) -> Result<Self, Fault> {
        match () {
            () if options.take("EX") => options.value().map(Lifetime::Seconds),
            () if options.take("PX") => options.value().map(Lifetime::Millis),
            () if options.take("EXAT") => options.value().map(Lifetime::AtSecond),
            () if options.take("PXAT") => options.value().map(Lifetime::AtMilli),
            () => Err(Fault::Syntax),
        }
    }

    /// The expiration time in Unix milliseconds, or `None` for KEEPTTL and PERSIST.
    pub(super) fn deadline(self, ctx: &Context) -> Result<Option<i64>, Fault> {
        let (text, unit, base) = match self {
            Lifetime::Seconds(text) => (text, 1000, ctx.keys.now()),
            Lifetime::Millis(text) => (text, 1, ctx.keys.now()),
            Lifetime::AtSecond(text) => (text, 1000, 0),
            Lifetime::AtMilli(text) => (text, 1, 0),
            Lifetime::Keep | Lifetime::Persist => return Ok(None),
        };
        let number = int(text)?;
        // In wasm, `checked_mul` calls a 128-bit multiplication.
        let is_valid = number > 0 && (unit == 1 || number <= i64::MAX / 1000);
        match number.wrapping_mul(unit).checked_add(base) {
            Some(deadline) if is_valid => Ok(Some(deadline)),
            _ => Err(Fault::BadExpire(ctx.name)),
        }
    }

    fn is_absolute(self) -> bool {
        matches!(self, Lifetime::AtSecond(_) | Lifetime::AtMilli(_))
    }
}

/// The conditions under which SET writes.
#[derive(Clone, Copy, Default)]
struct Condition<'a> {
    /// Whether the key must exist (XX) or must not (NX).
    exists: Option<bool>,
    /// IFEQ, IFNE, IFDEQ or IFDNE.
    comparison: Option<Comparison<'a>>,
}

impl Condition<'_> {
    /// Whether the value of `key` allows the write.
    fn allows(self, ctx: &mut Context, key: &[u8]) -> Result<bool, Fault> {
        if self.exists.is_none() && self.comparison.is_none() {
            return Ok(true);
        }
        let exists = ctx.keys.exists(key);
        let Some(comparison) = self.comparison else { return Ok(self.exists == Some(exists)) };
        if self.exists == Some(!exists) {
            return Ok(false);
        }
        let string = if exists { ctx.keys.read_string(key)? } else { None };
        string.map_or(Ok(comparison.passes_if_missing()), |string| comparison.passes(string))
    }
}

/// The command whose options are parsed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Syntax {
    Set,
    MSetEx,
    GetEx,
}

/// The options of SET, MSETEX and GETEX.
struct SetOptions<'a> {
    condition: Condition<'a>,
    get: bool,
    lifetime: Option<Lifetime<'a>>,
}

/// Parses the options from argument `from` on. As in Redis, an option may be repeated, and the last one takes effect.
/// Conflicting options are a syntax error, except that NX or XX may follow a comparison such as IFEQ.
fn parse_options(args: Args, from: usize, syntax: Syntax) -> Result<SetOptions, Fault> {
    let mut options = Options::new(args, from);
    let mut parsed = SetOptions { condition: Condition::default(), get: false, lifetime: None };
    let setting = syntax != Syntax::GetEx;
    while options.left() > 0 {
        if syntax == Syntax::Set && options.take("GET") {
            parsed.get = true;
            continue;
        }
        let condition = &mut parsed.condition;
        let must_exist = args.is(options.at(), "XX");
        if setting && (options.take("NX") || options.take("XX")) {
            if condition.exists.replace(must_exist) == Some(!must_exist) {
                return Err(Fault::Syntax);
            }
            continue;
        }
        let operand = args.get(options.at() + 1).filter(|_| syntax == Syntax::Set);
        if let Some(comparison) = operand.and_then(|operand| Comparison::named(args.at(options.at()), operand)) {
            let differs = |other: Comparison| std::mem::discriminant(&other) != std::mem::discriminant(&comparison);
            if condition.exists.is_some() || condition.comparison.replace(comparison).is_some_and(differs) {
                return Err(Fault::Syntax);
            }
            options = Options::new(args, options.at() + 2);
            continue;
        }
        let lifetime = match () {
            () if setting && options.take("KEEPTTL") => Lifetime::Keep,
            () if !setting && options.take("PERSIST") => Lifetime::Persist,
            () => Lifetime::timed(&mut options)?,
        };
        let same = |held: Lifetime| std::mem::discriminant(&held) == std::mem::discriminant(&lifetime);
        if !parsed.lifetime.is_none_or(same) {
            return Err(Fault::Syntax);
        }
        parsed.lifetime = Some(lifetime);
    }
    Ok(parsed)
}

/// Writes the value of a string key to the reply, or null. Returns whether the key exists.
#[inline]
fn reply_value(ctx: &mut Context, key: &[u8]) -> Result<bool, Fault> {
    match ctx.keys.read_string(key)? {
        Some(value) => {
            ctx.reply.bulk(value.bytes(&mut [0; I64_TEXT]));
            Ok(true)
        }
        None => {
            ctx.reply.null();
            Ok(false)
        }
    }
}

/// How a command that sets a string uses the key's old value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum OldValue {
    /// The old value is only overwritten.
    Ignored,
    /// The result depends on the old value, its existence or its TTL.
    Examined,
    /// The old value is returned.
    Returned,
}

/// How a command with [`marks::SETS_STRING`] uses the old value. `None` for any other command.
pub fn use_of_old_value(spec: &Spec, args: Args) -> Option<OldValue> {
    spec.is_marked(marks::SETS_STRING).then(|| match spec.name {
        "getset" => OldValue::Returned,
        "setnx" => OldValue::Examined,
        "set" => match parse_options(args, 3, Syntax::Set) {
            Ok(SetOptions { get: true, .. }) => OldValue::Returned,
            Ok(SetOptions { condition: Condition { exists: None, comparison: None }, lifetime, .. })
                if !matches!(lifetime, Some(Lifetime::Keep)) =>
            {
                OldValue::Ignored
            }
            _ => OldValue::Examined,
        },
        _ => OldValue::Ignored,
    })
}

/// Whether a command with [`marks::SETS_STRING`] returns or compares the old value.
pub fn reads_old_value(spec: &Spec, args: Args) -> bool {
    let compares = || parse_options(args, 3, Syntax::Set).is_ok_and(|options| options.condition.comparison.is_some());
    use_of_old_value(spec, args) == Some(OldValue::Returned) || spec.name == "set" && compares()
}

/// Replies with the old value, and checks that the reply has left the memory that admission secured for the new one.
fn reply_before_storing(ctx: &mut Context, key: &[u8], value: &[u8], condition: Condition) -> Result<(), Fault> {
    if ctx.pass.is_measuring() {
        ctx.keys.string_mut(key)?;
        if condition.allows(ctx, key)? {
            ctx.pass.validated()?;
        }
    }
    reply_value(ctx, key)?;
    ctx.reply.check()?;
    if ctx.pass.is_measuring() || key.len() + value.len() <= UNCHECKED / 4 {
        return Ok(());
    }
    let mut need = Need::default();
    need.piece(value.len()).piece(key.len() + UNCHECKED / 8);
    if ctx.keys.records_effects() {
        need.effect_bytes = [key.len(), value.len()].into_iter().collect::<Size>().as_effects();
    }
    // The output keeps its size, so a second admission is all that the next attempt needs.
    ctx.room.reserve(&need).inspect_err(|_| note_shortage(Need::default(), 0))
}

/// Stores a string without a TTL.
#[inline]
fn put(ctx: &mut Context, key: &[u8], value: &[u8]) {
    ctx.keys.put_string(key, value, Expiry::Never);
    ctx.keys.modified(key, Class::STRING, "set");
}

/// Stores a string that expires at `at`. The effect has the absolute time.
fn put_until(ctx: &mut Context, args: Args, value_index: usize, at: i64) {
    let key = args.at_once(1);
    ctx.keys.put_string(key, args.at_once(value_index), Expiry::At(at));
    ctx.keys.modified(key, Class::STRING, "set");
    ctx.keys.notify(key, Class::GENERIC, "expire");
    ctx.keys.set_effect(value_index, Expiry::At(at));
}

pub(super) fn get(ctx: &mut Context, args: Args) -> Handled {
    reply_value(ctx, args.at_once(1))?;
    Ok(Outcome::Done)
}

#[inline]
pub(super) fn set(ctx: &mut Context, args: Args) -> Handled {
    if args.len() == 3 {
        ctx.pass.validated()?;
        put(ctx, args.at_once(1), args.at_once(2));
        ctx.reply.ok();
        return Ok(Outcome::Done);
    }
    // The most common write of a cache, SET with EX or PX, skips the option parser.
    if cfg!(feature = "fast-paths") && args.len() == 5 {
        let lifetime = match args.at_once(3) {
            [b'E' | b'e', b'X' | b'x'] => Lifetime::Seconds(args.at_once(4)),
            [b'P' | b'p', b'X' | b'x'] => Lifetime::Millis(args.at_once(4)),
            _ => return set_with_options(ctx, args),
        };
        return set_for(ctx, args, 2, lifetime);
    }
    set_with_options(ctx, args)
}

fn set_with_options(ctx: &mut Context, args: Args) -> Handled {
    let (key, value) = (args.at(1), args.at(2));
    let parsed = parse_options(args, 3, Syntax::Set)?;
    let deadline = parsed.lifetime.map_or(Ok(None), |lifetime| lifetime.deadline(ctx))?;
    if parsed.get {
        reply_before_storing(ctx, key, value, parsed.condition)?;
    }
    if !parsed.condition.allows(ctx, key)? {
        if !parsed.get {
            ctx.reply.null();
        }
        return Ok(Outcome::Done);
    }
    ctx.pass.validated()?;
    match deadline {
        Some(at) => put_until(ctx, args, 2, at),
        None => {
            let expiry = if matches!(parsed.lifetime, Some(Lifetime::Keep)) { Expiry::Keep } else { Expiry::Never };
            ctx.keys.put_string(key, value, expiry);
            ctx.keys.modified(key, Class::STRING, "set");
            ctx.keys.set_effect(2, expiry);
        }
    }
    if !parsed.get {
        ctx.reply.ok();
    }
    Ok(Outcome::Done)
}

pub(super) fn setnx(ctx: &mut Context, args: Args) -> Handled {
    let absent = !ctx.keys.exists(args.at(1));
    if absent {
        ctx.pass.validated()?;
        put(ctx, args.at(1), args.at(2));
    }
    ctx.reply.flag(absent);
    Ok(Outcome::Done)
}

fn set_for(ctx: &mut Context, args: Args, value_index: usize, lifetime: Lifetime) -> Handled {
    let deadline = lifetime.deadline(ctx)?.ok_or(Fault::Syntax)?;
    ctx.pass.validated()?;
    put_until(ctx, args, value_index, deadline);
    ctx.reply.ok();
    Ok(Outcome::Done)
}

pub(super) fn setex(ctx: &mut Context, args: Args) -> Handled {
    set_for(ctx, args, 3, Lifetime::Seconds(args.at(2)))
}

pub(super) fn psetex(ctx: &mut Context, args: Args) -> Handled {
    set_for(ctx, args, 3, Lifetime::Millis(args.at(2)))
}

pub(super) fn getset(ctx: &mut Context, args: Args) -> Handled {
    let (key, value) = (args.at(1), args.at(2));
    reply_before_storing(ctx, key, value, Condition::default())?;
    put(ctx, key, value);
    ctx.keys.set_effect(2, Expiry::Never);
    Ok(Outcome::Done)
}

pub(super) fn getdel(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    if reply_value(ctx, key)? {
        ctx.reply.check()?;
        ctx.keys.delete(key);
        ctx.keys.effect(&[b"DEL", key]);
    }
    Ok(Outcome::Done)
}

pub(super) fn getex(ctx: &mut Context, args: Args) -> Handled {
    let key = args.at(1);
    let lifetime = parse_options(args, 2, Syntax::GetEx)?.lifetime;
    let deadline = lifetime.map_or(Ok(None), |lifetime| lifetime.deadline(ctx));
    let Some(value) = ctx.keys.read_string(key)? else {
        ctx.reply.null();
        return Ok(Outcome::Done);
    };
    // An invalid time is reported only for an existing string, but before its reply can cause eviction.
    let deadline = deadline?;
    ctx.reply.bulk(value.bytes(&mut [0; I64_TEXT]));
    let Some(lifetime) = lifetime else { return Ok(Outcome::Done) };
    ctx.reply.check()?;
    match deadline {
        Some(at) if lifetime.is_absolute() && ctx.keys.is_past(at) => {
            ctx.keys.delete(key);
            ctx.keys.effect(&[b"DEL", key]);
        }
        Some(at) => {
            ctx.keys.set_expiry(key, Some(at));
            ctx.keys.modified(key, Class::GENERIC, "expire");
            ctx.keys.effect(&[b"PEXPIREAT", key, format_i64(at, &mut [0; I64_TEXT])]);
        }
        None => {
            if ctx.keys.expiry(key).flatten().is_some() {
                ctx.keys.set_expiry(key, None);
                ctx.keys.modified(key, Class::GENERIC, "persist");
                ctx.keys.effect(&[b"PERSIST", key]);
            }
        }
    }
    Ok(Outcome::Done)
}

pub(super) fn mget(ctx: &mut Context, args: Args) -> Handled {
    ctx.reply.array(args.len() - 1);
    for key in args.iter_from(1) {
        match ctx.keys.read(key) {
            Some(ValueRef::Str(value)) => ctx.reply.bulk(value.bytes(&mut [0; I64_TEXT])),
            _ => ctx.reply.null(),
        }
    }
    Ok(Outcome::Done)
}

/// Iterates over the key-value pairs. Fails if the last value is missing.
fn pairs<'a>(ctx: &Context, args: Args<'a>) -> Result<impl Iterator<Item = (&'a [u8], &'a [u8])> + use<'a>, Fault> {
    if args.len().is_multiple_of(2) {
        return Err(Fault::Arity(ctx.name));
    }
    Ok((1..args.len()).step_by(2).map(move |at| (args.at(at), args.at(at + 1))))
}

pub(super) fn mset(ctx: &mut Context, args: Args) -> Handled {
    let pairs = pairs(ctx, args)?;
    ctx.pass.validated()?;
    pairs.for_each(|(key, value)| put(ctx, key, value));
    ctx.reply.ok();
    Ok(Outcome::Done)
}

pub(super) fn msetnx(ctx: &mut Context, args: Args) -> Handled {
    let absent = !pairs(ctx, args)?.any(|(key, _)| ctx.keys.exists(key));
    if absent {
        ctx.pass.validated()?;
        pairs(ctx, args)?.for_each(|(key, value)| put(ctx, key, value));
    }
    ctx.reply.flag(absent);
    Ok(Outcome::Done)
}

/// Each key has a SET of its own. The two empty words stand for its place in the list of effects.
pub(super) fn msetex_effects(args: Args) -> Option<[Size; 2]> {
    let mut words = Size::of_args(args);
    ["SET".len(), "PXAT".len(), I64_TEXT, 0, 0].into_iter().for_each(|length| words.add_many(args.len() / 2, length));
    Some([words, Size::default()])
}

pub(super) fn msetex(ctx: &mut Context, args: Args) -> Handled {
    let count = int_in(args.at(1), 1..=i32::MAX as i64, Fault::Text("ERR invalid numkeys value"))? as usize;
    if count > (args.len() - 2) / 2 {
        return Err(Fault::Text("ERR wrong number of key-value pairs"));
    }
    let end = 2 + 2 * count;
    let parsed = parse_options(args, end, Syntax::MSetEx)?;
    let deadline = parsed.lifetime.map_or(Ok(None), |lifetime| lifetime.deadline(ctx))?;
    let pairs = || (2..end).step_by(2).map(|at| (args.at(at), args.at(at + 1)));
    for (key, _) in pairs() {
        if !parsed.condition.allows(ctx, key)? {
            ctx.reply.flag(false);
            return Ok(Outcome::Done);
        }
    }
    ctx.pass.validated()?;
    let keep = matches!(parsed.lifetime, Some(Lifetime::Keep));
    let expiry = deadline.map_or(if keep { Expiry::Keep } else { Expiry::Never }, Expiry::At);
    for (key, value) in pairs() {
        ctx.keys.put_string(key, value, expiry);
        ctx.keys.modified(key, Class::STRING, "set");
        if deadline.is_some() {
            ctx.keys.notify(key, Class::GENERIC, "expire");
        }
    }
    let mut time = [0; I64_TEXT];
    let lifetime: &[&[u8]] = match deadline {
        Some(at) => &[b"PXAT", format_i64(at, &mut time)],
        None if keep => &[b"KEEPTTL"],
        None => &[],
    };
    for (key, value) in pairs() {
        ctx.keys.effect(&[&[b"SET", key, value], lifetime].concat());
    }
    ctx.reply.flag(true);
    Ok(Outcome::Done)
}
