//! Tests of long-running scripts, the script cache, functions and logging from Lua.

use crate::engine::tests::{ask, engine, text};
use crate::engine::{Engine, SessionId};

/// Starts a script that runs for several time slices: it writes, runs `middle`, and writes again.
fn begin_long(engine: &mut Engine, id: SessionId, middle: &str) {
    let script = format!("redis.call('set','a',1) {middle} redis.call('set','b',redis.call('time')[1]) return 'done'");
    assert_eq!(ask(engine, id, &format!("EVAL \"{script}\" 0")), "");
}

const COUNTS: &str = "for i = 1, 9000000 do end";

fn finish(engine: &mut Engine) -> usize {
    let mut ticks = 0;
    while engine.scripts.is_running() {
        engine.tick();
        ticks += 1;
        assert!(ticks < 100, "it ends");
    }
    ticks
}

#[test]
fn a_long_script_is_atomic_and_sees_a_frozen_clock() {
    let mut engine = engine();
    engine.record_effects(true);
    let (a, b) = (engine.open(false), engine.open(false));
    engine.set_clock(7_000_000);
    begin_long(&mut engine, a, COUNTS);
    assert_eq!(ask(&mut engine, b, "GET b\r\nSET c 1"), "");
    assert!(engine.effects.take().is_empty());
    engine.set_clock(9_000_000);
    assert!(finish(&mut engine) > 1);
    assert_eq!(text(&mut engine, a), "$4\r\ndone\r\n");
    assert_eq!(text(&mut engine, b), "$1\r\n7\r\n+OK\r\n");
    let sizes: Vec<usize> = engine.effects.take().iter().map(|unit| unit.effects.len()).collect();
    assert_eq!(sizes, [2, 1]);
}

#[test]
fn past_the_busy_threshold_clients_get_busy_and_can_kill_a_script_without_writes() {
    let mut engine = engine();
    let (a, b, c) = (engine.open(false), engine.open(false), engine.open(false));
    assert_eq!(ask(&mut engine, a, "EVAL \"while true do pcall(redis.call, 'get', 'x') end\" 0"), "");
    assert_eq!(ask(&mut engine, b, "GET x"), "");
    assert_eq!(ask(&mut engine, b, "PING"), "");
    engine.set_clock(7_000_000);
    engine.tick();
    assert_eq!(text(&mut engine, b).matches("-BUSY ").count(), 2);
    assert!(ask(&mut engine, c, "SHUTDOWN").starts_with("-BUSY "));
    assert_eq!(ask(&mut engine, c, "SCRIPT KILL"), "+OK\r\n");
    finish(&mut engine);
    assert!(text(&mut engine, a).starts_with("-ERR Script killed by user with SCRIPT KILL... script: "));
    assert_eq!(ask(&mut engine, b, "PING"), "+PONG\r\n");
    assert!(ask(&mut engine, b, "SCRIPT KILL").starts_with("-NOTBUSY "));
}

#[test]
fn a_script_that_has_written_is_unkillable_and_outlives_its_client() {
    let mut engine = engine();
    let (a, b) = (engine.open(false), engine.open(false));
    begin_long(&mut engine, a, COUNTS);
    assert!(ask(&mut engine, b, "SCRIPT KILL").starts_with("-UNKILLABLE "));
    engine.close(a);
    let sessions = engine.sessions.iter().count();
    finish(&mut engine);
    assert_eq!(engine.sessions.iter().count(), sessions - 1);
    assert_eq!(ask(&mut engine, b, "EXISTS a b"), ":2\r\n");
}

#[test]
fn an_endless_script_in_a_transaction_ends_with_an_error_that_it_cannot_catch() {
    let mut engine = engine();
    engine.scripts.set_step_limit(3_000_000);
    let a = engine.open(true);
    let reply = ask(
        &mut engine,
        a,
        "EVAL \"redis.call('set','a',1) while true do pcall(function() while true do end end) end\" 0",
    );
    assert!(reply.starts_with("-ERR the script exceeded its step limit"), "{reply}");
    assert_eq!(ask(&mut engine, a, "GET a"), "$1\r\n1\r\n");
}

#[test]
fn eval_scripts_are_evicted_after_500_others_but_loaded_scripts_are_not() {
    let mut engine = engine();
    let a = engine.open(false);
    let mut shas = Vec::new();
    for (number, command) in [(0, "SCRIPT LOAD"), (1, "EVAL"), (2, "EVAL")] {
        let source = format!("return {number}");
        shas.push(String::from_utf8(crate::bytes::sha1_hex(source.as_bytes()).to_vec()).unwrap());
        ask(&mut engine, a, &format!("{command} \"{source}\" {}", if number > 0 { "0" } else { "" }));
    }
    for number in 3..502 {
        ask(&mut engine, a, &format!("EVAL \"return {number}\" 0"));
        ask(&mut engine, a, &format!("EVALSHA {} 0", shas[2]));
    }
    let [loaded, old, used] = &shas[..] else { panic!("three") };
    assert_eq!(ask(&mut engine, a, &format!("SCRIPT EXISTS {loaded} {old} {used}")), "*3\r\n:1\r\n:0\r\n:1\r\n");
}

#[test]
fn a_long_function_shows_in_function_stats_and_needs_function_kill() {
    let mut engine = engine();
    let (a, b) = (engine.open(false), engine.open(false));
    let program = "redis.register_function('f', function() while true do end end)";
    ask(&mut engine, a, &format!("FUNCTION LOAD \"#!lua name=lib\\n{program}\""));
    assert_eq!(ask(&mut engine, a, "FCALL f 1 k"), "");
    engine.set_clock(7_000_000);
    engine.tick();
    let stats = ask(&mut engine, b, "FUNCTION STATS");
    assert!(stats.contains("$4\r\nname\r\n$1\r\nf\r\n$7\r\ncommand\r\n*4\r\n$5\r\nFCALL\r\n"), "{stats}");
    assert!(ask(&mut engine, b, "SCRIPT KILL").contains("You can only call FUNCTION KILL or"));
    assert_eq!(ask(&mut engine, b, "FUNCTION KILL"), "+OK\r\n");
    finish(&mut engine);
    assert!(text(&mut engine, a).ends_with("script: f, on @user_function:2.\r\n"));
}

#[test]
fn a_reload_keeps_data_and_libraries_but_resets_lua_state() {
    let mut engine = engine();
    let a = engine.open(true);
    let program = "local n = 0 redis.register_function('f', function() n = n + 1 return n end)";
    ask(&mut engine, a, &format!("FUNCTION LOAD \"#!lua name=lib\\n{program}\"\r\nRPUSH l a b\r\nFCALL f 0"));
    assert_eq!(ask(&mut engine, a, "FCALL f 0"), ":2\r\n");
    engine.configure("enable-debug-command", &[b"yes"]).unwrap();
    assert_eq!(ask(&mut engine, a, "DEBUG RELOAD"), "+OK\r\n");
    assert_eq!(ask(&mut engine, a, "FCALL f 0"), ":1\r\n");
    assert_eq!(ask(&mut engine, a, "LLEN l"), ":2\r\n");
}

#[test]
fn upstash_shebang_options_are_accepted_only_over_rest() {
    let mut engine = engine();
    let (rest, other) = (engine.open(true), engine.open(false));
    engine.sessions.allow_key_locking(rest);
    let script = "EVAL \"#!lua flags=allow-key-locking\\nreturn 1\" 0";
    let refused = "-ERR Unexpected flag in script shebang: allow-key-locking\r\n";
    assert_eq!(ask(&mut engine, other, script), refused);
    assert_eq!(ask(&mut engine, rest, script), ":1\r\n");
    assert_eq!(ask(&mut engine, other, script), refused);
    let named = "EVAL \"#!lua script_name=limit flags=allow-key-locking\\nreturn 1\" 0";
    assert_eq!(ask(&mut engine, rest, named), ":1\r\n");
    assert_eq!(ask(&mut engine, other, named), "-ERR Unknown lua shebang option: script_name=limit\r\n");
}

#[test]
fn writes_under_repl_none_change_only_memory() {
    let mut engine = engine();
    engine.record_effects(true);
    let a = engine.open(false);
    let script =
        "redis.set_repl(redis.REPL_NONE) redis.call('set','a',1) redis.set_repl(redis.REPL_ALL) redis.call('incr','a')";
    ask(&mut engine, a, &format!("EVAL \"{script}\" 0"));
    ask(&mut engine, a, "EVAL \"redis.call('incr','b')\" 0");
    let units = engine.effects.take();
    let names: Vec<&[u8]> =
        units.iter().flat_map(|unit| &unit.effects).map(|effect| &*effect.argv[effect.argv.len() - 1]).collect();
    assert_eq!(names, [b"a", b"b"]);
    assert_eq!(ask(&mut engine, a, "GET a"), "$1\r\n2\r\n");
}

thread_local! {
    static LINES: std::cell::RefCell<Vec<String>> = const { std::cell::RefCell::new(Vec::new()) };
}

struct Recorder;

impl crate::engine::Host for Recorder {
    fn log(&self, level: u8, text: &[u8]) {
        LINES.with_borrow_mut(|lines| lines.push(format!("{level} {}", String::from_utf8_lossy(text))));
    }
}

#[test]
fn logging_from_scripts_and_libraries_respects_loglevel() {
    let mut engine = engine();
    engine.config.set_host(Box::new(Recorder));
    let a = engine.open(false);
    ask(&mut engine, a, "EVAL \"redis.log(redis.LOG_VERBOSE, 'a') redis.log(redis.LOG_WARNING, 'b', 5, {}, 'c')\" 0");
    ask(&mut engine, a, "CONFIG SET loglevel debug");
    ask(&mut engine, a, "FUNCTION LOAD \"#!lua name=lib\\nredis.log(redis.LOG_DEBUG, 'd')\"");
    assert_eq!(LINES.take(), ["3 b 5 c", "0 d"]);
}

#[test]
fn a_script_cannot_add_lines_to_the_log_or_to_info() {
    let mut engine = engine();
    engine.config.set_host(Box::new(Recorder));
    let a = engine.open(false);
    ask(&mut engine, a, r#"EVAL "redis.log(redis.LOG_WARNING, ARGV[1])" 0 "a\r\nb\x1b[2J""#);
    assert_eq!(LINES.take(), ["3 a  b [2J"]);
    ask(&mut engine, a, r#"EVAL "return {err = ARGV[1]}" 0 "A:#\r\nrole:slave""#);
    assert!(ask(&mut engine, a, "INFO errorstats").ends_with("# Errorstats\r\nerrorstat_A__:count=1\r\n\r\n"));
}
