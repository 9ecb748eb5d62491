//! Validates and applies the `maxstorage` parameter.

use crate::engine::Engine;

/// The error for a store that cannot keep values.
pub(in crate::engine) const NO_VALUE_STORE: &str = "maxstorage requires files(), opfs() or Durable Object storage";

/// Validates `maxstorage`.
pub(super) fn check_limit(engine: &Engine, bytes: i64) -> Result<(), &'static str> {
    let (persist, stored) = (&engine.persist, &engine.keyspace.stored);
    match bytes {
        0 if stored.limit() > 0 && stored.live_bytes() > 0 => {
            Err("values are stored outside memory. To load them back, restart without maxstorage")
        }
        0 => Ok(()),
        _ if !crate::keyspace::STORES_VALUES => Err("maxstorage requires the full build of Cachelet"),
        _ if !persist.settings.expects_store || persist.is_attached() && stored.disk().is_none() => Err(NO_VALUE_STORE),
        _ if persist.quota.is_full() => Err("the store has exceeded its quota"),
        _ => Ok(()),
    }
}

/// Sets `maxstorage`.
pub(super) fn set_limit(engine: &mut Engine, bytes: u64) {
    if crate::keyspace::STORES_VALUES && bytes != engine.keyspace.stored.limit() {
        engine.keyspace.stored.set_limit(bytes);
        engine.keyspace.stored.set_memory_size(engine.memory.data_limit());
        engine.memory.storage_limit = bytes;
        engine.keyspace.note_all_written();
        // A full browser store is cleared to make room, which would lose the values.
        engine.persist.quota.set_enabled(false);
    }
}
