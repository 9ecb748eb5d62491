//! Holds encoded log data (frames) in JavaScript's memory until it can be written to the store. One command can evict
//! thousands of keys, and if their logged deletions stayed in the engine, they would take back the memory that eviction
//! has freed.

use crate::persist::Spill;
use js_sys::{Map, Uint8Array};
use std::cell::Cell;
use std::ops::Range;
use wasm_bindgen::JsCast;

thread_local! {
    /// The frames by ID. A Rust collection would be a block that compaction cannot move.
    static ARRAYS: Map = Map::new();
    static NEXT_ID: Cell<u32> = const { Cell::new(0) };
}

#[derive(Debug)]
pub(super) struct HostMemory;

impl Spill for HostMemory {
    fn put(&self, bytes: &[u8]) -> u32 {
        let id = NEXT_ID.replace(NEXT_ID.get().wrapping_add(1));
        ARRAYS.with(|arrays| arrays.set(&id.into(), &Uint8Array::from(bytes)));
        id
    }

    fn get(&self, id: u32, range: Range<usize>) -> Vec<u8> {
        let array: Uint8Array = ARRAYS.with(|arrays| arrays.get(&id.into())).unchecked_into();
        array.subarray(range.start as u32, range.end as u32).to_vec()
    }

    fn remove(&self, id: u32) {
        ARRAYS.with(|arrays| arrays.delete(&id.into()));
    }
}
