//! The commands that return, count, store or remove a range of a sorted set, by rank, by score or lexicographically.

use super::{note_removed, store, write_range};
use crate::bytes::decimal::parse_decimal;
use crate::bytes::number::parse_f64;
use crate::collections::Selection;
use crate::collections::sorted_set::{self, Storing};
use crate::commands::{Context, Handled, Options, Outcome, Size, int};
use crate::resp::{Args, Fault};
use crate::structures::sorted_set::{LexBound, ScoreBound, SortedSet, Span};
use crate::structures::{ForKey, Read};

/// The kind of a range.
#[derive(Clone, Copy, PartialEq, Eq)]
enum By {
    Rank,
    Score,
    Lex,
}

/// The parsed bounds of a range.
enum Bounds<'a> {
    Rank(i64, i64),
    Score(ScoreBound, ScoreBound),
    Lex(LexBound<'a>, LexBound<'a>),
}

impl<'a> Bounds<'a> {
    fn read(by: By, min: &'a [u8], max: &'a [u8]) -> Result<Self, Fault> {
        Ok(match by {
            By::Rank => Bounds::Rank(int(min)?, int(max)?),
            By::Score => Bounds::Score(score_bound(min)?, score_bound(max)?),
            By::Lex => Bounds::Lex(lex_bound(min)?, lex_bound(max)?),
        })
    }

    /// The ranks within the bounds. With `reverse`, both rank bounds and the returned start count from the highest
    /// score.
    fn span(&self, set: &SortedSet, reverse: bool) -> Read<Span> {
        let len = set.len();
        let span = match *self {
            Bounds::Rank(start, stop) => {
                let len = len as i64;
                let from_end = |rank: i64| if rank < 0 { rank.saturating_add(len) } else { rank };
                let start = from_end(start).clamp(0, len);
                let end = from_end(stop).clamp(-1, len - 1) + 1;
                return Ok(Span { start: start as usize, count: (end - start).max(0) as usize });
            }
            Bounds::Score(min, max) => set.read_by_score(min, max)?,
            Bounds::Lex(min, max) => set.read_by_lex(min, max)?,
        };
        Ok(if reverse { span.mirrored(len) } else { span })
    }
}

fn score_bound(text: &[u8]) -> Result<ScoreBound, Fault> {
    match text.strip_prefix(b"(") {
        Some(rest) => Ok(ScoreBound::Exclusive(range_score(rest)?)),
        None => Ok(ScoreBound::Inclusive(range_score(text)?)),
    }
}

/// Parses a score bound as leniently as `strtod`. Leading whitespace is ignored, an empty string is 0, overflow gives
/// infinity, underflow gives 0, and a zero byte ends the string.
fn range_score(text: &[u8]) -> Result<f64, Fault> {
    if let Some(score) = parse_f64(text) {
        return Ok(score);
    }
    let text = text.split(|&byte| byte == 0).next().unwrap_or_default();
    if text.is_empty() {
        return Ok(0.0);
    }
    let start = text.iter().position(|byte| !matches!(byte, b' ' | b'\t'..=b'\r')).unwrap_or(text.len());
    let number = &text[start..];
    parse_f64(number).or_else(|| parse_decimal(number)).ok_or(Fault::Text("ERR min or max is not a float"))
}

fn lex_bound(text: &[u8]) -> Result<LexBound<'_>, Fault> {
    match text {
        b"-" => Ok(LexBound::Lowest),
        b"+" => Ok(LexBound::Highest),
        [b'[', member @ ..] => Ok(LexBound::Inclusive(member)),
        [b'(', member @ ..] => Ok(LexBound::Exclusive(member)),
        _ => Err(Fault::Text("ERR min or max not valid string range item")),
    }
}

/// The syntax of one command of the ZRANGE family. If `by` or `reverse` is `None`, an option may set it.
struct Form {
    /// Index of the source key.
    source: usize,
    /// Whether the first argument is a destination key, as in ZRANGESTORE.
    store: bool,
    by: Option<By>,
    reverse: Option<bool>,
}

fn range(ctx: &mut Context, args: Args, form: Form) -> Handled {
    let Form { source, store: storing, mut by, mut reverse } = form;
    let (mut scores, mut limit) = (false, (0, -1));
    let mut options = Options::new(args, source + 3);
    while options.left() > 0 {
        if !storing && options.take("WITHSCORES") {
            scores = true;
        } else if options.left() >= 3 && options.take("LIMIT") {
            limit = (int(options.value()?)?, int(options.value()?)?);
        } else if reverse.is_none() && options.take("REV") {
            reverse = Some(true);
        } else if by.is_none() && options.take("BYLEX") {
            by = Some(By::Lex);
        } else if by.is_none() && options.take("BYSCORE") {
            by = Some(By::Score);
        } else {
            return Err(Fault::Syntax);
        }
    }
    let (by, reverse) = (by.unwrap_or(By::Rank), reverse.unwrap_or(false));
    if limit.1 != -1 && by == By::Rank {
        let text = "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX";
        return Err(Fault::Text(text));
    }
    if scores && by == By::Lex {
        return Err(Fault::Text("ERR syntax error, WITHSCORES not supported in combination with BYLEX"));
    }
    let (mut min, mut max) = (args.at(source + 1), args.at(source + 2));
    if reverse && by != By::Rank {
        (min, max) = (max, min);
    }
    let bounds = Bounds::read(by, min, max)?;
    let limits = ctx.keys.space().limits.sorted_set;
    let key = args.at(source);
    let Some(set) = ctx.keys.read_sorted_set(key)? else {
        if storing {
            return store(ctx, args.at(1), SortedSet::new(), "zrangestore");
        }
        ctx.reply.array(0);
        return Ok(Outcome::Done);
    };
    let mut span = bounds.span(set, reverse).for_key(key)?;
    if by != By::Rank {
        // A negative offset selects nothing. A negative count means no limit.
        let skipped = usize::try_from(limit.0).unwrap_or(usize::MAX).min(span.count);
        span = Span { start: span.start + skipped, count: span.count - skipped };
        span.count = span.count.min(usize::try_from(limit.1).unwrap_or(usize::MAX));
    }
    if !storing {
        write_range(&mut ctx.reply, set, span, reverse, scores).for_key(key)?;
        return Ok(Outcome::Done);
    }
    let selection = Selection::read(ctx.room, key, set, span, reverse)?;
    let size: Size = selection.entries().map(|(member, _)| member.len()).collect();
    let storing = Storing::prepare(ctx.room, args.at(1), size, selection.origin(), None)?;
    let mut stored = SortedSet::sized(size.count, 0, &limits);
    for (member, score) in selection.entries() {
        stored.insert(member.bytes(&mut [0; 20]), score, &limits);
    }
    drop(selection);
    storing.commit(&mut ctx.keys, args.at(1), &stored);
    store(ctx, args.at(1), stored, "zrangestore")
}

pub(super) fn zrange(ctx: &mut Context, args: Args) -> Handled {
    range(ctx, args, Form { source: 1, store: false, by: None, reverse: None })
}

pub(super) fn zrangestore(ctx: &mut Context, args: Args) -> Handled {
    range(ctx, args, Form { source: 2, store: true, by: None, reverse: None })
}

pub(super) fn zrevrange(ctx: &mut Context, args: Args) -> Handled {
    range(ctx, args, Form { source: 1, store: false, by: Some(By::Rank), reverse: Some(true) })
}

pub(super) fn zrangebyscore(ctx: &mut Context, args: Args) -> Handled {
    range(ctx, args, Form { source: 1, store: false, by: Some(By::Score), reverse: Some(false) })
}

pub(super) fn zrevrangebyscore(ctx: &mut Context, args: Args) -> Handled {
    range(ctx, args, Form { source: 1, store: false, by: Some(By::Score), reverse: Some(true) })
}

pub(super) fn zrangebylex(ctx: &mut Context, args: Args) -> Handled {
    range(ctx, args, Form { source: 1, store: false, by: Some(By::Lex), reverse: Some(false) })
}

pub(super) fn zrevrangebylex(ctx: &mut Context, args: Args) -> Handled {
    range(ctx, args, Form { source: 1, store: false, by: Some(By::Lex), reverse: Some(true) })
}

fn count(ctx: &mut Context, args: Args, by: By) -> Handled {
    let bounds = Bounds::read(by, args.at(2), args.at(3))?;
    let span = ctx.keys.read_sorted_set(args.at(1))?.map(|set| bounds.span(set, false));
    let count = span.transpose().for_key(args.at(1))?.map_or(0, |span| span.count);
    ctx.reply.count(count);
    Ok(Outcome::Done)
}

pub(super) fn zcount(ctx: &mut Context, args: Args) -> Handled {
    count(ctx, args, By::Score)
}

pub(super) fn zlexcount(ctx: &mut Context, args: Args) -> Handled {
    count(ctx, args, By::Lex)
}

fn remove(ctx: &mut Context, args: Args, by: By, event: &'static str) -> Handled {
    let key = args.at(1);
    let bounds = Bounds::read(by, args.at(2), args.at(3))?;
    let removed = sorted_set::remove_span(&mut ctx.keys, ctx.room, key, |set| bounds.span(set, false).for_key(key))?;
    note_removed(ctx, key, removed, event);
    ctx.reply.count(removed);
    Ok(Outcome::Done)
}

pub(super) fn zremrangebyrank(ctx: &mut Context, args: Args) -> Handled {
    remove(ctx, args, By::Rank, "zremrangebyrank")
}

pub(super) fn zremrangebyscore(ctx: &mut Context, args: Args) -> Handled {
    remove(ctx, args, By::Score, "zremrangebyscore")
}

pub(super) fn zremrangebylex(ctx: &mut Context, args: Args) -> Handled {
    remove(ctx, args, By::Lex, "zremrangebylex")
}
