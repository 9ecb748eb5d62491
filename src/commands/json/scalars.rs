//! The JSON commands that change booleans, numbers and strings.

use super::update::{reply_results, update, write_number};
use super::{PathArg, parse_value, reply_text, seed, wrong_value};
use crate::commands::{Context, Handled, Outcome};
use crate::resp::{Args, Fault, Reply};
use crate::structures::json::{Node, Number, Style};

pub(super) fn toggle(ctx: &mut Context, args: Args) -> Handled {
    let path = PathArg(args.at(2));
    let results = update(ctx, args.at(1), path, &mut |editor, location, _| {
        let &Node::Bool(value) = editor.at(location) else { return Ok(None) };
        editor.replace(location, Node::Bool(!value))?;
        Ok(Some(Node::Bool(!value)))
    })?;
    let write: fn(&mut Reply, &Node) = match path.is_legacy() {
        true => |reply, result| reply.bulk(if matches!(result, Node::Bool(true)) { b"true" } else { b"false" }),
        false => |reply, result| reply.flag(matches!(result, Node::Bool(true))),
    };
    reply_results(&mut ctx.reply, path, &results, &|| path.missing(" or not a bool"), write)
}

pub(super) fn increment(ctx: &mut Context, args: Args) -> Handled {
    calculate(ctx, args, |a, b| Some(a.wrapping_add(b)), |a, b| a + b)
}

pub(super) fn multiply(ctx: &mut Context, args: Args) -> Handled {
    calculate(ctx, args, |a, b| Some(a.wrapping_mul(b)), |a, b| a * b)
}

pub(super) fn power(ctx: &mut Context, args: Args) -> Handled {
    calculate(ctx, args, |a, b| Some(a.wrapping_pow(b.try_into().ok()?)), f64::powf)
}

/// Integers wrap around as they do in RedisJSON, whose replicas and masters must end up with the same numbers.
fn calculate(
    ctx: &mut Context,
    args: Args,
    with_integers: fn(i64, i64) -> Option<i64>,
    with_floats: fn(f64, f64) -> f64,
) -> Handled {
    let path = PathArg(args.at(2));
    // An invalid operand is an error only if the path matches a number.
    let operand = parse_value(args.at(3), seed(ctx), "ERR ")
        .and_then(|operand| operand.as_number().ok_or(Fault::Text("bad input number")));
    let results = update(ctx, args.at(1), path, &mut |editor, location, _| {
        let Some(number) = editor.at(location).as_number() else { return Ok(None) };
        let operand = operand.clone()?;
        let integer = match (number, operand) {
            (Number::Int(a), Number::Int(b)) => with_integers(a, b),
            _ => None,
        };
        let result = match integer {
            Some(integer) => Node::int(integer),
            None => Some(with_floats(number.to_f64(), operand.to_f64()))
                .filter(|float| float.is_finite())
                .map(Node::float)
                .ok_or(Fault::Text("ERR result is not a number"))?,
        };
        editor.replace(location, result.copy()?)?;
        Ok(Some(result))
    })?;
    let missing = || path.missing(" or does not contains a number");
    if ctx.reply.resp3() {
        return reply_results(&mut ctx.reply, PathArg(b"$"), &results, &missing, write_number);
    }
    if path.is_legacy() {
        return reply_results(&mut ctx.reply, path, &results, &missing, write_text);
    }
    let printed = reply_text(&mut ctx.reply, Style::default(), &mut |printer| {
        printer.open(b'[');
        for (position, result) in results.iter().enumerate() {
            printer.item(position);
            printer.value(result.as_ref().unwrap_or(&Node::Null));
        }
        printer.close(b']', results.len());
        Ok(())
    });
    printed.map(|()| Outcome::Done)
}

/// Writes a result as JSON text.
pub(super) fn write_text(reply: &mut Reply, result: &Node) {
    _ = reply_text(reply, Style::default(), &mut |printer| {
        printer.value(result);
        Ok(())
    });
}

pub(super) fn append(ctx: &mut Context, args: Args) -> Handled {
    let (path, text) = match args.get(3) {
        Some(text) => (PathArg(args.at(2)), text),
        None => (PathArg(b"."), args.at(2)),
    };
    // An invalid value is an error only if the path matches a string.
    let value = parse_value(text, seed(ctx), "ERR ");
    let results = update(ctx, args.at(1), path, &mut |editor, location, _| {
        let Some(length) = editor.at(location).string_length() else { return Ok(None) };
        let more = value.as_ref().map_err(Fault::clone)?.to_bytes()?;
        let more = more.ok_or_else(|| wrong_value("string", crate::resp::quoted(text)))?;
        editor.append(location, &more)?;
        Ok(Some(Node::int((length + more.len()) as i64)))
    })?;
    reply_results(&mut ctx.reply, path, &results, &|| path.missing(" or not a string"), write_number)
}
