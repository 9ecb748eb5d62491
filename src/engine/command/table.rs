//! The command table, with a case-insensitive hash index that finds a name in one or two probes. [`List`] sorts the
//! commands at compile time.

mod list;
mod logged;

pub use list::List;

use crate::bytes::constant::{find, starts_with};
use crate::collections::EFFECT;
use crate::commands::DataHandler;
use crate::commands::grammar::{Begin, KeySpec};
use crate::commands::spec::{Declared, Spec, flags, marks};
use crate::engine::EngineHandler;
use crate::keyspace::STORES_VALUES;
use crate::resp::{Args, Fault, MAX_QUOTED_BYTES, quoted};
use crate::structures::ordered::OrderedMap;
use std::borrow::Cow;

/// A command's handler.
#[derive(Clone, Copy)]
pub(crate) enum Run {
    /// Needs only the keyspace.
    Data(DataHandler),
    /// Needs the whole engine, such as its sessions, channels or configuration.
    Engine(EngineHandler),
    /// Has no handler of its own, only subcommands.
    Container,
}

/// An entry of the command table.
#[derive(Clone, Copy)]
pub struct Command {
    /// The command's declaration.
    pub spec: &'static Spec,
    pub(crate) run: Run,
    /// Its index in [`Table::commands`].
    pub(crate) index: u16,
    pub(crate) has_subcommands: bool,
    /// See [`Command::is_plain()`].
    pub(crate) is_plain: bool,
    /// Whether its first argument is a key.
    pub(crate) has_key: bool,
    /// The kinds of memory that it needs.
    pub(in crate::engine) needs: Needs,
    /// Whether it is declared neither as `FAST` nor as O(1).
    pub(crate) may_be_slow: bool,
    /// Whether its name has at most eight bytes, all of them letters.
    has_short_name: bool,
}

impl Command {
    /// Whether this is a data command that is neither a container nor a subcommand. It changes no session and no
    /// setting.
    pub fn is_plain(&self) -> bool {
        self.is_plain
    }

    /// The command with the memory needs of one call. `GETEX key` and `EXPIRE key 0` must work when memory is full.
    pub(in crate::engine) fn for_call(mut self, args: Args) -> Self {
        if self.spec.is_marked(marks::ONLY_TTL) {
            self.needs.keeps = args.iter_from(2).any(|word| matches!(word, [b'1'..=b'9', ..]));
        }
        self
    }

    const fn new(spec: &'static Spec, run: Run) -> Self {
        let name = spec.name.as_bytes();
        assert!(name.len() <= MAX_NAME, "the name of a command is too long");
        let mut letters = 0;
        while letters < name.len() && name[letters].is_ascii_lowercase() {
            letters += 1;
        }
        Command {
            spec,
            run,
            index: 0,
            has_subcommands: false,
            is_plain: matches!(run, Run::Data(_)) && find(name, b'|').is_none(),
            has_key: matches!(spec.keys.as_slice(), [KeySpec { begin: Begin::Index(1), .. }, ..]),
            needs: Needs::of(spec),
            may_be_slow: !spec.has(flags::FAST) && !starts_with(spec.cost, "O(1)"),
            has_short_name: name.len() <= 8 && letters == name.len(),
        }
    }
}

/// The maximum length of a command name, including names of the form `container|subcommand`.
const MAX_NAME: usize = 40;

/// The size of the index. It is a constant, so that a lookup needs no bounds check.
const SLOTS: usize = 1024;

/// The commands of an engine.
pub struct Table {
    commands: &'static [Command],
    /// Open addressing over the hash of the name. It is filled at run time, because hashed data does not compress.
    slots: Box<[Slot; SLOTS]>,
    /// From `rename-command`: the original name for each new one. It is empty for a name that was disabled.
    renamed: Option<Box<OrderedMap<Vec<u8>, Vec<u8>>>>,
}

/// A slot of the hash index: a fingerprint of the name, and the command's index.
#[derive(Clone, Copy)]
struct Slot {
    /// See [`word`].
    word: u64,
    /// 0 in an empty slot.
    length: u8,
    /// Whether `word` and `length` identify the name without a full comparison. That holds for up to eight letters.
    is_exact: bool,
    /// An index into the commands.
    index: u16,
}

/// A case-insensitive fingerprint: the first and last four bytes of a name, each with bit 5 set. Only the two cases of
/// a letter map to that lower-case letter, so a name of letters has no false matches in those bytes.
#[inline(always)]
fn word(name: &[u8]) -> u64 {
    let length = name.len();
    let word = match (name.first_chunk(), name.last_chunk()) {
        (Some(&first), Some(&last)) => u32::from_le_bytes(first) as u64 | (u32::from_le_bytes(last) as u64) << 32,
        _ if length == 0 => 0,
        _ => (name[0] as u64) | (name[length / 2] as u64) << 8 | (name[length - 1] as u64) << 16,
    };
    word | 0x2020_2020_2020_2020
}

#[inline(always)]
fn hash(word: u64, length: usize) -> usize {
    let mixed = (word ^ length as u64).wrapping_mul(0x9E37_79B9_7F4A_7C15);
    (mixed >> 40) as usize
}

impl Table {
    /// Indexes the result of [`List::finish`].
    pub fn new(commands: &'static [Command]) -> Self {
        // `Box::new` would build the array on the stack.
        let empty = vec![Slot { word: 0, length: 0, is_exact: false, index: 0 }; SLOTS];
        let Ok(mut slots) = Box::<[Slot; SLOTS]>::try_from(empty) else { unreachable!() };
        for command in commands {
            let name = command.spec.name.as_bytes();
            let word = word(name);
            let mut place = hash(word, name.len());
            while slots[place % SLOTS].length != 0 {
                place += 1;
            }
            slots[place % SLOTS] =
                Slot { word, length: name.len() as u8, is_exact: command.has_short_name, index: command.index };
        }
        Table { commands, slots, renamed: None }
    }

    /// Every command and subcommand, sorted by name.
    pub fn commands(&self) -> &[Command] {
        self.commands
    }

    /// The command at `index` of [`Table::commands`].
    #[inline]
    pub fn get(&self, index: usize) -> Option<Command> {
        self.commands.get(index).copied()
    }

    /// Finds a command by its name, or a subcommand by `container|sub`, in any case.
    #[inline(never)]
    pub fn find_name(&self, name: &[u8]) -> Option<Command> {
        self.look_up(name).copied()
    }

    /// [`Table::find_name`] without a copy.
    #[inline(always)]
    pub(crate) fn look_up(&self, name: &[u8]) -> Option<&Command> {
        let word = word(name);
        let mut place = hash(word, name.len());
        loop {
            let slot = &self.slots[place % SLOTS];
            if slot.length == 0 {
                return None;
            }
            if slot.word == word && slot.length as usize == name.len() {
                let command = &self.commands[slot.index as usize];
                if slot.is_exact || command.spec.name.as_bytes().eq_ignore_ascii_case(name) {
                    return Some(command);
                }
            }
            place += 1;
        }
    }

    /// Finds the subcommand `sub` of `container`.
    pub fn find_sub(&self, container: &Spec, sub: &[u8]) -> Option<Command> {
        if sub.contains(&b'|') || container.name.len() + 1 + sub.len() > MAX_NAME {
            return None;
        }
        let mut name = [0u8; MAX_NAME];
        let length = container.name.len() + 1 + sub.len();
        name[..container.name.len()].copy_from_slice(container.name.as_bytes());
        name[container.name.len()] = b'|';
        name[container.name.len() + 1..length].copy_from_slice(sub);
        self.find_name(&name[..length])
    }

    /// The subcommands of `container`, sorted by name.
    pub fn subcommands<'a>(&'a self, container: &'a Spec) -> impl Iterator<Item = Command> + 'a {
        self.commands
            .iter()
            .copied()
            .filter(|command| command.spec.name.strip_prefix(container.name).is_some_and(|rest| rest.starts_with('|')))
    }

    /// Finds the command that a client names, or its subcommand. Does not check the number of arguments.
    #[inline]
    pub(in crate::engine) fn resolve(&self, name: &[u8], args: Args) -> Result<Command, Fault> {
        // `container|sub` is a name for COMMAND INFO, not for clients.
        let command = self.find_name(name).filter(|command| !command.spec.name.contains('|'));
        let command = command.ok_or_else(|| unknown(args))?;
        if !command.has_subcommands || args.len() < 2 {
            return Ok(command);
        }
        let sub = args.at(1);
        self.find_sub(command.spec, sub).ok_or_else(|| {
            let container = command.spec.name.to_ascii_uppercase();
            Fault::naming("ERR unknown subcommand '", quoted(sub), &format!("'. Try {container} HELP."))
        })
    }

    /// The effect that only the log has, if `args` name it. Its statistics go to the first command, until recovery resets them.
    #[inline]
    pub(super) fn logged_only(args: Args) -> Option<Command> {
        const COMMAND: Command = match logged::LOGGED {
            [Declared { spec, run: Some(handler) }] => Command::new(spec, Run::Data(*handler)),
            _ => panic!("there is one such effect"),
        };
        (STORES_VALUES && args.len() == 3 && args.at(0) == EFFECT).then_some(COMMAND)
    }

    /// Like [`Table::resolve`], for an effect in the log.
    pub(in crate::engine) fn resolve_effect(&self, args: Args) -> Result<Command, Fault> {
        Table::logged_only(args).map_or_else(|| self.resolve(args.at(0), args), Ok)
    }

    /// Whether `rename-command` was used.
    #[inline(always)]
    pub(super) fn has_renames(&self) -> bool {
        self.renamed.is_some()
    }

    /// A command's name before `rename-command`, in lower case if any command was renamed. It is empty if `name` was
    /// disabled.
    pub(in crate::engine) fn real_name<'a>(&self, name: &'a [u8]) -> Cow<'a, [u8]> {
        let Some(names) = &self.renamed else { return name.into() };
        let lower = name.to_ascii_lowercase();
        names.get(&lower).cloned().unwrap_or(lower).into()
    }

    /// `rename-command`: renames a command, or disables it if the new name is empty.
    pub(in crate::engine) fn rename_command(&mut self, args: &[&[u8]]) -> Result<(), String> {
        let [old, new] = args else { return Err("Bad directive or wrong number of arguments".into()) };
        let (old, new) = (old.to_ascii_lowercase(), new.to_ascii_lowercase());
        let is_command = |name: &[u8]| !name.contains(&b'|') && self.find_name(name).is_some();
        let renamed = self.renamed.as_ref();
        let is_known = |name: &Vec<u8>| match renamed.and_then(|names| names.get(name)) {
            Some(original) => !original.is_empty(),
            None => is_command(name),
        };
        if !is_known(&old) {
            return Err("No such command in rename-command".into());
        }
        if !new.is_empty() && is_known(&new) {
            return Err("Target command name already exists".into());
        }
        let names = self.renamed.get_or_insert_default();
        let original = names.get(&old).cloned().unwrap_or_else(|| old.clone());
        names.insert(old, Vec::new());
        if !new.is_empty() {
            names.insert(new, original);
        }
        Ok(())
    }
}

/// The kinds of memory that a command needs, apart from its reply.
#[derive(Clone, Copy)]
pub(in crate::engine) struct Needs {
    /// Whether it needs any. A write has effects, and a blocking command registers its client.
    pub any: bool,
    /// Whether it stores data or state, so that it must be rejected when memory is full.
    pub keeps: bool,
}

impl Needs {
    pub(in crate::engine) const fn of(spec: &Spec) -> Self {
        let keeps = spec.has(flags::DENYOOM) || spec.is_marked(marks::KEEPS);
        Needs { any: keeps || spec.flags & (flags::WRITE | flags::BLOCKING) != 0, keeps }
    }
}

/// The error for an unknown command, which quotes the client's own bytes.
pub(in crate::engine) fn unknown(args: Args) -> Fault {
    let mut text = b"ERR unknown command '".to_vec();
    text.extend_from_slice(quoted(args.at(0)));
    text.extend_from_slice(b"', with args beginning with: ");
    let start = text.len();
    for arg in args.iter_from(1) {
        let given = text.len() - start;
        if given >= MAX_QUOTED_BYTES {
            break;
        }
        text.push(b'\'');
        let arg = quoted(arg);
        text.extend_from_slice(&arg[..arg.len().min(MAX_QUOTED_BYTES - given)]);
        text.extend_from_slice(b"' ");
    }
    Fault::made(text)
}
