//! Joins the families into the command table, and renders what is declared: COMMAND, syntax lines, JSON.

mod command;
pub mod facts;
mod json;
pub mod numbers;
pub mod tree;

pub use json::json;

use crate::engine::{sentinel_has, Command, CommandList, Table};

const SERVER: CommandList = {
    let mut list = CommandList::EMPTY;
    list.add_data(crate::commands::FAMILIES);
    list.add_power(crate::engine::FAMILIES);
    list.add_power(&[command::TABLE]);
    list
};

/// A Sentinel has its own commands, and a few of a server's.
const SENTINEL: CommandList = {
    let mut list = CommandList::EMPTY;
    list.add_power(crate::engine::FAMILIES);
    list.add_power(&[command::TABLE]);
    let mut index = list.count();
    while index > 0 {
        index -= 1;
        if !sentinel_has(list.name(index)) {
            list.remove(index);
        }
    }
    list.add_power(&[crate::engine::SENTINEL]);
    list
};

static SERVER_COMMANDS: [Command; SERVER.count()] = SERVER.finish();
static SENTINEL_COMMANDS: [Command; SENTINEL.count()] = SENTINEL.finish();

/// The table of every command that this build has.
pub fn table() -> Table {
    table_of(false)
}

/// The same for a server or a sentinel; for a server alone in a build without sentinels.
pub fn table_of(is_sentinel: bool) -> Table {
    Table::new(if is_sentinel && cfg!(feature = "sentinel") { &SENTINEL_COMMANDS } else { &SERVER_COMMANDS })
}
