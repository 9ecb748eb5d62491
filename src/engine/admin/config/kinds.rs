//! The types of configuration values: parsing them, and formatting them for CONFIG GET.

use crate::bytes::number::parse_i64;
use crate::engine::OutputLimit;
use crate::engine::features::pubsub::{NOTIFY_KEYEVENT, NOTIFY_KEYSPACE};
use crate::keyspace::Class;
use std::borrow::Cow;

/// The type of a parameter.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Kind {
    /// `yes` or `no`.
    Flag,
    /// An integer in this range.
    Int(i64, i64),
    /// A non-negative integer, which is clamped to this range.
    Clamped(i64, i64),
    /// A size in this range, in bytes or with a unit such as `mb`.
    Memory(i64, i64),
    /// A size, or a percentage of `maxmemory` such as `5%`. A percentage is stored as a negative number.
    MemoryOrPercent,
    /// One of these words.
    Choice(&'static [&'static str]),
    /// Any combination of these words, stored as a bit mask. The first word means none, and each other word has a bit.
    Choices(&'static [&'static str]),
    /// An arbitrary string.
    Text,
    /// A string that a configuration file may give as several arguments.
    Words,
    /// A host and a port, or empty.
    Address,
    /// The event class letters of `notify-keyspace-events`.
    Events,
    /// Groups of client class, hard limit, soft limit and seconds.
    OutputLimits,
    /// Pairs of seconds and number of changes.
    SavePoints,
}

/// A parsed value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Value {
    Flag(bool),
    Int(i64),
    Choice(usize),
    Text(Vec<u8>),
    Events(u32),
    /// Client classes that the value does not mention are `None`.
    OutputLimits([Option<OutputLimit>; 3]),
    SavePoints(Vec<(i64, i64)>),
}

impl Kind {
    /// Whether a directive in a configuration file may have several arguments.
    pub(crate) fn takes_words(self) -> bool {
        matches!(self, Kind::Address | Kind::Choices(_) | Kind::Words | Kind::OutputLimits | Kind::SavePoints)
    }

    /// Parses a value. The error is the reason that follows "CONFIG SET failed" in Redis.
    pub(crate) fn parse(self, text: &[u8]) -> Result<Value, Cow<'static, str>> {
        let in_range = |number: i64, min: i64, max: i64| {
            if (min..=max).contains(&number) {
                Ok(Value::Int(number))
            } else {
                Err(Cow::Owned(format!("argument must be between {min} and {max} inclusive")))
            }
        };
        match self {
            Kind::Flag if text.eq_ignore_ascii_case(b"yes") => Ok(Value::Flag(true)),
            Kind::Flag if text.eq_ignore_ascii_case(b"no") => Ok(Value::Flag(false)),
            Kind::Flag => Err("argument must be 'yes' or 'no'".into()),
            Kind::Int(min, max) => {
                in_range(parse_i64(text).ok_or("argument couldn't be parsed into an integer")?, min, max)
            }
            Kind::Clamped(min, max) => match Kind::Int(0, i32::MAX as i64).parse(text)? {
                Value::Int(number) => Ok(Value::Int(number.clamp(min, max))),
                value => Ok(value),
            },
            Kind::Memory(min, max) => in_range(parse_memory(text).ok_or("argument must be a memory value")?, min, max),
            Kind::MemoryOrPercent => {
                let number = match text.strip_suffix(b"%") {
                    Some(percent) => match parse_i64(percent) {
                        Some(101..) => return Err("percentage argument must be less or equal to 100".into()),
                        percent => percent.filter(|&percent| percent >= 0).map(|percent| -percent),
                    },
                    None => parse_memory(text),
                };
                Ok(Value::Int(number.ok_or("argument must be a memory or percent value")?))
            }
            Kind::Choice(names) => Ok(Value::Choice(choose(names, text)?)),
            Kind::Choices(names) => {
                let words = if text.is_empty() { vec![text] } else { words(text) };
                let chosen = words.iter().try_fold(0, |bits, word| Ok(bits | (1 << choose(names, word)? >> 1)));
                chosen.map(Value::Int)
            }
            Kind::Text | Kind::Words => Ok(Value::Text(text.to_vec())),
            Kind::Address => match words(text)[..] {
                [] => Ok(Value::Text(Vec::new())),
                [no, one] if no.eq_ignore_ascii_case(b"no") && one.eq_ignore_ascii_case(b"one") => {
                    Ok(Value::Text(Vec::new()))
                }
                [_, port] if parse_i64(port).is_some_and(|port| (0..=65535).contains(&port)) => {
                    Ok(Value::Text(text.to_vec()))
                }
                [_, _] => Err("Invalid master port".into()),
                _ => Err("wrong number of arguments".into()),
            },
            Kind::Events => Ok(Value::Events(parse_events(text)?)),
            Kind::OutputLimits => parse_output_limits(&words(text)),
            Kind::SavePoints => parse_save_points(&words(text)),
        }
    }

    /// A value as CONFIG GET shows it.
    pub(crate) fn show(self, value: &Value) -> Vec<u8> {
        match (self, value) {
            (_, Value::Flag(yes)) => if *yes { "yes" } else { "no" }.into(),
            (Kind::MemoryOrPercent, Value::Int(number)) if *number < 0 => format!("{}%", -number).into(),
            (Kind::Choices(names), Value::Int(0)) => names[0].into(),
            (Kind::Choices(names), Value::Int(bits)) => {
                let chosen = names.iter().enumerate().filter(|(at, _)| bits << 1 >> at & 1 == 1);
                chosen.map(|(_, name)| *name).collect::<Vec<_>>().join(" ").into()
            }
            (_, Value::Int(number)) => number.to_string().into(),
            (Kind::Choice(names), Value::Choice(index)) => names[*index].into(),
            (_, Value::Choice(_)) => Vec::new(),
            (_, Value::Text(text)) => text.clone(),
            (_, Value::Events(flags)) => show_events(*flags).into(),
            (_, Value::OutputLimits(limits)) => show_output_limits(limits).into(),
            (_, Value::SavePoints(points)) => {
                let points: Vec<String> =
                    points.iter().map(|(seconds, changes)| format!("{seconds} {changes}")).collect();
                points.join(" ").into()
            }
        }
    }
}

/// The index of `text` in `names`, ignoring case.
fn choose(names: &[&str], text: &[u8]) -> Result<usize, Cow<'static, str>> {
    let found = names.iter().position(|name| text.eq_ignore_ascii_case(name.as_bytes()));
    found.ok_or_else(|| {
        // The error is the same as in Redis, which lacks the `auto` eviction policies.
        let listed: Vec<&str> = names.iter().copied().filter(|name| !name.ends_with("-auto")).collect();
        format!("argument(s) must be one of the following: {}", listed.join(", ")).into()
    })
}

fn words(text: &[u8]) -> Vec<&[u8]> {
    text.split(|byte| byte.is_ascii_whitespace()).filter(|word| !word.is_empty()).collect()
}

/// Parses a size with an optional, case-insensitive unit: `k` is 1000, `kb` is 1024, and so on up to `gb`.
pub(crate) fn parse_memory(text: &[u8]) -> Option<i64> {
    let digits = text.iter().take_while(|byte| byte.is_ascii_digit()).count();
    let (number, unit) = text.split_at(digits);
    let factor = match unit.to_ascii_lowercase().as_slice() {
        b"" | b"b" => 1,
        b"k" => 1000,
        b"kb" => 1 << 10,
        b"m" => 1_000_000,
        b"mb" => 1 << 20,
        b"g" => 1_000_000_000,
        b"gb" => 1i64 << 30,
        _ => return None,
    };
    // `number` has only digits. Unlike `parse_i64`, this accepts leading zeros.
    std::str::from_utf8(number).ok()?.parse::<i64>().ok()?.checked_mul(factor)
}

/// The event classes that `A` includes, in the order in which Redis shows them.
const CLASSES: &[(u8, u32)] = &[
    (b'g', Class::GENERIC),
    (b'$', Class::STRING),
    (b'l', Class::LIST),
    (b's', Class::SET),
    (b'h', Class::HASH),
    (b'z', Class::SORTED_SET),
    (b'x', Class::EXPIRED),
    (b'e', Class::EVICTED),
    (b't', Class::STREAM),
    (b'd', Class::MODULE),
];
/// The flags that `A` does not include.
const CHANNELS: &[(u8, u32)] = &[
    (b'a', Class::ARRAY),
    (b'n', Class::NEW),
    (b'o', Class::OVERWRITTEN),
    (b'c', Class::TYPE_CHANGED),
    (b'K', NOTIFY_KEYSPACE),
    (b'E', NOTIFY_KEYEVENT),
    (b'm', Class::KEY_MISS),
    (b'S', Class::SUBKEYSPACE),
    (b'T', Class::SUBKEYEVENT),
    (b'I', Class::SUBKEYSPACE_ITEM),
    (b'V', Class::SUBKEYSPACE_EVENT),
];

fn every_class() -> u32 {
    CLASSES.iter().fold(0, |all, (_, class)| all | class)
}

fn parse_events(text: &[u8]) -> Result<u32, Cow<'static, str>> {
    text.iter().try_fold(0, |flags, &letter| {
        if letter == b'A' {
            return Ok(flags | every_class());
        }
        let class = CLASSES.iter().chain(CHANNELS).find(|(known, _)| *known == letter);
        let (_, class) = class.ok_or("Invalid event class character. Use 'Ag$lshzxeKEtmdnocaSTIV'.")?;
        if !cfg!(feature = "subkey-events") && class & Class::SUBKEYS != 0 {
            return Err("The event classes S, T, I and V need the full engine, not cachelet/slim.".into());
        }
        Ok(flags | class)
    })
}

fn show_events(flags: u32) -> String {
    let all = every_class();
    let letters = |known: &'static [(u8, u32)]| {
        known.iter().filter(move |(_, class)| flags & class != 0).map(|(letter, _)| *letter as char)
    };
    let classes = if flags & all == all { "A".to_owned() } else { letters(CLASSES).collect() };
    classes + &letters(CHANNELS).collect::<String>()
}

/// The client classes, as CONFIG GET names them.
const CLIENT_CLASSES: [&str; 3] = ["normal", "slave", "pubsub"];

fn parse_output_limits(words: &[&[u8]]) -> Result<Value, Cow<'static, str>> {
    if !words.len().is_multiple_of(4) {
        return Err("Wrong number of arguments in buffer limit configuration.".into());
    }
    let mut limits = [None; 3];
    for words in words.chunks(4) {
        let class = match words[0].to_ascii_lowercase().as_slice() {
            b"normal" => 0,
            b"slave" | b"replica" => 1,
            b"pubsub" => 2,
            _ => return Err("Invalid client class specified in buffer limit configuration.".into()),
        };
        let seconds = parse_i64(words[3]).filter(|&seconds| seconds >= 0);
        let (Some(hard), Some(soft), Some(seconds)) = (parse_memory(words[1]), parse_memory(words[2]), seconds) else {
            return Err("Error in hard, soft or soft_seconds setting in buffer limit configuration.".into());
        };
        limits[class] = Some(OutputLimit { hard: hard as u64, soft: soft as u64, seconds: seconds as u64 });
    }
    Ok(Value::OutputLimits(limits))
}

fn show_output_limits(limits: &[Option<OutputLimit>; 3]) -> String {
    let shown = limits.iter().zip(CLIENT_CLASSES).filter_map(|(limit, class)| {
        let OutputLimit { hard, soft, seconds } = (*limit)?;
        Some(format!("{class} {hard} {soft} {seconds}"))
    });
    shown.collect::<Vec<_>>().join(" ")
}

fn parse_save_points(words: &[&[u8]]) -> Result<Value, Cow<'static, str>> {
    let invalid = "Invalid save parameters";
    if !words.len().is_multiple_of(2) {
        return Err(invalid.into());
    }
    let points = words.chunks(2).map(|pair| {
        let (seconds, changes) = (parse_i64(pair[0])?, parse_i64(pair[1])?);
        (seconds >= 1 && changes >= 0).then_some((seconds, changes))
    });
    Ok(Value::SavePoints(points.collect::<Option<_>>().ok_or(invalid)?))
}
