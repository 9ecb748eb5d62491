// Written by tests/catalog.rs from src/catalog/numbers.rs. Never edited.

// What `door_run` and `door_read` answer in place of a reply's length.

/** The session waits. */
export const CODE_WAITS = 0;

/** `OK`. */
export const CODE_OK = -1;

/** Null. */
export const CODE_NULL = -2;

/** An integer, see `WORD_INTEGER`. */
export const CODE_INTEGER = -3;

/** A text of ASCII alone, see `WORD_TEXT`. */
export const CODE_ASCII = -4;

/** Any other text. */
export const CODE_TEXT = -5;

// Words of memory that both sides read and write, by place behind `door_words`.

/** GETs that JavaScript answered from copies. */
export const WORD_COPIED = 0;

/** Where the epoch of copies stands. */
export const WORD_EPOCH = 1;

/** Where the request begins. */
export const WORD_BASE = 2;

/** Where a reply that is a text stands. */
export const WORD_TEXT = 3;

/** Length of that text. */
export const WORD_LENGTH = 4;

/** A reply that is an integer. */
export const WORD_INTEGER = 5;

/** Where the version of the key stands that was read last; 0 when no copy may be made. */
export const WORD_VERSION = 6;

/** The database it was read from. */
export const WORD_DATABASE = 7;

// What is to be done for the store, in bits.

/** Something is to be written. */
export const WANT_WRITE = 1;

/** Replies must wait for it. */
export const WANT_HOLD = 2;

/** Ticks are wanted soon. */
export const WANT_TICK = 4;

/** The write is not to be put off. */
export const WANT_ASKED = 8;

/** The next tick begins to fill an empty store. */
export const WANT_BEGIN = 16;

/** The log cannot be written for now. */
export const WANT_FAILS = 32;

// What a store can do, in bits.

/** It appends to objects. */
export const STORE_APPENDS = 1;

/** It is fit for a log. */
export const STORE_LOGS = 2;

/** Others may see late what was written. */
export const STORE_EVENTUAL = 4;

/** Every operation completes at once. */
export const STORE_SYNCHRONOUS = 8;

// Operations on a store.

/** Writes an object whole. */
export const OPERATION_PUT = 0;

/** Writes behind what an object has. */
export const OPERATION_APPEND = 1;

/** Deletes an object. */
export const OPERATION_DELETE = 2;

/** All objects are deleted. */
export const OPERATION_CLEAR = 3;

// Steps of `door_file`.

/** Begins an import, or its next file, in the session that `count` tells. */
export const FILE_BEGIN = 0;

/** The same; keys of the file replace others. */
export const FILE_REPLACE = 1;

/** Hands in `count` bytes of the request buffer. */
export const FILE_FEED = 2;

/** Hands in the last ones. */
export const FILE_LAST = 3;

/** Answers what was found. */
export const FILE_FOUND = 4;

/** Ends the import. */
export const FILE_END = 5;

/** Begins an export. */
export const FILE_EXPORT = 6;

/** Answers the next piece of an export, of `count` bytes at least. */
export const FILE_PIECE = 7;

/** Makes the file that has just begun skip and count the keys of unsupported types. */
export const FILE_SKIP = 8;

/** Ends an export early. */
export const FILE_CANCEL = 9;

/** Returns the next commands that rebuild a large key. The request is its database as a `u32` LE, and its name. */
export const FILE_COMMANDS = 10;

/** Turns the append-only log off until the import ends. Returns 1 if it was on. */
export const FILE_SUSPEND_LOG = 11;

// What `door_tick` answers in place of a time.

/** Not before something else happens. */
export const TICK_NEVER = -1;

/** SHUTDOWN asks for the end. */
export const TICK_END = -2;
