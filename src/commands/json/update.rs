//! Runs a change on every match of a path, all or nothing. Also the commands that delete and clear values.

use super::{NO_KEY, PathArg, seed, write_document};
use crate::commands::{Context, Handled, Outcome, Room};
use crate::keyspace::Class;
use crate::memory::{Need, UNCHECKED, note_progress};
use crate::resp::{Args, Fault, Reply};
use crate::structures::json::path::Targets;
use crate::structures::json::{Editor, Journal, Node, grow};

/// The most bytes that a number takes in a reply.
const RESULT_TEXT: usize = 32;

/// Changes the value at a location and returns the result, or `None` if the value has the wrong type. The flag says that
/// this is the last call.
pub(super) type Change<'c> = &'c mut dyn FnMut(&mut Editor, &[u32], bool) -> Result<Option<Node>, Fault>;

/// The value to store for one of several matches. Only the last one gets the original.
pub(super) fn supply(value: &mut Node, is_last: bool) -> Result<Node, Fault> {
    Ok(if is_last { std::mem::take(value) } else { value.copy()? })
}

/// Fails if a write that has added `bytes` to a document of now `total` bytes has taken the memory that saving and
/// loading need.
pub(super) fn check_growth(room: &mut dyn Room, bytes: usize, total: usize) -> Result<(), Fault> {
    let mut need = Need::storing(if bytes > UNCHECKED { total } else { 0 });
    need.existing = total.saturating_sub(bytes);
    room.reserve(&need)
}

/// Reports the progress of a change to many matches to the engine, if it fails for lack of memory.
pub(super) fn at_match<T>(turn: usize, count: usize, result: Result<T, Fault>) -> Result<T, Fault> {
    if count > 1 && result.as_ref().is_err_and(Fault::is_out_of_memory) {
        note_progress(turn + 1, count);
    }
    result
}

/// Runs `edit` on the document of an existing key, and undoes its changes if it fails. Both return whether the
/// document has changed.
pub(super) fn edit(
    ctx: &mut Context,
    key: &[u8],
    edit: &mut dyn FnMut(&mut Editor, &mut Reply) -> Result<bool, Fault>,
) -> Result<bool, Fault> {
    let seed = seed(ctx);
    let document = write_document(&mut ctx.keys, key)?.ok_or(NO_KEY)?;
    let before = document.size().heap;
    let mut editor = Editor::new(document, Journal::default(), seed);
    let result = edit(&mut editor, &mut ctx.reply).and_then(|has_changed| {
        let total = editor.document().size().heap;
        if has_changed {
            check_growth(ctx.room, total.saturating_sub(before), total)?;
        }
        Ok(has_changed)
    });
    match result {
        Ok(_) => editor.commit(),
        Err(_) => editor.roll_back(),
    }
    result
}

/// Changes every match, and returns the results in the order of the matches. The event has the name of the command.
pub(super) fn update(ctx: &mut Context, key: &[u8], path: PathArg, change: Change) -> Result<Vec<Option<Node>>, Fault> {
    let mut results = Vec::new();
    let has_changed = edit(ctx, key, &mut |editor, reply| {
        let targets = Targets::of(path.0, editor.document())?;
        reply.reserve(targets.count().saturating_mul(RESULT_TEXT))?;
        grow(&mut results, targets.count())?;
        (0..targets.count()).for_each(|_| results.push(None));
        for turn in 0..targets.count() {
            let (index, location) = targets.get(turn);
            results[index] = at_match(turn, targets.count(), change(editor, location, turn + 1 == targets.count()))?;
        }
        Ok(results.iter().any(Option::is_some))
    })?;
    if has_changed {
        ctx.keys.modified(key, Class::MODULE, ctx.name);
    }
    Ok(results)
}

/// Replies with all results, or with the last one for a legacy path.
pub(super) fn reply_results(
    reply: &mut Reply,
    path: PathArg,
    results: &[Option<Node>],
    missing: &dyn Fn() -> Fault,
    write: fn(&mut Reply, &Node),
) -> Handled {
    if path.is_legacy() {
        write(reply, results.iter().flatten().next_back().ok_or_else(missing)?);
        return Ok(Outcome::Done);
    }
    reply.array(results.len());
    for result in results {
        match result {
            Some(result) => write(reply, result),
            None => reply.null(),
        }
    }
    Ok(Outcome::Done)
}

/// Writes a result that is a number.
pub(super) fn write_number(reply: &mut Reply, result: &Node) {
    result.as_number().into_iter().for_each(|number| super::read::reply_number(reply, number));
}

pub(super) fn clear(ctx: &mut Context, args: Args) -> Handled {
    let results = update(ctx, args.at(1), PathArg::at(args, 2), &mut |editor, location, _| {
        let cleared = match editor.at(location) {
            Node::Array(items) if !items.is_empty() => Node::Array(Default::default()),
            Node::Object(object) if !object.is_empty() => Node::Object(Default::default()),
            value if value.as_number().is_some_and(|number| number.to_f64() != 0.0) => Node::int(0),
            _ => return Ok(None),
        };
        editor.take(location, cleared);
        Ok(Some(Node::Null))
    })?;
    ctx.reply.count(results.iter().flatten().count());
    Ok(Outcome::Done)
}

pub(super) fn delete(ctx: &mut Context, args: Args) -> Handled {
    let (key, mut count, mut is_root) = (args.at(1), 0, false);
    if let Some(document) = write_document(&mut ctx.keys, key)? {
        let targets = PathArg::at(args, 2).select(document)?.targets_to_delete()?;
        let (mut editor, mut siblings) = (Editor::new(document, Journal::default(), 0), Vec::new());
        count = targets.count();
        // Nothing may fail after the first removal.
        grow(&mut siblings, count)?;
        let parent_of = |turn| targets.get(turn).1.split_last();
        for turn in 0..count {
            let Some((&position, parent)) = parent_of(turn) else {
                is_root = true;
                break;
            };
            siblings.push(position);
            if turn + 1 == count || parent_of(turn + 1).is_none_or(|(_, next)| next != parent) {
                editor.remove_children(parent, &mut siblings);
                siblings.clear();
            }
        }
        editor.commit();
    }
    if is_root {
        ctx.keys.remove_json(key);
    }
    if count > 0 {
        ctx.keys.modified(key, Class::MODULE, "json.del");
    }
    ctx.reply.count(count);
    Ok(Outcome::Done)
}
