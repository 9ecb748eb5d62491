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
    /// The results of `door_run` and `door_read` that replace a reply's length.
    code: i32 {
        /// The command is blocked.
        WAITS = 0,
        /// `OK`.
        OK = -1,
        /// Null.
        NULL = -2,
        /// An integer, see `WORD_INTEGER`.
        INTEGER = -3,
        /// A string, see `WORD_TEXT`.
        TEXT = -4,
    }
    /// The words of memory that both sides share, by index from `door_words`.
    word: usize {
        /// The number of GETs that JavaScript served from its read cache.
        COPIED = 0,
        /// The address of the read cache's epoch.
        EPOCH = 1,
        /// The address of the request.
        BASE = 2,
        /// The address of a string reply.
        TEXT = 3,
        /// Its length.
        LENGTH = 4,
        /// An integer reply.
        INTEGER = 5,
        /// The address of the version of the key that was read last, or 0 if its value must not be cached.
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
    /// The capabilities of a store, as bits.
    store: u32 {
        /// It appends to objects.
        APPENDS = 1,
        /// It supports a log.
        LOGS = 2,
        /// It is eventually consistent.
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
        /// Creates or replaces an object.
        PUT = 0,
        /// Appends to an object.
        APPEND = 1,
        /// Deletes an object.
        DELETE = 2,
        /// Deletes all objects.
        CLEAR = 3,
        /// Reads an object.
        GET = 4,
    }
    /// The calls of the store for `maxstorage`. Each has an ID, an offset and a buffer, and returns a number.
    value_operation: u32 {
        /// Appends the buffer to a new value.
        WRITE = 0,
        /// The same, and completes the value.
        FINISH = 1,
        /// Fills the buffer from the offset on, and returns the number of bytes.
        READ = 2,
        /// Deletes a value.
        DELETE = 3,
        /// Fills the buffer with the IDs from this one on, as doubles, and returns their number.
        LIST = 4,
        /// Returns the highest ID.
        LAST = 5,
        /// Returns the size of all values, or -1.
        SIZE = 6,
        /// Returns 1 if the store is full, and the host will call `free_storage`.
        LACKS_SPACE = 7,
        /// Returns 1 if as many bytes as the offset would fit in the store.
        HAS_SPACE = 8,
        /// Returns the size of all objects that `rewrite_in_place` would replace.
        OBJECT_BYTES = 9,
    }
    /// Steps of `door_file`.
    file: u32 {
        /// Begins an import, or its next file, in the session whose ID is `count`.
        BEGIN = 0,
        /// The same, but the file's keys replace existing ones.
        REPLACE = 1,
        /// Passes `count` bytes of the request buffer.
        FEED = 2,
        /// Passes the file's last bytes.
        LAST = 3,
        /// Returns the import's report.
        FOUND = 4,
        /// Ends the import.
        END = 5,
        /// Begins an export.
        EXPORT = 6,
        /// Returns the next piece of an export, of at least `count` bytes.
        PIECE = 7,
        /// Makes the file that has just begun skip and count the keys of unsupported types.
        SKIP = 8,
        /// Ends an export early.
        CANCEL = 9,
        /// Returns the next commands that rebuild a large key. The request is its database as a `u32` LE, and its name.
        COMMANDS = 10,
        /// Turns the append-only log off until the import ends.
        SUSPEND_LOG = 11,
        /// Limits the file that has just begun to the keys that match the glob pattern in the request buffer.
        MATCH = 12,
    }
    /// The results of `door_tick` that replace a time.
    tick: i32 {
        /// No tick is needed.
        NEVER = -1,
        /// A shutdown has been requested.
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
