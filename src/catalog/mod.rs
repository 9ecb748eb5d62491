//! Builds the command table from the command families, and generates COMMAND replies, syntax lines and JSON from their
//! declarations.

mod command;
pub mod facts;
mod json;
pub mod numbers;
pub mod tree;

pub use json::json;

use crate::engine::{Command, CommandList, Table, sentinel_has};

#[allow(clippy::large_const_arrays, reason = "only the compiler reads it")]
const SERVER: CommandList = {
    let mut list = CommandList::EMPTY;
    list.add_data(crate::commands::FAMILIES);
    list.add_engine_commands(crate::engine::FAMILIES);
    list.add_engine_commands(&[command::TABLE]);
    list
};

/// A Sentinel has its own commands, and a few of the regular ones.
#[allow(clippy::large_const_arrays, reason = "only the compiler reads it")]
const SENTINEL: CommandList = {
    let mut list = CommandList::EMPTY;
    list.add_engine_commands(crate::engine::FAMILIES);
    list.add_engine_commands(&[command::TABLE]);
    let mut index = list.count();
    while index > 0 {
        index -= 1;
        if !sentinel_has(list.name(index)) {
            list.remove(index);
        }
    }
    list.add_engine_commands(&[crate::engine::SENTINEL]);
    list
};

static SERVER_COMMANDS: [Command; SERVER.count()] = SERVER.finish();
static SENTINEL_COMMANDS: [Command; SENTINEL.count()] = SENTINEL.finish();

/// The table of every command that this build has.
pub fn table() -> Table {
    table_of(false)
}

/// The command table of a server or of a Sentinel. A build without Sentinel support always returns the server's table.
pub fn table_of(is_sentinel: bool) -> Table {
    Table::new(if is_sentinel && cfg!(feature = "sentinel") { &SENTINEL_COMMANDS } else { &SERVER_COMMANDS })
}
