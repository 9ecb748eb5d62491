//! The fuzz targets, as plain functions. libFuzzer calls them from `targets/`. `cargo test` runs them on the seeds, on
//! saved findings and on random mutations (tests/hostile.rs).

pub mod allocations;
pub mod commands;
pub mod files;
pub mod groups;
pub mod hyperloglogs;
pub mod json;
#[path = "../../../src/engine/tests/simulation/network.rs"]
#[allow(dead_code)]
mod network;
pub mod patterns;
pub mod payloads;
pub mod requests;
pub mod scripts;

// The network imports these from its parent.
use cachelet::bytes::Rng;
use cachelet::engine::{Engine, SessionId};

/// Asserts that a new client is still served normally.
fn serves_the_next(engine: &mut Engine) {
    let fresh = engine.open(false);
    engine.receive(fresh, b"PING\r\n");
    let output = engine.sessions.output(fresh);
    assert!(output == b"+PONG\r\n" || output.starts_with(b"-NOAUTH"), "{}", output.escape_ascii());
    engine.close(fresh);
}

/// One target.
pub struct Target {
    /// The name of its binary.
    pub name: &'static str,
    /// Takes any bytes, and panics only for a bug.
    pub run: fn(&[u8]),
    /// Initial inputs that reach deep into the code.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

/// All targets.
pub const TARGETS: &[Target] = &[
    Target { name: "requests", run: requests::run, seeds: requests::seeds },
    Target { name: "commands", run: commands::run, seeds: commands::seeds },
    Target { name: "groups", run: groups::run, seeds: groups::seeds },
    Target { name: "payloads", run: payloads::any, seeds: payloads::body_seeds },
    Target { name: "files", run: files::run, seeds: files::seeds },
    Target { name: "packed", run: payloads::packed, seeds: payloads::packed_seeds },
    Target { name: "streams", run: payloads::stream, seeds: payloads::stream_seeds },
    Target { name: "patterns", run: patterns::run, seeds: patterns::seeds },
    Target { name: "hyperloglogs", run: hyperloglogs::run, seeds: hyperloglogs::seeds },
    Target { name: "json", run: json::run, seeds: json::seeds },
    Target { name: "scripts", run: scripts::sources, seeds: scripts::source_seeds },
    Target { name: "script_patterns", run: scripts::patterns, seeds: scripts::pattern_seeds },
];
