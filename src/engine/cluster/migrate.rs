//! MIGRATE: sends keys to another server, and deletes them locally once the target has acknowledged them.
//!
//! ```text
//! connect ─> pipeline AUTH, SELECT and a RESTORE per key ─> read the replies ─> delete the restored keys ─> +OK
//! ```
//!
//! Other clients are served meanwhile, but a command that would write one of the keys waits. In-process clients cannot
//! wait, so the keys that they write or delete are sent again after the last reply.

use super::ClusterNode;
use crate::bytes::number::parse_i64;
use crate::commands::{Handled, Outcome, TimeoutReply, Wait};
use crate::engine::clients::session::OwnedArgs;
use crate::engine::clients::session::{ClientRef, LINK_WAIT, Purpose};
use crate::engine::command::call::OnWait;
use crate::engine::{Call, Engine, SessionId, Sessions};
use crate::keyspace::Keyspace;
use crate::memory::leaving;
use crate::rdb::pages::{load_key, to_fault};
use crate::rdb::{StoredError, dump_within};
use crate::resp::{Args, Fault, Reply, ReplyScanner};

/// The timeout in milliseconds if the command's own is not positive.
const TIMEOUT: i64 = 1000;

/// An upper bound on the bytes of a RESTORE command besides its key and payload.
const FRAMING: usize = 128;

const TOO_LARGE: Fault = Fault::Text("OOM not enough memory to serialize the keys for MIGRATE");

/// A MIGRATE command in progress.
pub(super) struct Migration {
    /// The session of the link to the target.
    link: SessionId,
    db: usize,
    /// For each expected reply, the key and its version when it was sent. `None` for other commands, such as AUTH and
    /// SELECT.
    awaited: Vec<Option<(Box<[u8]>, u32)>>,
    /// The number of replies received.
    read: usize,
    ending: ReplyScanner,
    /// The keys that the target has acknowledged, each with the version that was sent.
    arrived: Vec<(Box<[u8]>, u32)>,
    /// A command such as AUTH or SELECT failed, so later keys may be in the wrong database and do not count as
    /// migrated.
    has_setup_failed: bool,
    copies: bool,
    fault: Option<Fault>,
}

struct Options<'a> {
    copies: bool,
    replaces: bool,
    login: Vec<&'a [u8]>,
    keys: Vec<&'a [u8]>,
}

fn read(args: Args<'_>) -> Result<Options<'_>, Fault> {
    let mut options = Options { copies: false, replaces: false, login: Vec::new(), keys: vec![args.at(3)] };
    let mut at = 6;
    while at < args.len() {
        let left = args.len() - 1 - at;
        if args.is(at, "copy") {
            options.copies = true;
        } else if args.is(at, "replace") {
            options.replaces = true;
        } else if args.is(at, "auth") && left >= 1 {
            options.login = vec![args.at(at + 1)];
            at += 1;
        } else if args.is(at, "auth2") && left >= 2 {
            options.login = vec![args.at(at + 1), args.at(at + 2)];
            at += 2;
        } else if args.is(at, "keys") {
            if !args.at(3).is_empty() {
                return Err(Fault::Text(
                    "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string",
                ));
            }
            options.keys = args.iter_from(at + 1).collect();
            break;
        } else {
            return Err(Fault::Syntax);
        }
        at += 1;
    }
    Ok(options)
}

/// Visits the keys after KEYS, or else the single key. Passwords are skipped, because one may be the word `keys`.
pub(super) fn keys_by(args: Args, visit: &mut dyn FnMut(usize, &'static str)) {
    const USE: &str = "RW.access.delete";
    let mut at = 6;
    while at < args.len() && !args.is(at, "keys") {
        at += 1 + args.is(at, "auth") as usize + 2 * args.is(at, "auth2") as usize;
    }
    if at >= args.len() {
        visit(3, USE);
    } else if args.at(3).is_empty() {
        (at + 1..args.len()).for_each(|key| visit(key, USE));
    }
}

pub(super) fn migrate(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    let options = read(args)?;
    let (db, timeout) = parse_i64(args.at(4)).zip(parse_i64(args.at(5))).ok_or(Fault::NotInteger)?;
    let timeout = if timeout <= 0 { TIMEOUT } else { timeout };
    let port = parse_i64(args.at(2)).and_then(|port| u16::try_from(port).ok());
    let host = String::from_utf8_lossy(args.at(1)).into_owned();
    let (own_db, now) = (engine.sessions.caller(call.session).db, engine.keyspace.now());
    let keys: Vec<&[u8]> = options.keys.into_iter().filter(|key| engine.keyspace.keys(own_db).exists(key)).collect();
    if keys.is_empty() {
        call.reply().simple("NOKEY");
        return Ok(Outcome::Done);
    }
    if engine.scripts.is_executing() || engine.sessions.caller(call.session).transaction.is_some() {
        return Err(Fault::Text("ERR MIGRATE blocks, so it is not allowed in transactions or scripts"));
    }
    let Some(port) = port else { return Err(Fault::Text("IOERR error or timeout writing to target instance")) };
    // The link is opened last, so that nothing is sent unless all values fit in memory.
    let mut migration = Migration {
        link: call.session,
        db: own_db,
        awaited: Vec::new(),
        read: 0,
        ending: ReplyScanner::default(),
        arrived: Vec::new(),
        has_setup_failed: false,
        copies: options.copies,
        fault: None,
    };
    let mut out = Vec::new();
    if !options.login.is_empty() {
        write_command(&mut out, &[&[&b"AUTH"[..]], &options.login[..]].concat());
        migration.awaited.push(None);
    }
    write_command(&mut out, &[b"SELECT", db.to_string().as_bytes()]);
    migration.awaited.push(None);
    for key in keys {
        migration.send_key(&mut engine.keyspace, &mut out, key, options.replaces)?;
    }
    let client = engine.sessions.caller(call.session).client_id;
    let link = engine.sessions.open_link(
        &mut engine.metrics,
        host,
        port,
        Purpose::Migration(ClientRef { session: call.session, client }),
        engine.keyspace.now(),
    );
    migration.link = link;
    if let Some(session) = engine.sessions.get_mut(link) {
        session.out = out;
    }
    engine.cluster.add_migration(migration);
    let deadline = Some(now.saturating_add(timeout));
    Ok(Outcome::Wait(Wait::new(LINK_WAIT, Vec::new(), deadline, TimeoutReply::Unreachable)))
}

pub(super) fn write_command(out: &mut Vec<u8>, words: &[&[u8]]) {
    let mut reply = Reply::new(out, false);
    reply.array(words.len());
    words.iter().for_each(|word| reply.bulk(word));
}

impl Migration {
    /// Writes the command that creates a key on the target. Returns false if there is no such key.
    fn send_key(
        &mut self,
        keyspace: &mut Keyspace,
        out: &mut Vec<u8>,
        key: &[u8],
        replaces: bool,
    ) -> Result<bool, Fault> {
        let (now, sent) = (keyspace.now(), out.len());
        let is_clustered = keyspace.is_clustered;
        load_key(keyspace, self.db, key).map_err(to_fault)?;
        let mut keys = keyspace.keys(self.db);
        let Some(entry) = keys.peek(key) else { return Ok(false) };
        let ttl = entry.expire_at().map_or(0, |at| (at - now).max(1)).to_string();
        // Only a key that was written after it had been sent can be unloaded.
        (!entry.is_unloaded()).then_some(()).ok_or(TOO_LARGE)?;
        let payload = dump_within(entry.value(), usize::MAX).map_err(|error| match error {
            StoredError::NoMemory(_) => TOO_LARGE,
            error => error.for_key(key),
        })?;
        let size = payload.len() + key.len() + FRAMING;
        if out.capacity() - out.len() < size {
            let mut grow = |more: usize| leaving(out.len() + more, || out.try_reserve_exact(more).ok());
            // Growing by more than is needed keeps the time linear for many keys.
            grow(size.max(sent / 2)).or_else(|| grow(size)).ok_or(TOO_LARGE)?;
        }
        let name: &[u8] = if is_clustered { b"RESTORE-ASKING" } else { b"RESTORE" };
        let words = [name, key, ttl.as_bytes(), &payload, b"REPLACE"];
        write_command(out, &words[..if replaces { 5 } else { 4 }]);
        self.awaited.push(Some((key.into(), *keyspace.version(key))));
        Ok(true)
    }

    /// Sends the target the keys that were written or deleted here after they had been sent.
    fn send_changes(&mut self, keyspace: &mut Keyspace, out: &mut Vec<u8>) {
        for (key, version) in std::mem::take(&mut self.arrived) {
            if *keyspace.version(&key) == version {
                self.arrived.push((key, version));
                continue;
            }
            // A key whose new value does not fit stays here, and the target drops the outdated one.
            let sent = self.send_key(keyspace, out, &key, true);
            if !matches!(sent, Ok(true)) {
                if keyspace.is_clustered {
                    write_command(out, &[b"ASKING"]);
                    self.awaited.push(None);
                }
                write_command(out, &[b"DEL", &key]);
                let version = *keyspace.version(&key);
                self.awaited.push(sent.is_ok().then_some((key, version)));
                self.fault = self.fault.take().or(sent.err());
            }
        }
    }
}

impl ClusterNode {
    /// Whether any MIGRATE is in progress.
    pub(in crate::engine) fn has_migrations(&self) -> bool {
        !self.migrations.is_empty()
    }

    /// Whether a MIGRATE in progress has sent this key.
    pub(in crate::engine) fn is_migrating(&self, key: &[u8]) -> bool {
        self.migrations.iter().any(|migration| migration.awaited.iter().flatten().any(|(sent, _)| **sent == *key))
    }

    fn add_migration(&mut self, migration: Migration) {
        self.migrations.push(migration);
        self.refresh_routing();
    }

    fn take_migration(&mut self, link: SessionId) -> Option<Migration> {
        let at = self.migrations.iter().position(|migration| migration.link == link)?;
        let migration = self.migrations.remove(at);
        self.refresh_routing();
        Some(migration)
    }

    /// Reads the replies of the target of a MIGRATE. Returns whether the link is finished.
    pub(in crate::engine) fn receive_from_target(
        &mut self,
        keyspace: &mut Keyspace,
        sessions: &mut Sessions,
        id: SessionId,
    ) -> bool {
        if !super::IS_SUPPORTED {
            return false;
        }
        let Some(session) = sessions.get_mut(id) else { return false };
        let mut pending = std::mem::take(&mut session.pending);
        let Some(migration) = self.migrations.iter_mut().find(|migration| migration.link == id) else { return false };
        let mut is_valid = true;
        while migration.read < migration.awaited.len() {
            let length = match migration.ending.find(&pending) {
                Ok(Some(length)) => length,
                Ok(None) => break,
                Err(_) => {
                    is_valid = false;
                    break;
                }
            };
            let reply: Vec<u8> = pending.drain(..length).collect();
            migration.ending = ReplyScanner::default();
            let awaited = migration.awaited[migration.read].clone();
            migration.read += 1;
            if reply.starts_with(b"-") {
                let text = reply[1..].trim_ascii_end();
                let fault = || Fault::made([b"ERR Target instance replied with error: ", text].concat());
                migration.fault.get_or_insert_with(fault);
                migration.has_setup_failed |= awaited.is_none();
            } else if let Some(key) = awaited.filter(|_| !migration.has_setup_failed) {
                migration.arrived.push(key);
            }
            if migration.read == migration.awaited.len() && !migration.copies {
                let mut out = Vec::new();
                migration.send_changes(keyspace, &mut out);
                if let Some(session) = sessions.get_mut(id).filter(|_| !out.is_empty()) {
                    // Every command has been answered, so there is normally no output to copy a large value behind.
                    match session.out.is_empty() {
                        true => session.out = out,
                        false => session.out.extend_from_slice(&out),
                    }
                    sessions.list(id);
                }
            }
        }
        let is_done = migration.read == migration.awaited.len();
        if let Some(session) = sessions.get_mut(id) {
            session.pending = pending;
        }
        is_done || !is_valid
    }
}

impl Engine {
    /// Deletes the keys that the target has acknowledged, and replies to the client that sent MIGRATE.
    pub(in crate::engine) fn end_migration(&mut self, id: SessionId, client: ClientRef) {
        if !super::IS_SUPPORTED {
            return;
        }
        let Some(migration) = self.cluster.take_migration(id) else { return };
        let mut arrived = migration.arrived;
        // If the link closed early, the target may not have the latest version of a key.
        arrived.retain(|(key, version)| *self.keyspace.version(key) == *version);
        let (asker, waits) = (client.session, self.sessions.waits_for_link(client));
        if !arrived.is_empty() && !migration.copies {
            let words = std::iter::once(&b"DEL"[..]).chain(arrived.iter().map(|(key, _)| &**key));
            let kept = OwnedArgs::of(words.collect::<Vec<_>>().into_iter());
            let own = if waits { asker } else { self.sessions.open_internal(&mut self.metrics, self.keyspace.now()) };
            let db = self.sessions.get_mut(own).map(|session| std::mem::replace(&mut session.db, migration.db));
            if let Ok(command) = self.table.find_checked(&mut self.metrics, kept.args()) {
                self.run_inside(own, command, kept.args(), &mut Vec::new(), OnWait::Refuse);
            }
            if let Some((session, db)) = self.sessions.get_mut(own).zip(db) {
                session.db = db;
            }
            if !waits {
                self.close(own);
            }
        }
        self.sessions.resume_paused();
        if !waits {
            return;
        }
        let lost = match migration.read {
            0 => "IOERR error or timeout writing to target instance",
            _ => "IOERR error or timeout reading to target instance",
        };
        let is_whole = migration.read == migration.awaited.len();
        let fault = migration.fault.or((!is_whole).then_some(Fault::Text(lost)));
        self.unblock_with(asker, |reply| match &fault {
            Some(fault) => reply.error(fault),
            None => reply.ok(),
        });
    }
}
