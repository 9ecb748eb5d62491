//! The limits of a scoped session, which runs the commands of an untrusted client that has a scoped token.
//!
//! It may run only commands that are marked `SCOPED`, and only on the keys in its scope. A scope is a list of exact
//! names and prefixes, never of glob patterns:
//!
//! ```text
//! | flags u8 | length u16, little-endian | name | …
//! ```
//!
//! Denials are not logged, because a flood of them would push the other entries out of ACL LOG.

use crate::commands::Handled;
use crate::commands::spec::marks;
use crate::engine::command::table::Command;
use crate::resp::{Args, Fault, lost, lost_bytes};

const PREFIX: u8 = 1;
const CHANNEL: u8 = 2;

/// The maximum length of a reply.
pub(in crate::engine) const MAX_REPLY: usize = 1 << 20;

/// Whether a scope includes a key or a channel. It never includes the engine's own channels, which carry key names.
pub fn scope_includes(mut scope: &[u8], name: &[u8], is_channel: bool) -> bool {
    if is_channel && name.starts_with(b"__") {
        return false;
    }
    while let [flags, low, high, rest @ ..] = scope {
        let Some((allowed, rest)) = rest.split_at_checked(u16::from_le_bytes([*low, *high]).into()) else { break };
        let matches = if flags & PREFIX != 0 { name.starts_with(allowed) } else { name == allowed };
        if matches && (flags & CHANNEL != 0) == is_channel {
            return true;
        }
        scope = rest;
    }
    false
}

/// Checks a command and its keys against a scope.
pub(super) fn check(scope: &[u8], command: Command, args: Args) -> Result<(), Fault> {
    let spec = command.spec;
    if !spec.is_marked(marks::SCOPED) {
        return Err(Fault::made(format!("NOPERM a scoped token cannot run the '{}' command", spec.name)));
    }
    let mut are_included = true;
    let is_valid = spec.visit_keys(args, &mut |at, _| are_included &= scope_includes(scope, args.at(at), false));
    if !(is_valid && are_included) {
        return Err(Fault::Text("NOPERM No permissions to access a key"));
    }
    if spec.group == "json" && (args.len() > 3 || args.get(2).is_some_and(may_revisit)) {
        return Err(Fault::Text("NOPERM a scoped token can read one JSON path, without '..', filters or unions"));
    }
    Ok(())
}

/// Whether a JSON path may visit a value more than once, so that its cost is not bounded by the document's size.
fn may_revisit(path: &[u8]) -> bool {
    path.iter().any(|byte| b"?,(".contains(byte)) || path.windows(2).any(|pair| pair == b"..")
}

/// Replaces a reply above [`MAX_REPLY`] with an error, before any key is evicted to make room for it.
#[cold]
pub(in crate::engine) fn limit_reply(handled: Handled, out: &mut Vec<u8>, start: usize) -> Handled {
    if (out.len() - start).saturating_add(lost_bytes()) <= MAX_REPLY {
        return handled;
    }
    lost();
    out.truncate(start);
    out.shrink_to(start + 4096);
    Err(Fault::Text("LIMIT the reply exceeds 1 MiB, the maximum for a scoped token"))
}
