//! Tells the admission checks whether a request may write, before it runs.
//!
//! The flags of EVAL, FCALL or EXEC do not say that. A script or function can declare flags such as `no-writes`, which
//! are translated into command flags here without compiling or running it. EXEC combines those of its queued commands.

use super::cache::shebang;
use super::{Script, Scripts};
use crate::commands::spec::{Spec, flags, marks};
use crate::engine::command::may_write::{RequestFlags, visit_request};
use crate::engine::{Command, SessionId, Sessions};
use crate::resp::Args;

impl Scripts {
    /// Returns a command's flags, adjusted for the script that it runs, if any.
    pub(in crate::engine) fn command_flags(&self, spec: &Spec, args: Args) -> u32 {
        // An unknown script keeps MAY_REPLICATE: an earlier command of the same transaction might load it.
        let Some(script) = self.script_flags(spec, args) else { return spec.flags };
        if script & Script::DECLARED == 0 {
            return spec.flags;
        }
        let mut adjusted = spec.flags;
        if script & Script::ALLOW_STALE == 0 {
            adjusted &= !flags::STALE;
        }
        if script & Script::NO_WRITES != 0 {
            adjusted &= !flags::MAY_REPLICATE;
        } else {
            adjusted |= flags::WRITE;
        }
        adjusted
    }

    /// The [`Script`] flags of the script that a command runs. `None` if it is missing or its shebang is invalid.
    fn script_flags(&self, spec: &Spec, args: Args) -> Option<u8> {
        if !cfg!(feature = "scripts") || !spec.runs_script() {
            return None;
        }
        let script = args.get(1)?;
        if spec.is_marked(marks::RUNS_SOURCE) {
            // Accept the options of REST clients here. For other clients, the command itself rejects them.
            shebang(script, true).ok().map(|(flags, _)| flags)
        } else if spec.is_marked(marks::RUNS_SHA) {
            self.interpreter.as_ref()?.cache.flags(script)
        } else {
            self.interpreter.as_ref()?.functions.find(script).map(|function| function.flags)
        }
    }

    /// Returns the flags of a request, including those of its script or its queued commands.
    pub(in crate::engine) fn request_flags(
        &self,
        sessions: &Sessions,
        id: SessionId,
        command: Command,
        args: Args,
    ) -> RequestFlags {
        let (mut any, mut all) = (0, u32::MAX);
        visit_request(sessions.get(id), command, args, &mut |spec, args| {
            let flags = self.command_flags(spec, args);
            any |= flags;
            all &= flags;
        });
        RequestFlags(any & !flags::STALE | all & flags::STALE)
    }

    /// Whether all writes of a request only delete whole keys.
    pub(in crate::engine) fn only_deletes(
        &self,
        sessions: &Sessions,
        id: SessionId,
        command: Command,
        args: Args,
    ) -> bool {
        let mut all = true;
        visit_request(sessions.get(id), command, args, &mut |spec, args| {
            all &= spec.is_marked(marks::DELETES_KEYS) || !RequestFlags(self.command_flags(spec, args)).writes();
        });
        all
    }

    /// Whether a request may write a key that `matches`, or, with `or_reads`, names such a key at all.
    ///
    /// Scripts can write keys that they do not declare, and so can keyless writes such as FLUSHALL. Both count as
    /// writing every key, because stopping a script at the first such key would leave it half done.
    pub(in crate::engine) fn may_write_key(
        &self,
        sessions: &Sessions,
        id: SessionId,
        command: Command,
        args: Args,
        or_reads: bool,
        matches: &dyn Fn(&[u8]) -> bool,
    ) -> bool {
        let mut found = false;
        visit_request(sessions.get(id), command, args, &mut |spec, args| {
            let may_write = RequestFlags(self.command_flags(spec, args)).may_write() && !spec.has(flags::PUBSUB);
            let mut has_keys = false;
            spec.visit_keys(args, &mut |at, _| {
                has_keys = true;
                found |= (may_write || or_reads) && matches(args.at(at));
            });
            found |= may_write && (!has_keys || spec.runs_script());
        });
        found
    }
}
