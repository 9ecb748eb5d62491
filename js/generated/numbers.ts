// Written by tests/catalog.rs from src/catalog/numbers.rs. Never edited.

// The results of `door_run` and `door_read` that replace a reply's length.

/** The command is blocked. */
export const CODE_WAITS = 0;

/** `OK`. */
export const CODE_OK = -1;

/** Null. */
export const CODE_NULL = -2;

/** An integer, see `WORD_INTEGER`. */
export const CODE_INTEGER = -3;

/** A string, see `WORD_TEXT`. */
export const CODE_TEXT = -4;

// The words of memory that both sides share, by index from `door_words`.

/** The number of GETs that JavaScript served from its read cache. */
export const WORD_COPIED = 0;

/** The address of the read cache's epoch. */
export const WORD_EPOCH = 1;

/** The address of the request. */
export const WORD_BASE = 2;

/** The address of a string reply. */
export const WORD_TEXT = 3;

/** Its length. */
export const WORD_LENGTH = 4;

/** An integer reply. */
export const WORD_INTEGER = 5;

/** The address of the version of the key that was read last, or 0 if its value must not be cached. */
export const WORD_VERSION = 6;

/** The database it was read from. */
export const WORD_DATABASE = 7;

// The host's next action for the store. See `persist::Action`.

/** Nothing. */
export const ACTION_NONE = 0;

/** Schedule a tick. */
export const ACTION_TICK = 1;

/** Perform the due requests now. */
export const ACTION_WRITE_NOW = 2;

/** Perform them at the end of the current task. */
export const ACTION_WRITE_SOON = 3;

/** The same, with the host's output held back until then. */
export const ACTION_HOLD_AND_WRITE_SOON = 4;

/** Tick and write until everything is stored. */
export const ACTION_FLUSH = 5;

// Whether replies may be sent. See `persist::Replies`.

/** They may. */
export const REPLIES_FREE = 0;

/** They must wait for the log. */
export const REPLIES_HELD = 1;

/** Some writes cannot be made durable for now. */
export const REPLIES_FAILING = 2;

// The deleted values that must leave a browser's store. See `persist::Erase`.

/** None. */
export const ERASE_NOTHING = 0;

/** Those that were flushed. */
export const ERASE_FLUSHED = 1;

/** All. */
export const ERASE_ALL = 2;

// The capabilities of a store, as bits.

/** It appends to objects. */
export const STORE_APPENDS = 1;

/** It supports a log. */
export const STORE_LOGS = 2;

/** It is eventually consistent. */
export const STORE_EVENTUAL = 4;

/** Every operation completes at once. */
export const STORE_SYNCHRONOUS = 8;

/** It can hold back the host's output. */
export const STORE_HOLDS_OUTPUT = 16;

/** It is a browser's. */
export const STORE_IN_BROWSER = 32;

// Operations on a store.

/** Creates or replaces an object. */
export const OPERATION_PUT = 0;

/** Appends to an object. */
export const OPERATION_APPEND = 1;

/** Deletes an object. */
export const OPERATION_DELETE = 2;

/** Deletes all objects. */
export const OPERATION_CLEAR = 3;

/** Reads an object. */
export const OPERATION_GET = 4;

// The calls of the store for `maxstorage`. Each has an ID, an offset and a buffer, and returns a number.

/** Appends the buffer to a new value. */
export const VALUE_OPERATION_WRITE = 0;

/** The same, and completes the value. */
export const VALUE_OPERATION_FINISH = 1;

/** Fills the buffer from the offset on, and returns the number of bytes. */
export const VALUE_OPERATION_READ = 2;

/** Deletes a value. */
export const VALUE_OPERATION_DELETE = 3;

/** Fills the buffer with the IDs from this one on, as doubles, and returns their number. */
export const VALUE_OPERATION_LIST = 4;

/** Returns the highest ID. */
export const VALUE_OPERATION_LAST = 5;

/** Returns the size of all values, or -1. */
export const VALUE_OPERATION_SIZE = 6;

/** Returns 1 if the store is full, and the host will call `free_storage`. */
export const VALUE_OPERATION_LACKS_SPACE = 7;

/** Returns 1 if as many bytes as the offset would fit in the store. */
export const VALUE_OPERATION_HAS_SPACE = 8;

/** Returns the size of all objects that `rewrite_in_place` would replace. */
export const VALUE_OPERATION_OBJECT_BYTES = 9;

// Steps of `door_file`.

/** Begins an import, or its next file, in the session whose ID is `count`. */
export const FILE_BEGIN = 0;

/** The same, but the file's keys replace existing ones. */
export const FILE_REPLACE = 1;

/** Passes `count` bytes of the request buffer. */
export const FILE_FEED = 2;

/** Passes the file's last bytes. */
export const FILE_LAST = 3;

/** Returns the import's report. */
export const FILE_FOUND = 4;

/** Ends the import. */
export const FILE_END = 5;

/** Begins an export. */
export const FILE_EXPORT = 6;

/** Returns the next piece of an export, of at least `count` bytes. */
export const FILE_PIECE = 7;

/** Makes the file that has just begun skip and count the keys of unsupported types. */
export const FILE_SKIP = 8;

/** Ends an export early. */
export const FILE_CANCEL = 9;

/** Returns the next commands that rebuild a large key. The request is its database as a `u32` LE, and its name. */
export const FILE_COMMANDS = 10;

/** Turns the append-only log off until the import ends. */
export const FILE_SUSPEND_LOG = 11;

/** Limits the file that has just begun to the keys that match the glob pattern in the request buffer. */
export const FILE_MATCH = 12;

// The results of `door_tick` that replace a time.

/** No tick is needed. */
export const TICK_NEVER = -1;

/** A shutdown has been requested. */
export const TICK_END = -2;

// The manifest.

/** The name of its object. */
export const MANIFEST_NAME = "manifest";

/** Its bytes in a store without data. */
export const MANIFEST_BLANK = [13, 0, 0, 0, 69, 126, 173, 157, 117, 171, 219, 57, 77, 6, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
