//! Garbage collection and resource limits of scripts.

use crate::engine::tests::{ask, engine};

/// Runs `count` commands and checks that each succeeds and leaves the Lua heap small.
fn assert_constant_memory(count: usize, command: impl Fn(usize) -> String) {
    let mut engine = engine();
    let id = engine.open(true);
    for index in 0..count {
        let reply = ask(&mut engine, id, &command(index));
        assert!(!reply.starts_with('-'), "{reply}");
        assert!(engine.scripts.script_figures().0 < 600 << 10, "after {index} commands");
    }
}

#[test]
fn repeated_scripts_run_in_constant_memory() {
    assert_constant_memory(10_000, |index| format!("EVAL \"return redis.call('GET',KEYS[1])\" 1 key:{index}"));
}

#[test]
fn distinct_scripts_run_in_constant_memory() {
    assert_constant_memory(5000, |index| format!("EVAL \"return {index}\" 0"));
}

#[test]
fn replaced_libraries_are_freed() {
    assert_constant_memory(5000, |index| {
        format!("FUNCTION LOAD REPLACE \"#!lua name=a\\nredis.register_function('f', function() return {index} end)\"")
    });
}

#[test]
fn a_loop_of_calls_runs_in_constant_memory() {
    for call in ["redis.call('ECHO', i)", "pcall(error, i)", "pcall(loadstring, 'return 1')", "newproxy()"] {
        assert_constant_memory(1, |_| format!("EVAL \"for i = 1, 2e4 do {call} end assert(gcinfo() < 500)\" 0"));
    }
}

#[test]
fn a_script_that_reaches_a_limit_fails_alone_and_returns_its_memory() {
    let mut engine = engine();
    let id = engine.open(true);
    for (script, message) in [
        ("local t={} for i=1,1e9 do t[i]={i} end", "memory limit"),
        ("local t={} t[1]=t t[2]=t return t", "stack limit"),
        ("local t={1} for i=1,40 do t={t,t} end return t", "size limit"),
        ("error({('x'):rep(3e7)})", "unknown error"),
    ] {
        let reply = ask(&mut engine, id, &format!("EVAL \"{script}\" 0"));
        assert!(reply.starts_with("-ERR") && reply.contains(message), "{reply}");
        assert!(engine.scripts.script_figures().0 < 200 << 10, "{script}");
        assert_eq!(ask(&mut engine, id, "EVAL \"return 1\" 0"), ":1\r\n");
    }
}

#[test]
fn a_library_that_cannot_be_reloaded_is_reported_and_not_dropped() {
    let mut engine = engine();
    let id = engine.open(true);
    let library = |name: &str| {
        format!("#!lua name={name}\nlocal s=('x'):rep(2e7) redis.register_function('{name}', function() return #s end)")
    };
    engine.keyspace.libraries = ["a", "b"].iter().map(|name| library(name).as_bytes().into()).collect();
    assert!(ask(&mut engine, id, "FCALL b 0").contains("not enough memory"));
    assert_eq!(ask(&mut engine, id, "FUNCTION DELETE a"), "+OK\r\n");
    assert_eq!(ask(&mut engine, id, "FCALL b 0"), ":20000000\r\n");
}

#[test]
fn reused_slots_and_arrays_never_show_earlier_values() {
    let mut engine = engine();
    let id = engine.open(true);
    // Each round has more strings than are stored inline, of every short length, and keeps some across a collection.
    let script = "local kept = {} \
        local function text(i) return (ARGV[1] .. i .. ('x'):rep(50)):sub(1, i % 45) end \
        for i = 1, 3000 do local s, t = text(i), {i, i, i} if i % 3 == 0 then kept[i] = s end end \
        collectgarbage() \
        for i = 1, 3000 do assert(next({nil, nil, nil}) == nil) assert(i % 3 > 0 or kept[i] == text(i)) end \
        return #KEYS .. #ARGV .. ARGV[1]";
    for round in 0..4 {
        assert_eq!(ask(&mut engine, id, &format!("EVAL \"{script}\" 0 {round}")), format!("$3\r\n01{round}\r\n"));
    }
}

#[test]
fn short_strings_count_toward_the_heap_wherever_they_are_stored() {
    let mut engine = engine();
    let id = engine.open(true);
    let script = "local t = {} for i = 1, 4000 do t[i] = false end \
        local function used() collectgarbage() return collectgarbage('count') * 1024 end \
        local before = used() for i = 1, 4000 do t[i] = ('%030d'):format(i) end return (used() - before) / 4000 + 0.5";
    // 30 bytes and the overhead of an object.
    assert_eq!(ask(&mut engine, id, &format!("EVAL \"{script}\" 0")), ":70\r\n");
}
