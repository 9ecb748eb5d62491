//! Checks a command, its keys and its channels against a user's ACL rules.
//!
//! A user has one or more selectors, each a set of allowed commands, key patterns and channel patterns. A single
//! selector must allow the whole command: the permissions of different selectors do not add up.

use super::rules::{Selector, User};
use crate::bytes::glob;
use crate::commands::spec::flags;
use crate::engine::command::table::Command;
use crate::resp::{Args, Fault};

/// The reason for a denial, in ascending priority. If several selectors deny a command, the highest priority is
/// reported, and among equals the last argument.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reason {
    Command,
    Key,
    Auth,
    Channel,
}

/// The reason for a denial, and the index of the denied argument.
pub(crate) type Denial = (Reason, usize);

/// A key's index in the arguments, whether it is read, and whether it is written.
type KeyUse = (usize, bool, bool);

impl User {
    /// Succeeds if a single selector allows the command with all its keys and channels.
    pub(crate) fn check(&self, command: Command, args: Args) -> Result<(), Denial> {
        if cfg!(not(feature = "acl")) {
            return Ok(());
        }
        let mut keys = None;
        let mut reported = (Reason::Command, 0);
        for selector in &self.selectors {
            match selector.check(command, args, &mut keys) {
                Ok(()) => return Ok(()),
                Err(denial) => reported = reported.max(denial),
            }
        }
        Err(reported)
    }

    /// Whether a selector allows both the command and all keys. Commands that build key names from patterns need this.
    fn reads_every_key(&self, command: Command, args: Args) -> bool {
        self.selectors.iter().any(|selector| selector.all_keys && selector.allows(command, args))
    }

    /// Rejects the BY and GET options of SORT, which read keys that the arguments do not name, unless the user may
    /// access all keys.
    pub(crate) fn check_patterns(&self, command: Command, args: Args) -> Result<(), Fault> {
        if cfg!(not(feature = "acl"))
            || !matches!(command.spec.name, "sort" | "sort_ro")
            || self.reads_every_key(command, args)
        {
            return Ok(());
        }
        let mut at = 2;
        while at < args.len() {
            let left = args.len() - 1 - at;
            if args.is(at, "limit") && left >= 2 {
                at += 2;
            } else if args.is(at, "store") && left >= 1 {
                at += 1;
            } else if args.is(at, "by") && left >= 1 {
                if args.at(at + 1).contains(&b'*') {
                    return Err(Fault::Text("ERR BY option of SORT denied due to insufficient ACL permissions"));
                }
                at += 1;
            } else if args.is(at, "get") && left >= 1 {
                return Err(Fault::Text("ERR GET option of SORT denied due to insufficient ACL permissions"));
            }
            at += 1;
        }
        Ok(())
    }
}

impl Selector {
    fn check(&self, command: Command, args: Args, keys: &mut Option<Vec<KeyUse>>) -> Result<(), Denial> {
        if !command.spec.has(flags::NO_AUTH) && !self.allows(command, args) {
            return Err((Reason::Command, 0));
        }
        if !self.all_keys {
            for &(at, reads, writes) in keys.get_or_insert_with(|| keys_of(command, args)).iter() {
                let is_allowed = self.keys.iter().any(|known| {
                    (known.read || !reads)
                        && (known.write || !writes)
                        && glob::matches(&known.pattern, args.at(at), false)
                });
                if !is_allowed {
                    return Err((Reason::Key, at));
                }
            }
        }
        if !self.all_channels
            && let Some((names, patterns)) = channels_of(command, args)
        {
            for at in names {
                if !allows_channel(&self.channels, args.at(at), patterns) {
                    return Err((Reason::Channel, at));
                }
            }
        }
        Ok(())
    }
}

/// Whether an allowed pattern matches a channel. A PSUBSCRIBE pattern must equal an allowed pattern exactly.
pub(crate) fn allows_channel(allowed: &[Box<[u8]>], name: &[u8], is_pattern: bool) -> bool {
    allowed.iter().any(|known| if is_pattern { **known == *name } else { glob::matches(known, name, false) })
}

/// The keys of a command. Returns none if the arguments are malformed, because the command will reject them itself.
fn keys_of(command: Command, args: Args) -> Vec<KeyUse> {
    let mut keys = Vec::new();
    let is_valid = command.spec.visit_keys(args, &mut |at, declared| {
        let has = |wanted: &str| declared.split('.').any(|flag| flag == wanted);
        if has("not_key") {
            return;
        }
        let writes = has("insert") || has("update") || has("delete");
        let (reads, writes) = match command.spec.name {
            // For these commands, the kind of access depends on the options.
            "set" => ((3..args.len()).any(|at| args.is(at, "get")), true),
            "bitfield" => (true, bitfield_writes(args)),
            _ => (has("access"), writes),
        };
        keys.push((at, reads, writes));
    });
    if !is_valid {
        keys.clear();
    }
    keys
}

/// Whether BITFIELD has an operation other than GET. Invalid syntax counts as a write.
fn bitfield_writes(args: Args) -> bool {
    let mut at = 2;
    while at < args.len() {
        let left = args.len() - 1 - at;
        at += match () {
            _ if args.is(at, "get") && left >= 2 => 3,
            _ if args.is(at, "overflow") && left >= 1 => 2,
            _ => return true,
        };
    }
    false
}

/// The range of arguments that are channels, and whether they are patterns. Unsubscribing is always allowed.
pub(super) fn channels_of(command: Command, args: Args) -> Option<(std::ops::Range<usize>, bool)> {
    match command.spec.name {
        "subscribe" | "ssubscribe" => Some((1..args.len(), false)),
        "psubscribe" => Some((1..args.len(), true)),
        "publish" | "spublish" => Some((1..2, false)),
        _ => None,
    }
}
