//! The memory usage of a key and its value. Sizes come from the data structures and include the allocator's overhead.
//! They are those of the target, so a pointer counts as four bytes in WebAssembly.

use super::ValueRef;
use super::entry::Entry;
use crate::memory::{Need, RESERVE, allocated};
use crate::structures::list::NodeRef;
use crate::structures::listpack::Item;
use crate::structures::set::Set;
use std::mem::size_of;
use std::ops::Range;
use std::ptr::null;

/// Bytes on the heap that belong to an entry's value and are not in the entry's block.
fn heap_bytes(entry: &Entry, samples: usize) -> usize {
    let value = entry.value();
    let is_table = !matches!(value, ValueRef::Str(_)) && value.encoding() == "hashtable";
    match value {
        ValueRef::Str(_) => entry.buffer().map_or(0, |bytes| boxed(bytes, bytes.capacity())),
        ValueRef::List(list) => allocated(list.heap_bytes()),
        // Each field has its own allocation, with a header. The sizes of set members include that already.
        ValueRef::Hash(hash) if is_table => hash.heap_bytes() + hash.len() * size_of::<usize>(),
        ValueRef::Hash(hash) => allocated(hash.heap_bytes()),
        ValueRef::Set(set) if is_table => set.heap_bytes(samples),
        ValueRef::Set(set) => allocated(set.heap_bytes(samples)),
        ValueRef::SortedSet(set) => allocated(set.heap_bytes()),
        ValueRef::Stream(stream) => boxed(stream, stream.if_built().heap_bytes()),
        #[cfg(feature = "json")]
        ValueRef::Json(document) => boxed(document, 0) + document.size().heap,
        ValueRef::Stored(_) => 0,
    }
}

fn boxed<T>(_: &T, heap: usize) -> usize {
    allocated(size_of::<T>()) + allocated(heap)
}

impl Entry {
    /// Its size in bytes, without its bucket in the hash table. The size of a large set is estimated from its first
    /// `samples` members, or from all if that is 0. O(1), or O(nodes) for lists and streams.
    pub fn footprint(&self, samples: usize) -> usize {
        let holder = self.cached().map_or(0, |cached| allocated(cached.block_bytes()));
        allocated(self.block_bytes()) + holder + heap_bytes(self, samples)
    }

    /// The same with the data that is only in the store, which is not read. The size of an unloaded value is rounded up.
    pub fn total_bytes(&self, samples: usize) -> u64 {
        let in_store = match self.reference() {
            _ if !super::stored::IS_BUILT => 0,
            Some(reference) if self.is_unloaded() && reference.has_parts() => reference.weight(),
            Some(reference) if self.is_unloaded() => reference.memory() as u64,
            _ => self.value().part_bytes(),
        };
        self.footprint(samples) as u64 + in_store
    }

    /// Its footprint without a cached value, which snapshots and their copies omit.
    pub fn own_footprint(&self, samples: usize) -> usize {
        self.reference().map_or_else(|| self.footprint(samples), |_| allocated(self.block_bytes()))
    }

    /// The size of its value alone.
    pub fn value_bytes(&self, samples: usize) -> usize {
        self.footprint(samples).saturating_sub(self.key().len())
    }

    /// About how many bytes a copy or a dump of it takes. The text of a JSON document can be larger than its tree.
    pub fn dump_bytes(&self) -> usize {
        match self.value() {
            #[cfg(feature = "json")]
            ValueRef::Json(document) => self.footprint(1).max(document.size().text),
            _ => self.footprint(1),
        }
    }

    /// The memory for a copy of its value. O(elements).
    pub fn need_to_copy(&self) -> Need {
        let (mut need, bytes) = (Need::default(), self.footprint(0));
        match self.value() {
            ValueRef::Str(value) => need.value(value.len(), value.len()),
            // The footprint is close, but not exact. The index of a large value is contiguous.
            value if value.is_large() || self.largest_element() > 0 && bytes > RESERVE => {
                let is_compact = matches!(value.encoding(), "listpack" | "listpackex" | "intset");
                let largest = if is_compact { bytes } else { self.largest_element().max(16 << 10) };
                need.value(bytes + bytes / 16, largest).piece(bytes / 32)
            }
            _ => need.value(bytes, bytes),
        };
        need
    }

    /// Adds the allocations that its value may make, besides the new elements, when it grows by `bytes`.
    pub fn add_growth(&self, need: &mut Need, bytes: usize, limits: &super::EncodingLimits, has_long_forms: bool) {
        match self.value() {
            // A large string checks for itself. A short one lies in its entry, which moves.
            ValueRef::Str(_) => need.piece(self.block_bytes()),
            ValueRef::List(list) => need.piece(list.largest_growth(has_long_forms)),
            ValueRef::Stream(stream) => need
                .piece(stream.if_built().log.largest_growth(limits.stream, bytes))
                .piece(stream.idempotency.as_ref().map_or(0, |state| state.largest_growth())),
            // Its handler checks for the memory of its edits.
            ValueRef::SortedSet(set) if set.has_parts() => need,
            // Every allocation of a document can fail safely.
            #[cfg(feature = "json")]
            ValueRef::Json(_) => need,
            // The index doubles, or a compact encoding becomes a table.
            value if matches!(value.encoding(), "hashtable" | "skiplist") => need.piece(4 * value.len()),
            value => need.piece(2 * self.footprint(1) + 64 * value.len()),
        };
    }

    /// The size of its largest element, or 0 for a string or a compact encoding. O(elements).
    pub fn largest_element(&self) -> usize {
        let mut largest = 0;
        self.visit_elements(&mut |_, bytes| largest = largest.max(bytes));
        largest
    }

    /// Visits the addresses of its string, or of its elements if any collection has large ones. O(elements).
    pub fn visit_large_blocks(&self, visit: &mut dyn FnMut(Range<usize>)) {
        let mut visit = |start: *const u8, bytes: usize| visit(start as usize..start as usize + bytes);
        match self.buffer() {
            Some(buffer) => visit(buffer.as_ptr(), buffer.capacity()),
            None if crate::memory::largest_element() > 0 => self.visit_elements(&mut visit),
            None => {}
        }
    }

    /// Visits the address and the size of each element that has its own allocation. The address is null if it is unknown.
    fn visit_elements(&self, visit: &mut dyn FnMut(*const u8, usize)) {
        let address = |item: Item| if let Item::Bytes(bytes) = item { bytes.as_ptr() } else { null() };
        match self.value() {
            ValueRef::List(list) => list.nodes().for_each(|node| {
                if let NodeRef::Plain(element) = node {
                    visit(element.as_ptr(), element.len());
                }
            }),
            ValueRef::Hash(hash) if hash.table().is_some() => {
                hash.all_entries().for_each(|(name, value, _)| visit(address(name), name.len() + value.len()));
            }
            ValueRef::Set(set @ Set::Table(_)) => set.iter().for_each(|member| visit(address(member), member.len())),
            ValueRef::SortedSet(set) if set.has_parts() => {
                set.sorted_parts().iter().for_each(|(_, node)| visit(null(), node.heap_bytes()))
            }
            ValueRef::SortedSet(set) if set.listpack().is_none() => {
                set.iter().for_each(|(member, _)| visit(address(member), member.len()));
            }
            ValueRef::Stream(stream) => {
                let stream = stream.if_built();
                stream.log.pieces_from(Default::default()).for_each(|(_, node)| visit(null(), node.heap_bytes()));
                for group in stream.groups.iter() {
                    visit(null(), group.name().len());
                    group.consumers().for_each(|consumer| visit(null(), consumer.name().len()));
                }
                visit(null(), stream.idempotency.as_ref().map_or(0, |state| state.longest_name));
            }
            #[cfg(feature = "json")]
            ValueRef::Json(document) => visit(null(), document.root().longest_name()),
            _ => {}
        }
    }
}
