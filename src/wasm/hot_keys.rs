//! Lets a Durable Object store the collection of HOTKEYS, and pass it to another shard.

use super::Door;
use super::host::call_fallible;
use crate::bytes::SlotSet;
use js_sys::{Function, Uint8Array};
use std::cell::RefCell;
use wasm_bindgen::prelude::*;

thread_local! {
    static STORE: RefCell<Option<Function>> = const { RefCell::new(None) };
}

#[wasm_bindgen]
impl Door {
    /// Sets the callback that stores the collection, or deletes it if the bytes are empty. It returns a string if it
    /// failed, and must not call the engine.
    pub fn set_hot_keys_store(&mut self, store: Function) {
        STORE.set(Some(store));
        self.inner.engine.hot_keys.set_store(|bytes| {
            let Some(store) = STORE.with_borrow(Option::clone) else { return Ok(()) };
            call_fallible(&store, &Uint8Array::from(bytes), &JsValue::UNDEFINED)
        });
    }

    /// The collection as bytes, which are empty if there is none. Undefined if there is no memory for them.
    pub fn export_hot_keys(&self) -> Option<Uint8Array> {
        self.inner.engine.hot_keys.export().map(|bytes| Uint8Array::from(&bytes[..]))
    }

    /// Replaces the collection, or with `slots` adds the keys of those slots to it. Returns whether it has succeeded.
    pub fn import_hot_keys(&mut self, bytes: &Uint8Array, slots: Option<String>) -> bool {
        let Ok(bytes) = self.copy_in(bytes) else { return false };
        self.inner.engine.import_hot_keys(&bytes, slots.and_then(|slots| SlotSet::read(&slots)).as_ref())
    }
}
