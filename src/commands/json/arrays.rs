//! The `JSON.ARR*` commands that search and change arrays.

use super::read::Query;
use super::scalars::write_text;
use super::update::{reply_results, supply, update, write_number};
use super::{NO_FORMAT, PathArg, parse_index, parse_value, parse_with, seed, write_document, wrong_value};
use crate::commands::{Context, Handled, Outcome};
use crate::keyspace::Class;
use crate::resp::{Args, Fault, bulk_size};
use crate::structures::json::{Node, Parser, grow};

const NOT_AN_ARRAY: &str = " or not an array";

fn length(value: &Node) -> Option<i64> {
    value.as_array().map(|items| items.len() as i64)
}

/// Turns an index that may count from the end into a position from 0 to `max`.
fn clamp(index: i64, length: i64, max: i64) -> usize {
    (if index < 0 { index + length } else { index }).min(max).max(0) as usize
}

pub(super) fn append(ctx: &mut Context, args: Args) -> Handled {
    let path = PathArg(args.at(2));
    let results = insert_values(ctx, args, 3, None)?;
    reply_results(&mut ctx.reply, path, &results, &|| path.missing_as_given(NOT_AN_ARRAY), write_number)
}

pub(super) fn insert(ctx: &mut Context, args: Args) -> Handled {
    let path = PathArg(args.at(2));
    let results = insert_values(ctx, args, 4, Some(parse_index(args.at(3))?))?;
    reply_results(&mut ctx.reply, path, &results, &|| path.missing(NOT_AN_ARRAY), write_number)
}

/// Inserts the arguments from `first` on before an index, or at the end.
fn insert_values(ctx: &mut Context, args: Args, first: usize, index: Option<i64>) -> Result<Vec<Option<Node>>, Fault> {
    let (mut parser, mut values) = (Parser::new(seed(ctx)), Vec::new());
    grow(&mut values, args.len() - first)?;
    for text in args.iter_from(first) {
        values.push(parse_with(&mut parser, text, "")?);
    }
    let (count, mut values) = (values.len() as i64, Node::array(values)?);
    update(ctx, args.at(1), PathArg(args.at(2)), &mut |editor, location, is_last| {
        let Some(length) = length(editor.at(location)) else { return Ok(None) };
        let position = index.map_or(length, |index| if index < 0 { index + length } else { index });
        if !(0..=length).contains(&position) {
            return Err(Fault::Text("ERR index out of bounds"));
        }
        editor.insert(location, position as usize, supply(&mut values, is_last)?)?;
        Ok(Some(Node::int(length + count)))
    })
}

pub(super) fn index(ctx: &mut Context, args: Args) -> Handled {
    let (start, stop) = (args.get(4).map_or(Ok(0), parse_index)?, args.get(5).map_or(Ok(0), parse_index)?);
    if args.len() > 6 {
        return Err(Fault::Arity(ctx.name));
    }
    let (path, wanted) = (PathArg(args.at(2)), parse_value(args.at(3), seed(ctx), "ERR ")?);
    let no_result = &|value: Option<&Node>| {
        Some(value.map_or_else(|| path.missing(""), |value| wrong_value("array", value.type_name().as_bytes())))
    };
    let query = Query { key: args.at(1), path, no_key: &|| Some(path.missing_as_given("")), no_result };
    query.run(ctx, &mut |reply, value| {
        let Some(length) = length(value) else { return false };
        let stop = clamp(if stop == 0 { length } else { stop }, length, length);
        let mut range = clamp(start, length, length - 1)..stop;
        reply.int(range.find(|&at| value.child(at).equals(&wanted, true, &mut 0)).map_or(-1, |at| at as i64));
        true
    })
}

pub(super) fn pop(ctx: &mut Context, args: Args) -> Handled {
    if args.is(2, "format") && args.len() > 3 && parse_index(args.at(3)).is_err() {
        return Err(NO_FORMAT);
    }
    let (path, index) = (PathArg::at(args, 2), args.get(3).map_or(Ok(-1), parse_index)?);
    let mut element = Vec::with_capacity(crate::structures::json::MAX_DEPTH);
    let (mut reply, mut is_last_empty) = (0usize, false);
    if let Some(document) = write_document(&mut ctx.keys, args.at(1))? {
        for array in path.select(document)?.values() {
            let Some(length) = length(array) else { continue };
            // With a legacy path, the reply is null if the last array that matches is empty.
            is_last_empty = length == 0 && path.is_legacy();
            if length > 0 {
                reply = reply.saturating_add(bulk_size(array.child(clamp(index, length, length - 1)).measure().0.text));
            }
        }
    }
    // A popped value cannot be put back.
    ctx.reply.reserve(reply)?;
    let results = update(ctx, args.at(1), path, &mut |editor, location, _| {
        let Some(length @ 1..) = length(editor.at(location)) else { return Ok(None) };
        let position = clamp(index, length, length - 1);
        element.clear();
        element.extend_from_slice(location);
        element.push(position as u32);
        let value = editor.take(&element, Node::Null);
        editor.remove_elements(location, position, position + 1);
        Ok(Some(value))
    })?;
    if is_last_empty {
        if results.iter().all(Option::is_none) {
            // RedisJSON sends the event although nothing has changed.
            ctx.keys.notify(args.at(1), Class::MODULE, ctx.name);
        }
        ctx.reply.null();
        return Ok(Outcome::Done);
    }
    reply_results(&mut ctx.reply, path, &results, &|| path.missing(NOT_AN_ARRAY), write_text)
}

pub(super) fn trim(ctx: &mut Context, args: Args) -> Handled {
    let (path, start, stop) = (PathArg(args.at(2)), parse_index(args.at(3))?, parse_index(args.at(4))?);
    let results = update(ctx, args.at(1), path, &mut |editor, location, _| {
        let Some(length) = length(editor.at(location)) else { return Ok(None) };
        let end = (clamp(stop, length, length) + 1).min(length as usize);
        let start = clamp(start, length, end as i64);
        editor.remove_elements(location, end, length as usize);
        editor.remove_elements(location, 0, start);
        Ok(Some(Node::int((end - start) as i64)))
    })?;
    reply_results(&mut ctx.reply, path, &results, &|| path.missing(NOT_AN_ARRAY), write_number)
}
