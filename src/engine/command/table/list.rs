//! Merges the command groups into one sorted list. These functions run at compile time, so an engine starts without
//! sorting, and a duplicate name or a full index stops the build.

use super::{Command, EngineHandler, Run, SLOTS};
use crate::bytes::constant::{compare, find};
use crate::commands::DataHandler;
use crate::commands::spec::Declared;
use std::cmp::Ordering;

/// More commands than this would make lookups slow. Double [`SLOTS`] to raise it.
const CAPACITY: usize = SLOTS * 5 / 8;

/// Commands, sorted by name.
pub struct List {
    commands: [Option<Command>; CAPACITY],
    length: usize,
}

impl List {
    /// A list without commands.
    pub const EMPTY: List = List { commands: [None; CAPACITY], length: 0 };

    /// Adds groups of data commands.
    pub const fn add_data(&mut self, mut groups: &[&'static [Declared<DataHandler>]]) {
        while let [first, later @ ..] = groups {
            let mut group = *first;
            while let [Declared { spec, run }, rest @ ..] = group {
                let run = if let Some(handler) = *run { Run::Data(handler) } else { Run::Container };
                self.insert(Command::new(spec, run));
                group = rest;
            }
            groups = later;
        }
    }

    /// Adds groups of commands that need the whole engine.
    pub const fn add_engine_commands(&mut self, mut groups: &[&'static [Declared<EngineHandler>]]) {
        while let [first, later @ ..] = groups {
            let mut group = *first;
            while let [Declared { spec, run }, rest @ ..] = group {
                let run = if let Some(handler) = *run { Run::Engine(handler) } else { Run::Container };
                self.insert(Command::new(spec, run));
                group = rest;
            }
            groups = later;
        }
    }

    /// The number of commands.
    pub const fn count(&self) -> usize {
        self.length
    }

    /// The name of the command at `index`.
    pub const fn name(&self, index: usize) -> &'static str {
        self.commands[index].unwrap().spec.name
    }

    /// Removes the command at `index`.
    pub const fn remove(&mut self, mut index: usize) {
        self.length -= 1;
        while index < self.length {
            self.commands[index] = self.commands[index + 1];
            index += 1;
        }
    }

    /// The commands for [`super::Table::new`]. `N` must be [`List::count`].
    pub const fn finish<const N: usize>(&self) -> [Command; N] {
        assert!(N == self.length);
        let mut commands = [self.commands[0].unwrap(); N];
        let mut index = 0;
        while index < N {
            commands[index] = Command { index: index as u16, ..self.commands[index].unwrap() };
            let name = self.name(index).as_bytes();
            if let Some(bar) = find(name, b'|') {
                let Ok(container) = self.search(name.split_at(bar).0) else { panic!("a subcommand has no container") };
                commands[container].has_subcommands = true;
                commands[container].is_plain = false;
            }
            index += 1;
        }
        commands
    }

    const fn insert(&mut self, command: Command) {
        assert!(self.length < CAPACITY, "too many commands for the index");
        let Err(place) = self.search(command.spec.name.as_bytes()) else { panic!("two commands have the same name") };
        let mut index = self.length;
        while index > place {
            self.commands[index] = self.commands[index - 1];
            index -= 1;
        }
        self.commands[place] = Some(command);
        self.length += 1;
    }

    /// Like `binary_search`.
    const fn search(&self, name: &[u8]) -> Result<usize, usize> {
        let (mut low, mut high) = (0, self.length);
        while low < high {
            let middle = (low + high) / 2;
            match compare(self.name(middle).as_bytes(), name) {
                Ordering::Less => low = middle + 1,
                Ordering::Greater => high = middle,
                Ordering::Equal => return Ok(middle),
            }
        }
        Err(low)
    }
}
