//! Tests of CONFIG, configuration files and the settings store.

use super::kept::KEPT;
use super::later::LATER;
use super::table::PARAMETERS;
use super::*;
use crate::engine::tests::{ask, engine};

#[test]
fn every_default_round_trips_and_matches_a_new_engine() {
    for table in [PARAMETERS, KEPT, LATER] {
        assert!(table.is_sorted_by_key(|parameter| parameter.name));
    }
    for (index, parameter) in all() {
        assert_eq!(find(parameter.name.as_bytes()).unwrap().0, index, "{} has two rows", parameter.name);
        let value = parameter.kind.parse(parameter.default.as_bytes()).expect(parameter.name);
        assert_eq!(parameter.kind.show(&value), parameter.default.as_bytes(), "{}", parameter.name);
    }
    let (mut set, new) = (engine(), engine());
    for index in 0..PARAMETERS.len() {
        let value = set.config.value(index);
        set.put(index, value);
    }
    let figures = |engine: &Engine| {
        format!(
            "{:?} {:?} {} {:?} {:?} {:?} {} {:?} {:?}",
            engine.keyspace.limits,
            engine.sessions.limits,
            engine.subscriptions.notify(),
            engine.expiry,
            (engine.acl.needs_no_password(), engine.acl.all_channels()),
            engine.config.debug_allowed,
            engine.keyspace.databases(),
            engine.memory,
            (&engine.keyspace.eviction, &engine.keyspace.access),
        )
    };
    assert_eq!(figures(&set), figures(&new));
}

#[test]
fn get_matches_names_and_patterns_once_each() {
    let mut engine = engine();
    let id = engine.open(false);
    engine.config.set_host_parameter("Port", b"6380");
    assert_eq!(ask(&mut engine, id, "CONFIG GET HZ hz h[z]"), "*2\r\n$2\r\nHZ\r\n$2\r\n10\r\n");
    assert_eq!(ask(&mut engine, id, "CONFIG GET nothing"), "*0\r\n");
    assert_eq!(ask(&mut engine, id, "CONFIG GET po*"), "*2\r\n$4\r\nport\r\n$4\r\n6380\r\n");
    let both = ask(&mut engine, id, "CONFIG GET hash-max-*-entries");
    assert!(both.contains("listpack") && both.contains("ziplist"), "{both}");
}

#[test]
fn set_changes_all_or_nothing_with_the_errors_of_redis() {
    let mut engine = engine();
    let id = engine.open(false);
    engine.config.set_host_parameter("port", b"6380");
    for (line, error) in [
        ("foo bar", "Unknown option or number of arguments for CONFIG SET - 'foo'"),
        ("hz 20 foo bar", "Unknown option or number of arguments for CONFIG SET - 'foo'"),
        ("hz 20 HZ 30", "CONFIG SET failed (possibly related to argument 'HZ') - duplicate parameter"),
        ("hz 20 hz x", "CONFIG SET failed (possibly related to argument 'hz') - duplicate parameter"),
        (
            "hz 20 timeout x",
            "CONFIG SET failed (possibly related to argument 'timeout') - argument couldn't be parsed into an integer",
        ),
        (
            "hz 20 maxclients 0",
            "CONFIG SET failed (possibly related to argument 'maxclients') - argument must be between 1 and 4294967295 \
             inclusive",
        ),
        (
            "hz 20 databases 3",
            "CONFIG SET failed (possibly related to argument 'databases') - can't set immutable config",
        ),
        ("hz 20 port 3", "CONFIG SET failed (possibly related to argument 'port') - can't set immutable config"),
        (
            "hz 20 maxmemory 1.5k",
            "CONFIG SET failed (possibly related to argument 'maxmemory') - argument must be a memory value",
        ),
        (
            "hz 20 maxmemory-policy lru",
            "CONFIG SET failed (possibly related to argument 'maxmemory-policy') - argument(s) must be one of the following: \
             volatile-lru, volatile-lfu, volatile-random, volatile-ttl, volatile-lrm, allkeys-lru, allkeys-lfu, allkeys-random, \
             allkeys-lrm, noeviction",
        ),
        (
            "hz 20 appendonly yes",
            "CONFIG SET failed (possibly related to argument 'appendonly') - persistence is disabled. Open the database with the storage option",
        ),
        (
            "hz 20 save \"900 1\"",
            "CONFIG SET failed (possibly related to argument 'save') - persistence is disabled. Open the database with the storage option",
        ),
        ("hz 20 save 900", "CONFIG SET failed (possibly related to argument 'save') - Invalid save parameters"),
        (
            "hz 20 lazyfree-lazy-expire maybe",
            "CONFIG SET failed (possibly related to argument 'lazyfree-lazy-expire') - argument must be 'yes' or 'no'",
        ),
        (
            "client-output-buffer-limit \"master 1 1 1\"",
            "CONFIG SET failed (possibly related to argument 'client-output-buffer-limit') - Invalid client class \
             specified in buffer limit configuration.",
        ),
    ] {
        assert_eq!(ask(&mut engine, id, &format!("CONFIG SET {line}")), format!("-ERR {error}\r\n"));
    }
    assert_eq!(engine.config.parameter("hz").as_deref(), Some(&b"10"[..]));
    assert_eq!(ask(&mut engine, id, "CONFIG SET hz 50 maxmemory-policy ALLKEYS-LRU save \"\""), "+OK\r\n");
    assert_eq!(engine.expiry.interval(), 20);
    assert_eq!(engine.config.parameter("maxmemory-policy").as_deref(), Some(&b"allkeys-lru"[..]));
}

#[test]
fn output_limits_change_only_for_the_given_classes() {
    let mut engine = engine();
    let id = engine.open(false);
    ask(&mut engine, id, "CONFIG SET client-output-buffer-limit \"replica 100mb 2kb 3 pubsub 1k 1 1\"");
    let shown = engine.config.parameter("client-output-buffer-limit").unwrap();
    assert_eq!(shown, b"normal 0 0 0 slave 104857600 2048 3 pubsub 1000 1 1");
    assert_eq!(engine.sessions.limits.output[2].hard, 1000);
}

#[test]
fn event_classes_are_shown_as_redis_shows_them() {
    let mut engine = engine();
    for (given, shown) in [("KEA", "AKE"), ("KElszhxetdmn", "lshzxetdnKEm"), ("g$lszhxetd", "A"), ("", "")] {
        engine.configure("notify-keyspace-events", &[given.as_bytes()]).unwrap();
        assert_eq!(engine.config.parameter("notify-keyspace-events").unwrap(), shown.as_bytes());
    }
    assert!(engine.configure("notify-keyspace-events", &[b"q"]).unwrap_err().starts_with("Invalid event class"));
}

#[test]
fn clearing_requirepass_admits_existing_connections() {
    let mut engine = engine();
    engine.configure("requirepass", &[b"secret"]).unwrap();
    let id = engine.open(false);
    assert!(ask(&mut engine, id, "GET k").starts_with("-NOAUTH"));
    engine.configure("requirepass", &[b""]).unwrap();
    assert_eq!(ask(&mut engine, id, "GET k"), "$-1\r\n");
}

#[test]
fn a_host_starts_an_engine_from_a_file() {
    let text = b"# comment\n\ndatabases 4\r\n  save \"\"\nrequirepass \"a b\"\nclient-output-buffer-limit pubsub 1 2 3\nport 1\n";
    let directives = read_directives(text).unwrap();
    assert_eq!(directives.len(), 5);
    assert_eq!((directives[2].line, directives[2].args[0].as_slice()), (5, &b"a b"[..]));
    let mut engine = engine();
    let mut unknown = Vec::new();
    for Directive { name, args, .. } in &directives {
        let args: Vec<&[u8]> = args.iter().map(Vec::as_slice).collect();
        if let Err(error) = engine.configure(name, &args) {
            unknown.push((name.as_str(), error));
        }
    }
    assert_eq!(unknown, [("port", "Bad directive or wrong number of arguments".to_owned())]);
    assert_eq!(engine.keyspace.databases(), 4);
    assert_eq!(engine.sessions.limits.output[2].seconds, 3);
    assert!(read_directives(b"a\nb \"c\n").unwrap_err().starts_with("line 2:"));
    assert!(engine.configure("hz", &[b"1", b"2"]).is_err());
}

#[test]
fn sizes_accept_the_units_of_redis() {
    for (text, bytes) in [("1", 1), ("1b", 1), ("1k", 1000), ("1KB", 1024), ("2Mb", 2 << 20), ("1g", 1_000_000_000)] {
        assert_eq!(kinds::parse_memory(text.as_bytes()), Some(bytes), "{text}");
    }
    for text in ["", "k", "-1", "1.5k", "1kib", "9999999999999999999", "9223372036854775807k"] {
        assert_eq!(kinds::parse_memory(text.as_bytes()), None, "{text}");
    }
}

/// An engine whose settings store collects the changes.
fn recording_engine() -> (Engine, std::rc::Rc<std::cell::RefCell<Vec<SettingChange>>>) {
    let (mut engine, recorded) = (engine(), std::rc::Rc::new(std::cell::RefCell::new(Vec::new())));
    let sink = recorded.clone();
    engine.config.set_settings_store(Box::new(move |changes| {
        sink.borrow_mut().extend_from_slice(changes);
        Ok(())
    }));
    (engine, recorded)
}

#[test]
fn the_settings_store_gets_canonical_values_and_no_secrets() {
    let (mut engine, recorded) = recording_engine();
    let id = engine.open(true);
    let set = "CONFIG SET LUA-TIME-LIMIT 7 requirepass hunter2 masterauth hunter2 tls-key-file-pass hunter2";
    assert_eq!(ask(&mut engine, id, set), "+OK\r\n");
    let changes = recorded.take();
    let fields = |at: usize| (changes[at].kind, &*changes[at].name, &*changes[at].value, &*changes[at].previous);
    assert_eq!(fields(0), (SettingKind::Parameter, "busy-reply-threshold", "7", "5000"));
    let rules = format!("on sanitize-payload #{} ~* &* +@all", crate::engine::Acl::password_hash(b"hunter2"));
    assert_eq!(fields(1), (SettingKind::User, "default", &*rules, ""));
    assert_eq!(fields(2), (SettingKind::Credential, "masterauth", "", ""));
    assert_eq!(fields(3), (SettingKind::Credential, "tls-key-file-pass", "", ""));
}

#[test]
fn a_command_whose_change_cannot_be_stored_has_no_effect() {
    let mut engine = engine();
    let id = engine.open(true);
    ask(&mut engine, id, "ACL SETUSER ann on");
    ask(&mut engine, id, "ACL SETUSER default >one >two");
    let state = |engine: &mut Engine| (ask(engine, id, "ACL LIST"), ask(engine, id, "CONFIG GET hz requirepass"));
    let before = state(&mut engine);
    engine.config.set_settings_store(Box::new(|_| Err("full".into())));
    for command in ["CONFIG SET hz 20 requirepass three", "ACL SETUSER ann off", "ACL DELUSER ann"] {
        assert_eq!(ask(&mut engine, id, command), "-ERR the change could not be stored: full\r\n");
        assert_eq!(state(&mut engine), before);
    }
}

#[test]
fn a_stored_user_is_recreated_exactly() {
    let (mut original, recorded) = recording_engine();
    let id = original.open(true);
    let setuser =
        br#"ACL SETUSER "a'\xff" on >x %RW~* %R~b "~\"" &c "+select|1 +@all" "(~d) \"~'\" +get)" (&* +@all -set)"#;
    original.receive(id, &[&setuser[..], b"\r\n"].concat());
    assert_eq!(original.sessions.output(id), b"+OK\r\n");
    let change = recorded.take().remove(0);
    let line = format!("user {} {}", change.name, change.value);
    let args = read_directives(line.as_bytes()).unwrap().remove(0).args;
    let mut restored = engine();
    restored.configure("acl-pubsub-default", &[b"allchannels"]).unwrap();
    restored.configure("user", &args.iter().map(Vec::as_slice).collect::<Vec<_>>()).unwrap();
    assert_eq!(restored.acl.user_lines().collect::<Vec<_>>(), original.acl.user_lines().collect::<Vec<_>>());
}
