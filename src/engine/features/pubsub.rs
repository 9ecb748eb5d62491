//! Pub/sub: the commands, the table of subscriptions and keyspace notifications. [`delivery`] sends the messages.
//!
//! Every table here is ordered, so that the same subscriptions are served in the same order in every run. Publishing
//! costs one channel lookup, one match for each distinct pattern, and a copy for each receiver.

mod delivery;

#[cfg(feature = "subkey-events")]
mod subkeys;

use crate::bytes::glob;
use crate::commands::{Handled, Outcome};
use crate::engine::clients::session::registration_bytes;
use crate::engine::{Call, Engine, EngineHandler, ReplyMode, Session, SessionId};
use crate::keyspace::{Class, Event};
use crate::memory::Need;
use crate::resp::{Fault, Reply};
use crate::structures::paged_map::{PagedMap, PagedSet};

crate::commands! {
    /// The publish and subscribe commands.
    pub static TABLE: EngineHandler, group "pubsub";

    /// Subscribes to channels that match the given patterns.
    "psubscribe" {
        since "2.0.0", cost "O(N) where N is the number of patterns", flags [LOADING NOSCRIPT PUBSUB STALE],
        args "pattern:pattern...",
        reply "any",
        marks [KEEPS LISTENS NO_METHOD TAKES_OVER SESSION],
        run psubscribe,
    }
    /// Publishes a message to a channel and returns the number of receivers.
    "publish" {
        since "2.0.0",
        cost "O(N+M) where N is the number of receivers and M the number of subscribed patterns",
        flags [FAST LOADING PUBSUB STALE MAY_REPLICATE],
        args "channel message",
        reply "int",
        run publish,
    }
    /// Inspects channels and subscriptions.
    "pubsub" {
        since "2.8.0", cost "Depends on the subcommand", flags [],
        args "",
        reply "container",
    }
    /// Lists the channels that have subscribers, excluding pattern subscriptions.
    "pubsub|channels" {
        since "2.8.0", cost "O(N) where N is the number of channels", flags [LOADING PUBSUB STALE],
        args "[pattern:pattern]",
        reply "[bytes]",
        marks [REPEATS],
        run pubsub_channels,
    }
    /// Lists the subcommands.
    "pubsub|help" {
        since "6.2.0", cost "O(1)", flags [LOADING STALE],
        args "",
        reply "[simple]",
        marks [REPEATS],
        run crate::engine::help,
    }
    /// Counts the distinct patterns that have subscribers.
    "pubsub|numpat" {
        since "2.8.0", cost "O(1)", flags [LOADING PUBSUB STALE],
        args "",
        reply "int",
        marks [REPEATS],
        run pubsub_numpat,
    }
    /// Counts the subscribers of each channel, excluding pattern subscriptions.
    "pubsub|numsub" {
        since "2.8.0", cost "O(N) where N is the number of given channels", flags [LOADING PUBSUB STALE],
        args "[channel...]",
        reply "[any]",
        marks [REPEATS],
        run pubsub_numsub,
    }
    /// Lists the shard channels that have subscribers.
    "pubsub|shardchannels" {
        since "7.0.0", cost "O(N) where N is the number of shard channels", flags [LOADING PUBSUB STALE],
        args "[pattern:pattern]",
        reply "[bytes]",
        marks [REPEATS],
        run pubsub_shardchannels,
    }
    /// Counts the subscribers of each shard channel.
    "pubsub|shardnumsub" {
        since "7.0.0", cost "O(N) where N is the number of given shard channels", flags [LOADING PUBSUB STALE],
        args "[shardchannel...]",
        reply "[any]",
        marks [REPEATS],
        run pubsub_shardnumsub,
    }
    /// Unsubscribes from the given patterns, or from all of them.
    "punsubscribe" {
        since "2.0.0", cost "O(N) where N is the number of patterns", flags [LOADING NOSCRIPT PUBSUB STALE],
        args "[pattern:pattern...]",
        reply "any",
        marks [LISTENS NO_METHOD TAKES_OVER SESSION],
        run punsubscribe,
    }
    /// Publishes a message to a shard channel and returns the number of receivers.
    "spublish" {
        since "7.0.0", cost "O(N) where N is the number of receivers",
        flags [FAST LOADING PUBSUB STALE MAY_REPLICATE],
        args "shardchannel@not_key message",
        reply "int",
        run spublish,
    }
    /// Subscribes to shard channels.
    "ssubscribe" {
        since "7.0.0", cost "O(N) where N is the number of shard channels", flags [LOADING NOSCRIPT PUBSUB STALE],
        args "shardchannel@not_key...",
        reply "any",
        marks [KEEPS LISTENS NO_METHOD TAKES_OVER SESSION],
        run ssubscribe,
    }
    /// Subscribes to channels.
    "subscribe" {
        since "2.0.0", cost "O(N) where N is the number of channels", flags [LOADING NOSCRIPT PUBSUB STALE],
        args "channel...",
        reply "any",
        marks [KEEPS LISTENS NO_METHOD TAKES_OVER SESSION],
        run subscribe,
    }
    /// Unsubscribes from the given shard channels, or from all of them.
    "sunsubscribe" {
        since "7.0.0", cost "O(N) where N is the number of shard channels", flags [LOADING NOSCRIPT PUBSUB STALE],
        args "[shardchannel@not_key...]",
        reply "any",
        marks [LISTENS NO_METHOD TAKES_OVER SESSION],
        run sunsubscribe,
    }
    /// Unsubscribes from the given channels, or from all of them.
    "unsubscribe" {
        since "2.0.0", cost "O(N) where N is the number of channels", flags [LOADING NOSCRIPT PUBSUB STALE],
        args "[channel...]",
        reply "any",
        marks [LISTENS NO_METHOD TAKES_OVER SESSION],
        run unsubscribe,
    }
}

type Subscribers = PagedMap<Box<[u8]>, PagedSet<SessionId>>;

/// The subscribers of each channel, pattern and shard channel.
#[derive(Default)]
pub(crate) struct Subscriptions {
    channels: Subscribers,
    patterns: Subscribers,
    shard_channels: Subscribers,
    /// `notify-keyspace-events`: the classes of events, and the kinds of channels that they go to.
    pub(in crate::engine) notify: u32,
    /// The sum of [`registration_bytes`] over all subscriptions.
    bytes: usize,
}

impl crate::memory::Relocate for Subscriptions {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        for kind in Kind::ALL {
            self.of_mut(kind).relocate_with(mover, |name, ids, mover| {
                mover.bytes(name);
                ids.relocate_entries(mover);
            });
        }
    }
}

impl Subscriptions {
    /// The approximate memory of all subscriptions.
    pub(in crate::engine) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.channels.is_empty() && self.patterns.is_empty() && self.shard_channels.is_empty()
    }

    /// The shard channels that have subscribers.
    pub(crate) fn shards(&self) -> impl Iterator<Item = &Box<[u8]>> {
        self.shard_channels.keys()
    }

    /// The numbers of channels, patterns and shard channels that have subscribers.
    pub(crate) fn counts(&self) -> (usize, usize, usize) {
        (self.channels.len(), self.patterns.len(), self.shard_channels.len())
    }

    fn of(&self, kind: Kind) -> &Subscribers {
        match kind {
            Kind::Channel => &self.channels,
            Kind::Pattern => &self.patterns,
            Kind::Shard => &self.shard_channels,
        }
    }

    /// Adds the memory by which the tables grow for `count` further subscriptions of a session.
    pub(in crate::engine) fn add_growth(&self, need: &mut Need, session: &Session, count: usize) {
        let own = [&session.channels, &session.patterns, &session.shard_channels].map(|names| names.growth(count));
        let all = Kind::ALL.map(|kind| self.of(kind).growth(count));
        for growth in [own, all] {
            need.piece(growth.into_iter().max().unwrap_or(0));
        }
    }

    /// The session of each subscription that a message on `channel` goes to.
    fn receivers<'a>(&'a self, kind: Kind, channel: &'a [u8]) -> impl Iterator<Item = SessionId> + 'a {
        let patterns = self.patterns.iter().filter(move |_| kind == Kind::Channel);
        let matching = patterns.filter(|(pattern, _)| glob::matches(pattern, channel, false)).map(|(_, ids)| ids);
        self.of(kind).get(channel).into_iter().chain(matching).flat_map(|ids| ids.iter().copied())
    }

    /// Removes a subscriber, and the channel or pattern too if that was its last one.
    fn remove(&mut self, kind: Kind, name: &[u8], id: SessionId) {
        let listeners = self.of_mut(kind);
        if let Some(ids) = listeners.get_mut(name) {
            let was_subscribed = ids.remove(&id);
            if ids.is_empty() {
                listeners.remove(name);
            }
            self.bytes -= if was_subscribed { registration_bytes(name) } else { 0 };
        }
    }

    fn of_mut(&mut self, kind: Kind) -> &mut Subscribers {
        match kind {
            Kind::Channel => &mut self.channels,
            Kind::Pattern => &mut self.patterns,
            Kind::Shard => &mut self.shard_channels,
        }
    }

    #[cfg(test)]
    pub(in crate::engine) fn notify(&self) -> u32 {
        self.notify
    }

    /// Sets `notify-keyspace-events`.
    pub(in crate::engine) fn set_notify(&mut self, flags: u32) {
        self.notify = flags;
    }

    /// The classes of events that may have a subscriber, in this engine or, with `is_shared`, in another.
    pub(crate) fn subscribed_events(&self, is_shared: bool) -> u32 {
        let published = self.notify & (NOTIFY_KEYSPACE | NOTIFY_KEYEVENT | Class::SUBKEYS) != 0;
        if published && (is_shared || !self.is_empty()) { self.notify } else { 0 }
    }

    /// Ends all subscriptions of a session, without confirmations.
    pub(in crate::engine) fn remove_session(&mut self, id: SessionId, session: &mut Session) {
        session.subscribed_bytes = 0;
        for kind in Kind::ALL {
            for name in std::mem::take(kind.of(session)).iter() {
                self.remove(kind, name, id);
            }
        }
    }
}

/// The kind of a subscription.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Channel,
    Pattern,
    Shard,
}

impl Kind {
    const ALL: [Kind; 3] = [Kind::Channel, Kind::Pattern, Kind::Shard];

    fn words(self) -> (&'static [u8], &'static [u8]) {
        match self {
            Kind::Channel => (b"subscribe", b"unsubscribe"),
            Kind::Pattern => (b"psubscribe", b"punsubscribe"),
            Kind::Shard => (b"ssubscribe", b"sunsubscribe"),
        }
    }

    fn of(self, session: &mut Session) -> &mut PagedSet<Box<[u8]>> {
        match self {
            Kind::Channel => &mut session.channels,
            Kind::Pattern => &mut session.patterns,
            Kind::Shard => &mut session.shard_channels,
        }
    }

    /// The subscription count in a confirmation. Shard channels are counted separately.
    fn count(self, session: &Session) -> usize {
        match self {
            Kind::Shard => session.shard_channels.len(),
            _ => session.channels.len() + session.patterns.len(),
        }
    }
}

/// Writes the confirmation of a subscribe or unsubscribe command. It is a push, so CLIENT REPLY OFF does not suppress
/// it.
fn confirm(engine: &mut Engine, call: &mut Call, kind: Kind, word: &[u8], name: Option<&[u8]>) {
    let session = engine.sessions.caller(call.session);
    let count = kind.count(session);
    let resp3 = session.resp3;
    let out = if session.reply_mode == ReplyMode::On { &mut *call.out } else { &mut session.out };
    let mut reply = Reply::new(out, resp3);
    reply.push(3);
    reply.bulk(word);
    match name {
        Some(name) => reply.bulk(name),
        None => reply.null(),
    }
    reply.count(count);
}

fn listen(engine: &mut Engine, mut call: Call, kind: Kind) -> Handled {
    for name in call.args.iter_from(1) {
        if kind.of(engine.sessions.caller(call.session)).insert(name.into()) {
            engine.sessions.caller(call.session).subscribed_bytes += registration_bytes(name);
            engine.subscriptions.bytes += registration_bytes(name);
            engine.subscriptions.of_mut(kind).or_default(name.into()).insert(call.session);
        }
        confirm(engine, &mut call, kind, kind.words().0, Some(name));
    }
    engine.refresh_listeners();
    Ok(Outcome::Done)
}

fn leave(engine: &mut Engine, mut call: Call, kind: Kind) -> Handled {
    let remove = |engine: &mut Engine, call: &mut Call, name: &[u8], was_subscribed: bool| {
        if was_subscribed {
            engine.sessions.caller(call.session).subscribed_bytes -= registration_bytes(name);
            engine.subscriptions.remove(kind, name, call.session);
        }
        confirm(engine, call, kind, kind.words().1, Some(name));
    };
    for name in call.args.iter_from(1) {
        let was_subscribed = kind.of(engine.sessions.caller(call.session)).remove(name);
        remove(engine, &mut call, name, was_subscribed);
    }
    if call.args.len() == 1 {
        if kind.of(engine.sessions.caller(call.session)).is_empty() {
            confirm(engine, &mut call, kind, kind.words().1, None);
        }
        while let Some(name) = kind.of(engine.sessions.caller(call.session)).pop_first() {
            remove(engine, &mut call, &name, true);
        }
    }
    engine.refresh_listeners();
    Ok(Outcome::Done)
}

fn subscribe(engine: &mut Engine, call: Call) -> Handled {
    listen(engine, call, Kind::Channel)
}

fn psubscribe(engine: &mut Engine, call: Call) -> Handled {
    listen(engine, call, Kind::Pattern)
}

fn ssubscribe(engine: &mut Engine, call: Call) -> Handled {
    listen(engine, call, Kind::Shard)
}

fn unsubscribe(engine: &mut Engine, call: Call) -> Handled {
    leave(engine, call, Kind::Channel)
}

fn punsubscribe(engine: &mut Engine, call: Call) -> Handled {
    leave(engine, call, Kind::Pattern)
}

fn sunsubscribe(engine: &mut Engine, call: Call) -> Handled {
    leave(engine, call, Kind::Shard)
}

fn publish(engine: &mut Engine, mut call: Call) -> Handled {
    engine.make_room_for_message(Kind::Channel, call.args.at(1), call.args.at(2))?;
    engine.cluster.forward_through_host(&engine.config, call.args.at(1), call.args.at(2))?;
    match engine.cluster.is_enabled() {
        // The cluster bus carries the message to all nodes, including replicas.
        true => {
            engine.cluster.publish(false, call.args.at(1), call.args.at(2));
            engine.settle_cluster();
        }
        false => engine.replication.send_to_followers(&[b"PUBLISH", call.args.at(1), call.args.at(2)]),
    }
    let receivers = engine.publish(call.args.at(1), call.args.at(2));
    call.reply().count(receivers);
    Ok(Outcome::Done)
}

fn spublish(engine: &mut Engine, mut call: Call) -> Handled {
    let (channel, message) = (call.args.at(1), call.args.at(2));
    engine.make_room_for_message(Kind::Shard, channel, message)?;
    match engine.cluster.is_enabled() {
        true => {
            engine.cluster.publish(true, channel, message);
            engine.settle_cluster();
        }
        false => engine.replication.send_to_followers(&[b"SPUBLISH", channel, message]),
    }
    let receivers = engine.publish_to_shard(channel, message);
    call.reply().count(receivers);
    Ok(Outcome::Done)
}

fn list(engine: &mut Engine, mut call: Call, kind: Kind) -> Handled {
    if call.args.len() > 3 {
        return Err(Fault::bad_subcommand(call.args));
    }
    let pattern = call.args.get(2);
    let mut reply = call.reply();
    let mark = reply.defer();
    let mut count = 0;
    for name in engine.subscriptions.of(kind).keys() {
        if pattern.is_none_or(|pattern| glob::matches(pattern, name, false)) {
            reply.bulk(name);
            count += 1;
        }
    }
    reply.fill_array(mark, count);
    Ok(Outcome::Done)
}

fn pubsub_channels(engine: &mut Engine, call: Call) -> Handled {
    list(engine, call, Kind::Channel)
}

fn pubsub_shardchannels(engine: &mut Engine, call: Call) -> Handled {
    list(engine, call, Kind::Shard)
}

fn count(engine: &mut Engine, mut call: Call, kind: Kind) -> Handled {
    let names = call.args.iter_from(2);
    let mut reply = call.reply();
    reply.array(names.len() * 2);
    for name in names {
        reply.bulk(name);
        reply.count(engine.subscriptions.of(kind).get(name).map_or(0, PagedSet::len));
    }
    Ok(Outcome::Done)
}

fn pubsub_numsub(engine: &mut Engine, call: Call) -> Handled {
    count(engine, call, Kind::Channel)
}

fn pubsub_shardnumsub(engine: &mut Engine, call: Call) -> Handled {
    count(engine, call, Kind::Shard)
}

fn pubsub_numpat(engine: &mut Engine, mut call: Call) -> Handled {
    call.reply().count(engine.subscriptions.patterns.len());
    Ok(Outcome::Done)
}

/// Calls `publish` with the channel and message of each notification that `notify-keyspace-events` enables for an
/// event.
pub(in crate::engine) fn for_each_notification(event: &Event, notify: u32, publish: &mut impl FnMut(&[u8], &[u8])) {
    let db = event.db;
    if notify & NOTIFY_KEYSPACE != 0 {
        publish(&[format!("__keyspace@{db}__:").as_bytes(), &event.key].concat(), event.name.as_bytes());
    }
    if notify & NOTIFY_KEYEVENT != 0 {
        publish(format!("__keyevent@{db}__:{}", event.name).as_bytes(), &event.key);
    }
    #[cfg(feature = "subkey-events")]
    subkeys::for_each_message(event, notify, publish);
}

/// Bit of `notify-keyspace-events` for `__keyspace@…` channels, beside the classes of [`crate::keyspace::Class`].
pub(crate) const NOTIFY_KEYSPACE: u32 = 1 << 0;
/// Bit of `notify-keyspace-events` for `__keyevent@…` channels.
pub(crate) const NOTIFY_KEYEVENT: u32 = 1 << 1;

#[cfg(test)]
#[path = "pubsub_tests.rs"]
mod tests;

impl Engine {
    /// Sends a message that another node's host has forwarded to at most `limit` subscribers of `channel` whose IDs are
    /// at least `first`, and returns their IDs in order. The host can so send some copies before more are made. Patterns are
    /// subscribed on every node, so their subscribers already have the message.
    ///
    /// Its publisher can no longer be refused. A subscriber that cannot get a copy is therefore disconnected, as at an
    /// output buffer limit. `message` is `None` if even the original does not fit in memory.
    pub fn deliver_forwarded(
        &mut self,
        channel: &[u8],
        message: Option<&[u8]>,
        first: SessionId,
        limit: usize,
    ) -> Vec<SessionId> {
        let mut listeners = self.listeners(Kind::Channel, channel, channel);
        listeners.retain(|&id| id >= first);
        listeners.truncate(limit);
        let Some(message) = message else {
            listeners.iter().for_each(|&id| self.close_for_output(id));
            return listeners;
        };
        _ = self.make_room_for_copies(&listeners, 0, channel.len() + message.len());
        self.push_to(&listeners, &[b"message", channel, message]);
        listeners
    }

    /// Frees memory for the copies of a message that subscribers and other nodes get, if they could exhaust it.
    fn make_room_for_message(&mut self, kind: Kind, channel: &[u8], message: &[u8]) -> Result<(), Fault> {
        let Some(usage) = self.memory.usage() else { return Ok(()) };
        let bytes = channel.len() + message.len();
        let bus_copies = self.cluster.copies_of_message(kind == Kind::Shard);
        // A buffer at most doubles, besides the message itself.
        let copies = self.sessions.open_count() + bus_copies;
        let most = bytes.saturating_mul(copies).saturating_add(self.sessions.buffer_bytes());
        let has_receivers = bus_copies > 0 || !self.subscriptions.is_empty();
        if !has_receivers || !usage.is_close() && most <= usage.ungrown() / 2 {
            return Ok(());
        }
        let receivers: Vec<SessionId> = self.subscriptions.receivers(kind, channel).collect();
        self.make_room_for_copies(&receivers, bus_copies, bytes)
    }
}
