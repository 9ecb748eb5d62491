//! Parses the arguments of the HEXPIRE family, HGETEX and HSETEX: `FIELDS numfields …` with options before or after it.
//!
//! Valkey also accepts repeated options, several conditions and later timestamps, and passes them on to its replicas.
//! Clients get Redis' errors for these, but a master's command or an imported log is always applied.

use super::Context;
use crate::commands::{Options, int, int_in};
use crate::resp::{Args, Fault};
use crate::structures::hash::LATEST;

/// Which options a command takes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Syntax {
    /// The HEXPIRE family, whose time comes first.
    Expire,
    /// HGETEX.
    Get,
    /// HSETEX.
    Set,
}

/// The options without a value, as bits.
pub(super) mod flag {
    pub const NX: u8 = 1 << 0;
    pub const XX: u8 = 1 << 1;
    pub const GT: u8 = 1 << 2;
    pub const LT: u8 = 1 << 3;
    pub const FNX: u8 = 1 << 4;
    pub const FXX: u8 = 1 << 5;
    pub const PERSIST: u8 = 1 << 6;
    pub const KEEPTTL: u8 = 1 << 7;
}

/// The keywords of the bits in [`flag`], lowest bit first.
const FLAG_NAMES: [&str; 8] = ["NX", "XX", "GT", "LT", "FNX", "FXX", "PERSIST", "KEEPTTL"];
const CONDITIONS: u8 = flag::NX | flag::XX | flag::GT | flag::LT;
const FIELD_CONDITIONS: u8 = flag::FNX | flag::FXX;
const TTL_FLAGS: u8 = flag::PERSIST | flag::KEEPTTL;

impl Syntax {
    fn flags(self) -> u8 {
        match self {
            Syntax::Expire => CONDITIONS,
            Syntax::Get => flag::PERSIST,
            Syntax::Set => flag::NX | flag::XX | FIELD_CONDITIONS | flag::KEEPTTL,
        }
    }

    fn second_expiration(self) -> Fault {
        let last: &[u8] = if self == Syntax::Get { b"PERSIST" } else { b"KEEPTTL" };
        Fault::naming("ERR Only one of EX, PX, EXAT, PXAT or ", last, " arguments can be specified")
    }
}

/// Parsed arguments.
pub(super) struct FieldOptions<'a> {
    args: Args<'a>,
    /// The arguments after `numfields` that are fields, or fields and values.
    first: usize,
    end: usize,
    /// Arguments per field.
    width: usize,
    flags: u8,
    /// The time given by EX, PX, EXAT or PXAT, in Unix milliseconds.
    pub(super) deadline: Option<i64>,
}

impl<'a> FieldOptions<'a> {
    pub(super) fn parse(ctx: &mut Context, args: Args<'a>, syntax: Syntax) -> Result<Self, Fault> {
        let is_strict = !ctx.keys.space().suspends_expiry;
        let width = if syntax == Syntax::Set { 2 } else { 1 };
        let mut parsed = FieldOptions { args, first: 0, end: 0, width, flags: 0, deadline: None };
        let mut options = Options::new(args, if syntax == Syntax::Expire { 3 } else { 2 });
        let now = ctx.keys.now();
        let times = [("EX", 1000, now), ("PX", 1, now), ("EXAT", 1000, 0), ("PXAT", 1, 0)];
        while options.left() > 0 {
            let has_expiration = is_strict && (parsed.deadline.is_some() || parsed.has(TTL_FLAGS));
            if options.take("FIELDS") {
                parsed.read_fields(&mut options, ctx.name)?;
                options = Options::new(args, parsed.end);
            } else if let Some(&(_, unit, base)) =
                times.iter().find(|(word, ..)| syntax != Syntax::Expire && options.take(word))
            {
                if has_expiration {
                    return Err(syntax.second_expiration());
                }
                let text = options.next().ok_or(Fault::Text("ERR missing expire time"))?;
                parsed.deadline = Some(deadline(ctx, text, unit, base)?);
            } else {
                let known = FLAG_NAMES.iter().position(|name| args.is(options.at(), name));
                let word = options.value()?;
                let flag = known.map_or(0, |bit| 1 << bit) & syntax.flags();
                match () {
                    () if flag == 0 => return Err(Fault::naming("ERR unknown argument: ", word, "")),
                    () if flag & TTL_FLAGS != 0 && has_expiration => return Err(syntax.second_expiration()),
                    () if !is_strict => {}
                    () if flag & FIELD_CONDITIONS != 0 && parsed.has(FIELD_CONDITIONS) => {
                        return Err(Fault::Text("ERR Only one of FXX or FNX arguments can be specified"));
                    }
                    () if flag & CONDITIONS != 0 && parsed.has(CONDITIONS & !flag) => return Err(Fault::Syntax),
                    () => {}
                }
                parsed.flags |= flag;
            }
        }
        if parsed.first == 0 {
            return Err(Fault::Text("ERR missing FIELDS argument"));
        }
        Ok(parsed)
    }

    /// Reads `numfields`, and checks that so many fields follow.
    fn read_fields(&mut self, options: &mut Options, command: &'static str) -> Result<(), Fault> {
        if self.first != 0 {
            return Err(Fault::Text("ERR FIELDS keyword specified multiple times"));
        }
        let text = options.next().ok_or(Fault::Arity(command))?;
        let count = int_in(text, 1..=i32::MAX as i64, Fault::Text("ERR invalid number of fields"))? as usize;
        if count > options.left() / self.width {
            return Err(Fault::Text("ERR wrong number of arguments"));
        }
        (self.first, self.end) = (options.at(), options.at() + count * self.width);
        Ok(())
    }

    /// Whether any of these [`flag`]s was given.
    pub(super) fn has(&self, flags: u8) -> bool {
        self.flags & flags != 0
    }

    /// The fields, in HSETEX each followed by its value.
    pub(super) fn words(&self) -> impl Iterator<Item = &'a [u8]> + Clone + use<'a> {
        self.args.iter_from(self.first).take(self.end - self.first)
    }

    /// The indexes of those words among the arguments.
    pub(super) fn indexes(&self) -> std::ops::Range<usize> {
        self.first..self.end
    }

    /// The names of the fields.
    pub(super) fn fields(&self) -> impl Iterator<Item = &'a [u8]> + Clone + use<'a> {
        self.words().step_by(self.width)
    }

    pub(super) fn count(&self) -> usize {
        (self.end - self.first) / self.width
    }
}

/// Parses a time in units of `unit` milliseconds after `base`, and returns it in Unix milliseconds.
pub(super) fn deadline(ctx: &mut Context, text: &[u8], unit: i64, base: i64) -> Result<i64, Fault> {
    let number = int(text)?;
    if number < 0 {
        return Err(Fault::Text("ERR invalid expire time, must be >= 0"));
    }
    match number.checked_mul(unit).and_then(|after| after.checked_add(base)) {
        Some(at) if at <= LATEST || ctx.keys.space().suspends_expiry => Ok(at.min(LATEST)),
        _ => Err(Fault::BadExpire(ctx.name)),
    }
}
