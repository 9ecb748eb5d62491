//! Garbage collection and resource limits of scripts.

use crate::engine::tests::{ask, engine};

/// Runs `count` commands and checks that each succeeds and leaves the Lua heap small.
fn assert_constant_memory(count: usize, command: impl Fn(usize) -> String) {
    let mut engine = engine();
    let id = engine.open(true);
    for index in 0..count {
        let reply = ask(&mut engine, id, &command(index));
        assert!(!reply.starts_with('-'), "{reply}");
        assert!(engine.script_figures().0 < 600 << 10, "after {index} commands");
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
