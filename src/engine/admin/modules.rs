//! The MODULE command, for compatibility only. WebAssembly cannot load native Redis modules.

use crate::commands::{Handled, Outcome};
use crate::engine::{Call, Engine, EngineHandler};
use crate::resp::Fault;

crate::commands! {
    /// The MODULE subcommands.
    pub static TABLE: EngineHandler, group "server";

    /// Exists for compatibility. Modules are not supported.
    "module" {
        since "4.0.0", cost "Depends on subcommand",
        flags [],
        args "",
        reply "container",
    }
    /// Lists the subcommands.
    "module|help" {
        since "5.0.0", cost "O(1)",
        flags [LOADING STALE],
        args "",
        reply "[simple]",
        marks [REPEATS],
        run crate::engine::help,
    }
    /// Returns an empty list. Modules are not supported.
    "module|list" {
        since "4.0.0", cost "O(N) where N is the number of loaded modules",
        flags [ADMIN NOSCRIPT],
        args "",
        reply "any",
        tips "nondeterministic_output_order",
        marks [REPEATS],
        run list,
    }
    /// Returns an error. Modules are not supported.
    "module|load" {
        since "4.0.0", cost "O(1)",
        flags [ADMIN NOSCRIPT NO_ASYNC_LOADING],
        args "path [arg...]",
        reply "any",
        run refuse,
    }
    /// Returns an error. Modules are not supported.
    "module|loadex" {
        since "7.0.0", cost "O(1)",
        flags [ADMIN NOSCRIPT NO_ASYNC_LOADING],
        args "path [(CONFIG configs=(name value))...] [ARGS args...]",
        reply "any",
        run refuse,
    }
    /// Returns an error. Modules are not supported.
    "module|unload" {
        since "4.0.0", cost "O(1)",
        flags [ADMIN NOSCRIPT NO_ASYNC_LOADING],
        args "name",
        reply "any",
        run refuse,
    }
}

fn list(_: &mut Engine, mut call: Call) -> Handled {
    call.reply().array(0);
    Ok(Outcome::Done)
}

fn refuse(_: &mut Engine, _: Call) -> Handled {
    Err(Fault::Text("ERR MODULE command not allowed. Cachelet does not support Redis modules."))
}
