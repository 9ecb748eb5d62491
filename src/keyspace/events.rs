//! Records the keyspace notifications `overwritten` and `type_changed`, for a write that replaces a key's value, and
//! the fields that a hash event affects. Finding the old type takes an extra lookup, which is skipped unless these
//! events are enabled.

use super::{Class, Keys};

impl Keys<'_> {
    /// Lists the fields of the hash event that was just recorded.
    #[inline(always)]
    pub fn event_fields<'a>(&mut self, fields: impl IntoIterator<Item = &'a [u8]>) {
        self.space.changes.event_fields(fields);
    }

    /// Removes `key` without an event, so that a renamed, copied or restored value becomes a new key, as in Redis.
    /// Returns the old type for [`Keys::notify_replaced`].
    pub fn vacate(&mut self, key: &[u8]) -> Option<&'static str> {
        let entry = self.remove(key)?;
        let old_type = entry.value().type_name();
        self.discard(entry);
        Some(old_type)
    }

    /// Reports that the value of `key` replaced one of `old_type`, if there was one.
    pub fn notify_replaced(&mut self, key: &[u8], old_type: Option<&str>) {
        if let (Some(old_type), Some(new_type)) = (old_type, self.type_if_notified(key)) {
            self.notify_overwritten(key, old_type != new_type);
        }
    }

    /// Reports that a value of `new_type` is about to replace that of `key`, if there is one.
    #[inline(always)]
    pub(super) fn will_replace(&mut self, key: &[u8], new_type: &str) {
        if let Some(old_type) = self.type_if_notified(key) {
            self.notify_overwritten(key, old_type != new_type);
        }
    }

    /// The type of `key`. Skips the lookup unless overwrites are published.
    #[inline(always)]
    fn type_if_notified(&mut self, key: &[u8]) -> Option<&'static str> {
        (self.space.changes.record_events & Class::OVERWRITES != 0).then(|| self.type_of(key))?
    }

    #[cold]
    #[inline(never)]
    fn type_of(&mut self, key: &[u8]) -> Option<&'static str> {
        self.peek(key).map(|entry| entry.value().type_name())
    }

    #[cold]
    #[inline(never)]
    fn notify_overwritten(&mut self, key: &[u8], changes_type: bool) {
        self.notify(key, Class::OVERWRITTEN, "overwritten");
        if changes_type {
            self.notify(key, Class::TYPE_CHANGED, "type_changed");
        }
    }
}
