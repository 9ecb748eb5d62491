//! SORT and SORT_RO, which sort the elements of a list, set or sorted set by their own value or by the values of other
//! keys.
//!
//! Elements and values are borrowed, not copied. Only the elements within or near LIMIT are held while sorting, so
//! memory use is proportional to the result. The total size of the values that GET returns is bounded.

use super::gather::{Top, argument_list, reply_need, sortable};
use super::sort_offset::skip;
use super::{Context, DataHandler, Handled, Options, Outcome, Room, Size, int};
use crate::bytes::number::{I64_TEXT, parse_f64};
use crate::collections::Elements;
use crate::keyspace::{Class, Event, Keys, StrRef, Value, ValueRef};
use crate::memory::{Need, UNCHECKED, allocated, list_growth, missed, note_shortage, sparing};
use crate::resp::{Args, Fault, Reply, is_lost};
use crate::structures::list::{End, Fill, List};
use crate::structures::listpack::Item;
use std::cmp::Ordering;

crate::commands! {
    /// The commands that sort.
    pub static TABLE: DataHandler, group "generic";

    /// Returns or stores the elements of a list, set or sorted set in sorted order.
    "sort" {
        since "1.0.0", cost "O(N+M*log(M)) for N elements of which M are returned; O(N) when they are not sorted",
        flags [WRITE DENYOOM MOVABLEKEYS],
        args "key@RO.access [BY by-pattern:pattern@?RO.access] [LIMIT limit=(offset:int count:int)] \
            [(GET get-pattern:pattern@?RO.access)...] [order=(ASC | DESC)] [ALPHA] [STORE destination@?OW.update]",
        reply "[bytes?] | store: int",
        also "=list set sortedset dangerous",
        keys_by keys_by,
        marks [WHOLE_KEYSPACE],
        run sort,
    }
    /// Returns the elements of a list, set or sorted set in sorted order.
    "sort_ro" {
        since "7.0.0", cost "O(N+M*log(M)) for N elements of which M are returned; O(N) when they are not sorted",
        flags [READONLY MOVABLEKEYS],
        args "key@RO.access [BY by-pattern:pattern@?RO.access] [LIMIT limit=(offset:int count:int)] \
            [(GET get-pattern:pattern@?RO.access)...] [order=(ASC | DESC)] [ALPHA]",
        reply "[bytes?]",
        also "=list set sortedset dangerous",
        keys_by keys_by,
        marks [WHOLE_KEYSPACE],
        run sort_ro,
    }
}

/// Visits the keys in the arguments: the source and the last STORE destination. Keys formed from patterns are not
/// included.
fn keys_by(args: Args, visit: &mut dyn FnMut(usize, &'static str)) {
    visit(1, "RO.access");
    let (mut at, mut store) = (2, None);
    while at < args.len() {
        if args.is(at, "limit") {
            at += 2;
        } else if args.is(at, "get") || args.is(at, "by") {
            at += 1;
        } else if args.is(at, "store") && at + 1 < args.len() {
            store = Some(at + 1);
        }
        at += 1;
    }
    if let Some(at) = store {
        visit(at, "OW.update");
    }
}

/// A pattern of BY or GET. Redis treats patterns as C strings, so `*` and `->` count only before the first zero byte.
enum Pattern<'a> {
    /// `#`: the element itself.
    Element,
    /// A pattern without `*`, which never finds a value.
    Nothing,
    /// A key name in which the element replaces `*`. It names a string, or a hash if there is a `field`.
    Key { before: &'a [u8], after: &'a [u8], field: Option<&'a [u8]> },
}

impl<'a> Pattern<'a> {
    fn new(text: &'a [u8]) -> Self {
        let visible = until_zero(text);
        if visible == b"#" {
            return Pattern::Element;
        }
        let Some(star) = visible.iter().position(|&byte| byte == b'*') else { return Pattern::Nothing };
        let arrow = visible[star + 1..].windows(2).position(|pair| pair == b"->").map(|at| star + 1 + at);
        match arrow.filter(|at| at + 2 < visible.len()) {
            Some(at) => {
                Pattern::Key { before: &text[..star], after: &text[star + 1..at], field: Some(&text[at + 2..]) }
            }
            None => Pattern::Key { before: &text[..star], after: &text[star + 1..], field: None },
        }
    }

    /// Substitutes `element` into the pattern, and writes the resulting name to `key`.
    fn key(&self, element: Item, key: &mut Vec<u8>) -> Result<(), Fault> {
        let Pattern::Key { before, after, .. } = self else { return Ok(()) };
        key.clear();
        let length = before.len() + element.len() + after.len();
        if length > UNCHECKED {
            sparing(|| key.try_reserve_exact(length)).map_err(|_| Fault::NO_MEMORY)?;
        }
        key.extend_from_slice(before);
        element.push_to(key);
        key.extend_from_slice(after);
        Ok(())
    }

    /// Extracts the string or hash field that the pattern refers to from a key's value.
    fn pick<'v>(&self, value: ValueRef<'v>) -> Option<Item<'v>> {
        let Pattern::Key { field, .. } = self else { return None };
        match (value, field) {
            (ValueRef::Hash(hash), Some(field)) => hash.get(field),
            (ValueRef::Str(StrRef::Int(number)), None) => Some(Item::Int(number)),
            (ValueRef::Str(StrRef::Bytes(bytes)), None) => Some(Item::Bytes(bytes)),
            _ => None,
        }
    }
}

/// Truncates a string at its first zero byte, as C does.
fn until_zero(text: &[u8]) -> &[u8] {
    text.split(|&byte| byte == 0).next().unwrap_or_default()
}

#[derive(Default)]
struct Plan<'a> {
    by: Option<Pattern<'a>>,
    /// BY has a pattern without `*`, so the elements keep their order.
    unsorted: bool,
    gets: Vec<Pattern<'a>>,
    descending: bool,
    alpha: bool,
    limit: Option<(i64, i64)>,
    store: Option<&'a [u8]>,
}

impl<'a> Plan<'a> {
    fn read(args: Args<'a>, stores: bool) -> Result<Self, Fault> {
        let mut plan = Plan::default();
        let mut options = Options::new(args, 2);
        while options.left() > 0 {
            if options.take("asc") {
                plan.descending = false;
            } else if options.take("desc") {
                plan.descending = true;
            } else if options.take("alpha") {
                plan.alpha = true;
            } else if options.left() >= 3 && options.take("limit") {
                plan.limit = Some((int(options.value()?)?, int(options.value()?)?));
            } else if stores && options.left() >= 2 && options.take("store") {
                plan.store = Some(options.value()?);
            } else if options.left() >= 2 && options.take("by") {
                let pattern = Pattern::new(options.value()?);
                // As in Redis, one BY without `*` disables sorting, even if another BY follows.
                plan.unsorted |= !matches!(pattern, Pattern::Key { .. });
                plan.by = Some(pattern);
            } else if options.left() >= 2 && options.take("get") {
                if plan.gets.is_empty() {
                    plan.gets = argument_list(options.left().div_ceil(2))?;
                }
                plan.gets.push(Pattern::new(options.value()?));
            } else {
                return Err(Fault::Syntax);
            }
        }
        Ok(plan)
    }

    /// The range that LIMIT selects from `len` sorted elements.
    fn range(&self, len: usize) -> std::ops::Range<usize> {
        let (offset, count) = self.limit.unwrap_or((0, -1));
        let start = usize::try_from(offset).unwrap_or(if offset < 0 { 0 } else { len }).min(len);
        let count = if count < 0 { len } else { usize::try_from(count).unwrap_or(len) };
        start..start.saturating_add(count).min(len)
    }
}

/// The sort key of an element.
#[derive(Clone, Copy)]
enum Weight<'v> {
    Number(f64),
    /// With ALPHA. `None` if BY finds nothing.
    Text(Option<Item<'v>>),
}

/// An element with its weight, and its position in the key.
#[derive(Clone, Copy)]
struct Weighed<'e, 'v> {
    element: Item<'e>,
    weight: Weight<'v>,
    position: usize,
}

/// Parses a numeric sort key as `strtod` does. Leading whitespace is ignored, an empty string is 0, and a decimal that
/// underflows to a subnormal number is invalid.
fn number(text: &[u8]) -> Option<f64> {
    let text = until_zero(text);
    if text.is_empty() {
        return Some(0.0);
    }
    let blanks = text.iter().take_while(|byte| matches!(byte, b' ' | b'\t'..=b'\r')).count();
    let rounded = |number: &f64| number.is_subnormal() && !text.iter().any(|byte| matches!(byte, b'x' | b'X'));
    parse_f64(&text[blanks..]).filter(|number| !rounded(number))
}

const NOT_NUMBERS: Fault = Fault::Text("ERR One or more scores can't be converted into double");

fn sort(ctx: &mut Context, args: Args) -> Handled {
    sort_key(ctx, args, true)
}

fn sort_ro(ctx: &mut Context, args: Args) -> Handled {
    sort_key(ctx, args, false)
}

fn sort_key(ctx: &mut Context, args: Args, stores: bool) -> Handled {
    let mut plan = Plan::read(args, stores)?;
    match ctx.keys.read(args.at(1)) {
        // As in Redis, stored results and scripts do not depend on the internal order of a set.
        Some(ValueRef::Set(_)) if plan.unsorted && (plan.store.is_some() || ctx.in_script) => {
            (plan.unsorted, plan.alpha, plan.by) = (false, true, None);
        }
        None | Some(ValueRef::List(_) | ValueRef::Set(_) | ValueRef::SortedSet(_)) => {}
        Some(_) => return Err(Fault::WrongType),
    }
    let Context { keys, reply, room, .. } = ctx;
    let range = |len| plan.range(len);
    let source = Elements::read(keys, *room, args.at(1), plan.unsorted.then_some((&range, plan.descending)))?;
    if let Some((offset, _)) = &mut plan.limit {
        *offset -= source.skipped() as i64;
    }
    if plan.store.is_some() {
        source.note_logged(keys);
    }
    let list = source.lend(keys, |keys, value| {
        if let Some(value) = value.filter(|_| !plan.unsorted) {
            want_values(keys, &plan, plan.by.as_slice(), &mut elements(value.view(), 0, false))?;
        }
        let chosen = value.map_or(Ok(Vec::new()), |value| choose(keys, &plan, value.view()))?;
        want_values(keys, &plan, &plan.gets, &mut chosen.iter().copied())?;
        match plan.store {
            None => write_result(keys, reply, &plan.gets, &chosen).map(|()| None),
            Some(_) => build_list(keys, *room, &plan.gets, &chosen).map(Some),
        }
    })?;
    // The result may have taken the memory that was free when the keys of the patterns were read.
    let need = keys.space().changes.need_to_pass_on();
    if !is_lost() && !need.fits() {
        room.reserve(&need)?;
    }
    let Some((key, list)) = plan.store.zip(list) else { return Ok(Outcome::Done) };
    let count = list.len();
    ctx.reply.count(count);
    if count == 0 {
        ctx.keys.delete(key);
        return Ok(Outcome::Done);
    }
    ctx.keys.put(key, Value::List(list));
    ctx.keys.modified(key, Class::LIST, "sortstore");
    ctx.keys.dirty(count as u64 - 1);
    Ok(Outcome::Done)
}

/// The elements of a value from a position on. A list or a sorted set can be walked in reverse.
fn elements<'e>(value: ValueRef<'e>, start: usize, reverse: bool) -> Box<dyn Iterator<Item = Item<'e>> + 'e> {
    match value {
        _ if start >= value.len() => Box::new(std::iter::empty()),
        ValueRef::List(list) if reverse => Box::new(list.iter_from(list.len() - 1 - start, End::Back)),
        ValueRef::List(list) => Box::new(list.iter_from(start, End::Front)),
        ValueRef::SortedSet(set) => Box::new(set.range(start, set.len(), reverse).map(|(member, _)| member)),
        ValueRef::Set(set) => Box::new(set.iter().skip(start)),
        _ => Box::new(std::iter::empty()),
    }
}

/// Fails unless the stored keys and values that the patterns name are loaded. The engine then loads them and repeats the command.
fn want_values(
    keys: &mut Keys,
    plan: &Plan,
    patterns: &[Pattern],
    elements: &mut dyn Iterator<Item = Item>,
) -> Result<(), Fault> {
    let (mut name, mut is_loaded) = (Vec::new(), true);
    if !keys.space().stored.is_active() || patterns.is_empty() {
        return Ok(());
    }
    for element in elements {
        for pattern in patterns.iter().filter(|pattern| matches!(pattern, Pattern::Key { .. })) {
            pattern.key(element, &mut name)?;
            is_loaded &= keys.want_key(&name, plan.store.is_some()) && keys.want_value(&name);
        }
    }
    is_loaded.then_some(()).ok_or(Fault::NO_MEMORY).inspect_err(|_| note_shortage(Need::default(), 0))
}

/// Checks that there is memory to read the key `name` of a pattern. It may be reported as missing, or have expired.
///
/// A shortage includes the events for the `unread` keys, and the `rest` that the command needs afterwards.
fn check_records(
    keys: &mut Keys,
    name: &[u8],
    unread: &mut dyn Iterator<Item = (Item, &[Pattern])>,
    rest: &dyn Fn() -> Need,
) -> Result<(), Fault> {
    let may_expire = name.len() <= UNCHECKED / 4 || keys.held(name).is_some();
    let changes = &keys.space().changes;
    let Some(mut need) = changes.need_for_more_records(name.len(), may_expire).filter(|need| !need.fits()) else {
        return Ok(());
    };
    add_miss_events(keys, &mut need, unread)?;
    need.piece(name.len()).add(&rest());
    note_shortage(need, 0);
    Err(Fault::NO_MEMORY)
}

/// Adds the events so far, and those for the `unread` keys that are missing.
fn add_miss_events(
    keys: &mut Keys,
    need: &mut Need,
    unread: &mut dyn Iterator<Item = (Item, &[Pattern])>,
) -> Result<(), Fault> {
    let changes = &keys.space().changes;
    // The next attempt makes these events again.
    let mut names: Size = changes.events.iter().map(|event| event.key.len()).collect();
    if changes.record_events & Class::KEY_MISS != 0 {
        let mut name = Vec::new();
        for (element, patterns) in unread {
            for pattern in patterns.iter().filter(|pattern| matches!(pattern, Pattern::Key { .. })) {
                pattern.key(element, &mut name)?;
                if keys.held(&name).is_none() {
                    names.add(name.len());
                }
            }
        }
    }
    // The list doubles.
    let list = (names.count + 1).next_power_of_two().saturating_mul(size_of::<Event>());
    if list > list_growth(&keys.space().changes.events, 2) {
        need.piece(list);
    }
    need.piece(list / 2).piece(names.longest);
    need.blocks(names.count.saturating_mul(allocated(1)).saturating_add(names.bytes), names.longest);
    Ok(())
}

/// Returns the elements within LIMIT, sorted. Equal elements keep their original order, except in a set, which has no
/// order and breaks ties by comparing bytes.
fn choose<'e>(keys: &mut Keys, plan: &Plan, value: ValueRef<'e>) -> Result<Vec<Item<'e>>, Fault> {
    let mut lacks_list = false;
    let chosen = try_to_choose(keys, plan, value, &mut lacks_list);
    if lacks_list {
        // Keys must not be evicted for the list if the events then have no room.
        let mut need = Need::default();
        let unread = elements(value, 0, false).take(plan.range(value.len()).len());
        add_miss_events(keys, &mut need, &mut unread.map(|element| (element, &plan.gets[..])))?;
        crate::memory::note_later_need(need);
    }
    chosen
}

fn try_to_choose<'e>(
    keys: &mut Keys,
    plan: &Plan,
    value: ValueRef<'e>,
    lacks_list: &mut bool,
) -> Result<Vec<Item<'e>>, Fault> {
    let range = plan.range(value.len());
    // Which elements are chosen is not known yet, so the first ones stand in for them. GET can replace them all.
    let copies =
        usize::from(plan.gets.is_empty()) + plan.gets.iter().filter(|get| matches!(get, Pattern::Element)).count();
    let result = || {
        let length = |element: Item| if copies > 0 { element.len() } else { 0 };
        let mut size: Size = elements(value, range.start, false).take(range.len()).map(length).collect();
        size.bytes = size.bytes.saturating_mul(copies).min(usize::MAX / 4).max(size.bytes);
        if plan.store.is_some() { size.as_list() } else { reply_need(size, 0) }
    };
    if plan.unsorted {
        let mut chosen = sortable(range.len(), &result)?;
        chosen.extend(elements(value, range.start, plan.descending).take(range.len()));
        return Ok(chosen);
    }
    let mut name = Vec::new();
    let rest = || result().piece(range.len() * size_of::<Item>()).clone();
    if let Some(by) = &plan.by {
        let sorting = || rest().piece(range.len().saturating_mul(size_of::<Weighed>())).clone();
        // Look up all keys first, which updates statistics and removes expired ones. Then their values can be borrowed
        // together.
        let mut unread = elements(value, 0, false).map(|element| (element, std::slice::from_ref(by)));
        let mut later = elements(value, 0, false).take(range.len()).map(|element| (element, &plan.gets[..]));
        while let Some((element, _)) = unread.next() {
            by.key(element, &mut name)?;
            check_records(keys, &name, &mut unread.by_ref().chain(&mut later), &sorting)?;
            keys.read(&name);
        }
    }
    let is_set = matches!(value, ValueRef::Set(_));
    let order = |a: &Weighed, b: &Weighed| match (&a.weight, &b.weight) {
        // The usual case needs neither a call nor an unpredictable branch.
        (Weight::Number(x), Weight::Number(y)) if x != y => {
            [Ordering::Greater, Ordering::Less][usize::from((x < y) != plan.descending)]
        }
        _ => compare(plan, a, b, is_set),
    };
    let keys = &*keys;
    let visit = &mut |push: &mut dyn FnMut(_)| {
        for (position, element) in elements(value, 0, false).enumerate() {
            let found = match &plan.by {
                None => Some(element),
                Some(by) => {
                    by.key(element, &mut name)?;
                    keys.held(&name).and_then(|value| by.pick(value))
                }
            };
            let weight = match found {
                _ if plan.alpha => Weight::Text(found),
                None => Weight::Number(0.0),
                Some(Item::Int(value)) => Weight::Number(value as f64),
                Some(Item::Bytes(text)) => Weight::Number(number(text).ok_or(NOT_NUMBERS)?),
            };
            push(Weighed { element, weight, position });
        }
        Ok(())
    };
    // An empty range needs no items, but the scores are still checked.
    let range = if range.is_empty() { 0..0 } else { range.clone() };
    let (floor, skipped) = skip(range.start, value.len(), visit, &order)?;
    let top = Top::new(range.end - skipped, value.len() - skipped, &order, &rest);
    let top_bytes = top.as_ref().map_or(0, Top::heap_bytes);
    let whole = || result().piece(top_bytes).clone();
    let (mut top, mut chosen) = match top.and_then(|top| Ok((top, sortable(range.len(), &whole)?))) {
        Ok(both) => both,
        // Validate the scores first, so that keys are not evicted for a sort that would fail anyway.
        Err(shortage) => {
            visit(&mut |_| {}).inspect_err(|_| _ = missed())?;
            *lacks_list = true;
            return Err(shortage);
        }
    };
    visit(&mut |weighed| {
        if floor.as_ref().is_none_or(|floor| order(&weighed, floor).is_gt()) {
            top.push(weighed);
        }
    })?;
    chosen.extend(top.finish(range.start - skipped..range.end - skipped).iter().map(|weighed| weighed.element));
    Ok(chosen)
}

#[inline(never)]
fn compare(plan: &Plan, a: &Weighed, b: &Weighed, is_set: bool) -> Ordering {
    let by_bytes = || a.element.bytes(&mut [0; I64_TEXT]).cmp(b.element.bytes(&mut [0; I64_TEXT]));
    let direction = |ordering: Ordering| if plan.descending { ordering.reverse() } else { ordering };
    let ordering = match (a.weight, b.weight) {
        (Weight::Number(x), Weight::Number(y)) => {
            direction(x.partial_cmp(&y).unwrap_or(Ordering::Equal).then_with(by_bytes))
        }
        (Weight::Text(x), Weight::Text(y)) => {
            // As in Redis, a reply is collated as C strings in the C locale, and a stored result by all of its bytes.
            let shown = |text| if plan.store.is_some() { text } else { until_zero(text) };
            let (mut first, mut second) = ([0; I64_TEXT], [0; I64_TEXT]);
            let (x, y) = (x.map(|x| shown(x.bytes(&mut first))), y.map(|y| shown(y.bytes(&mut second))));
            direction(x.cmp(&y)).then_with(|| if is_set { by_bytes() } else { Ordering::Equal })
        }
        _ => Ordering::Equal,
    };
    ordering.then(a.position.cmp(&b.position))
}

/// The remaining bytes that GET patterns may return. Without a limit, repeating a few keys could make a reply of any
/// size.
struct Budget(usize);

impl Budget {
    /// A budget of `bytes` for `count` values. Each value takes a few bytes even if it is missing.
    fn new(bytes: usize, count: usize) -> Result<Self, Fault> {
        let mut budget = Budget(bytes);
        budget.take(count.saturating_mul(5))?;
        Ok(budget)
    }

    fn take(&mut self, bytes: usize) -> Result<(), Fault> {
        match self.0.checked_sub(bytes) {
            Some(left) => {
                self.0 = left;
                Ok(())
            }
            None => Err(Fault::Text("ERR the result of SORT exceeds maximum allowed size (proto-max-bulk-len)")),
        }
    }
}

/// Visits the result: the chosen elements, or the values that the GET patterns name for each. A missing one is `None`.
/// The keys must have been read before, unless `reads`.
fn visit_result(
    keys: &mut Keys,
    (gets, chosen): (&[Pattern], &[Item]),
    reads: bool,
    visit: &mut dyn FnMut(Option<Item>),
) -> Result<(), Fault> {
    if gets.is_empty() {
        chosen.iter().for_each(|&element| visit(Some(element)));
        return Ok(());
    }
    let mut budget = Budget::new(keys.space().limits.bulk, chosen.len().saturating_mul(gets.len()))?;
    let mut name = Vec::new();
    let rest = || Need::default().piece(size_of_val(chosen)).clone();
    for (at, get) in (0..chosen.len()).flat_map(|at| gets.iter().map(move |get| (at, get))) {
        let element = chosen[at];
        let found = match get {
            Pattern::Element => Some(element),
            Pattern::Nothing => None,
            Pattern::Key { .. } => {
                get.key(element, &mut name)?;
                if reads {
                    check_records(keys, &name, &mut chosen[at..].iter().map(|&element| (element, gets)), &rest)?;
                }
                if reads { keys.read(&name) } else { keys.held(&name) }.and_then(|value| get.pick(value))
            }
        };
        budget.take(found.map_or(0, |item| item.len()))?;
        visit(found);
    }
    Ok(())
}

fn write_result(keys: &mut Keys, reply: &mut Reply, gets: &[Pattern], chosen: &[Item]) -> Result<(), Fault> {
    reply.array(chosen.len().saturating_mul(gets.len().max(1)));
    visit_result(keys, (gets, chosen), true, &mut |found| match found {
        Some(Item::Bytes(bytes)) => reply.bulk(bytes),
        Some(Item::Int(number)) => reply.bulk_int(number),
        None => reply.null(),
    })
}

fn build_list(keys: &mut Keys, room: &mut dyn Room, gets: &[Pattern], chosen: &[Item]) -> Result<List, Fault> {
    let mut size = Size::default();
    visit_result(keys, (gets, chosen), true, &mut |found| size.add(found.map_or(0, |item| item.len())))?;
    room.reserve(&size.as_list())?;
    let (fill, mut list) = (Fill::from_config(keys.space().limits.list), List::unsettled());
    visit_result(keys, (gets, chosen), false, &mut |found| {
        list.push(End::Back, found.unwrap_or(Item::Bytes(b"")).bytes(&mut [0; I64_TEXT]), fill);
    })?;
    if !list.is_empty() {
        list.settle(fill);
    }
    Ok(list)
}

#[cfg(test)]
#[path = "sort_tests.rs"]
mod tests;
