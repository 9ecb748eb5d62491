//! Bindings for a cluster in which the host assigns the hash slots and migrates their keys, as with Durable Objects.
//! The host takes batches of keys from an export on one engine, and passes them to an import on another.
//!
//! Sets of slots are strings such as `0-5460 7000`. A refused call throws the engine's error message.

use super::Door;
use crate::bytes::SlotSet;
use crate::cluster::SlotMap;
use crate::memory::room_for;
use crate::resp::Fault;
use js_sys::Uint8Array;
use wasm_bindgen::prelude::*;

pub(super) fn to_js_error(fault: Fault) -> JsError {
    JsError::new(&fault.text())
}

fn read(slots: &str) -> Result<SlotSet, JsError> {
    SlotSet::read(slots).ok_or_else(|| JsError::new("ERR Invalid or out of range slot"))
}

impl Door {
    /// Copies bytes into the engine's memory. wasm-bindgen's own copy would abort if memory is full.
    pub(super) fn copy_in(&mut self, source: &Uint8Array) -> Result<Vec<u8>, JsError> {
        let (engine, length) = (&mut self.inner.engine, source.length() as usize);
        let buffer = room_for(length).or_else(|| engine.make_piece(length).then(|| room_for(length)).flatten());
        let mut bytes = buffer.ok_or_else(|| to_js_error(Fault::NO_MEMORY))?;
        bytes.resize(length, 0);
        source.copy_to(&mut bytes);
        Ok(bytes)
    }
}

#[wasm_bindgen]
impl Door {
    /// See [`crate::engine::Engine::set_slots`]. `nodes` has one line with a name and slots for each node, this one
    /// first.
    pub fn set_slots(&mut self, epoch: f64, nodes: &str) -> Result<(), JsError> {
        let map = SlotMap::read(epoch as u64, nodes).ok_or_else(|| JsError::new("ERR Invalid or out of range slot"))?;
        self.inner.engine.set_slots(&map).map_err(to_js_error)
    }
}

// A host calls these only after `set_slots` has succeeded.
#[cfg(feature = "cluster")]
#[wasm_bindgen]
impl Door {
    /// See [`crate::engine::Engine::deliver_forwarded`].
    pub fn deliver_forwarded(
        &mut self,
        channel: &Uint8Array,
        message: &Uint8Array,
        first: u32,
        limit: usize,
    ) -> Result<Vec<u32>, JsError> {
        let channel = self.copy_in(channel)?;
        let message = self.copy_in(message).ok();
        Ok(self.inner.engine.holding(|engine| {
            engine.memory.running.held.input = channel.len() + message.as_ref().map_or(0, Vec::len);
            engine.deliver_forwarded(&channel, message.as_deref(), first, limit)
        }))
    }

    /// Starts an export of the keys in some slots, and returns its ID.
    pub fn begin_export(&mut self, slots: &str) -> Result<u32, JsError> {
        self.inner.engine.load_all_chunks().map_err(to_js_error)?;
        self.inner.engine.cluster.begin_export(&mut self.inner.engine.keyspace, read(slots)?).map_err(to_js_error)
    }

    /// The next batch of an export, of about `most` bytes. `arrived` is the number of batches that the receiver has.
    pub fn export_keys(&mut self, id: u32, arrived: u32, most: u32, now: f64) -> Result<Uint8Array, JsError> {
        let engine = &mut self.inner.engine;
        engine.set_clock(super::micros(now));
        let mut batch = Vec::new();
        engine.export_keys(id, arrived, most as usize, &mut batch).map_err(to_js_error)?;
        Ok(Uint8Array::from(&batch[..]))
    }

    /// An estimate of the keys that an export has yet to send.
    pub fn left_to_export(&self, id: u32) -> f64 {
        self.inner.engine.cluster.left_to_export(&self.inner.engine.keyspace, &self.inner.engine.scripts, id) as f64
    }

    /// How many batches of an export were sent in vain.
    pub fn wasted_batches(&self, id: u32) -> u32 {
        self.inner.engine.cluster.wasted_batches(id)
    }

    /// Ends an export.
    pub fn end_export(&mut self, id: u32) {
        self.inner.engine.cluster.end_export(&mut self.inner.engine.keyspace, id);
    }

    /// Postpones or resumes the commands with keys in these slots.
    pub fn hold_slots(&mut self, slots: &str, holds: bool) -> Result<(), JsError> {
        self.inner.engine.hold_slots(&read(slots)?, holds);
        Ok(())
    }

    /// Deletes the keys of slots that another node owns, in slices.
    pub fn drop_slots(&mut self, slots: &str) -> Result<(), JsError> {
        self.inner.engine.cluster.drop_slots(&read(slots)?).map_err(to_js_error)
    }

    /// Whether `drop_slots` has keys left to delete.
    pub fn is_dropping(&self) -> bool {
        self.inner.engine.cluster.is_dropping()
    }

    /// How many keys are in some slots.
    pub fn keys_in_slots(&mut self, slots: &str) -> Result<f64, JsError> {
        let count = self.inner.engine.count_keys_in_slots(&read(slots)?).map_err(to_js_error)?;
        Ok(count as f64)
    }

    /// Starts an import into slots that another node owns, and returns its ID.
    pub fn begin_import_of_slots(&mut self, slots: &str) -> Result<u32, JsError> {
        self.inner.engine.cluster.begin_import(&self.inner.engine.keyspace, read(slots)?).map_err(to_js_error)
    }

    /// Applies a batch.
    pub fn import_keys(&mut self, id: u32, batch: &Uint8Array, now: f64) -> Result<(), JsError> {
        self.inner.engine.set_clock(super::micros(now));
        let bytes = self.copy_in(batch)?;
        let imported = self.inner.engine.holding(|engine| {
            engine.memory.running.held.input = bytes.len();
            engine.import_keys(id, &bytes)
        });
        imported.map_err(to_js_error)
    }

    /// Ends an import.
    pub fn end_import_of_slots(&mut self, id: u32) {
        self.inner.engine.cluster.end_import(id);
    }
}
