//! Clients that keep writing during a simulated failover, through commands, scripts, functions and transactions.
//!
//! Every write appends a unique number to one list. Afterwards the list must hold exactly the acknowledged numbers.

use crate::bytes::{Rng, sha1_hex};
use crate::engine::clients::session::OwnedArgs;
use crate::engine::tests::{ask, text};
use crate::engine::{Engine, SessionId};

/// In the cluster simulation, this key belongs to the first node.
const KEY: &str = "{b}log";
const SCRIPT: &str = "return redis.call('RPUSH', KEYS[1], ARGV[1])";

/// Runs a command as the synchronous in-process client does.
pub(in crate::engine) fn call(engine: &mut Engine, id: SessionId, words: &[&str]) -> String {
    let mut out = Vec::new();
    engine.call(id, OwnedArgs::of(words.iter().map(|word| word.as_bytes())).args(), &mut out);
    String::from_utf8_lossy(&out).into_owned()
}

/// The clients of one master.
pub(in crate::engine) struct Workload {
    seed: u64,
    rng: Rng,
    last_number: u64,
    /// Each write has its own connection, so that a paused write does not shield the next one.
    sent: Vec<(SessionId, u64, String)>,
}

impl Workload {
    pub fn new(seed: u64, master: &mut Engine) -> Self {
        let id = master.open(false);
        let library = format!("#!lua name=log\\nredis.register_function('append', function(KEYS, ARGV) {SCRIPT} end)");
        assert_eq!(ask(master, id, &format!("FUNCTION LOAD REPLACE \"{library}\"")), "$3\r\nlog\r\n");
        ask(master, id, &format!("SCRIPT LOAD \"{SCRIPT}\""));
        ask(master, id, &format!("DEL {KEY}"));
        master.close(id);
        Workload { seed, rng: Rng::new(seed), last_number: 0, sent: Vec::new() }
    }

    /// Sends one write from a network client.
    pub fn write(&mut self, master: &mut Engine) {
        self.last_number += 1;
        let number = self.last_number;
        let mut request = match self.rng.below(6) {
            0 => format!("RPUSH {KEY} {number}"),
            1 => format!("EVAL \"{SCRIPT}\" 1 {KEY} {number}"),
            2 => format!("EVAL \"#!lua\\n{SCRIPT}\" 1 {KEY} {number}"),
            3 => format!("EVAL \"return redis.call('RPUSH', '{KEY}', ARGV[1])\" 0 {number}"),
            4 => format!("EVALSHA {} 1 {KEY} {number}", String::from_utf8_lossy(&sha1_hex(SCRIPT.as_bytes()))),
            _ => format!("FCALL append 1 {KEY} {number}"),
        };
        if self.rng.below(3) == 0 {
            request = format!("MULTI\r\n{request}\r\nEXEC");
        }
        let id = master.open(false);
        self.sent.push((id, number, ask(master, id, &request)));
    }

    /// Sends one write from an in-process client, which always gets an immediate reply.
    pub fn write_in_process(&mut self, master: &mut Engine) {
        self.last_number += 1;
        let (id, number) = (master.open(true), self.last_number.to_string());
        let reply = match self.rng.below(2) {
            0 => call(master, id, &["RPUSH", KEY, &number]),
            _ => call(master, id, &["EVAL", SCRIPT, "1", KEY, &number]),
        };
        assert_ne!(reply, "", "seed {}", self.seed);
        self.sent.push((id, self.last_number, reply));
    }

    /// Closes the clients, and asserts that the new master has exactly the writes that the old one acknowledged.
    pub fn verify(self, servers: &mut [Engine], old: usize, new: usize) {
        let (seed, mut acknowledged) = (self.seed, Vec::new());
        for (id, number, mut replies) in self.sent {
            replies += &text(&mut servers[old], id);
            match replies.lines().last().and_then(|line| line.chars().next()) {
                Some(':') => acknowledged.push(number),
                Some('-') => {}
                _ => assert!(servers[old].sessions.is_to_close(id), "seed {seed}: write {number} is still waiting"),
            }
            servers[old].close(id);
        }
        let id = servers[new].open(false);
        let list = ask(&mut servers[new], id, &format!("LRANGE {KEY} 0 -1"));
        let mut stored: Vec<u64> = list.lines().filter_map(|line| line.parse().ok()).collect();
        stored.sort_unstable();
        assert!(!acknowledged.is_empty(), "seed {seed}: no write succeeded");
        assert_eq!(stored, acknowledged, "seed {seed}: the stored writes differ from the acknowledged ones");
    }
}
