//! Assembles nodes from the tokens of JSON text, which come from the splitter or from serde_json.

use super::{Error, MAX_DEPTH, Node, Result, push};
use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

/// A container that is being filled doubles, but by at most this many items.
const MAX_SPARE: usize = 1024;

/// A finished container of up to this many bytes is copied to its exact size. Shrinking it in place would leave gaps
/// that are too small for other allocations, so that a saved document might not load within the same memory limit.
const MAX_COPIED: usize = 1024;

/// A container that is being filled.
struct Unfinished {
    container: Node,
    /// The position of the child that is being read.
    position: usize,
    /// The [`name_bit`] of each member. Most names are new, and this shows it without a search.
    name_bits: u64,
}

/// One of 64 bits, which is the same for equal names.
#[inline(always)]
fn name_bit(name: &[u8]) -> u64 {
    let ends = name.first().zip(name.last()).map_or(0, |(&first, &last)| 5 * first as usize + 11 * last as usize);
    1 << (name.len().wrapping_add(ends) % 64)
}

/// Assembles a value from the top down. A step that fails changes nothing, so it can be repeated.
///
/// Unfinished containers are kept here rather than in serde_json's recursion, which keeps its stack frames small.
pub(super) struct Builder {
    pub(super) root: Node,
    open: Vec<Unfinished>,
    /// The emptied originals of copied arrays and of copied objects, whose capacity the next ones reuse.
    unused: [Vec<Node>; 2],
    seed: u64,
    /// Whether serde_json's next string is the name of a member.
    is_name: bool,
    /// The reason why the builder stopped serde_json.
    error: Option<Error>,
}

impl Builder {
    /// `seed` is for the indexes of large objects.
    pub(super) fn new(seed: u64) -> Self {
        Builder { root: Node::Null, open: Vec::new(), unused: Default::default(), seed, is_name: false, error: None }
    }

    /// Adds the value that `text` contains.
    pub(super) fn parse(&mut self, text: &[u8]) -> Result<()> {
        let mut parser = serde_json::Deserializer::from_slice(text);
        let parsed = DeserializeSeed::deserialize(&mut *self, &mut parser).and_then(|()| parser.end());
        parsed.map_err(|error| self.error.take().unwrap_or_else(|| Error::Syntax(error.to_string().into())))
    }

    /// The innermost unfinished container.
    #[inline(always)]
    pub(super) fn container(&self) -> Option<&Node> {
        self.open.last().map(|unfinished| &unfinished.container)
    }

    /// The value that is being read.
    #[inline(always)]
    pub(super) fn current(&mut self) -> &mut Node {
        match self.open.last_mut() {
            Some(Unfinished { container: Node::Array(items), position, .. }) => items.at_mut(*position),
            Some(Unfinished { container: Node::Object(object), position, .. }) => object.value_mut(*position),
            _ => &mut self.root,
        }
    }

    #[inline(never)]
    pub(super) fn scalar(&mut self, value: Node) -> Result<()> {
        if let Some(Unfinished { container: Node::Array(items), position, .. }) = self.open.last_mut() {
            *position = items.len();
            items.reserve(1, (*position).clamp(3, MAX_SPARE))?;
            items.push(value);
        } else {
            // In an object, reading the member's name has already added a slot.
            self.current().set(value);
        }
        Ok(())
    }

    /// Adds a string or the name of a member, which must be UTF-8.
    #[inline(always)]
    pub(super) fn string(&mut self, bytes: &[u8], is_name: bool) -> Result<()> {
        match self.open.last_mut() {
            Some(Unfinished { container: Node::Object(object), position, name_bits }) if is_name => {
                let bit = name_bit(bytes);
                let count = object.len();
                // A repeated name keeps its first position and gets its last value.
                *position = if *name_bits & bit == 0 { count } else { object.find(bytes).unwrap_or(count) };
                *name_bits |= bit;
                if *position == count {
                    object.add(bytes, count.clamp(3, MAX_SPARE), self.seed)?;
                }
                Ok(())
            }
            _ => self.scalar(Node::string(bytes)?),
        }
    }

    #[inline(never)]
    pub(super) fn begin(&mut self, is_object: bool) -> Result<()> {
        if self.open.len() == MAX_DEPTH {
            return Err(Error::TooDeep);
        }
        super::grow(&mut self.open, 1)?;
        if matches!(self.container(), Some(Node::Array(_))) {
            self.scalar(Node::Null)?;
        }
        let container = match self.unused[usize::from(is_object)].pop() {
            Some(container) => container,
            None if is_object => Node::Object(Default::default()),
            None => Node::Array(Default::default()),
        };
        self.open.push(Unfinished { container, position: 0, name_bits: 0 });
        Ok(())
    }

    #[inline(never)]
    pub(super) fn end(&mut self) {
        let Some(Unfinished { mut container, .. }) = self.open.pop() else { return };
        let copy = match &mut container {
            Node::Array(items) if items.heap_bytes() <= MAX_COPIED => items.take_exact().map(Node::Array),
            Node::Object(object) if object.heap_bytes() <= MAX_COPIED => object.take_exact().map(Node::Object),
            _ => None,
        };
        if let Some(copy) = copy {
            self.current().set(copy);
            // Without room in the list, the original is freed.
            _ = push(&mut self.unused[usize::from(container.as_object().is_some())], container);
            return;
        }
        match &mut container {
            Node::Array(items) => items.shrink(),
            Node::Object(object) => object.shrink(),
            _ => {}
        }
        self.current().set(container);
    }

    #[inline(never)]
    fn report<E: de::Error>(&mut self, result: Result<()>) -> std::result::Result<(), E> {
        result.map_err(|error| {
            self.error = Some(error);
            E::custom("")
        })
    }

    fn visit<E: de::Error>(&mut self, value: Node) -> std::result::Result<(), E> {
        let result = self.scalar(value);
        self.report(result)
    }

    #[inline(never)]
    fn visit_container<E: de::Error>(&mut self, is_object: bool) -> std::result::Result<(), E> {
        let result = self.begin(is_object);
        self.report(result)
    }
}

impl<'de> DeserializeSeed<'de> for &mut Builder {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, parser: D) -> std::result::Result<(), D::Error> {
        parser.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Builder {
    type Value = ();

    fn expecting(&self, formatter: &mut std::fmt::Formatter) -> std::fmt::Result {
        formatter.write_str("JSON")
    }

    fn visit_unit<E: de::Error>(self) -> std::result::Result<(), E> {
        self.visit(Node::Null)
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> std::result::Result<(), E> {
        self.visit(Node::Bool(value))
    }

    fn visit_i64<E: de::Error>(self, value: i64) -> std::result::Result<(), E> {
        self.visit(Node::int(value))
    }

    fn visit_u64<E: de::Error>(self, value: u64) -> std::result::Result<(), E> {
        self.visit(i64::try_from(value).map_or(Node::Unsigned(value.to_le_bytes()), Node::int))
    }

    fn visit_f64<E: de::Error>(self, value: f64) -> std::result::Result<(), E> {
        self.visit(Node::float(value))
    }

    #[inline(never)]
    fn visit_str<E: de::Error>(self, value: &str) -> std::result::Result<(), E> {
        let result = self.string(value.as_bytes(), self.is_name);
        self.is_name = false;
        self.report(result)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> std::result::Result<(), A::Error> {
        self.visit_container(false)?;
        while elements.next_element_seed(&mut *self)?.is_some() {}
        self.end();
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> std::result::Result<(), A::Error> {
        self.visit_container(true)?;
        self.is_name = true;
        while members.next_key_seed(&mut *self)?.is_some() {
            members.next_value_seed(&mut *self)?;
            self.is_name = true;
        }
        self.is_name = false;
        self.end();
        Ok(())
    }
}
