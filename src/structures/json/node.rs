//! One JSON value, and the walks over everything inside it.

use super::block::Block;
use super::print::{scalar_length, string_length};
use super::{Object, Printer, Result, Style};
use crate::memory::{Mover, Relocate};

/// The longest string that is stored in its node.
const SHORT: usize = 7;

/// A JSON value. Numbers are stored as bytes, which keeps the alignment at 1 and the size at 9.
#[derive(Default)]
pub enum Node {
    /// `null`.
    #[default]
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// An `i64`.
    Int([u8; 8]),
    /// A `u64` above the range of `i64`.
    Unsigned([u8; 8]),
    /// A finite `f64`.
    Float([u8; 8]),
    /// A short string and its length.
    Short([u8; SHORT], u8),
    /// A string of any length, in UTF-8.
    Text(Block<u8>),
    /// An array.
    Array(Block<Node>),
    /// An object.
    Object(Object),
}

const _: () = assert!(size_of::<Node>() == 9);

/// A number as it is used in arithmetic and comparisons. An integer above the range of `i64` counts as a float.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Number {
    /// An integer.
    Int(i64),
    /// Any other number.
    Float(f64),
}

impl Number {
    /// The nearest double.
    pub fn to_f64(self) -> f64 {
        match self {
            Number::Int(number) => number as f64,
            Number::Float(number) => number,
        }
    }
}

/// The size of a value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    /// Bytes of all its allocations, with the allocator's overhead.
    pub heap: usize,
    /// Bytes of its compact JSON.
    pub text: usize,
}

impl Size {
    pub(super) fn add(&mut self, other: Size) {
        self.heap += other.heap;
        self.text = self.text.saturating_add(other.text);
    }

    pub(super) fn subtract(&mut self, other: Size) {
        self.heap -= other.heap;
        self.text -= other.text;
    }
}

impl Node {
    /// An integer.
    pub fn int(number: i64) -> Self {
        Node::Int(number.to_le_bytes())
    }

    /// A float, which must be finite.
    pub fn float(number: f64) -> Self {
        Node::Float(number.to_le_bytes())
    }

    /// A string, which must be UTF-8.
    pub fn string(bytes: &[u8]) -> Result<Self> {
        Node::copy_string(bytes, false)
    }

    pub(super) fn copy_string(bytes: &[u8], may_use_reserve: bool) -> Result<Self> {
        if bytes.len() <= SHORT {
            let mut short = [0; SHORT];
            short[..bytes.len()].copy_from_slice(bytes);
            return Ok(Node::Short(short, bytes.len() as u8));
        }
        let mut text = Block::default();
        text.set_capacity(bytes.len(), may_use_reserve)?;
        text.extend(bytes);
        Ok(Node::Text(text))
    }

    /// An array of these values.
    pub fn array(values: Vec<Node>) -> Result<Self> {
        let mut items = Block::default();
        items.set_capacity(values.len(), false)?;
        values.into_iter().for_each(|value| items.push(value));
        Ok(Node::Array(items))
    }

    /// Its value, if it is a number.
    pub fn as_number(&self) -> Option<Number> {
        match *self {
            Node::Int(bytes) => Some(Number::Int(i64::from_le_bytes(bytes))),
            Node::Unsigned(bytes) => Some(Number::Float(u64::from_le_bytes(bytes) as f64)),
            Node::Float(bytes) => Some(Number::Float(f64::from_le_bytes(bytes))),
            _ => None,
        }
    }

    /// Its bytes, if it is a string.
    pub fn as_string(&self) -> Option<&[u8]> {
        match self {
            Node::Short(bytes, length) => bytes.get(..*length as usize),
            Node::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Its elements, if it is an array.
    pub fn as_array(&self) -> Option<&[Node]> {
        match self {
            Node::Array(items) => Some(items),
            _ => None,
        }
    }

    /// Its members, if it is an object.
    pub fn as_object(&self) -> Option<&Object> {
        match self {
            Node::Object(object) => Some(object),
            _ => None,
        }
    }

    /// Whether it is an array or an object.
    pub fn is_container(&self) -> bool {
        matches!(self, Node::Array(_) | Node::Object(_))
    }

    /// The name that JSON.TYPE reports.
    pub fn type_name(&self) -> &'static str {
        match self {
            Node::Null => "null",
            Node::Bool(_) => "boolean",
            Node::Int(_) | Node::Unsigned(_) => "integer",
            Node::Float(_) => "number",
            Node::Short(..) | Node::Text(_) => "string",
            Node::Array(_) => "array",
            Node::Object(_) => "object",
        }
    }

    /// The number of its elements or members. Other values have none.
    pub fn child_count(&self) -> usize {
        match self {
            Node::Array(items) => items.len(),
            Node::Object(object) => object.len(),
            _ => 0,
        }
    }

    /// The element, or the value of the member, at a position below [`Node::child_count`].
    pub fn child(&self, position: usize) -> &Node {
        match self {
            Node::Object(object) => object.value(position),
            _ => &self.as_array().unwrap_or_default()[position],
        }
    }

    pub(super) fn child_mut(&mut self, position: usize) -> Option<&mut Node> {
        match self {
            Node::Array(items) => items.get_mut(position),
            Node::Object(object) => object.value_mut(position),
            _ => None,
        }
    }

    /// The descendant that a list of positions leads to.
    pub fn at(&self, location: &[u32]) -> &Node {
        location.iter().fold(self, |node, &position| node.child(position as usize))
    }

    /// Its own allocations, and the brackets and commas of a container. O(1).
    pub(super) fn frame(&self) -> Size {
        let heap = match self {
            Node::Text(text) => text.heap_bytes(),
            Node::Array(items) => items.heap_bytes(),
            Node::Object(object) => object.heap_bytes(),
            _ => 0,
        };
        Size { heap, text: if self.is_container() { 1 + self.child_count().max(1) } else { 0 } }
    }

    /// Its size, and how many levels of containers it has. O(size).
    pub fn measure(&self) -> (Size, usize) {
        let mut size = Size::default();
        let depth = self.measure_into(&mut size);
        (size, depth)
    }

    fn measure_into(&self, size: &mut Size) -> usize {
        size.add(self.frame());
        if !self.is_container() {
            size.add(Size { heap: 0, text: scalar_length(self) });
            return 0;
        }
        let mut depth = 0;
        for position in 0..self.child_count() {
            if let Node::Object(object) = self {
                size.add(name_size(object.name(position)));
            }
            depth = depth.max(self.child(position).measure_into(size));
        }
        depth + 1
    }

    /// The size of its largest allocation, or slightly more. O(size).
    pub fn largest_block(&self) -> usize {
        (0..self.child_count()).fold(self.frame().heap, |largest, at| largest.max(self.child(at).largest_block()))
    }

    /// A copy without spare capacity. O(size).
    pub fn copy(&self, may_use_reserve: bool) -> Result<Node> {
        let mut copy = Node::Null;
        self.copy_into(&mut copy, may_use_reserve)?;
        Ok(copy)
    }

    fn copy_into(&self, copy: &mut Node, may_use_reserve: bool) -> Result<()> {
        self.copy_frame(copy, may_use_reserve)?;
        for position in 0..self.child_count() {
            if let Some(child) = copy.child_mut(position) {
                self.child(position).copy_into(child, may_use_reserve)?;
            }
        }
        Ok(())
    }

    /// Copies it with null in place of each child. This is a separate function to keep the recursion's frames small.
    #[inline(never)]
    fn copy_frame(&self, copy: &mut Node, may_use_reserve: bool) -> Result<()> {
        *copy = match *self {
            Node::Null => Node::Null,
            Node::Bool(value) => Node::Bool(value),
            Node::Int(bytes) => Node::Int(bytes),
            Node::Unsigned(bytes) => Node::Unsigned(bytes),
            Node::Float(bytes) => Node::Float(bytes),
            Node::Short(bytes, length) => Node::Short(bytes, length),
            Node::Text(ref text) => Node::copy_string(text, may_use_reserve)?,
            Node::Array(ref items) => {
                let mut nulls = Block::default();
                nulls.set_capacity(items.len(), may_use_reserve)?;
                items.iter().for_each(|_| nulls.push(Node::Null));
                Node::Array(nulls)
            }
            Node::Object(ref object) => Node::Object(object.copy_names(may_use_reserve)?),
        };
        Ok(())
    }

    /// Compares two values, ignoring the order of members. If `is_strict`, an integer never equals a float. Adds the
    /// work that it took to `steps`.
    pub fn equals(&self, other: &Node, is_strict: bool, steps: &mut u64) -> bool {
        *steps += 1;
        let count = self.child_count();
        match (self, other) {
            (Node::Null, Node::Null) => true,
            (Node::Bool(a), Node::Bool(b)) => a == b,
            (Node::Int(a), Node::Int(b)) | (Node::Unsigned(a), Node::Unsigned(b)) => a == b,
            (Node::Array(a), Node::Array(b)) => {
                count == b.len() && a.iter().zip(b.iter()).all(|(a, b)| a.equals(b, is_strict, steps))
            }
            (Node::Object(a), Node::Object(b)) => {
                count == b.len()
                    && (0..count).all(|at| {
                        *steps += a.name(at).len() as u64 / 16;
                        b.find(a.name(at)).is_some_and(|found| a.value(at).equals(b.value(found), is_strict, steps))
                    })
            }
            _ => self.equals_scalar(other, is_strict, steps),
        }
    }

    #[inline(never)]
    fn equals_scalar(&self, other: &Node, is_strict: bool, steps: &mut u64) -> bool {
        if let Some((a, b)) = self.as_number().zip(other.as_number()) {
            let are_floats = matches!((self, other), (Node::Float(_), Node::Float(_)));
            return (are_floats || !is_strict) && a.to_f64() == b.to_f64();
        }
        self.as_string().zip(other.as_string()).is_some_and(|(a, b)| {
            *steps += a.len().min(b.len()) as u64 / 16;
            a == b
        })
    }

    /// Appends to a string. On failure nothing changes.
    pub(super) fn append(&mut self, more: &[u8]) -> Result<()> {
        if let Node::Text(text) = self {
            text.reserve(more.len(), 0)?;
            text.extend(more);
            return Ok(());
        }
        let (old, mut text) = (self.as_string().unwrap_or_default(), Block::default());
        text.set_capacity(old.len() + more.len(), false)?;
        text.extend(old);
        text.extend(more);
        *self = Node::Text(text);
        Ok(())
    }

    /// Drops values from its end until `budget` is used up. Returns true when no children are left.
    pub(super) fn free_some(&mut self, budget: &mut usize) -> bool {
        while let Some(last) = self.child_mut(self.child_count().wrapping_sub(1)) {
            if !last.free_some(budget) || *budget == 0 {
                return false;
            }
            *budget -= 1;
            match self {
                Node::Array(items) => drop(items.pop()),
                Node::Object(object) => object.discard_last(),
                _ => {}
            }
        }
        true
    }
}

/// The size of a member's name and colon. The memory of names belongs to the object's frame.
pub(super) fn name_size(name: &[u8]) -> Size {
    Size { heap: 0, text: string_length(name).saturating_add(1) }
}

impl Relocate for Node {
    fn relocate(&mut self, mover: &mut Mover) {
        match self {
            Node::Text(text) => text.relocate(mover),
            Node::Array(items) => items.relocate(mover),
            Node::Object(object) => object.relocate_frame(mover),
            _ => {}
        }
        for position in 0..self.child_count() {
            if let Some(child) = self.child_mut(position) {
                child.relocate(mover);
            }
        }
    }
}

impl std::fmt::Debug for Node {
    fn fmt(&self, formatter: &mut std::fmt::Formatter) -> std::fmt::Result {
        let mut text = Vec::new();
        Printer::new(&mut text, Style::default()).value(self);
        formatter.write_str(&String::from_utf8_lossy(&text))
    }
}
