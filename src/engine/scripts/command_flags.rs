//! Translates the flags that a script or function declares into command flags, without compiling or running it.

use super::cache::shebang;
use super::{Script, Scripts};
use crate::commands::spec::{flags, marks, Spec};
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
}
