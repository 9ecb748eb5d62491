//! Numeric constants that the engine shares with JavaScript. `npm run generate` writes them, with their comments, to
//! `js/generated/numbers.ts` as `GROUP_NAME`.

use std::fmt::Write;

/// A group of constants: its name, its description, and the name, description and value of each constant.
type Group = (&'static str, &'static str, &'static [(&'static str, &'static str, i64)]);

macro_rules! numbers {
    ($($(#[doc = $about:literal])+ $group:ident: $kind:ty { $($(#[doc = $text:literal])+ $name:ident = $value:expr,)+ })+) => {
        $(
            $(#[doc = $about])+
            pub mod $group {
                $($(#[doc = $text])+ pub const $name: $kind = $value;)+
            }
        )+
        static GROUPS: &[Group] = &[$((
            stringify!($group),
            concat!($($about),+),
            &[$((stringify!($name), concat!($($text),+), $group::$name as i64)),+],
        )),+];
    };
}

numbers! {
    /// What `door_run` and `door_read` answer in place of a reply's length.
    code: i32 {
        /// The session waits.
        WAITS = 0,
        /// `OK`.
        OK = -1,
        /// Null.
        NULL = -2,
        /// An integer, see `WORD_INTEGER`.
        INTEGER = -3,
        /// A text of ASCII alone, see `WORD_TEXT`.
        ASCII = -4,
        /// Any other text.
        TEXT = -5,
    }
    /// Words of memory that both sides read and write, by place behind `door_words`.
    word: usize {
        /// GETs that JavaScript answered from copies.
        COPIED = 0,
        /// Where the epoch of copies stands.
        EPOCH = 1,
        /// Where the request begins.
        BASE = 2,
        /// Where a reply that is a text stands.
        TEXT = 3,
        /// Length of that text.
        LENGTH = 4,
        /// A reply that is an integer.
        INTEGER = 5,
        /// Where the version of the key stands that was read last; 0 when no copy may be made.
        VERSION = 6,
        /// The database it was read from.
        DATABASE = 7,
    }
    /// The host's next action for the store. See `persist::Action`.
    action: u32 {
        /// Nothing.
        NONE = 0,
        /// Schedule a tick.
        TICK = 1,
        /// Perform the due requests now.
        WRITE_NOW = 2,
        /// Perform them at the end of the current task.
        WRITE_SOON = 3,
        /// The same, with the host's output held back until then.
        HOLD_AND_WRITE_SOON = 4,
        /// Tick and write until everything is stored.
        FLUSH = 5,
    }
    /// Whether replies may be sent. See `persist::Replies`.
    replies: u32 {
        /// They may.
        FREE = 0,
        /// They must wait for the log.
        HELD = 1,
        /// Some writes cannot be made durable for now.
        FAILING = 2,
    }
    /// The deleted values that must leave a browser's store. See `persist::Erase`.
    erase: u32 {
        /// None.
        NOTHING = 0,
        /// Those that were flushed.
        FLUSHED = 1,
        /// All.
        ALL = 2,
    }
    /// What a store can do, in bits.
    store: u32 {
        /// It appends to objects.
        APPENDS = 1,
        /// It is fit for a log.
        LOGS = 2,
        /// Others may see late what was written.
        EVENTUAL = 4,
        /// Every operation completes at once.
        SYNCHRONOUS = 8,
        /// It can hold back the host's output.
        HOLDS_OUTPUT = 16,
        /// It is a browser's.
        IN_BROWSER = 32,
    }
    /// Operations on a store.
    operation: u32 {
        /// Writes an object whole.
        PUT = 0,
        /// Writes behind what an object has.
        APPEND = 1,
        /// Deletes an object.
        DELETE = 2,
        /// All objects are deleted.
        CLEAR = 3,
        /// Reads an object.
        GET = 4,
    }
    /// Steps of `door_file`.
    file: u32 {
        /// Begins an import, or its next file, in the session that `count` tells.
        BEGIN = 0,
        /// The same; keys of the file replace others.
        REPLACE = 1,
        /// Hands in `count` bytes of the request buffer.
        FEED = 2,
        /// Hands in the last ones.
        LAST = 3,
        /// Answers what was found.
        FOUND = 4,
        /// Ends the import.
        END = 5,
        /// Begins an export.
        EXPORT = 6,
        /// Answers the next piece of an export, of `count` bytes at least.
        PIECE = 7,
        /// Makes the file that has just begun skip and count the keys of unsupported types.
        SKIP = 8,
        /// Ends an export early.
        CANCEL = 9,
        /// Returns the next commands that rebuild a large key. The request is its database as a `u32` LE, and its name.
        COMMANDS = 10,
        /// Turns the append-only log off until the import ends. Returns 1 if it was on.
        SUSPEND_LOG = 11,
    }
    /// What `door_tick` answers in place of a time.
    tick: i32 {
        /// Not before something else happens.
        NEVER = -1,
        /// SHUTDOWN asks for the end.
        END = -2,
    }
}

/// The contents of `js/generated/numbers.ts`.
pub fn typescript() -> String {
    let mut text = "// Written by tests/catalog.rs from src/catalog/numbers.rs. Never edited.\n".to_owned();
    for (group, about, numbers) in GROUPS {
        let _ = write!(text, "\n//{about}\n");
        for (name, what, value) in *numbers {
            let _ = write!(text, "\n/**{what} */\nexport const {}_{name} = {value};\n", group.to_uppercase());
        }
    }
    let (name, bytes) = (crate::persist::MANIFEST, crate::persist::blank_manifest());
    let _ =
        write!(text, "\n// The manifest.\n\n/** The name of its object. */\nexport const MANIFEST_NAME = {name:?};\n");
    let _ = write!(text, "\n/** Its bytes in a store without data. */\nexport const MANIFEST_BLANK = {bytes:?};\n");
    text
}
