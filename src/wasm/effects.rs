//! Passes effects, the deterministic commands that replay each change, to JavaScript. They are collected in JavaScript
//! arrays, one for each unit (atomic group, such as a transaction), until the host takes them. They are used by a host
//! that keeps one log for several engines (`js/deno`), and by lessons that show what is written to a log.

use super::Door;
use super::shapes::{Bytes, Effect, to_js};
use crate::engine::EffectSink;
use crate::keyspace::Words;
use js_sys::Array;
use serde::{Serialize, Serializer};
use std::cell::RefCell;
use std::rc::Rc;
use wasm_bindgen::prelude::*;

/// The effects that the host has not taken yet, as JavaScript values.
#[derive(Default)]
pub(super) struct Units {
    complete: RefCell<Array>,
    open: RefCell<Array>,
}

struct WordList<'a>(Words<'a>);

impl Serialize for WordList<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq((0..self.0.len()).map(|at| Bytes(self.0.at(at))))
    }
}

impl EffectSink for Units {
    fn effect(&self, db: usize, words: Words) {
        self.open.borrow().push(&to_js(&Effect { db: db as f64, words: WordList(words) }));
    }

    fn end_unit(&self) {
        self.complete.borrow().push(&self.open.take());
    }
}

impl Door {
    /// Makes the engine's effects go to [`Door::take_effects`].
    pub(super) fn receive_effects(&mut self) {
        // serde-wasm-bindgen caches field names in a table that cannot move. Allocated during an eviction, it would
        // divide the space that is being cleared.
        to_js(&Effect { db: 0.0, words: () });
        let units = self.inner.units.get_or_insert_with(Rc::default);
        self.inner.engine.effects.set_sink(units.clone());
    }
}

#[wasm_bindgen]
impl Door {
    /// Starts or stops recording effects. The host must then call [`Door::take_effects`] regularly.
    pub fn record_effects(&mut self, wanted: bool) {
        match wanted {
            true => self.receive_effects(),
            false => self.inner.units = None,
        }
        self.inner.engine.record_effects(wanted);
    }

    /// The effects since the last call, as one array for each atomic group.
    pub fn take_effects(&mut self) -> JsValue {
        self.inner.units.as_ref().map(|units| units.complete.take()).unwrap_or_default().into()
    }
}
