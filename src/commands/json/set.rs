//! JSON.SET, JSON.MSET and JSON.MERGE, which can create keys and members.

use super::update::{at_match, check_growth, edit, supply};
use super::{NO_FORMAT, PathArg, parse_value, seed, write_document};
use crate::commands::{Context, Handled, Options, Outcome, Room, Size};
use crate::keyspace::{Class, Effect};
use crate::memory::{Need, UNCHECKED, can_allocate_block, missed, note_shortage};
use crate::resp::{Args, Fault};
use crate::structures::json::path::Targets;
use crate::structures::json::{Document, Editor, Error, Journal, Node, Parser, Printer, Style, grow, push};

const NOT_AT_ROOT: Fault = Fault::Text("ERR new objects must be created at the root");

/// How a write treats the values that its path matches, and a missing member.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Set,
    OnlyAdd,
    OnlyReplace,
    Merge,
}

/// Stores a value in an existing document, and returns whether it did.
fn store(editor: &mut Editor, path: PathArg, value: &mut Node, mode: Mode) -> Result<bool, Fault> {
    let targets = Targets::of(path.0, editor.document())?;
    if targets.count() > 0 && mode != Mode::OnlyAdd {
        editor.expect(&targets)?;
        for turn in 0..targets.count() {
            let location = targets.get(turn).1;
            let stored = supply(value, turn + 1 == targets.count()).and_then(|mut value| match mode {
                Mode::Merge => Ok(editor.merge(&mut location.to_vec(), &mut value)?),
                _ => Ok(editor.replace(location, value)?),
            });
            at_match(turn, targets.count(), stored)?;
        }
        return Ok(true);
    }
    if mode == Mode::OnlyReplace {
        return Ok(false);
    }
    let mut path = path.parse()?;
    if !path.is_static() {
        return Err(Fault::Text("Err wrong static path"));
    }
    if targets.count() > 0 {
        return Ok(false);
    }
    let name = path.pop_name().ok_or(Fault::Text("ERR array index out of range"))?;
    let parents = path.select(editor.document())?;
    if parents.get(0).and_then(Node::as_object).is_none() {
        return Ok(false);
    }
    let mut location = parents.targets()?.get(0).1.to_vec();
    editor.add_member(&mut location, &name)?;
    editor.replace(&location, std::mem::take(value))?;
    Ok(true)
}

fn is_root(path: PathArg) -> bool {
    matches!(path.0, b"$" | b".")
}

fn new_document(room: &mut dyn Room, root: Node) -> Result<Box<Document>, Fault> {
    let document = Document::new(root)?;
    check_growth(room, document.size().heap, document.size().heap)?;
    Ok(Box::new(document))
}

/// Applies the FPHA option to a value, and returns its new text.
fn convert_floats(room: &mut dyn Room, value: &mut Node) -> Result<Vec<u8>, Fault> {
    value.convert_number_arrays();
    let mut text = Vec::new();
    let mut printer = Printer::new(&mut text, Style::default());
    printer.value(value);
    let (missing, mut need) = (printer.missing(), Need::default());
    let length = text.len().saturating_add(missing);
    room.add_effects(&mut need, Size { count: 4, bytes: length.min(isize::MAX as usize), longest: length });
    if missing > 0 {
        note_shortage(need.piece(length.saturating_mul(2)).clone(), 0);
        return Err(Fault::NO_MEMORY);
    }
    room.reserve(&need).map(|()| text)
}

/// Runs JSON.SET or JSON.MERGE.
fn set_or_merge(ctx: &mut Context, args: Args, mut mode: Mode) -> Handled {
    let (key, path, mut options) = (args.at(1), PathArg(args.at(2)), Options::new(args, 4));
    let mut has_floats = false;
    while options.left() > 0 {
        if mode != Mode::Merge && !has_floats && options.take("fpha") {
            if options.left() == 0 {
                return Err(Fault::Arity(ctx.name));
            }
            // Every type is stored as a double, which holds the values of the narrower ones.
            has_floats = ["bf16", "fp16", "fp32", "fp64"].iter().any(|kind| options.take(kind));
            if !has_floats {
                return Err(Fault::Text("ERR invalid FPHA type"));
            }
            continue;
        }
        mode = match mode {
            Mode::Set if options.take("nx") => Mode::OnlyAdd,
            Mode::Set if options.take("xx") => Mode::OnlyReplace,
            _ if options.take("format") => options.take("json").then_some(mode).ok_or(NO_FORMAT)?,
            _ => return Err(Fault::Syntax),
        };
    }
    let exists = write_document(&mut ctx.keys, key)?.is_some();
    let mut is_stored = mode != if exists { Mode::OnlyAdd } else { Mode::OnlyReplace };
    let mut value = parse_value(args.at(3), seed(ctx), "").map_err(|fault| {
        match fault.is_out_of_memory().then(|| Parser::check_syntax(args.at(3))) {
            Some(Ok(())) if is_stored && is_root(path) => crate::memory::note_validated(),
            Some(Err(Error::Syntax(message))) => return Fault::naming("", message.as_bytes(), ""),
            _ => {}
        }
        fault
    })?;
    let converted = has_floats.then(|| convert_floats(ctx.room, &mut value)).transpose()?;
    if exists && (mode == Mode::Merge || !is_root(path)) {
        is_stored = edit(ctx, key, &mut |editor, _| store(editor, path, &mut value, mode))?;
    } else if is_stored {
        if !is_root(path) {
            return Err(NOT_AT_ROOT);
        }
        ctx.keys.put_json(key, new_document(ctx.room, value)?);
    }
    if is_stored {
        ctx.keys.modified(key, Class::MODULE, ctx.name);
        if let Some(text) = converted {
            // RedisJSON before Redis 8.8 would reject the option, and later versions would round the numbers.
            ctx.keys.effect(&[b"JSON.SET", key, path.0, &text]);
        }
        ctx.reply.ok();
    } else {
        ctx.reply.null();
    }
    Ok(Outcome::Done)
}

pub(super) fn set(ctx: &mut Context, args: Args) -> Handled {
    set_or_merge(ctx, args, Mode::Set)
}

pub(super) fn merge(ctx: &mut Context, args: Args) -> Handled {
    set_or_merge(ctx, args, Mode::Merge)
}

/// One key, path and value of JSON.MSET that has not been committed.
enum Pending {
    /// The key is created only when nothing can fail any more.
    Created(Box<Document>),
    Changed(Journal),
    Unchanged,
}

/// The document of the key at `at`, or `None` if the path after it creates one.
fn target<'c>(ctx: &'c mut Context, args: Args, at: usize) -> Result<Option<&'c mut Document>, Fault> {
    let document = write_document(&mut ctx.keys, args.at(at))?;
    if document.is_none() && !is_root(PathArg(args.at(at + 1))) {
        return Err(NOT_AT_ROOT);
    }
    Ok(document)
}

fn prepare(ctx: &mut Context, args: Args, at: usize, grown: &mut usize) -> Result<Pending, Fault> {
    let (path, seed) = (PathArg(args.at(at + 1)), seed(ctx));
    let document = target(ctx, args, at)?;
    let mut value = parse_value(args.at(at + 2), seed, "")?;
    let Some(document) = document else {
        let document = Document::new(value)?;
        *grown += document.size().heap;
        if !can_allocate_block(size_of::<Document>()) {
            return Err(Fault::NO_MEMORY);
        }
        return Ok(Pending::Created(Box::new(document)));
    };
    let before = document.size().heap;
    let mut editor = Editor::new(document, Journal::default(), seed);
    let stored = store(&mut editor, path, &mut value, Mode::Set);
    *grown += editor.document().size().heap.saturating_sub(before);
    if let Ok(true) = stored {
        return Ok(Pending::Changed(editor.suspend()));
    }
    editor.roll_back();
    stored.map(|_| Pending::Unchanged)
}

/// The memory that JSON.MSET needs beyond its documents, which have grown by `grown` bytes: the new keys, and a record
/// and an effect for each change.
fn need_to_commit(ctx: &mut Context, args: Args, grown: usize) -> Need {
    /// Bytes of a key beyond its name, in its entry and in the table.
    const KEY: usize = 64;
    let keys = || args.iter_from(1).step_by(3);
    let names: Size = keys().filter(|key| ctx.keys.held(key).is_none()).map(<[u8]>::len).collect();
    let stored = grown + names.with(KEY);
    let mut need = Need::storing(if stored > UNCHECKED { stored } else { 0 });
    need.blocks(names.with(KEY), names.longest);
    let mut records = ctx.keys.space().changes.records_for(true, true);
    keys().for_each(|key| records.add_key(key, None, ctx.keys.now()));
    records.add_to(&mut need);
    if ctx.keys.records_effects() {
        let (mut words, count) = (Size::of_args(args), args.len() / 3);
        words.add_many(count, "JSON.SET".len());
        Effect::add_list(&mut need, count);
        ctx.room.add_effects(&mut need, words);
    }
    need
}

pub(super) fn mset(ctx: &mut Context, args: Args) -> Handled {
    if args.len() % 3 != 1 {
        return Err(Fault::Arity(ctx.name));
    }
    let (mut all, mut grown) = (Vec::new(), 0);
    grow(&mut all, args.len() / 3)?;
    let prepared = (0..args.len() / 3).try_for_each(|index| {
        let pending = at_match(index, args.len() / 3, prepare(ctx, args, 1 + 3 * index, &mut grown))?;
        Ok(push(&mut all, pending)?)
    });
    let need = need_to_commit(ctx, args, grown);
    if prepared.as_ref().is_err_and(Fault::is_out_of_memory) {
        ctx.room.expect(&need);
    }
    if let Err(fault) = prepared.and_then(|()| ctx.room.reserve(&need)) {
        while let Some(pending) = all.pop() {
            if let (Pending::Changed(journal), Ok(Some(document))) =
                (pending, ctx.keys.json_mut(args.at(1 + 3 * all.len())))
            {
                Editor::new(document, journal, 0).roll_back();
            }
        }
        if fault.is_out_of_memory() {
            // Do not evict keys for a command that would fail anyway on a later key.
            let targets = (1..args.len()).step_by(3).try_for_each(|at| target(ctx, args, at).map(drop));
            targets.inspect_err(|_| _ = missed())?;
        }
        return Err(fault);
    }
    for (index, pending) in all.into_iter().enumerate() {
        let at = 1 + 3 * index;
        match pending {
            Pending::Created(document) => ctx.keys.put_json(args.at(at), document),
            // Setting removes no members, so committing would only drop the journal.
            Pending::Changed(_) => {}
            Pending::Unchanged => continue,
        }
        ctx.keys.modified(args.at(at), Class::MODULE, ctx.name);
        // Loading on demand replays the changes of each key separately.
        ctx.keys.effect(&[b"JSON.SET", args.at(at), args.at(at + 1), args.at(at + 2)]);
    }
    ctx.reply.ok();
    Ok(Outcome::Done)
}
