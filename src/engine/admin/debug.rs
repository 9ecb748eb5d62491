//! The DEBUG command, on which the test suites of servers and clients rely. It requires `enable-debug-command`.

use super::config::parse_memory;
use super::digest;
use crate::bytes::number::{parse_f64, parse_i64};
use crate::commands::{Handled, Outcome};
use crate::engine::residency::KeyUse;
use crate::engine::{Call, Engine, HostError};
use crate::keyspace::{Class, EvictionLog, Keyspace, Order, Ranked, STORES_VALUES, Value, ValueRef};
use crate::rdb::{self, file::FileReader, file::FileWriter};
use crate::resp::{Fault, Reply};
use crate::structures::parts::Sizes;

/// Subcommands as HELP shows them.
const SUBCOMMANDS: &[(&str, &str)] = &[
    ("ASSERT", "Alias of PANIC."),
    ("CHANGE-REPL-ID", "Changes the replication ID, so reconnecting replicas need a full sync."),
    ("CONFIG-REWRITE-FORCE-ALL", "Like CONFIG REWRITE, but includes parameters with default values."),
    ("DICT-RESIZING (0|1)", "Accepted for compatibility. Has no effect."),
    ("DIGEST", "Returns a hash of all data, for comparing servers."),
    ("DIGEST-VALUE <key> [<key> ...]", "Returns a hash of each key's value."),
    ("ERROR <message>", "Returns the message as an error."),
    ("EVICTIONS [<count>]", "Records the last <count> evictions, or lists them. Requires the full build."),
    ("LINK <host> <port> <command> [<arg> ...]", "Sends a command to another server and returns its reply."),
    ("LISTPACK <key>", "Logs the size of a listpack-encoded value in bytes."),
    ("LOADAOF", "Flushes the append-only log and reloads all data from storage."),
    ("LOG <message>", "Writes the message to the server log."),
    ("OBJECT <key>", "Returns a key's encoding and last access time."),
    ("OOM", "Alias of PANIC."),
    ("PANIC", "Crashes the engine with a panic."),
    ("PART-SIZE <bytes>", "With maxstorage, sets the size of the parts of large lists and streams."),
    ("POPULATE <count> [<prefix>] [<size>]", "Creates <count> string keys, skipping those that exist."),
    ("PROTOCOL <type>", "Returns an example of a reply type."),
    ("QUICKLIST-PACKED-THRESHOLD <size>", "Accepted for compatibility. Has no effect."),
    ("RELOAD [MERGE]", "Saves all data in RDB format and reloads it."),
    ("REPLICATE <command> [<arg> ...]", "Sends a command to replicas only."),
    ("REPLYBUFFER (PEAK-RESET-TIME|RESIZING) <value>", "Accepted for compatibility. Has no effect."),
    ("SEGFAULT", "Alias of PANIC."),
    ("SET-ACTIVE-EXPIRE (0|1)", "Disables or enables background deletion of expired keys."),
    ("SLEEP <seconds>", "Blocks the server for the given time."),
    ("UNLOAD-KEYS", "With maxstorage, moves all keys out of memory."),
    ("UNLOAD-VALUES", "With maxstorage, moves the values of all keys out of memory."),
    ("HELP", "Lists the subcommands."),
];

/// The reply to DEBUG PROTOCOL DOUBLE, as in Redis.
#[allow(clippy::approx_constant)]
const EXAMPLE: f64 = 3.141;

/// The number of RDB bytes that RELOAD encodes and decodes at a time.
const PIECE: usize = 256 << 10;

/// The size of a value in an RDB file: that of its DUMP payload without type, version and checksum.
fn serialized(key: &[u8], value: ValueRef) -> Result<usize, Fault> {
    let mut length = 0;
    rdb::dump_in_pieces(value, &mut |piece| length += piece.len()).map_err(|error| error.for_key(key))?;
    Ok(length - 11)
}

/// The maximum number of keys that one POPULATE creates.
const MAX_KEYS: i64 = 10_000_000;

/// The maximum size of a value that POPULATE creates, in bytes.
const MAX_VALUE: i64 = 1 << 20;

/// Lists `[number, policy, victim, sampled, pool]` for each recorded eviction, newest first. Keys are `[key, value]`.
fn evictions(engine: &Engine, call: &mut Call) {
    let (records, mut reply) = (&engine.keyspace.eviction.log.records, call.reply());
    let ranked = |reply: &mut Reply, key: &Ranked| {
        reply.array(2);
        reply.bulk(key.key());
        reply.int(key.value);
    };
    reply.array(records.len());
    for record in records.iter().rev() {
        reply.array(5);
        reply.int(record.number as i64);
        reply.simple(match record.order {
            Order::LeastRecent => "lru",
            Order::LeastModified => "lrm",
            Order::LeastFrequent => "lfu",
            Order::Auto => "auto",
            Order::Soonest => "ttl",
            Order::Random => "random",
        });
        ranked(&mut reply, &record.victim);
        for keys in [&record.sampled, &record.pool] {
            reply.array(keys.len());
            keys.iter().for_each(|key| ranked(&mut reply, key));
        }
    }
}

pub(in crate::engine) fn debug(engine: &mut Engine, mut call: Call) -> Handled {
    let session = engine.sessions.caller(call.session);
    let local = session.internal || ["127.", "[::1]", "::1"].iter().any(|local| session.address.starts_with(local));
    if !engine.config.allows_debug(local) {
        return Err(Fault::Text(
            "ERR DEBUG command not allowed. If the enable-debug-command option is set to \"local\", you can run it from a \
             local connection, otherwise you need to set this option in the configuration file, and then restart the server.",
        ));
    }
    let args = call.args;
    let word = args.at(1).to_ascii_lowercase();
    match (word.as_slice(), args.len()) {
        (b"help", 2) => {
            let mut reply = call.reply();
            reply.array(1 + 2 * SUBCOMMANDS.len());
            reply.simple("DEBUG <subcommand> [<arg> [value] [opt] ...]. Subcommands are:");
            for (line, about) in SUBCOMMANDS {
                reply.simple(line);
                reply.simple(&format!("    {about}"));
            }
        }
        (b"change-repl-id", 2) => {
            engine.replication.renew_history(engine.keyspace.now_us());
            call.reply().ok();
        }
        (b"config-rewrite-force-all", 2) => {
            super::config::rewrite_all(engine, true)?;
            call.reply().ok();
        }
        // These settings have no effect: tables and buffers resize by their own rules, and a large list element always
        // gets its own node.
        (b"dict-resizing", 3) => call.reply().ok(),
        (b"replybuffer", 4) if args.is(2, "peak-reset-time") || args.is(2, "resizing") => call.reply().ok(),
        (b"quicklist-packed-threshold", 3) => {
            let size = parse_memory(args.at(2)).filter(|size| (0..1i64 << 32).contains(size));
            size.ok_or(Fault::Text("ERR argument must be a memory value bigger than 1 and smaller than 4gb"))?;
            call.reply().ok();
        }
        (b"digest", 2) => {
            let digest = engine.load_for_walk(digest::of_all)?;
            call.reply().simple(&digest.text());
        }
        (b"digest-value", _) => {
            let db = engine.sessions.caller(call.session).db;
            let mut reply = call.reply();
            reply.array(args.len() - 2);
            for key in args.iter_from(2) {
                engine.load_for_key(db, key, KeyUse::Hold)?;
                let digest_in = |space: &Keyspace| space.find(db, key).map(|entry| digest::of_value(space, entry));
                let mut value = digest_in(&engine.keyspace);
                if STORES_VALUES && matches!(value, Some(Err(_))) {
                    // Unlike the digest, loading makes room for a stored value.
                    engine.load_for_key(db, key, KeyUse::Value { is_bulk: true })?;
                    value = digest_in(&engine.keyspace);
                }
                let mut shortages = 0;
                while STORES_VALUES && matches!(value, Some(Err(_))) && engine.provide_for_part(&mut shortages) {
                    value = digest_in(&engine.keyspace);
                }
                reply.simple(&value.transpose()?.unwrap_or_default().text());
            }
        }
        (b"error", 3) => {
            return Err(Fault::made(args.at(2)));
        }
        (b"evictions", 2) if cfg!(feature = "monitoring") => evictions(engine, &mut call),
        (b"evictions", 3) if cfg!(feature = "monitoring") => {
            let count = parse_i64(args.at(2)).filter(|count| (0..=EvictionLog::MAX_RECORDS as i64).contains(count));
            let count = count.ok_or(Fault::Text("ERR count must be between 0 and 100"))?;
            engine.keyspace.eviction.log = EvictionLog::new(count as usize);
            call.reply().ok();
        }
        (b"link", 5..) => {
            if engine.sessions.caller(call.session).transaction.is_some() {
                return Err(Fault::Text("ERR DEBUG LINK isn't allowed for DENY BLOCKING client"));
            }
            let port = parse_i64(args.at(3)).and_then(|port| u16::try_from(port).ok()).filter(|&port| port > 0);
            let port = port.ok_or(Fault::Text("ERR Invalid TCP port specified"))?;
            return Ok(engine.sessions.query_remote(
                &mut engine.metrics,
                call.session,
                args.at(2),
                port,
                args.skip(4),
                engine.keyspace.now(),
            ));
        }
        (b"listpack", 3) => {
            let db = engine.sessions.caller(call.session).db;
            engine.load_for_key(db, args.at(2), KeyUse::Value { is_bulk: true })?;
            let entry = engine.keyspace.find(db, args.at(2)).ok_or(Fault::NoSuchKey)?;
            if entry.encoding() != "listpack" {
                return Err(Fault::Text("ERR Not a listpack encoded object."));
            }
            let length =
                engine.keyspace.keys(db).held(args.at(2)).map_or(Ok(0), |value| serialized(args.at(2), value))?;
            let text = format!("DEBUG LISTPACK: {length} bytes");
            engine.config.log(3, text.as_bytes());
            call.reply().simple("Listpack size written to the log");
        }
        (b"loadaof", 2) => return crate::engine::storage::persistence::load_log(engine, call),
        (b"log", 3) => {
            engine.config.log(3, &[b"DEBUG LOG: ", args.at(2)].concat());
            call.reply().ok();
        }
        (b"object", 3) => object(engine, &mut call)?,
        (b"assert" | b"oom" | b"panic" | b"segfault", 2) => {
            panic!("a client asked for it by DEBUG {}", String::from_utf8_lossy(args.at(1)).to_ascii_uppercase())
        }
        (b"populate", 3..=5) => populate(engine, &mut call)?,
        (b"protocol", 3) => {
            let name = args.at(2);
            protocol(name, &mut call.reply())?;
        }
        (b"replicate", 3..) => {
            engine.replication.send_to_followers(&args.iter_from(2).collect::<Vec<_>>());
            call.reply().ok();
        }
        (b"reload", 2..) => {
            for option in args.iter_from(2) {
                match option.to_ascii_lowercase().as_slice() {
                    b"merge" => {}
                    // RELOAD has no existing file to load, only the one that it generates.
                    b"noflush" | b"nosave" => {
                        return Err(Fault::Text(
                            "ERR Error trying to load the RDB dump: NOFLUSH and NOSAVE are not supported",
                        ));
                    }
                    _ => {
                        return Err(Fault::Text(
                            "ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.",
                        ));
                    }
                }
            }
            reload(engine)?;
            call.reply().ok();
        }
        (b"set-active-expire", 3) => {
            engine.expiry.set_enabled(parse_i64(args.at(2)).unwrap_or(0) != 0);
            call.reply().ok();
        }
        (b"sleep", 3) => {
            // This blocks the host's thread, and so all clients.
            let none = "ERR DEBUG SLEEP is not available: the host controls this engine's clock";
            engine.config.host().sleep(parse_f64(args.at(2)).unwrap_or(0.0)).map_err(|error| match error {
                HostError::Unsupported => Fault::Text(none),
                HostError::Failed(why) => Fault::made(why),
            })?;
            call.reply().ok();
        }
        (b"part-size", 3) if STORES_VALUES => {
            let bytes = crate::commands::int_in(args.at(2), 1..=1 << 20, Fault::NotInteger)?;
            engine.keyspace.stored.set_part_sizes(Sizes::of_leaf(bytes as usize));
            call.reply().ok();
        }
        (b"unload-keys", 2) if STORES_VALUES => {
            engine.unload_all_keys();
            call.reply().ok();
        }
        (b"unload-values", 2) if crate::keyspace::STORES_VALUES => {
            engine.unload_all();
            call.reply().ok();
        }
        _ => return Err(Fault::bad_subcommand(args)),
    }
    Ok(Outcome::Done)
}

fn reload(engine: &mut Engine) -> Result<(), Fault> {
    if engine.keyspace.stored.is_active() {
        return Err(Fault::Text("ERR DEBUG RELOAD is not available with maxstorage"));
    }
    if !crate::memory::is_room_for(engine.memory.usage().map_or(0, |usage| usage.used)) {
        return Err(Fault::NO_MEMORY);
    }
    let mut space = engine.keyspace.beside();
    let (mut writer, mut reader) = (FileWriter::default(), FileReader::new(false));
    loop {
        let piece = writer.next(&engine.keyspace, PIECE).ok_or(Fault::NO_MEMORY)?;
        if piece.is_empty() {
            break;
        }
        reader.feed(&piece, false, &mut space).map_err(|damage| Fault::made(format!("ERR {damage}")))?;
    }
    engine.keyspace.adopt(space);
    engine.scripts.reload_functions(&engine.keyspace);
    Ok(())
}

fn object(engine: &mut Engine, call: &mut Call) -> Result<(), Fault> {
    let db = engine.sessions.caller(call.session).db;
    engine.load_for_key(db, call.args.at(2), KeyUse::Value { is_bulk: true })?;
    let mut keys = engine.keyspace.keys(db);
    let idle = keys.used(call.args.at(2)).idle.unwrap_or(0);
    let entry = keys.peek(call.args.at(2)).ok_or(Fault::NoSuchKey)?;
    let (encoding, used) = (entry.encoding(), entry.access());
    let length = keys.held(call.args.at(2)).map_or(Ok(0), |value| serialized(call.args.at(2), value))?;
    let text =
        format!("Value refcount:1 encoding:{encoding} serializedlength:{length} lru:{used} lru_seconds_idle:{idle}");
    call.reply().simple(&text);
    Ok(())
}

fn populate(engine: &mut Engine, call: &mut Call) -> Result<(), Fault> {
    let args = call.args;
    let positive = |at: usize| {
        let number = parse_i64(args.at(at)).filter(|&number| number >= 0);
        number.ok_or(Fault::Text("ERR value is out of range, must be positive"))
    };
    let count = positive(2)?;
    let prefix = args.get(3).unwrap_or(b"key");
    let size = if args.len() > 4 { positive(4)? } else { 0 };
    if size > MAX_VALUE || count > MAX_KEYS {
        return Err(Fault::Text("ERR value is out of range, must be positive"));
    }
    let each = size.max(16) as usize + prefix.len() + 64;
    if !crate::memory::is_room_for((count as usize).saturating_mul(each)) {
        return Err(Fault::NO_MEMORY);
    }
    let db = engine.sessions.caller(call.session).db;
    let mut keys = engine.keyspace.keys(db);
    for number in 0..count {
        let key = [prefix, b":", number.to_string().as_bytes()].concat();
        crate::rdb::pages::load_key(keys.space(), db, &key).map_err(crate::rdb::pages::to_fault)?;
        if keys.exists(&key) {
            continue;
        }
        let mut value = format!("value:{number}").into_bytes();
        if size > 0 {
            value.resize(size as usize, 0);
        }
        keys.effect(&[b"SET", &key, &value]);
        keys.put(&key, Value::string(&value));
        keys.modified(&key, Class::STRING, "set");
    }
    call.reply().ok();
    Ok(())
}

fn protocol(name: &[u8], reply: &mut Reply) -> Result<(), Fault> {
    match name.to_ascii_lowercase().as_slice() {
        b"string" => reply.bulk(b"Hello World"),
        b"integer" => reply.int(12345),
        b"double" => reply.double(EXAMPLE),
        b"null" => reply.null(),
        b"array" => {
            reply.array(3);
            (0..3).for_each(|number| reply.int(number));
        }
        b"set" => {
            reply.set(3);
            (0..3).for_each(|number| reply.int(number));
        }
        b"map" => {
            reply.map(3);
            for number in 0..3 {
                reply.int(number);
                reply.boolean(number == 1);
            }
        }
        b"attrib" => {
            if reply.resp3() {
                reply.raw(b"|1\r\n");
                reply.bulk(b"key-popularity");
                reply.array(2);
                reply.bulk(b"key:123");
                reply.int(90);
            }
            reply.bulk(b"Some real reply following the attribute");
        }
        b"push" if !reply.resp3() => return Err(Fault::Text("ERR RESP2 is not supported by this command")),
        b"push" => {
            reply.bulk(b"Some real reply following the push reply");
            reply.push(2);
            reply.bulk(b"server-cpu-usage");
            reply.int(42);
        }
        b"verbatim" => reply.verbatim("txt", b"This is a verbatim\nstring"),
        b"true" => reply.boolean(true),
        b"false" => reply.boolean(false),
        b"bignum" => {
            let digits = b"1234567999999999999999999999999999999";
            if reply.resp3() {
                reply.raw(b"(");
                reply.raw(digits);
                reply.raw(b"\r\n");
            } else {
                reply.bulk(digits);
            }
        }
        _ => {
            return Err(Fault::Text(
                "ERR Wrong protocol type name. Please use one of the following: \
                 string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false",
            ));
        }
    }
    Ok(())
}
