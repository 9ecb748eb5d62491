//! Runs every data command with large and with many arguments, under the audit of `src/memory/audit.rs`. It runs in
//! WebAssembly, because the estimates depend on that target's pointers and allocator.
#![cfg(target_arch = "wasm32")]

use cachelet::commands::FAMILIES;
use cachelet::engine::{Engine, SessionId, Setup};
use cachelet::memory::{RESERVE, Usage, audit, promise};
use cachelet::persist::{Mode, Store};
use cachelet::resp::{Args, Span, split_inline};
use std::cell::Cell;
use std::collections::BTreeSet;

/// The length of a large word. The reserve cannot hide a copy of it.
const LARGE: usize = 2 * RESERVE;
/// The number of repetitions in a wide command. Lists that double have just done so.
const WIDE: usize = 33_000;
const NOW: i64 = 1_700_000_000_000_000;
const STORE: Store = Store {
    object: 1 << 30,
    operations: 100,
    bytes: 1 << 30,
    appends: true,
    logs: true,
    eventual: false,
    synchronous: true,
    holds_output: false,
    in_browser: false,
};

thread_local! {
    static EXCESS: Cell<usize> = const { Cell::new(0) };
}

#[link(wasm_import_module = "test")]
unsafe extern "C" {
    fn fail(message: *const u8, length: usize);
}

/// Passes panic messages to `run.mjs`.
#[unsafe(no_mangle)]
unsafe extern "C" fn report_panics() {
    std::panic::set_hook(Box::new(|panic| {
        let message = panic.to_string();
        // SAFETY: the host only reads these bytes.
        unsafe { fail(message.as_ptr(), message.len()) }
    }));
}

/// A heap that cannot grow, so that every command is checked, and has enough free memory to admit all of them.
fn usage() -> Usage {
    Usage { heap: 1 << 30, total: 1 << 30, limit: 1 << 30, ..Usage::default() }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Readers {
    None,
    Log,
    Events,
}

struct Host {
    engine: Engine,
    session: SessionId,
}

impl Host {
    fn open(readers: Readers) -> Host {
        audit::report_with(|_, bytes| EXCESS.set(bytes));
        let mut engine = Engine::new(cachelet::catalog::table(), Setup { seed: 1, now_us: NOW, databases: 2 });
        engine.memory.set_source(&mut engine.keyspace, &mut engine.persist, Some(usage));
        if readers == Readers::Log {
            engine.expect_store();
            engine.configure("appendonly", &[b"yes"]).unwrap();
            let mut recovery = engine.begin_recovery(STORE, Vec::new(), Mode::Refuse);
            recovery.feed_all(&mut engine, &mut |_, _| None).unwrap();
            engine.end_recovery(recovery, NOW);
            while engine.next_write(0).is_some() {
                engine.wrote(Ok(()));
            }
        }
        let mut host = Host { session: engine.open(true), engine };
        if readers == Readers::Events {
            host.engine.configure("notify-keyspace-events", &[b"KEASnm"]).unwrap();
            host.call(&Request::parse("PSUBSCRIBE __none*", b""));
            host.session = host.engine.open(true);
        }
        assert_eq!(host.engine.keyspace.changes.record_effects, readers == Readers::Log);
        assert_eq!(host.engine.keyspace.changes.records_fields(), readers == Readers::Events);
        host
    }

    fn call(&mut self, request: &Request) -> Vec<u8> {
        let mut out = Vec::new();
        self.engine.call(self.session, Args::new(&request.bytes, &request.spans), &mut out);
        out
    }
}

#[derive(Default)]
struct Request {
    bytes: Vec<u8>,
    spans: Vec<Span>,
}

impl Request {
    /// Expands a command in the notation of `cases.txt`. Every word that equals `enlarged` becomes large.
    fn parse(line: &str, enlarged: &[u8]) -> Request {
        let mut request = Request::default();
        for (index, part) in line.split(['«', '»']).enumerate() {
            let words = words(part);
            for number in 1..=if index % 2 == 1 { WIDE } else { 1 } {
                for word in &words {
                    let start = request.bytes.len();
                    for &byte in word.iter().chain((word == enlarged).then_some(&b'^')) {
                        match byte {
                            b'#' => request.bytes.extend_from_slice(number.to_string().as_bytes()),
                            b'%' => request.bytes.extend_from_slice(WIDE.to_string().as_bytes()),
                            b'&' => request.bytes.extend_from_slice(&[b'x'; 1030]),
                            b'^' => request.bytes.extend_from_slice(&b"x".repeat(LARGE)),
                            _ => request.bytes.push(byte),
                        }
                    }
                    request.end_word(start);
                }
            }
        }
        request
    }

    fn end_word(&mut self, start: usize) {
        self.spans.push(Span { start: start as u32, len: (self.bytes.len() - start) as u32 });
    }
}

fn words(line: &str) -> Vec<Vec<u8>> {
    let mut request = Request::default();
    assert!(split_inline(line.as_bytes(), &mut request.bytes, &mut request.spans), "{line}");
    Args::new(&request.bytes, &request.spans).iter_from(0).map(<[u8]>::to_vec).collect()
}

/// Runs a line of commands with each kind of reader, and lists the failures. Errors count unless a word is enlarged.
fn run(line: &str, enlarged: &[u8], failures: &mut Vec<String>) {
    let mut hosts = [Readers::None, Readers::Log, Readers::Events].map(|readers| (readers, Host::open(readers)));
    let mut reply = Vec::new();
    for command in line.split(" ; ") {
        let mut request = Request::parse(command.trim_end_matches(" REPLY"), enlarged);
        if command.ends_with(" REPLY") {
            let start = request.bytes.len();
            let header = reply.iter().position(|&byte| byte == b'\n').unwrap();
            request.bytes.extend_from_slice(&reply[header + 1..reply.len() - 2]);
            request.end_word(start);
        }
        for (readers, host) in &mut hosts {
            reply = host.call(&request);
            let excess = EXCESS.take();
            if excess > 0 || reply.starts_with(if enlarged.is_empty() { b"-" } else { b"-OOM" }) {
                let reply = reply[..reply.len().min(40)].escape_ascii();
                failures.push(format!(
                    "{command} ({readers:?}, large '{}'): {excess} bytes over, {reply}",
                    enlarged.escape_ascii()
                ));
            }
        }
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn test_every_argument_of_every_data_command_can_be_large() {
    let examples: Vec<_> =
        include_str!("../../../js/reference/examples.txt").lines().filter_map(|line| line.split_once(": ")).collect();
    let mut failures = Vec::new();
    for declared in FAMILIES.iter().copied().flatten().filter(|declared| declared.run.is_some()) {
        let (_, line) = examples.iter().find(|(name, _)| *name == declared.spec.name).expect(declared.spec.name);
        let arguments: BTreeSet<_> = line.split(" ; ").flat_map(|command| words(command).split_off(1)).collect();
        arguments.iter().for_each(|word| run(line, word, &mut failures));
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}

#[unsafe(no_mangle)]
unsafe extern "C" fn test_wide_commands_and_large_values_stay_within_their_reservations() {
    let mut failures = Vec::new();
    for case in include_str!("cases.txt").split("\n\n").skip(1) {
        run(&case.trim().replace('\n', " ; "), b"", &mut failures);
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}

#[unsafe(no_mangle)]
unsafe extern "C" fn test_an_estimate_that_is_too_small_is_reported() {
    audit::report_with(|_, bytes| EXCESS.set(bytes));
    for estimate in [LARGE, 0] {
        promise(estimate);
        audit::begin(|| Some(usage()));
        std::hint::black_box(vec![0u8; LARGE]);
        audit::end("test");
        assert_eq!(EXCESS.take() > 0, estimate < LARGE);
    }
}
