//! The `string` library, except for `string.format`. Pattern searches can be suspended and resumed.

use super::pattern::{Capture, Matched, Matcher};
use super::{Native, Task};
use crate::lua::call::{Arguments, Next};
use crate::lua::heap::Fault;
use crate::lua::machine::Machine;
use crate::lua::value::Value;

type Result = std::result::Result<Next, Fault>;

pub(super) fn open(machine: &mut Machine) -> std::result::Result<(), Fault> {
    let library = machine.library(
        b"string",
        &[
            (b"byte", byte),
            (b"char", char),
            (b"dump", dump),
            (b"find", find),
            (b"format", super::format::format),
            (b"gfind", gmatch),
            (b"gmatch", gmatch),
            (b"gsub", gsub),
            (b"len", len),
            (b"lower", lower),
            (b"match", matches),
            (b"rep", rep),
            (b"reverse", reverse),
            (b"sub", sub),
            (b"upper", upper),
        ],
    )?;
    let meta = Value::table(machine.heap.new_table(0, 1)?);
    let name = machine.heap.string(b"__index")?;
    machine.heap.set(meta, name, library)?;
    machine.string_meta = meta.place();
    Ok(())
}

/// The bytes of a string argument.
macro_rules! bytes {
    ($machine:ident, $value:expr) => {
        $machine.heap.strings.bytes($value)
    };
}

/// Resolves a one-based position, where negative values count from the end.
fn place(at: i64, length: usize) -> i64 {
    let at = if at < 0 { at.wrapping_add(length as i64 + 1) } else { at };
    at.max(0)
}

fn len(machine: &mut Machine, arguments: Arguments) -> Result {
    let text = machine.string_argument(arguments, 1)?;
    let length = bytes!(machine, text).len();
    machine.return_number(arguments, length as f64)
}

fn sub(machine: &mut Machine, arguments: Arguments) -> Result {
    let text = machine.string_argument(arguments, 1)?;
    let length = bytes!(machine, text).len();
    let first = place(machine.integer_argument(arguments, 2)?, length).clamp(1, length as i64 + 1) as usize;
    let last = place(machine.optional_integer(arguments, 3, -1)?, length).min(length as i64) as usize;
    if first > last {
        return machine.return_string(arguments, Vec::new());
    }
    if first == 1 && last == length {
        return machine.return_value(arguments, text);
    }
    let part = machine.heap.part(text, first - 1, last)?;
    machine.return_value(arguments, part)
}

fn dump(machine: &mut Machine, arguments: Arguments) -> Result {
    machine.function_argument(arguments, 1)?;
    machine.fail(b"unable to dump given function")
}

/// Returns a copy of the string argument, transformed by `change`.
fn mapped(machine: &mut Machine, arguments: Arguments, change: fn(&mut [u8])) -> Result {
    let text = machine.string_argument(arguments, 1)?;
    let mut text = machine.heap.copy(bytes!(machine, text))?;
    change(&mut text);
    machine.return_string(arguments, text)
}

fn lower(machine: &mut Machine, arguments: Arguments) -> Result {
    mapped(machine, arguments, <[u8]>::make_ascii_lowercase)
}

fn upper(machine: &mut Machine, arguments: Arguments) -> Result {
    mapped(machine, arguments, <[u8]>::make_ascii_uppercase)
}

fn reverse(machine: &mut Machine, arguments: Arguments) -> Result {
    mapped(machine, arguments, <[u8]>::reverse)
}

fn rep(machine: &mut Machine, arguments: Arguments) -> Result {
    let text = machine.string_argument(arguments, 1)?;
    let count = (machine.integer_argument(arguments, 2)? as i32).max(0) as usize;
    let length = bytes!(machine, text).len().checked_mul(count).ok_or(Fault::Memory)?;
    machine.heap.room_for(length)?;
    let text = bytes!(machine, text).repeat(if length == 0 { 0 } else { count });
    machine.return_string(arguments, text)
}

fn byte(machine: &mut Machine, arguments: Arguments) -> Result {
    let text = machine.string_argument(arguments, 1)?;
    let length = bytes!(machine, text).len();
    let first = place(machine.optional_integer(arguments, 2, 1)?, length);
    let last = place(machine.optional_integer(arguments, 3, first)?, length).min(length as i64);
    let first = first.max(1);
    if first > last {
        return Ok(Next::Values(0));
    }
    let count = (last - first + 1) as usize;
    if !machine.fits_stack_limit(arguments, count) {
        return machine.fail(b"stack overflow (string slice too long)");
    }
    let start = arguments.function as usize;
    machine.ensure(start + count + crate::lua::machine::MARGIN)?;
    machine.heap.steps -= count as i64 / 2;
    for at in 0..count {
        let byte = bytes!(machine, text)[first as usize - 1 + at];
        machine.thread.stack[start + at] = Value::calculated(byte as f64);
    }
    Ok(Next::Values(count as u32))
}

fn char(machine: &mut Machine, arguments: Arguments) -> Result {
    machine.heap.room_for(arguments.count as usize)?;
    let mut text = Vec::with_capacity(arguments.count as usize);
    for at in 1..=arguments.count {
        let code = machine.integer_argument(arguments, at)? as i32;
        if !(0..256).contains(&code) {
            return machine.bad_argument(at, b"invalid value");
        }
        text.push(code as u8);
    }
    machine.return_string(arguments, text)
}

/// The library function that started a search.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Find,
    Match,
    /// One iteration of `gmatch`.
    Each,
    Replace,
}

/// The state of a search in progress.
pub(crate) struct Search {
    purpose: Purpose,
    subject: Value,
    pattern: Value,
    /// Length of the pattern up to its first zero byte.
    pattern_length: usize,
    /// Whether the pattern is plain text.
    plain: bool,
    anchored: bool,
    /// Where the current match begins.
    start: usize,
    /// Where the current match ends, while its replacement is being computed.
    end: usize,
    matching: bool,
    matcher: Matcher,
    /// For `gsub`: the output so far, followed by the number of replacements and its limit.
    out: Vec<u8>,
    count: i64,
    max_replacements: i64,
}

impl Search {
    fn new(purpose: Purpose, subject: Value, pattern: Value, start: usize) -> Self {
        Search {
            purpose,
            subject,
            pattern,
            pattern_length: 0,
            plain: false,
            anchored: false,
            start,
            end: 0,
            matching: false,
            matcher: Matcher::new(),
            out: Vec::new(),
            count: 0,
            max_replacements: i64::MAX,
        }
    }

    /// Bytes that the search has allocated.
    pub fn size(&self) -> usize {
        size_of::<Search>() + self.matcher.allocated_bytes() + self.out.capacity()
    }

    pub fn values(&self) -> [Value; 3] {
        [self.subject, self.pattern, Value::NIL]
    }
}

/// The result of advancing a search.
enum Found {
    /// The search has finished with this result.
    End(Next),
    /// The step budget is used up.
    Later,
    /// The function in `next_call` must be called for the replacement.
    NeedsCall,
}

/// Starts a search, and saves it as a task if it must be suspended.
fn run(machine: &mut Machine, arguments: Arguments, mut search: Search) -> Result {
    search.pattern_length = crate::bytes::c_text(bytes!(machine, search.pattern)).len();
    machine.heap.steps -= search.pattern_length as i64 / 2;
    match advance(machine, arguments, &mut search)? {
        Found::End(next) => Ok(next),
        Found::Later => {
            machine.heap.room_for(size_of::<Search>())?;
            machine.next_task = Task::Search(Box::new(search));
            Ok(Next::Again)
        }
        Found::NeedsCall => {
            machine.heap.room_for(size_of::<Search>())?;
            machine.next_task = Task::Search(Box::new(search));
            Ok(Next::Call)
        }
    }
}

/// Continues a suspended search.
pub(super) fn resume_search(machine: &mut Machine, arguments: Arguments, mut search: Box<Search>) -> Result {
    if search.purpose == Purpose::Replace && !search.matching {
        let (start, count) = machine.delivered;
        let value = if count > 0 { machine.thread.stack[start as usize] } else { Value::NIL };
        machine.retrying(start + count, |machine| replace(machine, &mut search, value))?;
        advance_past(machine, &mut search, true);
    }
    match advance(machine, arguments, &mut search)? {
        Found::End(next) => Ok(next),
        Found::Later => {
            machine.next_task = Task::Search(search);
            Ok(Next::Again)
        }
        Found::NeedsCall => {
            machine.next_task = Task::Search(search);
            Ok(Next::Call)
        }
    }
}

/// Searches for the pattern as plain text from `start`. Returns whether it was found, or `None` if the step budget is
/// used up.
fn find_plain(machine: &mut Machine, search: &mut Search) -> Option<bool> {
    let (subject, wanted) = (bytes!(machine, search.subject), bytes!(machine, search.pattern));
    let Some(&first) = wanted.first() else { return Some(true) };
    while search.start + wanted.len() <= subject.len() {
        if machine.heap.steps < 0 {
            return None;
        }
        let reach = subject.len() - wanted.len() + 1;
        let stretch = &subject[search.start..reach.min(search.start + 4096)];
        match stretch.iter().position(|&byte| byte == first) {
            None => {
                search.start += stretch.len();
                machine.heap.steps -= 1 + (stretch.len() >> 5) as i64;
            }
            Some(skip) => {
                search.start += skip;
                machine.heap.steps -= 1 + ((skip >> 5) + (wanted.len() >> 4)) as i64;
                if subject[search.start..].starts_with(wanted) {
                    return Some(true);
                }
                search.start += 1;
            }
        }
    }
    Some(false)
}

fn advance(machine: &mut Machine, arguments: Arguments, search: &mut Search) -> std::result::Result<Found, Fault> {
    if search.plain {
        return Ok(match find_plain(machine, search) {
            None => Found::Later,
            Some(false) => Found::End(machine.return_value(arguments, Value::NIL)?),
            Some(true) => {
                let end = search.start + bytes!(machine, search.pattern).len();
                let place = [Value::calculated(search.start as f64 + 1.0), Value::calculated(end as f64)];
                Found::End(machine.return_values(arguments, &place)?)
            }
        });
    }
    // A search that was suspended cannot start again, so it retries its own allocations.
    let top = arguments.function + arguments.count + 1;
    loop {
        if search.purpose == Purpose::Replace && !search.matching && search.count >= search.max_replacements {
            return finish_replace(machine, arguments, search).map(Found::End);
        }
        if !search.matching {
            search.matcher.begin(search.start, search.anchored as usize);
            search.matching = true;
        }
        let subject = machine.heap.strings.bytes(search.subject);
        let pattern = &bytes!(machine, search.pattern)[..search.pattern_length];
        let matched = search.matcher.resume(subject, pattern, &mut machine.heap.steps);
        let length = subject.len();
        let end = match matched {
            Err(message) => return machine.fail(message),
            Ok(Matched::Later) => return Ok(Found::Later),
            Ok(Matched::Full) => {
                search.matcher.grow(&machine.heap)?;
                continue;
            }
            Ok(Matched::At(end)) => Some(end),
            Ok(Matched::No) => None,
        };
        search.matching = false;
        if search.purpose == Purpose::Replace {
            if let Some(end) = end {
                search.count += 1;
                search.end = end;
                let written = search.out.len();
                let call = machine.retrying(top, |machine| {
                    search.out.truncate(written);
                    replacement(machine, arguments, search)
                })?;
                machine.heap.work(0)?;
                if let Some(call) = call {
                    return Ok(call);
                }
            }
            machine.retrying(top, |machine| machine.heap.make_room(&mut search.out, 1))?;
            if !advance_past(machine, search, end.is_some()) {
                return finish_replace(machine, arguments, search).map(Found::End);
            }
            continue;
        }
        if let Some(end) = end {
            return machine.retrying(top, |machine| found(machine, arguments, search, end)).map(Found::End);
        }
        search.start += 1;
        if search.start > length || search.anchored {
            return match search.purpose {
                Purpose::Each => Ok(Found::End(Next::Values(0))),
                _ => machine.return_value(arguments, Value::NIL).map(Found::End),
            };
        }
    }
}

/// Converts a capture to a Lua value.
fn capture(machine: &mut Machine, search: &Search, index: usize, end: usize) -> std::result::Result<Value, Fault> {
    match search.matcher.capture(index, search.start, end) {
        Err(message) => machine.fail(message),
        Ok(Capture::Position(at)) => Ok(Value::calculated(at as f64)),
        Ok(Capture::Text(start, end)) => machine.heap.part(search.subject, start, end),
    }
}

/// Returns the results of a successful `find`, `match` or `gmatch`.
fn found(machine: &mut Machine, arguments: Arguments, search: &Search, end: usize) -> Result {
    let mut to = arguments.function as usize;
    let is_find = search.purpose == Purpose::Find;
    // Create the captures before changing anything, so that the call can be retried.
    let (count, free) = (search.matcher.count(!is_find), to + arguments.count as usize + 1);
    for index in 0..count {
        machine.thread.stack[free + index] = capture(machine, search, index, end)?;
    }
    if search.purpose == Purpose::Each {
        // After an empty match, advance by one byte.
        let next = end + (end == search.start) as usize;
        let native = machine.thread.stack[to].place() as usize;
        machine.heap.natives.slots[native].data[2] = Value::calculated(next as f64);
    }
    if is_find {
        machine.thread.stack[to] = Value::calculated(search.start as f64 + 1.0);
        machine.thread.stack[to + 1] = Value::calculated(end as f64);
        to += 2;
    }
    for index in 0..count {
        machine.thread.stack[to + index] = machine.thread.stack[free + index];
    }
    Ok(Next::Values((count + 2 * is_find as usize) as u32))
}

fn find_or_match(machine: &mut Machine, arguments: Arguments, purpose: Purpose) -> Result {
    let subject = machine.string_argument(arguments, 1)?;
    let pattern = machine.string_argument(arguments, 2)?;
    let length = bytes!(machine, subject).len();
    let from = place(machine.optional_integer(arguments, 3, 1)?, length) - 1;
    let mut search = Search::new(purpose, subject, pattern, from.clamp(0, length as i64) as usize);
    let pattern = crate::bytes::c_text(bytes!(machine, pattern));
    if purpose == Purpose::Find {
        search.plain = machine.argument(arguments, 4).is_true()
            || !pattern
                .iter()
                .any(|byte| matches!(byte, b'^' | b'$' | b'*' | b'+' | b'?' | b'.' | b'(' | b'[' | b'%' | b'-'));
    }
    search.anchored = pattern.first() == Some(&b'^');
    run(machine, arguments, search)
}

fn find(machine: &mut Machine, arguments: Arguments) -> Result {
    find_or_match(machine, arguments, Purpose::Find)
}

fn matches(machine: &mut Machine, arguments: Arguments) -> Result {
    find_or_match(machine, arguments, Purpose::Match)
}

fn gmatch(machine: &mut Machine, arguments: Arguments) -> Result {
    let subject = machine.string_argument(arguments, 1)?;
    let pattern = machine.string_argument(arguments, 2)?;
    let native = Native { run: next_match, data: [subject, pattern, Value::calculated(0.0)] };
    let native = machine.heap.new_native(native)?;
    machine.return_value(arguments, native)
}

fn next_match(machine: &mut Machine, arguments: Arguments) -> Result {
    let native = machine.thread.stack[arguments.function as usize].place() as usize;
    let [subject, pattern, from] = machine.heap.natives.slots[native].data;
    let from = from.raw_number() as usize;
    if from > bytes!(machine, subject).len() {
        return Ok(Next::Values(0));
    }
    run(machine, arguments, Search::new(Purpose::Each, subject, pattern, from))
}

fn gsub(machine: &mut Machine, arguments: Arguments) -> Result {
    let subject = machine.string_argument(arguments, 1)?;
    let pattern = machine.string_argument(arguments, 2)?;
    let with = machine.argument(arguments, 3);
    let length = bytes!(machine, subject).len();
    let max_replacements = machine.optional_integer(arguments, 4, length as i64 + 1)? as i32 as i64;
    if !(with.is_string() || with.is_number() || with.is_table() || with.is_function()) {
        return machine.bad_argument(3, b"string/function/table expected");
    }
    if with.is_number() {
        machine.string_argument(arguments, 3)?;
    }
    let mut search = Search::new(Purpose::Replace, subject, pattern, 0);
    search.max_replacements = max_replacements;
    search.anchored = crate::bytes::c_text(bytes!(machine, pattern)).first() == Some(&b'^');
    run(machine, arguments, search)
}

/// Appends the replacement for a match. Returns `Some` if a function must be called to get it.
fn replacement(
    machine: &mut Machine,
    arguments: Arguments,
    search: &mut Search,
) -> std::result::Result<Option<Found>, Fault> {
    let with = machine.argument(arguments, 3);
    let end = search.end;
    if with.is_string() {
        return replace_by_text(machine, search, with).map(|()| None);
    }
    let free = (arguments.function + arguments.count + 1) as usize;
    if with.is_table() {
        let key = capture(machine, search, 0, end)?;
        let (value, object) = machine.look_up(with, key, None)?;
        let Some(object) = object else {
            replace(machine, search, value)?;
            return Ok(None);
        };
        machine.thread.stack[free..free + 3].copy_from_slice(&[value, object, key]);
        machine.next_call = (free as u32, 2);
    } else {
        let count = search.matcher.count(true);
        machine.ensure(free + count + 1 + crate::lua::machine::MARGIN)?;
        machine.thread.stack[free] = with;
        for index in 0..count {
            machine.thread.stack[free + 1 + index] = capture(machine, search, index, end)?;
        }
        machine.next_call = (free as u32, count as u32);
    }
    Ok(Some(Found::NeedsCall))
}

/// Appends a replacement string, expanding `%0` to `%9`.
fn replace_by_text(machine: &mut Machine, search: &mut Search, with: Value) -> std::result::Result<(), Fault> {
    let length = bytes!(machine, with).len();
    let mut at = 0;
    while at < length {
        let text = bytes!(machine, with);
        let plain = text[at..].iter().position(|&byte| byte == b'%').unwrap_or(length - at);
        machine.heap.append(&mut search.out, &text[at..at + plain])?;
        at += plain;
        if at == length {
            break;
        }
        let code = text.get(at + 1).copied().unwrap_or(0);
        at += 2;
        match code {
            b'0' => {
                let whole = &bytes!(machine, search.subject)[search.start..search.end];
                machine.heap.append(&mut search.out, whole)?;
            }
            b'1'..=b'9' => match search.matcher.capture((code - b'1') as usize, search.start, search.end) {
                Err(message) => return machine.fail(message),
                Ok(Capture::Position(at)) => crate::bytes::number::push_i64(&mut search.out, at as i64),
                Ok(Capture::Text(start, end)) => {
                    machine.heap.append(&mut search.out, &bytes!(machine, search.subject)[start..end])?;
                }
            },
            other => search.out.push(other),
        }
    }
    machine.heap.work(length / 2)
}

/// Appends a replacement from a table or function. `false` and `nil` keep the original match.
fn replace(machine: &mut Machine, search: &mut Search, value: Value) -> std::result::Result<(), Fault> {
    if !value.is_true() {
        let whole = &bytes!(machine, search.subject)[search.start..search.end];
        machine.heap.append(&mut search.out, whole)?;
    } else if !machine.heap.append_value(&mut search.out, value)? {
        let text = [b"invalid replacement value (a ", value.kind().name(), b")"].concat();
        return machine.fail(&text);
    }
    Ok(())
}

/// Advances `gsub` past a match, or past one unmatched byte. Returns whether to keep searching.
fn advance_past(machine: &Machine, search: &mut Search, matched: bool) -> bool {
    let subject = bytes!(machine, search.subject);
    if matched && search.end > search.start {
        search.start = search.end;
    } else if search.start < subject.len() {
        search.out.push(subject[search.start]);
        search.start += 1;
    } else {
        search.max_replacements = 0;
        return false;
    }
    if search.anchored {
        search.max_replacements = 0;
    }
    !search.anchored
}

fn finish_replace(machine: &mut Machine, arguments: Arguments, search: &mut Search) -> Result {
    let mut text = std::mem::take(&mut search.out);
    machine.retrying(arguments.function + arguments.count + 1, |machine| {
        machine.heap.append(&mut text, bytes!(machine, search.subject).get(search.start..).unwrap_or_default())
    })?;
    let text = machine.heap.own_string(text)?;
    machine.return_values(arguments, &[text, Value::calculated(search.count as f64)])
}
