//! The replica's side of the replication handshake: the reply to PING, then AUTH, REPLCONF and PSYNC.

use super::HistoryId;
use super::Replication;
use super::errors::printable;
use super::replica::Stage;
use crate::bytes::number::parse_i64;
use crate::engine::{Config, Engine, PauseReason, SessionId, Sessions};
use crate::keyspace::Keyspace;

/// Describes a reply that ends the handshake.
fn refusal(command: &str, reply: &[u8]) -> String {
    format!("The master replied to {command} with '{}'", printable(reply))
}

impl Replication {
    /// Sends AUTH and the REPLCONF options in one pipeline.
    pub(super) fn introduce(&mut self, sessions: &mut Sessions, config: &Config, id: SessionId) {
        let settings = &self.settings;
        let is_fed = self.master.as_ref().is_some_and(|master| master.is_fed);
        let (user, password) = (settings.user.clone(), settings.password.clone());
        // A feed has connected to this server, and expects no password.
        let password = if is_fed { Vec::new() } else { password };
        let (host, port) = settings.announced.clone();
        let own = config.advertised_port(settings.is_secured);
        let port = if port > 0 { port.to_string().into_bytes() } else { own };
        let mut count = 2;
        if !password.is_empty() {
            match user.is_empty() {
                true => sessions.send_command(id, &[b"AUTH", &password]),
                false => sessions.send_command(id, &[b"AUTH", &user, &password]),
            }
            count += 1;
        }
        sessions.send_command(id, &[b"REPLCONF", b"listening-port", &port]);
        if !host.is_empty() {
            sessions.send_command(id, &[b"REPLCONF", b"ip-address", &host]);
            count += 1;
        }
        if self.turn_interval > 0 {
            sessions.send_command(id, &[b"INFO", b"replication"]);
            count += 1;
        }
        // Valkey picks its RDB format by the replica's version. Redis takes the options in order, and rejects only that one.
        sessions.send_command(id, &[b"REPLCONF", b"capa", b"eof", b"capa", b"psync2", b"version", b"9.0.0"]);
        if let Some(master) = &mut self.master {
            master.stage = Stage::Introducing { left: count, to_password: !password.is_empty() };
        }
    }

    fn ask_to_continue(&mut self, sessions: &mut Sessions, id: SessionId) {
        let (history, offset) = (self.history(), (self.offset + 1).to_string());
        // Without a backlog, the offset has not been tracked.
        let counts = self.backlog.is_some();
        let wants_snapshot = self.master.as_ref().is_some_and(|master| master.backoff.wants_snapshot());
        let hands_over = self.failover.is_some();
        match counts && !wants_snapshot {
            true if hands_over => sessions.send_command(id, &[b"PSYNC", &history, offset.as_bytes(), b"FAILOVER"]),
            true => sessions.send_command(id, &[b"PSYNC", &history, offset.as_bytes()]),
            false => sessions.send_command(id, &[b"PSYNC", b"?", b"-1"]),
        }
        if let Some(master) = &mut self.master {
            (master.stage, master.is_sync_only) = (Stage::Asking, false);
        }
    }

    /// Takes a line of the handshake. Returns true if it is the reply to PSYNC, which [`Engine::read_psync_reply`]
    /// must handle.
    /// An error says why the handshake cannot continue.
    pub(super) fn read_line(
        &mut self,
        keyspace: &Keyspace,
        sessions: &mut Sessions,
        config: &Config,
        id: SessionId,
        line: &[u8],
    ) -> Result<bool, String> {
        // Empty lines are heartbeats.
        let Some(master) = self.master.as_mut().filter(|_| !line.is_empty()) else { return Ok(false) };
        if matches!(master.stage, Stage::Introducing { .. }) && !b"+-$".contains(&line[0]) {
            // A line of INFO.
            let offset = line.strip_prefix(b"master_repl_offset:").and_then(parse_i64);
            master.goal = offset.and_then(|offset| u64::try_from(offset).ok()).or(master.goal);
            return Ok(false);
        }
        match &mut master.stage {
            // An authentication error is acceptable, because AUTH is sent next.
            Stage::Greeting => {
                let is_greeted = [&b"+"[..], b"-NOAUTH", b"-NOPERM"].iter().any(|start| line.starts_with(start));
                if !is_greeted {
                    return Err(refusal("PING", line));
                }
                self.introduce(sessions, config, id);
                Ok(false)
            }
            Stage::Introducing { left, to_password } => {
                if std::mem::take(to_password) && line.starts_with(b"-") {
                    return Err(format!("Unable to AUTH to MASTER: {}", printable(line)));
                }
                // Other errors are ignored, because the master need not support every option.
                *left -= 1;
                if *left == 0 {
                    self.ask_to_continue(sessions, id);
                }
                Ok(false)
            }
            Stage::Asking => Ok(true),
            _ => match self.begin_loading(keyspace, line) {
                true => Ok(false),
                false => Err(format!("The master sent '{}' instead of a snapshot", printable(line))),
            },
        }
    }
}

impl Engine {
    pub(super) fn read_psync_reply(&mut self, id: SessionId, line: &[u8]) -> Result<(), String> {
        let takes_over = line.starts_with(b"+CONTINUE") || line.starts_with(b"+FULLRESYNC");
        if self.replication.failover.is_some() && !takes_over {
            self.abort_failover("Failover target rejected psync request");
            return Err(refusal("PSYNC", line));
        }
        let words: Vec<&[u8]> = line.split(|&byte| byte == b' ').collect();
        let history = words.get(1).and_then(|&word| HistoryId::try_from(word).ok());
        if words[0] == b"+FULLRESYNC" {
            // After a forced failover, the new master lacks some of this server's writes.
            if self.replication.failover.take().is_some() {
                let Engine { pauses, keyspace, sessions, waits, replication, .. } = self;
                pauses.end(PauseReason::Failover, keyspace, sessions, waits, replication);
            }
            let offset = words.get(2).and_then(|word| parse_i64(word)).and_then(|offset| u64::try_from(offset).ok());
            let full_resync = history.zip(offset).ok_or_else(|| refusal("PSYNC", line))?;
            self.config.notice(&format!(
                "Full resync from master: {}:{}",
                String::from_utf8_lossy(&full_resync.0),
                full_resync.1
            ));
            if let Some(master) = &mut self.replication.master {
                (master.full_resync, master.stage) = (Some(full_resync), Stage::Sizing);
                self.replication.is_unsynchronized |= master.stream_heard.is_none();
            }
            return Ok(());
        }
        if words[0] == b"+CONTINUE" {
            if let Some(history) = history.filter(|&history| history != self.replication.history()) {
                let before = (self.replication.history(), self.replication.offset + 1);
                (self.replication.before, self.replication.id) = (Some(before), Some(history));
                // This server's replicas learn the new history ID when they reconnect.
                self.disconnect_followers();
            }
            self.config.notice("Successful partial resynchronization with master");
            self.replication.begin_stream(&mut self.sessions, &self.config, &self.keyspace, &self.persist, false);
            if self.replication.failover.take().is_some() {
                let Engine { pauses, keyspace, sessions, waits, replication, .. } = self;
                pauses.end(PauseReason::Failover, keyspace, sessions, waits, replication);
            }
            return Ok(());
        }
        if !line.starts_with(b"-ERR unknown command") {
            return Err(refusal("PSYNC", line));
        }
        // The master does not support PSYNC.
        self.sessions.send_command(id, &[b"SYNC"]);
        if let Some(master) = &mut self.replication.master {
            (master.full_resync, master.stage, master.is_sync_only) = (None, Stage::Sizing, true);
        }
        Ok(())
    }
}
