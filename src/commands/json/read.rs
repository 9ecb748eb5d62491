//! The JSON commands that read documents.

use super::{NO_FORMAT, NO_KEY, PathArg, matches_to_read, read_document, reply_text, wrong_value};
use crate::commands::{Context, Handled, Options, Outcome};
use crate::resp::{Args, Fault, Reply, lost_bytes};
use crate::structures::json::path::{Selection, follow};
use crate::structures::json::{Document, Node, Number, Printer, Style, push};
use crate::structures::order::sort_indices;

/// A reply that does not fit is still measured, for the next attempt. Repeated matches could make that take very long.
const MAX_MEASURED: usize = 16 << 20;

/// Prints the first match for a legacy path, or an array of all matches.
fn print_values<'d>(printer: &mut Printer, value_at: &dyn Fn(usize) -> Option<&'d Node>, is_legacy: bool) {
    if is_legacy {
        if let Some(value) = value_at(0) {
            printer.value(value);
        }
        return;
    }
    let mut count = 0;
    printer.open(b'[');
    while let Some(value) = value_at(count) {
        printer.item(count);
        printer.value(value);
        count += 1;
    }
    printer.close(b']', count);
}

fn print_matches(printer: &mut Printer, matches: &Selection, is_legacy: bool) {
    print_values(printer, &|index| matches.get(index), is_legacy);
}

fn reply_matches(reply: &mut Reply, document: &Document, path: PathArg, style: Style) -> Result<(), Fault> {
    let only = follow(path.0, document.root()).map(|(value, _)| value);
    let all = if only.is_none() { Some(path.select_to_read(document, path.is_legacy())?) } else { None };
    if path.is_legacy() && all.as_ref().is_some_and(|all| all.count() == 0) {
        return Err(path.missing(""));
    }
    reply_text(reply, style, &mut |printer| {
        print_values(
            printer,
            &|index| all.as_ref().map_or(only.filter(|_| index == 0), |all| all.get(index)),
            path.is_legacy(),
        );
        Ok(())
    })
}

pub(super) fn get(ctx: &mut Context, args: Args) -> Handled {
    let (mut options, mut style, mut paths) = (Options::new(args, 2), Style::default(), Vec::new());
    // Most calls have one path and no options, and need no list.
    let is_plain = args.len() == 3 && matches!(args.at(2), [b'$' | b'.', ..]);
    while !is_plain && options.left() > 0 {
        let option = if options.take("indent") {
            &mut style.indent
        } else if options.take("newline") {
            &mut style.newline
        } else if options.take("space") {
            &mut style.space
        } else if options.take("format") {
            return Err(NO_FORMAT);
        } else {
            // NOESCAPE is left over from RedisJSON 1, and has no effect.
            if !options.take("noescape") {
                push(&mut paths, options.at())?;
                options.next();
            }
            continue;
        };
        *option = options.next().ok_or(Fault::Arity(ctx.name))?;
    }
    match (read_document(&mut ctx.keys, args.at(1))?, if is_plain { &[2] } else { &paths[..] }) {
        (None, _) => ctx.reply.null(),
        (Some(document), []) => reply_matches(&mut ctx.reply, document, PathArg(b"."), style)?,
        (Some(document), &[index]) => reply_matches(&mut ctx.reply, document, PathArg(args.at(index)), style)?,
        (Some(document), _) => {
            reply_text(&mut ctx.reply, style, &mut |printer| print_paths(printer, document, args, &mut paths))?
        }
    }
    Ok(Outcome::Done)
}

/// Prints an object with a member for each distinct path. `paths` are indexes of arguments.
fn print_paths(printer: &mut Printer, document: &Document, args: Args, paths: &mut Vec<usize>) -> Result<(), Fault> {
    let count = paths.len();
    sort_indices(paths, 0..count, &mut |a, b| args.at(*a).cmp(args.at(*b)).then(a.cmp(b)));
    paths.dedup_by_key(|index| args.at(*index));
    let count = paths.len();
    sort_indices(paths, 0..count, &mut |a, b| a.cmp(b));
    let is_legacy = paths.iter().all(|&index| PathArg(args.at(index)).is_legacy());
    printer.open(b'{');
    for (position, &index) in paths.iter().enumerate() {
        let path = PathArg(args.at(index));
        let matches = path.select_to_read(document, is_legacy)?;
        if is_legacy && matches.count() == 0 {
            return Err(path.missing_as_given(""));
        }
        printer.item(position);
        printer.name(path.0);
        print_matches(printer, &matches, is_legacy);
    }
    printer.close(b'}', count);
    Ok(())
}

pub(super) fn mget(ctx: &mut Context, args: Args) -> Handled {
    let path = PathArg(args.at(args.len() - 1));
    let parsed = path.parse()?;
    ctx.reply.array(args.len() - 2);
    for index in 1..args.len() - 1 {
        let document = ctx.keys.read_json(args.at(index)).ok().flatten();
        match document.map(|document| parsed.select_first(document, matches_to_read(path.is_legacy()))).transpose()? {
            Some(matches) if matches.count() > 0 || !path.is_legacy() => {
                reply_text(&mut ctx.reply, Style::default(), &mut |printer| {
                    print_matches(printer, &matches, path.is_legacy());
                    Ok(())
                })?
            }
            _ => ctx.reply.null(),
        }
    }
    Ok(Outcome::Done)
}

/// How a read treats the cases without a result. RedisJSON differs from command to command.
pub(super) struct Query<'q> {
    pub(super) key: &'q [u8],
    pub(super) path: PathArg<'q>,
    /// The error for a missing key. Without one the reply is null.
    pub(super) no_key: &'q dyn Fn() -> Option<Fault>,
    /// For a legacy path, the error if there is no match or the first one has the wrong type. Without one the reply is null.
    pub(super) no_result: &'q dyn Fn(Option<&Node>) -> Option<Fault>,
}

impl Query<'_> {
    /// Replies for each match. `answer` returns false, and writes nothing, for a value of the wrong type.
    pub(super) fn run(&self, ctx: &mut Context, answer: &mut dyn FnMut(&mut Reply, &Node) -> bool) -> Handled {
        let reply = &mut ctx.reply;
        let document = read_document(&mut ctx.keys, self.key)?;
        let fault = match document.map(|found| self.path.select_to_read(found, self.path.is_legacy())).transpose()? {
            None => (self.no_key)(),
            Some(matches) if !self.path.is_legacy() => {
                reply.array(matches.count());
                for value in matches.values() {
                    if lost_bytes() < MAX_MEASURED && !answer(reply, value) {
                        reply.null();
                    }
                }
                return Ok(Outcome::Done);
            }
            Some(matches) if matches.get(0).is_some_and(|value| answer(reply, value)) => return Ok(Outcome::Done),
            Some(matches) => (self.no_result)(matches.get(0)),
        };
        reply.null();
        fault.map_or(Ok(Outcome::Done), Err)
    }
}

/// Runs a command of the form `key [path]`, for which a missing key is an error only with a JSONPath.
fn inspect(
    ctx: &mut Context,
    args: Args,
    no_result: &dyn Fn(PathArg, Option<&Node>) -> Option<Fault>,
    answer: fn(&mut Reply, &Node) -> Option<()>,
) -> Handled {
    let path = PathArg::at(args, 2);
    let no_key = &|| (!path.is_legacy()).then_some(NO_KEY);
    Query { key: args.at(1), path, no_key, no_result: &|value| no_result(path, value) }
        .run(ctx, &mut |reply, value| answer(reply, value).is_some())
}

pub(super) fn kind(ctx: &mut Context, args: Args) -> Handled {
    if ctx.reply.resp3() {
        ctx.reply.array(1);
    }
    let query = Query { key: args.at(1), path: PathArg::at(args, 2), no_key: &|| None, no_result: &|_| None };
    query.run(ctx, &mut |reply, value| {
        reply.bulk(value.type_name().as_bytes());
        true
    })
}

pub(super) fn string_length(ctx: &mut Context, args: Args) -> Handled {
    let no_result = |path: PathArg, value: Option<&Node>| {
        Some(value.map_or_else(|| path.missing(""), |value| wrong_value("string", value.type_name().as_bytes())))
    };
    inspect(ctx, args, &no_result, |reply, value| value.string_length().map(|length| reply.count(length)))
}

pub(super) fn array_length(ctx: &mut Context, args: Args) -> Handled {
    let no_result =
        |path: PathArg, value: Option<&Node>| Some(path.missing_as_given(value.map_or("", |_| " or not an array")));
    inspect(ctx, args, &no_result, |reply, value| value.as_array().map(|items| reply.count(items.len())))
}

pub(super) fn object_length(ctx: &mut Context, args: Args) -> Handled {
    let path = PathArg::at(args, 2);
    let no_key = &|| (!path.is_legacy()).then(|| path.missing(" or not an object"));
    let no_result = &|value: Option<&Node>| value.map(|value| wrong_value("object", value.type_name().as_bytes()));
    Query { key: args.at(1), path, no_key, no_result }
        .run(ctx, &mut |reply, value| value.as_object().map(|object| reply.count(object.len())).is_some())
}

pub(super) fn object_keys(ctx: &mut Context, args: Args) -> Handled {
    inspect(ctx, args, &|path, value| value.map(|_| path.missing(" or not an object")), |reply, value| {
        let object = value.as_object()?;
        reply.array(object.len());
        (0..object.len()).for_each(|position| reply.bulk(object.name(position)));
        Some(())
    })
}

pub(super) fn reply_number(reply: &mut Reply, number: Number) {
    match number {
        Number::Int(number) => reply.int(number),
        Number::Float(number) => reply.double(number),
    }
}

/// Writes a scalar, or the start of a container.
#[inline(never)]
fn begin_resp(reply: &mut Reply, value: &Node) {
    match (value, value.as_number(), value.string_length()) {
        (_, Some(number), _) => reply_number(reply, number),
        (Node::Long(_), _, Some(length)) => {
            reply.raw(format!("${length}\r\n").as_bytes());
            value.visit_runs(0, &mut |run| reply.raw(run));
            reply.raw(b"\r\n");
        }
        (.., Some(_)) => reply.bulk(value.run_at(0)),
        (Node::Bool(value), ..) => reply.simple(if *value { "true" } else { "false" }),
        (Node::Array(items), ..) => {
            reply.array(1 + items.len());
            reply.simple("[");
        }
        (Node::Object(object), ..) => {
            reply.array(1 + 2 * object.len());
            reply.simple("{");
        }
        _ => reply.null(),
    }
}

fn write_resp(reply: &mut Reply, value: &Node) -> bool {
    begin_resp(reply, value);
    for position in 0..value.child_count() {
        if let Some(object) = value.as_object() {
            reply.bulk(object.name(position));
        }
        write_resp(reply, value.child(position));
    }
    true
}

pub(super) fn resp(ctx: &mut Context, args: Args) -> Handled {
    let path = PathArg::at(args, 2);
    Query { key: args.at(1), path, no_key: &|| None, no_result: &|_| Some(path.missing("")) }.run(ctx, &mut write_resp)
}

pub(super) fn memory(ctx: &mut Context, args: Args) -> Handled {
    let (key, path) = (args.at(2), PathArg::at(args, 3));
    if !ctx.keys.exists(key) {
        match path.is_legacy() {
            true => ctx.reply.int(0),
            false => ctx.reply.array(0),
        }
        return Ok(Outcome::Done);
    }
    Query { key, path, no_key: &|| None, no_result: &|_| Some(path.missing("")) }.run(ctx, &mut |reply, value| {
        reply.count(size_of::<Node>() + value.measure().0.heap);
        true
    })
}

pub(super) fn help(ctx: &mut Context, _args: Args) -> Handled {
    crate::commands::help::write(&mut ctx.reply, super::TABLE, "json.debug");
    Ok(Outcome::Done)
}
