//! Migrates keys that are too large to be sent again after each write. The export *follows* such a key instead: it sends a
//! [`KeySnapshot`], and then the effects on the key. The keyspace chooses those keys.
//!
//! ```text
//! batches:  … other keys │ snapshot of a │ backlog │ other keys │ snapshot of b │ backlog │ … │ TTLs
//! ```
//!
//! - A new key is begun only once the snapshot and the backlog have been sent. So effects follow the value to which they
//!   apply, and those of an abandoned key have been skipped before that key is followed again.
//! - A key is *abandoned*, which makes it an ordinary written key, when it is replaced or no longer worth following.
//! - The target gets a TTL only while the slot is held. Otherwise the key could expire there, although the backlog has a later
//!   TTL, and effects would not bring it back.

use super::backlog::Backlog;
use super::export::{append, encoded_size, reserve};
use super::migrate::write_command;
use crate::bytes::{SlotSet, key_slot};
use crate::commands::spec::flags;
use crate::engine::Engine;
use crate::engine::command::table::{Run, Table};
use crate::keyspace::{ExportId, KeyCursor, KeySnapshot, Keyspace, ValueRef, Words};
use crate::memory::{allocated, copy_sparing, is_room_for, room_for};
use crate::resp::{Args, Parsed, Parser};
use crate::structures::StoredError;
use crate::structures::list::End;
use crate::structures::listpack::Item;
use crate::structures::ordered::OrderedMap;
use std::rc::Rc;

/// An export that has produced no batch for this long stops following keys, because it may be keeping sweeps from running.
const IDLE_TIMEOUT_MS: i64 = 300_000;

/// The backlog may take this fraction of the memory limit while the store refuses it, and at least this many bytes.
const MEMORY_SHARE: usize = 8;
const MIN_MEMORY: usize = 512 << 10;

/// The backlog may reach this size or that of the stored data. Beyond that, sending the keys again is cheaper.
const MIN_BACKLOG_LIMIT: u64 = 64 << 20;

#[derive(Clone)]
struct Transfer {
    snapshot: Rc<KeySnapshot>,
    cursor: KeyCursor,
    is_begun: bool,
}

struct Followed {
    /// The batch that begins its snapshot.
    first_batch: u32,
    expire_at: Option<i64>,
    /// The batch that has its TTL.
    ttl_batch: Option<u32>,
}

/// The keys that one export follows.
pub(super) struct Following {
    export: ExportId,
    keys: OrderedMap<Box<[u8]>, Followed>,
    key_bytes: usize,
    /// The snapshot that is being sent, and the same as of the start of the last batch.
    transfer: Option<Transfer>,
    confirmed: Option<Transfer>,
    backlog: Backlog,
    /// The number of the last batch, and its time.
    batch: u32,
    batch_at: i64,
    /// The stored bytes of all snapshots so far.
    begun_bytes: u64,
}

/// What an effect means for one of its keys.
enum Change {
    /// The target can repeat it.
    Forwarded,
    /// LMOVE pops from this end of its first key, and pushes to that end of its second.
    Moved(End, End),
    Ttl,
    Replaced,
}

fn change_of(table: &Table, args: Args, visit: &mut dyn FnMut(usize, Change)) -> Option<()> {
    let command = table.resolve(args.at(0), args).ok()?;
    let spec = command.spec;
    let mut count = 0;
    spec.visit_keys(args, &mut |_, _| count += 1).then_some(())?;
    let is_importable = count == 1 && matches!(command.run, Run::Data(_)) && spec.has(flags::WRITE);
    let end = |index| if args.is(index, "left") { End::Front } else { End::Back };
    spec.visit_keys(args, &mut |index, access| {
        let change = match spec.name {
            _ if access.starts_with("RO") => return,
            "lmove" => Change::Moved(end(3), end(4)),
            "rpoplpush" => Change::Moved(End::Back, End::Front),
            _ if !is_importable || !access.starts_with("RW") => Change::Replaced,
            _ if spec.group == "generic" => Change::Ttl,
            _ => Change::Forwarded,
        };
        visit(index, change);
    });
    Some(())
}

/// A command in RESP, if there is memory for it.
fn encode(words: Words) -> Option<Vec<u8>> {
    let mut list = Vec::new();
    list.try_reserve_exact(words.len()).ok()?;
    list.extend(words.iter());
    let mut command = room_for(encoded_size(&mut list.iter().copied()))?;
    write_command(&mut command, &list);
    Some(command)
}

/// The push that has put the element at one end of a list.
fn encode_push(key: &[u8], value: ValueRef, end: End) -> Option<Vec<u8>> {
    let ValueRef::List(list) = value else { return None };
    let name: &[u8] = if end == End::Front { b"LPUSH" } else { b"RPUSH" };
    match list.peek(end)? {
        Item::Bytes(element) => encode(Words::Borrowed(&[name, key, element])),
        Item::Int(number) => encode(Words::Borrowed(&[name, key, number.to_string().as_bytes()])),
    }
}

impl Following {
    pub(super) fn new(export: ExportId, batch: u32, now: i64) -> Self {
        Following {
            export,
            keys: OrderedMap::default(),
            key_bytes: 0,
            transfer: None,
            confirmed: None,
            backlog: Backlog::default(),
            batch,
            batch_at: now,
            begun_bytes: 0,
        }
    }

    pub(super) fn follows(&self, key: &[u8]) -> bool {
        self.keys.contains_key(key)
    }

    pub(super) fn begun_bytes(&self) -> u64 {
        self.begun_bytes
    }

    pub(super) fn heap_bytes(&self) -> usize {
        let size = |transfer: &Option<Transfer>| {
            transfer.as_ref().map(|one| (Rc::as_ptr(&one.snapshot), one.snapshot.heap_bytes()))
        };
        let current = size(&self.transfer);
        let previous = size(&self.confirmed).filter(|&previous| Some(previous) != current);
        let snapshots: usize = current.into_iter().chain(previous).map(|(_, bytes)| bytes).sum();
        snapshots + self.keys.heap_bytes() + self.key_bytes + self.backlog.heap_bytes()
    }

    /// Begins to follow a key, whose snapshot is sent from `cursor` on. Returns `None` if there is no memory for that.
    pub(super) fn follow(&mut self, snapshot: KeySnapshot, cursor: KeyCursor, expire_at: Option<i64>) -> Option<()> {
        debug_assert!(!self.has_commands(), "effects must follow the value to which they apply");
        let key = copy_sparing(snapshot.entry().key())?;
        is_room_for(self.keys.growth(1)).then_some(())?;
        self.begun_bytes += snapshot.stored_bytes();
        self.transfer = Some(Transfer { snapshot: Rc::new(snapshot), cursor, is_begun: false });
        self.key_bytes += allocated(key.len());
        self.keys.insert(key.into(), Followed { first_batch: self.batch, expire_at, ttl_batch: None });
        Some(())
    }

    fn abandon(&mut self, keyspace: &mut Keyspace, key: &[u8]) {
        if self.keys.remove(key).is_none() {
            return;
        }
        self.key_bytes -= allocated(key.len());
        self.transfer.take_if(|transfer| transfer.snapshot.entry().key() == key);
        self.confirmed.take_if(|transfer| transfer.snapshot.entry().key() == key);
        keyspace.export_again(self.export, key);
    }

    /// Abandons all keys. Returns the number of batches since the oldest was begun.
    fn give_up(self, keyspace: &mut Keyspace) -> u32 {
        self.keys.keys().for_each(|key| keyspace.export_again(self.export, key));
        self.keys.values().map(|followed| self.batch.wrapping_sub(followed.first_batch)).max().unwrap_or(0)
    }

    /// Starts the batch that follows `arrived` others. If the last one is not among those, its commands are sent again.
    pub(super) fn begin_batch(&mut self, keyspace: &mut Keyspace, arrived: u32, has_arrived: bool) {
        self.backlog.end_batch(has_arrived);
        if has_arrived {
            self.confirmed = self.transfer.clone();
        } else {
            self.transfer = self.confirmed.clone();
            self.keys.values_mut().for_each(|followed| _ = followed.ttl_batch.take_if(|batch| *batch == arrived));
            self.keys.retain(|key, followed| {
                let is_lost = followed.first_batch == arrived;
                if is_lost {
                    self.key_bytes -= allocated(key.len());
                    keyspace.export_again(self.export, key);
                }
                !is_lost
            });
            self.transfer.take_if(|transfer| !self.keys.contains_key(transfer.snapshot.entry().key()));
            self.confirmed = self.transfer.clone();
        }
        self.batch = arrived;
        self.batch_at = keyspace.now();
    }

    /// Whether a snapshot or effects wait to be sent.
    pub(super) fn has_commands(&self) -> bool {
        self.transfer.is_some() || self.backlog.next_len().is_some()
    }

    /// The key whose snapshot is being sent.
    pub(super) fn current_key(&self) -> Option<&[u8]> {
        Some(self.transfer.as_ref()?.snapshot.entry().key())
    }

    /// Appends some of those commands. After an error, nothing has changed.
    pub(super) fn write_commands(&mut self, keyspace: &Keyspace, out: &mut Vec<u8>) -> Result<(), StoredError> {
        let Some(Transfer { snapshot, cursor, is_begun }) = &mut self.transfer else {
            reserve(out, self.backlog.next_len().unwrap_or(0))?;
            return self.backlog.send_next(&keyspace.stored, &mut |key, command| {
                if self.keys.contains_key(key) {
                    out.extend_from_slice(command);
                }
            });
        };
        let mut moved = *cursor;
        let Some(mut commands) = moved.next(snapshot.entry())? else {
            self.transfer = None;
            return Ok(());
        };
        if !*is_begun {
            commands.insert(0, vec![b"DEL".into(), snapshot.entry().key().into()]);
        }
        append(out, &commands)?;
        (*cursor, *is_begun) = (moved, true);
        Ok(())
    }

    fn is_ttl_due(key: &[u8], followed: &Followed, held: Option<&SlotSet>) -> bool {
        followed.expire_at.is_some() && followed.ttl_batch.is_none() && held.is_some_and(|held| held.has(key_slot(key)))
    }

    /// Appends the TTLs of the keys whose slots are held. Everything else must have been sent.
    pub(super) fn write_ttls(&mut self, held: Option<&SlotSet>, out: &mut Vec<u8>) -> Result<(), StoredError> {
        for (key, followed) in self.keys.iter_mut().filter(|(key, followed)| Self::is_ttl_due(key, followed, held)) {
            let at = followed.expire_at.unwrap_or_default().to_string();
            append(out, &[vec![b"PEXPIREAT".into(), (&**key).into(), at.as_bytes().into()]])?;
            followed.ttl_batch = Some(self.batch);
        }
        Ok(())
    }

    /// What remains to be sent, in KB. It is 0 only if nothing does.
    pub(super) fn left(&self, held: Option<&SlotSet>) -> usize {
        let snapshot =
            self.transfer.as_ref().map_or(0, |Transfer { snapshot, cursor, .. }| 1 + snapshot.kilobytes_after(cursor));
        let ttls = self.keys.iter().filter(|(key, followed)| Self::is_ttl_due(key, followed, held)).count();
        snapshot + self.backlog.unsent_bytes().div_ceil(1024) as usize + ttls
    }

    /// Takes an effect of the command that has just run.
    fn note_effect(&mut self, keyspace: &mut Keyspace, table: &Table, words: Words) {
        if words.iter().any(|word| self.follows(word)) && self.try_effect(keyspace, table, words).is_none() {
            words.iter().for_each(|word| self.abandon(keyspace, word));
        }
    }

    fn try_effect(&mut self, keyspace: &mut Keyspace, table: &Table, words: Words) -> Option<()> {
        let command = encode(words)?;
        let mut parser = Parser::default();
        let Ok(Parsed::Request(_)) = parser.next(&command, usize::MAX, true) else { return None };
        let args = parser.args(&command);
        change_of(table, args, &mut |index, change| {
            let key = args.at(index);
            if self.follows(key) && self.try_change(keyspace, (key, index), change, &command).is_none() {
                self.abandon(keyspace, key);
            }
        })
    }

    /// Records a change to the key at an index of `command`. Returns `None` if the key must be abandoned.
    fn try_change(
        &mut self,
        keyspace: &Keyspace,
        (key, index): (&[u8], usize),
        change: Change,
        command: &[u8],
    ) -> Option<()> {
        let entry = keyspace.find_to_follow(key)?;
        match change {
            Change::Forwarded => self.backlog.push(key, command, &keyspace.stored),
            Change::Moved(from, _) if index == 1 => {
                let name: &[u8] = if from == End::Front { b"LPOP" } else { b"RPOP" };
                self.backlog.push(key, &encode(Words::Borrowed(&[name, key]))?, &keyspace.stored)
            }
            Change::Moved(_, to) => self.backlog.push(key, &encode_push(key, entry.value(), to)?, &keyspace.stored),
            Change::Ttl => {
                // After a hold that has been withdrawn, the key may already have expired on the target.
                let followed = self.keys.get_mut(key).filter(|followed| followed.ttl_batch.is_none())?;
                followed.expire_at = entry.expire_at();
                Some(())
            }
            Change::Replaced => None,
        }
    }

    fn is_overdue(&self, keyspace: &Keyspace, memory_limit: usize) -> bool {
        let is_idle = keyspace.now() - self.batch_at > IDLE_TIMEOUT_MS;
        let is_long = self.backlog.unsent_bytes() > keyspace.stored.live_bytes().max(MIN_BACKLOG_LIMIT);
        is_idle || is_long || self.backlog.heap_bytes() > (memory_limit / MEMORY_SHARE).max(MIN_MEMORY)
    }
}

impl Engine {
    /// Passes a command's effects to the exports that follow keys, whatever `redis.set_repl` has muted. The arguments are those of
    /// [`Engine::record`].
    #[inline(never)]
    pub(in crate::engine) fn forward_effects(&mut self, db: usize, args: Option<Words>) {
        let is_store_writable = self.is_store_writable();
        let Engine { cluster, keyspace, table, memory, config, .. } = self;
        let removals = std::mem::take(&mut keyspace.changes.removals);
        let effects = std::mem::take(&mut keyspace.changes.effects);
        let args = args.filter(|args| db == 0 && (effects.is_empty() || matches!(args, Words::Spliced(..))));
        let mut follows_any = false;
        let mut has_store_failed = false;
        for export in &mut cluster.handover.exports {
            let Some(following) = &mut export.following else { continue };
            for removal in removals.iter().filter(|removal| removal.db == 0) {
                removal.argv.get(1).into_iter().for_each(|key| following.abandon(keyspace, key));
            }
            let made = effects.iter().filter(|effect| effect.db == 0).map(|effect| Words::Made(&effect.argv));
            args.into_iter().chain(made).for_each(|words| following.note_effect(keyspace, table, words));
            if is_store_writable {
                let moved = following.backlog.move_out(&mut keyspace.stored);
                if let Err(StoredError::Store(reason)) = moved {
                    config.log(3, format!("Cannot store the backlog of a slot migration: {reason}").as_bytes());
                    has_store_failed = true;
                }
            }
            if let Some(following) = export.following.take_if(|one| one.is_overdue(keyspace, memory.hard_limit())) {
                config.log(3, b"A slot migration has fallen too far behind, and will send its large keys again");
                export.wasted_batches += following.give_up(keyspace);
            }
            follows_any |= export.following.is_some();
        }
        keyspace.changes.removals = removals;
        keyspace.changes.effects = effects;
        if has_store_failed {
            self.note_store_failure();
        }
        if !follows_any {
            self.effects.is_forwarded = false;
            self.refresh_listeners();
        }
    }
}
