//! `Node`: a JSON value, with the recursive operations on it, such as measuring, copying, comparing and freeing.

use super::block::Block;
use super::paged::Paged;
use super::print::{quoted_length, scalar_length};
use super::string::SHORT;
use super::{Object, Printer, Result, Style};
use crate::memory::{Mover, Relocate};

/// The most children that [`Node::free_some`] frees in one step. Dropping a whole container is several times faster than
/// removing its children, and most containers have fewer than this.
const FREED_AT_ONCE: usize = 32;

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
    /// A string in one block.
    Text(Block<u8>),
    /// A long string.
    Long(Paged<u8>),
    /// An array.
    Array(Paged<Node>),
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

    /// An array of these values.
    pub fn array(values: Vec<Node>) -> Result<Self> {
        let mut items = Paged::default();
        items.reserve(values.len(), 0)?;
        values.into_iter().for_each(|value| items.push(value));
        Ok(Node::Array(items))
    }

    /// Assigns a value. Unlike `=`, it calls no destructor for null, which is what a new slot has.
    #[inline(always)]
    pub(super) fn set(&mut self, value: Node) {
        match std::mem::replace(self, value) {
            null @ Node::Null => std::mem::forget(null),
            old => drop(old),
        }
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

    /// Its elements, if it is an array.
    pub fn as_array(&self) -> Option<&Paged<Node>> {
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
            Node::Short(..) | Node::Text(_) | Node::Long(_) => "string",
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
            Node::Array(items) => &items[position],
            _ => unreachable!(),
        }
    }

    pub(super) fn child_mut(&mut self, position: usize) -> Option<&mut Node> {
        match self {
            Node::Array(items) => (position < items.len()).then(|| &mut items[position]),
            Node::Object(object) => (position < object.len()).then(|| object.value_mut(position)),
            _ => None,
        }
    }

    /// The descendant that a list of positions leads to.
    pub fn at(&self, location: &[u32]) -> &Node {
        location.iter().fold(self, |node, &position| node.child(position as usize))
    }

    /// The node's *frame*: the size of its own allocations, and of the brackets and commas of a container. O(1).
    pub(super) fn frame(&self) -> Size {
        let heap = match self {
            Node::Text(text) => text.heap_bytes(),
            Node::Long(pages) => pages.heap_bytes(),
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

    #[inline(always)]
    fn measure_into(&self, size: &mut Size) -> usize {
        size.add(match self {
            Node::Array(_) | Node::Object(_) => return self.measure_container(size),
            Node::Short(bytes, length) => Size { heap: 0, text: quoted_length(&bytes[..*length as usize]) },
            Node::Text(text) => Size { heap: text.heap_bytes(), text: quoted_length(text) },
            Node::Long(pages) => Size { heap: pages.heap_bytes(), text: scalar_length(self) },
            _ => Size { heap: 0, text: scalar_length(self) },
        });
        0
    }

    #[inline(never)]
    fn measure_container(&self, size: &mut Size) -> usize {
        size.add(self.frame());
        let mut depth = 0;
        for position in 0..self.child_count() {
            let child = match self {
                Node::Object(object) => {
                    let (name, value) = object.member(position);
                    size.add(name_size(name));
                    value
                }
                Node::Array(items) => items.at(position),
                _ => break,
            };
            depth = depth.max(child.measure_into(size));
        }
        depth + 1
    }

    /// The length of its longest member name. Nothing else takes a large allocation. O(size).
    pub fn longest_name(&self) -> usize {
        (0..self.child_count()).fold(0, |longest, at| {
            longest.max(self.child(at).longest_name()).max(self.as_object().map_or(0, |object| object.name(at).len()))
        })
    }

    /// Turns the elements of each array that has only numbers into floats. O(size).
    pub fn convert_number_arrays(&mut self) {
        let count = self.child_count();
        let converts = self.as_array().is_some() && (0..count).all(|at| self.child(at).as_number().is_some());
        for position in 0..count {
            let Some(child) = self.child_mut(position) else { break };
            match child.as_number() {
                Some(number) if converts => *child = Node::float(number.to_f64()),
                _ => child.convert_number_arrays(),
            }
        }
    }

    /// A copy. O(size).
    pub fn copy(&self) -> Result<Node> {
        let mut copy = Node::Null;
        self.copy_into(&mut copy)?;
        Ok(copy)
    }

    fn copy_into(&self, copy: &mut Node) -> Result<()> {
        self.copy_frame(copy)?;
        for position in 0..self.child_count() {
            if let Some(child) = copy.child_mut(position) {
                self.child(position).copy_into(child)?;
            }
        }
        Ok(())
    }

    /// Copies it with null in place of each child. This is a separate function to keep the recursion's frames small.
    #[inline(never)]
    fn copy_frame(&self, copy: &mut Node) -> Result<()> {
        *copy = match *self {
            Node::Null => Node::Null,
            Node::Bool(value) => Node::Bool(value),
            Node::Int(bytes) => Node::Int(bytes),
            Node::Unsigned(bytes) => Node::Unsigned(bytes),
            Node::Float(bytes) => Node::Float(bytes),
            Node::Short(..) | Node::Text(_) | Node::Long(_) => self.copy_string()?,
            Node::Array(ref items) => {
                let mut nulls = Paged::default();
                nulls.reserve(items.len(), 0)?;
                (0..items.len()).for_each(|_| nulls.push(Node::Null));
                Node::Array(nulls)
            }
            Node::Object(ref object) => Node::Object(object.copy_names()?),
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
                count == b.len() && (0..count).all(|at| a[at].equals(&b[at], is_strict, steps))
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
        self.string_length().filter(|&length| other.string_length() == Some(length)).is_some_and(|length| {
            *steps += length as u64 / 16;
            self.compare_strings(other).is_some_and(|order| order.is_eq())
        })
    }

    /// Drops values from its end until `budget` is used up. Returns true when it has become null.
    pub(super) fn free_some(&mut self, budget: &mut usize) -> bool {
        loop {
            let count = self.child_count();
            let first = count.saturating_sub(FREED_AT_ONCE.min(*budget));
            for position in first..count {
                let child = match self {
                    Node::Array(items) => items.at_mut(position),
                    Node::Object(object) => object.value_mut(position),
                    _ => break,
                };
                if child.is_container() && !child.free_some(budget) {
                    return false;
                }
            }
            if *budget == 0 {
                return false;
            }
            *budget = budget.saturating_sub(count - first);
            match self {
                Node::Array(items) if first > 0 => (first..count).for_each(|_| drop(items.pop())),
                Node::Object(object) if first > 0 => (first..count).for_each(|_| object.discard_last()),
                _ => break,
            }
        }
        *self = Node::Null;
        true
    }
}

/// The size of a member's name and colon. The memory of names belongs to the object's frame.
#[inline(always)]
pub(super) fn name_size(name: &[u8]) -> Size {
    Size { heap: 0, text: quoted_length(name).saturating_add(1) }
}

impl Relocate for Node {
    fn relocate(&mut self, mover: &mut Mover) {
        match self {
            Node::Text(text) => text.relocate(mover),
            Node::Long(pages) => pages.relocate(mover),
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
