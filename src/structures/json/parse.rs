//! Builds nodes from JSON text. serde_json does the parsing.

use super::{push, Error, Node, Result, Splitter, MAX_DEPTH};
use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Visitor};

/// A container that is being filled doubles, but by at most this many items.
const MAX_SPARE: usize = 1024;

/// A finished container of up to this many bytes is copied to its exact size. Shrinking it in place would leave gaps
/// that are too small for other allocations, so that a saved document might not load within the same memory limit.
const MAX_COPIED: usize = 1024;

/// serde_json may copy a token of up to this many bytes, which the allocator's reserve covers.
const MAX_TOKEN: usize = 32 << 10;

/// Whether the text has a string or a run of digits that exceeds [`MAX_TOKEN`].
fn has_long_token(text: &[u8]) -> bool {
    // A quote without a backslash before it ends any token, and most documents have one every few bytes.
    let has_quote = |part: &[u8]| part.windows(2).any(|pair| pair[1] == b'"' && pair[0] != b'\\');
    if text.chunks_exact(MAX_TOKEN / 2).all(has_quote) {
        return false;
    }
    let (mut start, mut at, mut is_in_string) = (0, 0, false);
    while at < text.len() && at - start <= MAX_TOKEN {
        match text[at] {
            b'"' => (start, is_in_string) = (at, !is_in_string),
            b'\\' if is_in_string => at += 1,
            b'0'..=b'9' | b'.' => {}
            _ if is_in_string => {}
            _ => start = at,
        }
        at += 1;
    }
    at < text.len()
}

/// Parses one value. `seed` is for the indexes of large objects. O(bytes).
pub fn parse(text: &[u8], seed: u64) -> Result<Node> {
    Builder::new(seed).value(text)
}

/// Assembles a value from the top down. A step that fails changes nothing, so it can be repeated.
///
/// Unfinished containers are kept here rather than in serde_json's recursion, which keeps its stack frames small.
pub struct Builder {
    pub(super) root: Node,
    /// Each unfinished container, with the position of the child that is being read.
    open: Vec<(Node, usize)>,
    /// The emptied originals of copied containers, whose capacity the next ones reuse.
    unused: Vec<Node>,
    seed: u64,
    /// Whether the next string is the name of a member.
    is_name: bool,
    /// The reason why the builder stopped serde_json.
    error: Option<Error>,
    /// The line and the column at which serde_json stopped.
    error_position: (usize, usize),
}

impl Builder {
    /// `seed` is for the indexes of large objects.
    pub fn new(seed: u64) -> Self {
        Builder {
            root: Node::Null,
            open: Vec::new(),
            unused: Vec::new(),
            seed,
            is_name: false,
            error: None,
            error_position: (0, 0),
        }
    }

    /// Parses one value. Consecutive values share the builder's buffers. It must not be used again after an error.
    pub fn value(&mut self, text: &[u8]) -> Result<Node> {
        self.parse(text, false)?;
        Ok(std::mem::take(&mut self.root))
    }

    /// Like [`Builder::value`], for input of any size. It also returns how many bytes it read before an error.
    pub fn read(&mut self, text: &[u8]) -> (Result<Node>, usize) {
        // serde_json copies strings with escapes, and long numbers, into a buffer whose growth cannot fail.
        if text.len() > MAX_TOKEN && has_long_token(text) {
            let (mut splitter, mut at) = (Splitter::new(self.seed), 0);
            let fed = splitter.feed(text, &mut at, true);
            let mut value = || splitter.finish().filter(|_| at == text.len());
            return (fed.map(|()| value()).and_then(|value| value.ok_or(Error::Syntax("invalid JSON".into()))), at);
        }
        let value = self.value(text);
        let (line, column) = if value.is_err() { self.error_position } else { (1, text.len()) };
        let lines = text.split_inclusive(|&byte| byte == b'\n').take(line.saturating_sub(1));
        (value, lines.map(<[u8]>::len).sum::<usize>() + column)
    }

    /// Checks the syntax of a text without building its value.
    pub fn check_syntax(text: &[u8]) -> Result<()> {
        // The parser's stack has a byte for each open container. It doubles, and its growth cannot fail.
        let containers = text.iter().filter(|byte| matches!(byte, b'[' | b'{')).count();
        if !crate::memory::is_room_for(containers.saturating_mul(4)) {
            return Err(Error::NoMemory);
        }
        serde_json::from_slice(text).map(|de::IgnoredAny| ()).map_err(|_| Error::Syntax("invalid JSON".into()))
    }

    /// Adds the value or the member name that `text` contains.
    pub(super) fn parse(&mut self, text: &[u8], is_name: bool) -> Result<()> {
        let mut parser = serde_json::Deserializer::from_slice(text);
        self.is_name = is_name;
        let parsed = DeserializeSeed::deserialize(&mut *self, &mut parser).and_then(|()| parser.end());
        parsed.map_err(|error| {
            self.error_position = (error.line(), error.column());
            self.error.take().unwrap_or_else(|| Error::Syntax(error.to_string().into()))
        })
    }

    /// The innermost unfinished container.
    pub(super) fn container(&self) -> Option<&Node> {
        self.open.last().map(|(container, _)| container)
    }

    /// The value that is being read.
    pub(super) fn current(&mut self) -> &mut Node {
        match self.open.last_mut() {
            Some((container, position)) => container.child_mut(*position).expect("a place for the value"),
            None => &mut self.root,
        }
    }

    #[inline(never)]
    pub(super) fn scalar(&mut self, value: Node) -> Result<()> {
        if let Some((Node::Array(items), position)) = self.open.last_mut() {
            *position = items.len();
            items.reserve(1, (*position).clamp(3, MAX_SPARE))?;
            items.push(value);
        } else {
            // In an object, reading the member's name has already added a slot.
            *self.current() = value;
        }
        Ok(())
    }

    #[inline(never)]
    fn string(&mut self, bytes: &[u8]) -> Result<()> {
        match self.open.last_mut() {
            Some((Node::Object(object), position)) if self.is_name => {
                // A repeated name keeps its first position and gets its last value.
                *position = object.find(bytes).unwrap_or(object.len());
                if *position == object.len() {
                    object.add(bytes, object.len().clamp(3, MAX_SPARE), self.seed)?;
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
        let container = match self.unused.iter().rposition(|one| one.as_object().is_some() == is_object) {
            Some(at) => self.unused.swap_remove(at),
            None if is_object => Node::Object(Default::default()),
            None => Node::Array(Default::default()),
        };
        push(&mut self.open, (container, 0))
    }

    #[inline(never)]
    pub(super) fn end(&mut self) {
        let Some((mut container, _)) = self.open.pop() else { return };
        if container.frame().heap <= MAX_COPIED && container.move_children(self.current()).is_ok() {
            // Without room in the list, the original is freed.
            _ = push(&mut self.unused, container);
            return;
        }
        match &mut container {
            Node::Array(items) => items.shrink(),
            Node::Object(object) => object.shrink(),
            _ => {}
        }
        *self.current() = container;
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
        let result = self.string(value.as_bytes());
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
