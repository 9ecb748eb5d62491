//! Implements [`ValueStore`] with a JavaScript callback, `values(operation, id, offset, buffer)`. The operations are those of
//! [`operation`]. It returns a number, or a string if the store has failed.

use super::Door;
use crate::catalog::numbers::value_operation as operation;
use crate::keyspace::{STORES_VALUES, ValueStore};
use js_sys::{Function, Uint8Array};
use wasm_bindgen::prelude::*;

struct HostValues(Function);

impl HostValues {
    /// `buffer` has the address and length of the bytes that the operation reads or fills.
    fn call(&self, operation: u32, id: u64, offset: u64, buffer: (*mut u8, usize)) -> Result<f64, String> {
        let [operation, id, offset]: [JsValue; 3] = [operation.into(), (id as f64).into(), (offset as f64).into()];
        // SAFETY: the callback does not call the engine or keep the view, so memory cannot move while the view is used.
        // It writes only for the operations whose buffer is borrowed mutably.
        let view = unsafe { Uint8Array::view_mut_raw(buffer.0, buffer.1) };
        let result = self.0.call4(&JsValue::UNDEFINED, &operation, &id, &offset, &view.into());
        let result = result.map_err(|_| "the store failed")?;
        result.as_f64().ok_or_else(|| result.as_string().unwrap_or_default())
    }

    fn ask(&self, operation: u32, id: u64) -> Result<f64, String> {
        self.call(operation, id, 0, (std::ptr::dangling_mut(), 0))
    }
}

impl ValueStore for HostValues {
    fn write(&self, id: u64, bytes: &[u8], is_last: bool) -> Result<(), String> {
        let operation = if is_last { operation::FINISH } else { operation::WRITE };
        self.call(operation, id, 0, (bytes.as_ptr().cast_mut(), bytes.len())).map(drop)
    }

    fn read(&self, id: u64, offset: u64, buffer: &mut [u8]) -> Result<bool, String> {
        Ok(self.call(operation::READ, id, offset, (buffer.as_mut_ptr(), buffer.len()))? == buffer.len() as f64)
    }

    fn delete(&self, id: u64) -> Result<(), String> {
        self.ask(operation::DELETE, id).map(drop)
    }

    fn list(&self, first: u64, ids: &mut [f64]) -> Result<usize, String> {
        let count = self.call(operation::LIST, first, 0, (ids.as_mut_ptr().cast(), size_of_val(ids)))?;
        Ok(ids.len().min(count as usize))
    }

    fn last(&self) -> Result<u64, String> {
        Ok(self.ask(operation::LAST, 0)? as u64)
    }

    fn size(&self) -> Result<Option<u64>, String> {
        self.ask(operation::SIZE, 0).map(|size| (size >= 0.0).then_some(size as u64))
    }

    fn lacks_space(&self) -> bool {
        self.ask(operation::LACKS_SPACE, 0) == Ok(1.0)
    }

    fn has_space(&self, bytes: u64) -> bool {
        // The write itself reports any other failure.
        self.call(operation::HAS_SPACE, 0, bytes, (std::ptr::dangling_mut(), 0)) != Ok(0.0)
    }

    fn object_bytes(&self) -> u64 {
        self.ask(operation::OBJECT_BYTES, 0).map_or(0, |bytes| bytes as u64)
    }
}

#[wasm_bindgen]
impl Door {
    /// Provides the store for `maxstorage`, before recovery begins.
    pub fn set_value_store(&mut self, values: Function) {
        if STORES_VALUES {
            self.inner.engine.keyspace.stored.attach(Box::new(HostValues(values)));
        }
    }

    /// See [`crate::engine::Engine::free_storage`].
    pub fn free_storage(&mut self, bytes: u32) -> bool {
        STORES_VALUES && self.inner.engine.free_storage(bytes.into())
    }

    /// See [`crate::engine::Engine::compact_pages`].
    pub fn compact_pages(&mut self, bytes: u32, object_bytes: f64) {
        if STORES_VALUES {
            self.inner.engine.compact_pages(bytes.into(), object_bytes as u64);
        }
    }

    /// See [`crate::engine::Engine::watch_space`].
    pub fn watch_space(&mut self) {
        if STORES_VALUES {
            self.inner.engine.watch_space();
        }
    }

    /// With `maxstorage`, makes commands unload data while more than `bytes` of memory are in use. Unlike the memory limits,
    /// this never evicts a key or refuses a write.
    pub fn set_memory_target(&mut self, bytes: u32) {
        self.inner.engine.memory.target = Some(bytes as usize);
    }

    /// Must follow `end_recovery`. Throws if the stored values and `maxstorage` do not go together.
    pub fn open_stored_values(&mut self) -> Result<(), JsError> {
        if !STORES_VALUES {
            return Ok(());
        }
        self.inner.engine.open_stored_values().map_err(|reason| JsError::new(&reason))
    }
}
