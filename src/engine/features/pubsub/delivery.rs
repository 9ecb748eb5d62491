//! Delivers pub/sub messages to the subscribers of a channel, of the patterns that match it, or of a shard channel.
//!
//! An engine that shares its log with others also records each message for that log, so that their subscribers get it.

use super::Kind;
use crate::bytes::glob;
use crate::engine::clients::session::registration_bytes;
use crate::engine::{Engine, SessionId};

impl Engine {
    /// Sends a message to the subscribers of `channel` and of the patterns that match it. Returns the number of
    /// receivers.
    pub(in crate::engine) fn publish(&mut self, channel: &[u8], message: &[u8]) -> usize {
        if self.shared.is_enabled() {
            self.effects.record_message([b"PUBLISH", channel, message]);
        }
        if self.subscriptions.is_empty() {
            return 0;
        }
        let mut receivers = self.deliver(Kind::Channel, channel, &[b"message", channel, message]);
        // A delivery can close a session, which removes its patterns.
        let mut previous = None;
        loop {
            let matches = |pattern: &[u8]| glob::matches(pattern, channel, false);
            let next = self.subscriptions.patterns.keys_after(previous.as_ref()).find(|pattern| matches(pattern));
            let Some(pattern) = next.cloned() else { return receivers };
            receivers += self.deliver(Kind::Pattern, &pattern, &[b"pmessage", &pattern, channel, message]);
            previous = Some(pattern);
        }
    }

    /// Sends a message to the subscribers of a shard channel. Returns the number of receivers.
    pub(in crate::engine) fn publish_to_shard(&mut self, channel: &[u8], message: &[u8]) -> usize {
        if self.shared.is_enabled() {
            self.effects.record_message([b"SPUBLISH", channel, message]);
        }
        self.deliver(Kind::Shard, channel, &[b"smessage", channel, message])
    }

    /// Removes all subscriptions to a shard channel, and sends `sunsubscribe` to each subscriber.
    pub(in crate::engine) fn end_shard_channel(&mut self, name: &[u8]) {
        let listeners = self.subscriptions.shard_channels.get(name);
        let listeners: Vec<SessionId> = listeners.map(|ids| ids.iter().copied().collect()).unwrap_or_default();
        for id in listeners {
            self.subscriptions.remove(Kind::Shard, name, id);
            let Some(session) = self.sessions.get_mut(id) else { continue };
            if session.shard_channels.remove(name) {
                session.subscribed_bytes -= registration_bytes(name);
            }
            let left = session.shard_channels.len();
            self.write_to(id, |reply| {
                reply.push(3);
                reply.bulk(Kind::Shard.words().1);
                reply.bulk(name);
                reply.count(left);
            });
        }
        self.refresh_listeners();
    }

    /// Writes a push to each subscriber of `name` that may receive it. Returns their number.
    fn deliver(&mut self, kind: Kind, name: &[u8], parts: &[&[u8]]) -> usize {
        let listeners = self.listeners(kind, name, parts[parts.len() - 2]);
        self.push_to(&listeners, parts);
        listeners.len()
    }

    /// The subscribers of `name` that may receive messages on `channel`, in the order of their IDs.
    pub(super) fn listeners(&self, kind: Kind, name: &[u8], channel: &[u8]) -> Vec<SessionId> {
        let Some(listeners) = self.subscriptions.of(kind).get(name) else { return Vec::new() };
        let by_pattern = kind == Kind::Pattern;
        let may_receive =
            |&id: &SessionId| self.sessions.get(id).is_some_and(|one| one.may_receive(channel, by_pattern));
        listeners.iter().copied().filter(may_receive).collect()
    }

    pub(super) fn push_to(&mut self, listeners: &[SessionId], parts: &[&[u8]]) {
        let size = parts.iter().map(|part| part.len()).sum();
        for &id in listeners {
            self.make_room_for_push(id, size);
            self.write_to(id, |reply| {
                reply.push(parts.len());
                parts.iter().for_each(|part| reply.bulk(part));
            });
        }
    }
}
