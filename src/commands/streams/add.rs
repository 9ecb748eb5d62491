//! XADD and XTRIM.

use super::idempotency::{Producing, content_id, record, reply_if_duplicate};
use super::references::policy_at;
use super::{BAD_ID, strict_id, write_id};
use crate::bytes::c_text;
use crate::collections::stream::{self, Trimming};
use crate::commands::estimate::{LARGE, add_elements};
use crate::commands::{Context, Handled, Outcome, Size, int};
use crate::keyspace::Class;
use crate::resp::{Args, Fault};
use crate::structures::stream::{Seq, StreamId, Trim};

/// The ID argument of XADD.
enum NewId {
    Auto,
    Given(u64, Seq),
}

/// The options of XTRIM, or those of XADD up to and including the ID.
#[derive(Default)]
struct AddOptions<'a> {
    producing: Option<Producing<'a>>,
    trimming: Trimming,
    no_create: bool,
    id: Option<NewId>,
    /// The index of the ID argument, or the number of arguments if there is none.
    id_at: usize,
}

/// Reads the options of XADD, or of XTRIM, which has fewer.
fn read_options<'a>(ctx: &mut Context, args: Args<'a>, adding: bool) -> Result<AddOptions<'a>, Fault> {
    let space = ctx.keys.space();
    parse_options(args, adding, space.is_repeated(), space.limits.stream.entries)
}

fn parse_options(args: Args, adding: bool, is_repeated: bool, node_entries: usize) -> Result<AddOptions, Fault> {
    let mut options = AddOptions::default();
    let (trimming, mut limit) = (&mut options.trimming, None);
    let mut at = 2;
    while at < args.len() {
        let more = args.len() - 1 - at;
        let by_len = args.is(at, "MAXLEN");
        if adding && c_text(args.at(at)) == b"*" {
            options.id = Some(NewId::Auto);
            break;
        } else if more > 0 && (by_len || args.is(at, "MINID")) {
            if trimming.strategy.is_some() {
                let text = "ERR syntax error, MAXLEN and MINID options at the same time are not compatible";
                return Err(Fault::Text(text));
            }
            let operator = if more >= 2 { c_text(args.at(at + 1)) } else { b"" };
            trimming.is_approximate = operator == b"~";
            at += usize::from(matches!(operator, b"~" | b"="));
            at += 1;
            trimming.strategy = Some(if by_len {
                let number = int(args.at(at))?;
                Trim::MaxLen(u64::try_from(number).map_err(|_| Fault::Text("ERR The MAXLEN argument must be >= 0."))?)
            } else {
                Trim::MinId(strict_id(args.at(at), 0)?)
            });
        } else if more > 0 && args.is(at, "LIMIT") {
            at += 1;
            let number = int(args.at(at))?;
            limit = Some(u64::try_from(number).map_err(|_| Fault::Text("ERR The LIMIT argument must be >= 0."))?);
        } else if let Some(policy) = policy_at(args, at).filter(|_| trimming.policy.is_none()) {
            trimming.policy = Some(policy);
        } else if !adding {
            return Err(Fault::Syntax);
        } else if let Some(producing) = Producing::read(args, at, options.producing.is_some())? {
            options.producing = Some(producing);
            at += producing.words().count() - 1;
        } else if args.is(at, "NOMKSTREAM") {
            options.no_create = true;
        } else {
            let (ms, seq) = StreamId::parse_open(args.at(at)).ok_or(BAD_ID)?;
            if options.producing.is_some() && !is_repeated {
                return Err(Fault::Text("ERR syntax error, IDMP/IDMPAUTO can be used only with auto-generated IDs"));
            }
            options.id = Some(NewId::Given(ms, seq));
            break;
        }
        at += 1;
    }
    options.id_at = at;
    if trimming.strategy.is_none() && limit.is_some_and(|limit| limit > 0) {
        return Err(Fault::Text("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy"));
    }
    if !adding && trimming.strategy.is_none() {
        return Err(Fault::Text("ERR syntax error, XTRIM must be called with a trimming strategy"));
    }
    // Redis replicates an approximate trim as an exact one, but leaves LIMIT in the command.
    if limit.is_some() && !trimming.is_approximate && !is_repeated {
        return Err(Fault::Text("ERR syntax error, LIMIT cannot be used without the special ~ option"));
    }
    if trimming.is_approximate {
        // The default limit is 100 nodes, and at most a million entries.
        trimming.limit = limit.unwrap_or_else(|| match node_entries as u64 {
            0 => 10_000,
            entries => entries.saturating_mul(100).min(1_000_000),
        });
    }
    Ok(options)
}

/// The key and the idempotency ID are stored separately. The entry's node grows in steps of an eighth of its size.
pub(super) fn xadd_need(need: &mut crate::memory::Need, args: Args) {
    let Ok(AddOptions { id_at, .. }) = parse_options(args, true, true, 0) else { return };
    // A listpack adds fewer bytes to a string than a reply does.
    let node = Size::split(args, id_at)[1].as_reply();
    add_elements(need, &mut args.iter_from(0).take(id_at).map(<[u8]>::len).chain([node + node / 8]));
}

/// The effect copies the key and the options, but not the entry. An idempotency ID may add two more effects.
pub(super) fn xadd_effects(args: Args) -> Option<[Size; 2]> {
    let options = (args.size() > LARGE).then(|| parse_options(args, true, true, 0))?.ok()?;
    let [head, entry] = Size::split(args, options.id_at);
    Some([if options.producing.is_some() { head.plus(head).plus(head) } else { head }, entry])
}

pub(super) fn xadd(ctx: &mut Context, args: Args) -> Handled {
    let options = read_options(ctx, args, true)?;
    let first = options.id_at + 1;
    if args.len() < first + 2 || (args.len() - first) % 2 == 1 {
        return Err(Fault::Arity("xadd"));
    }
    if matches!(options.id, Some(NewId::Given(0, Seq::Given(0) | Seq::Missing))) {
        return Err(Fault::Text("ERR The ID specified in XADD must be greater than 0-0"));
    }
    let (key, now) = (args.at(1), ctx.keys.now());
    let (last, is_new) = match ctx.keys.stream_mut(key)? {
        Some(stream) => (stream.log.last, false),
        None if options.no_create => {
            ctx.reply.null();
            return Ok(Outcome::Done);
        }
        None => (StreamId::MIN, true),
    };
    let pairs = (0..(args.len() - first) / 2).map(|pair| (args.at(first + pair * 2), args.at(first + pair * 2 + 1)));
    let mut content = [0; 16];
    if options.producing.is_some_and(|producing| producing.name.is_none()) {
        // Without the memory to compute the ID, a dry run assumes that the entry is not a duplicate.
        content = content_id(pairs.clone()).or_else(|fault| ctx.pass.validated().and(Err(fault)))?;
    }
    let once = options.producing.map(|producing| (producing.producer, producing.name.unwrap_or(&content)));
    if let (Some((producer, name)), Some(NewId::Auto)) = (once, &options.id)
        && reply_if_duplicate(ctx, key, producer, name)?
    {
        return Ok(Outcome::Done);
    }
    if last == StreamId::MAX {
        return Err(Fault::Text("ERR The stream has exhausted the last possible ID, unable to add more items"));
    }
    let id = match options.id {
        None | Some(NewId::Auto) => {
            let fresh = StreamId::new(now.max(0) as u64, 0);
            if fresh.ms > last.ms { Some(fresh) } else { last.next() }
        }
        Some(NewId::Given(ms, Seq::Auto)) if ms == last.ms => last.seq.checked_add(1).map(|seq| StreamId { ms, seq }),
        Some(NewId::Given(ms, Seq::Given(seq))) => Some(StreamId { ms, seq }),
        Some(NewId::Given(ms, Seq::Auto | Seq::Missing)) => Some(StreamId { ms, seq: 0 }),
    };
    let id = id
        .filter(|id| *id > last)
        .ok_or(Fault::Text("ERR The ID specified in XADD is equal or smaller than the target stream top item"))?;
    ctx.pass.validated()?;
    let Some(trimmed) = stream::append(&mut ctx.keys, key, id, pairs.clone(), &options.trimming)? else {
        if is_new {
            ctx.keys.take(key);
        }
        return Err(Fault::Text("ERR Elements are too large to be stored"));
    };
    write_id(&mut ctx.reply, id);
    ctx.keys.modified(key, Class::STREAM, "xadd");
    if trimmed.count > 0 {
        ctx.keys.notify(key, Class::STREAM, "xtrim");
    }
    let chosen = !matches!(options.id, Some(NewId::Given(_, Seq::Given(_) | Seq::Missing)));
    let is_rewritten = options.trimming.is_rewritten() || once.is_some();
    if (chosen || is_rewritten) && ctx.keys.space().changes.record_effects {
        let (id, trim) = (id.text(), if is_rewritten { trimmed.words() } else { Vec::new() });
        let mut effect = vec![&b"XADD"[..], key];
        effect.extend(options.producing.into_iter().flat_map(Producing::words));
        effect.extend(trim.iter().map(Vec::as_slice));
        if !is_rewritten {
            effect.extend(args.iter_from(2).take(options.id_at - 2));
        }
        effect.push(&id);
        ctx.keys.spliced_effect(&effect, first..args.len());
    }
    if let Some((producer, name)) = once {
        record(ctx, key, producer, name, id)?;
    }
    Ok(Outcome::Done)
}

pub(super) fn xtrim(ctx: &mut Context, args: Args) -> Handled {
    let (trimming, key) = (read_options(ctx, args, false)?.trimming, args.at(1));
    let trimmed = stream::trim(&mut ctx.keys, key, &trimming)?;
    ctx.reply.int(trimmed.as_ref().map_or(0, |trimmed| trimmed.count as i64));
    if let Some(trimmed) = trimmed.filter(|trimmed| trimmed.count > 0) {
        ctx.keys.modified(key, Class::STREAM, "xtrim");
        ctx.keys.dirty(trimmed.count - 1);
        if trimming.is_rewritten() {
            let words = trimmed.words();
            let effect: Vec<&[u8]> = [b"XTRIM", key].into_iter().chain(words.iter().map(Vec::as_slice)).collect();
            ctx.keys.effect(&effect);
        }
    }
    Ok(Outcome::Done)
}
