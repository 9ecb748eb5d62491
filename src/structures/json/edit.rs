//! Changes a document, keeps its size up to date, and undoes the changes of a command that fails.
//!
//! A location is the list of child positions that leads from the root to a value. Changes that can fail are recorded in
//! a [`Journal`]. No memory is released until the command commits, so undoing them never allocates. The removals of
//! `JSON.DEL` and its relatives cannot fail and are not recorded, so a command must not use both kinds.

use super::node::name_size;
use super::object::Member;
use super::path::Targets;
use super::print::quoted_length;
use super::{Document, Error, MAX_DEPTH, MAX_TEXT, Node, Object, Result, Size, grow, push};

/// The reverse of one change.
enum Undo {
    Replace(Node),
    RemoveElements { start: usize, end: usize },
    RemoveLastMember,
    RestoreMember(usize, Member),
    Truncate(usize),
}

/// The changes that a command has made to a document so far.
#[derive(Default)]
pub struct Journal {
    /// Each change, with the start of its location in `locations`.
    changes: Vec<(usize, Undo)>,
    locations: Vec<u32>,
}

/// A document that a command is changing. It ends with [`Editor::commit`] or [`Editor::roll_back`].
pub struct Editor<'d> {
    document: &'d mut Document,
    journal: Journal,
    /// For the indexes of large objects.
    seed: u64,
}

fn object_mut(node: &mut Node) -> &mut Object {
    let Node::Object(object) = node else { unreachable!() };
    object
}

impl<'d> Editor<'d> {
    /// Starts to change a document, or continues after [`Editor::suspend`].
    pub fn new(document: &'d mut Document, journal: Journal, seed: u64) -> Self {
        Editor { document, journal, seed }
    }

    /// Releases the document while the command works on another key.
    pub fn suspend(self) -> Journal {
        self.journal
    }

    /// The document as it is now.
    pub fn document(&self) -> &Document {
        self.document
    }

    /// The value at a location.
    pub fn at(&self, location: &[u32]) -> &Node {
        self.document.root.at(location)
    }

    /// Runs `change` on a value and accounts for its [frame](Node::frame). `change` accounts for children and contents.
    fn change(&mut self, location: &[u32], change: &mut dyn FnMut(&mut Node, &mut Size) -> Result<()>) -> Result<()> {
        let Document { root, size } = self.document;
        let node = location.iter().try_fold(root, |node, &position| node.child_mut(position as usize));
        let Some(node) = node else { return Ok(()) };
        size.subtract(node.frame());
        let result = change(node, size);
        size.add(node.frame());
        result
    }

    /// Reserves journal space for one change per target, so that the journal does not reallocate during the command.
    pub fn expect(&mut self, targets: &Targets) -> Result<()> {
        grow(&mut self.journal.changes, targets.count())?;
        grow(&mut self.journal.locations, targets.total_depth())
    }

    /// Reserves journal space for one change, so that recording it cannot fail.
    fn prepare(&mut self, location: &[u32]) -> Result<()> {
        grow(&mut self.journal.changes, 1)?;
        grow(&mut self.journal.locations, location.len())
    }

    fn record(&mut self, location: &[u32], undo: Undo) -> Result<()> {
        self.journal.changes.push((self.journal.locations.len(), undo));
        self.journal.locations.extend_from_slice(location);
        if self.document.size.text > MAX_TEXT {
            return Err(Error::TooLarge);
        }
        Ok(())
    }

    /// The size of a value's children and contents, if it can be put at a location.
    fn check(location: &[u32], value: &Node) -> Result<Size> {
        let (mut size, depth) = value.measure();
        if location.len() + depth > MAX_DEPTH {
            return Err(Error::TooDeep);
        }
        if size.text > MAX_TEXT {
            return Err(Error::TooLarge);
        }
        size.subtract(value.frame());
        Ok(size)
    }

    /// Exchanges the value at a location with `value`, whose children and contents have this size.
    fn exchange(&mut self, location: &[u32], value: &mut Node, contents: Size) {
        _ = self.change(location, &mut |node, size| {
            std::mem::swap(node, value);
            size.add(contents);
            size.add(value.frame());
            size.subtract(value.measure().0);
            Ok(())
        });
    }

    /// Replaces a value. O(size of both values).
    pub fn replace(&mut self, location: &[u32], mut value: Node) -> Result<()> {
        let contents = Editor::check(location, &value)?;
        self.prepare(location)?;
        self.exchange(location, &mut value, contents);
        self.record(location, Undo::Replace(value))
    }

    /// Inserts the elements of the array `values` into an array.
    pub fn insert(&mut self, location: &[u32], start: usize, mut values: Node) -> Result<()> {
        let (contents, count) = (Editor::check(location, &values)?, values.child_count());
        self.prepare(location)?;
        self.change(location, &mut |node, size| {
            let (Node::Array(items), Node::Array(values)) = (node, &mut values) else { unreachable!() };
            items.reserve(count, 0).inspect_err(|_| items.shrink())?;
            items.insert_all(start, std::mem::take(values));
            size.add(contents);
            Ok(())
        })?;
        self.record(location, Undo::RemoveElements { start, end: start + count })
    }

    /// Appends to a string.
    pub fn append(&mut self, location: &[u32], more: &[u8]) -> Result<()> {
        let (length, text) = (self.at(location).string_length().unwrap_or(0), quoted_length(more) - 2);
        if text > MAX_TEXT {
            return Err(Error::TooLarge);
        }
        self.prepare(location)?;
        let mut replaced = None;
        self.change(location, &mut |node, size| {
            replaced = node.append(more)?;
            size.text += text;
            Ok(())
        })?;
        self.record(location, replaced.map_or(Undo::Truncate(length), Undo::Replace))
    }

    /// Adds a member with a new name to an object, and appends its position to `location`. Its value is null.
    pub fn add_member(&mut self, location: &mut Vec<u32>, name: &[u8]) -> Result<()> {
        let (position, seed) = (self.at(location).child_count(), self.seed);
        self.prepare(location)?;
        self.change(location, &mut |node, size| {
            object_mut(node).add(name, 0, seed)?;
            size.add(name_size(name));
            size.add(Node::Null.measure().0);
            Ok(())
        })?;
        self.record(location, Undo::RemoveLastMember)?;
        push(location, position as u32)
    }

    fn take_member(&mut self, location: &[u32], position: usize) -> Member {
        let mut taken = None;
        _ = self.change(location, &mut |node, size| {
            let object = object_mut(node);
            size.subtract(name_size(object.name(position)));
            size.subtract(object.value(position).measure().0);
            taken = Some(object.remove(position));
            Ok(())
        });
        taken.expect("a member")
    }

    /// Applies a JSON merge patch (RFC 7396) to a value. It takes the values that it needs out of `patch`.
    pub fn merge(&mut self, location: &mut Vec<u32>, patch: &mut Node) -> Result<()> {
        if !self.begin_merge(location, patch)? {
            return Ok(());
        }
        let patch = object_mut(patch);
        for position in 0..patch.len() {
            let is_removal = matches!(patch.value(position), Node::Null);
            if self.enter_member(location, patch.name(position), is_removal)? {
                self.merge(location, patch.value_mut(position))?;
                location.pop();
            }
        }
        Ok(())
    }

    /// Applies a patch that is not an object and returns false, or ensures that the target is an object.
    #[inline(never)]
    fn begin_merge(&mut self, location: &[u32], patch: &mut Node) -> Result<bool> {
        if patch.as_object().is_none() {
            return self.replace(location, std::mem::take(patch)).map(|()| false);
        }
        if self.at(location).as_object().is_none() {
            self.replace(location, Node::Object(Object::default()))?;
        }
        Ok(true)
    }

    /// Removes a member and returns false, or extends `location` to the member, which is added if necessary.
    #[inline(never)]
    fn enter_member(&mut self, location: &mut Vec<u32>, name: &[u8], is_removal: bool) -> Result<bool> {
        match (self.at(location).as_object().and_then(|object| object.find(name)), is_removal) {
            (Some(position), false) => push(location, position as u32)?,
            (None, false) => self.add_member(location, name)?,
            (Some(position), true) => {
                self.prepare(location)?;
                let member = self.take_member(location, position);
                self.record(location, Undo::RestoreMember(position, member))?;
            }
            (None, true) => {}
        }
        Ok(!is_removal)
    }

    /// Replaces a value without checking the limits, and returns the old value. This is not recorded.
    pub fn take(&mut self, location: &[u32], mut value: Node) -> Node {
        let mut contents = value.measure().0;
        contents.subtract(value.frame());
        self.exchange(location, &mut value, contents);
        value
    }

    /// Removes a range of elements from an array. This is not recorded.
    pub fn remove_elements(&mut self, location: &[u32], start: usize, end: usize) {
        _ = self.change(location, &mut |node, size| {
            let Node::Array(items) = node else { unreachable!() };
            (start..end).for_each(|position| size.subtract(items[position].measure().0));
            items.remove(start, end);
            if items.is_sparse() {
                items.shrink();
            }
            Ok(())
        });
    }

    /// Removes children of a container: elements at ascending positions, or members in the given order. It overwrites
    /// `positions`. This is not recorded.
    pub fn remove_children(&mut self, location: &[u32], positions: &mut [u32]) {
        if let Some(object) = self.at(location).as_object() {
            positions.iter_mut().for_each(|position| *position = object.id(*position as usize));
            for &id in positions.iter() {
                let position = self.at(location).as_object().and_then(|object| object.find(object.name_of_id(id)));
                self.take_member(location, position.expect("a member"));
            }
            return self.tidy(location);
        }
        let (count, first) = (self.at(location).child_count(), positions[0] as usize);
        if let [_] = positions {
            return self.remove_elements(location, first, first + 1);
        }
        // One pass moves the remaining elements to the front, in order.
        _ = self.change(location, &mut |node, _| {
            let Node::Array(items) = node else { unreachable!() };
            let mut removed = 0;
            for position in first..count {
                match positions.get(removed) {
                    Some(&next) if next as usize == position => removed += 1,
                    _ => items.swap(position - removed, position),
                }
            }
            Ok(())
        });
        self.remove_elements(location, count - positions.len(), count);
    }

    /// Releases the memory of an object's removed members.
    fn tidy(&mut self, location: &[u32]) {
        _ = self.change(location, &mut |node, _| {
            if let Node::Object(object) = node {
                object.tidy();
            }
            Ok(())
        });
    }

    /// Keeps all changes.
    pub fn commit(mut self) {
        let Journal { mut changes, mut locations } = std::mem::take(&mut self.journal);
        while let Some((start, undo)) = changes.pop() {
            // A later removal may have moved the object. Tidying another value instead does no harm.
            if let Undo::RestoreMember(..) = undo {
                self.tidy(&locations[start..]);
            }
            locations.truncate(start);
        }
    }

    /// Undoes all recorded changes.
    pub fn roll_back(mut self) {
        let Journal { mut changes, locations } = std::mem::take(&mut self.journal);
        let mut end = locations.len();
        for (start, undo) in changes.iter_mut().rev() {
            self.undo(&locations[*start..end], std::mem::replace(undo, Undo::RemoveLastMember));
            end = *start;
        }
        // Tidying would invalidate the members that are still to be restored, so it comes last.
        end = locations.len();
        for (start, _) in changes.iter().rev() {
            self.tidy(&locations[*start..end]);
            end = *start;
        }
    }

    fn undo(&mut self, location: &[u32], undo: Undo) {
        match undo {
            Undo::Replace(value) => drop(self.take(location, value)),
            Undo::RemoveElements { start, end } => self.remove_elements(location, start, end),
            Undo::RemoveLastMember => drop(self.take_member(location, self.at(location).child_count() - 1)),
            Undo::RestoreMember(position, member) => {
                let mut member = Some(member);
                _ = self.change(location, &mut |node, size| {
                    let object = object_mut(node);
                    object.restore(position, member.take().expect("one call"));
                    size.add(name_size(object.name(position)));
                    size.add(object.value(position).measure().0);
                    Ok(())
                });
            }
            Undo::Truncate(length) => {
                _ = self.change(location, &mut |node, size| {
                    node.visit_runs(length, &mut |run| size.text -= quoted_length(run) - 2);
                    node.truncate(length);
                    Ok(())
                });
            }
        }
    }
}
