//! Tests of MONITOR.

use super::push_quoted;
use crate::engine::tests::{ask, engine, text};

#[test]
fn a_line_is_printable_whatever_the_argument() {
    let mut line = String::new();
    push_quoted(&mut line, &(0..=255).collect::<Vec<u8>>());
    assert!(line.bytes().all(|byte| (b' '..=b'~').contains(&byte)));
    assert!(line.starts_with("\"\\x00") && line.contains("\\a\\b\\t\\n") && line.ends_with("\\xfe\\xff\""));
}

#[test]
fn a_disconnected_monitor_is_removed() {
    let mut engine = engine();
    let (a, b) = (engine.open(false), engine.open(false));
    assert_eq!(ask(&mut engine, a, "MONITOR"), "+OK\r\n");
    assert!(ask(&mut engine, a, "CLIENT INFO").contains(" flags=O "));
    ask(&mut engine, b, "PING");
    assert!(text(&mut engine, a).ends_with("+1.000000 [0 ?:0] \"PING\"\r\n"));
    engine.close(a);
    assert!(engine.monitors.is_empty());
    ask(&mut engine, b, "PING");
}

#[test]
fn a_script_call_that_fails_before_it_starts_is_shown_once() {
    let mut engine = engine();
    let (monitor, client) = (engine.open(false), engine.open(false));
    ask(&mut engine, monitor, "MONITOR");
    for line in ["EVAL syntax( 0", "EVAL return 9", "EVAL return x", "EVALSHA abc 0", "FCALL missing 0"] {
        assert!(ask(&mut engine, client, line).starts_with('-'), "{line}");
        assert_eq!(text(&mut engine, monitor).lines().count(), 1, "{line}");
    }
}
