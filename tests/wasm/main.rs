//! Tests the wasm boundary in Node and in headless Chromium, through wasm-bindgen-test.
#![cfg(target_arch = "wasm32")]

use cachelet::wasm::{
    Door, door_call, door_close, door_is_to_close, door_next, door_open, door_output, door_output_at, door_read,
    door_receive, door_reply, door_request, door_run, door_sent, door_spans, door_tick, door_words,
};
use wasm_bindgen_test::wasm_bindgen_test;

const NOW: f64 = 1_700_000_000_000.0;

fn open(databases: usize) -> Door {
    Door::new(1, 2, NOW, databases as f64, 0.0, false)
}

/// Writes arguments into the shared buffers, as the JavaScript host does.
fn put(door: *mut u8, words: &[&str]) {
    let bytes = words.concat();
    // SAFETY: `door` comes from a live `Door`, and the buffers have the requested capacity.
    unsafe {
        let request = door_request(door, bytes.len());
        std::ptr::copy_nonoverlapping(bytes.as_ptr(), request, bytes.len());
        let spans = door_spans(door, words.len());
        let mut start = request as u32 - mail(door, 2);
        for (at, word) in words.iter().enumerate() {
            (*spans.add(at)).start = start;
            (*spans.add(at)).len = word.len() as u32;
            start += word.len() as u32;
        }
    }
}

/// Runs one command through the shared buffers, and returns the raw reply.
fn call(door: *mut u8, session: u32, words: &[&str], now: f64) -> String {
    put(door, words);
    // SAFETY: `door` comes from a live `Door`.
    unsafe {
        let length = door_call(door, session, words.len(), now);
        String::from_utf8_lossy(std::slice::from_raw_parts(door_reply(door), length)).into_owned()
    }
}

#[wasm_bindgen_test]
fn a_command_returns_its_reply() {
    let mut owner = open(16);
    let door = owner.address() as *mut u8;
    // SAFETY: `door` comes from a live `Door`, here and below.
    let session = unsafe { door_open(door, true, NOW) };
    assert_eq!(call(door, session, &["SET", "a", "hello"], NOW), "+OK\r\n");
    assert_eq!(call(door, session, &["get", "a"], NOW), "$5\r\nhello\r\n");
    assert_eq!(call(door, session, &["GET", "none"], NOW), "_\r\n");
    assert_eq!(call(door, session, &["INCR", "a"], NOW), "-ERR value is not an integer or out of range\r\n");
}

#[wasm_bindgen_test]
fn resp_output_is_buffered_until_the_host_takes_it() {
    let mut owner = open(16);
    let door = owner.address() as *mut u8;
    let input = b"*1\r\n$4\r\nPING\r\nQUIT\r\n";
    unsafe {
        let session = door_open(door, false, NOW);
        let request = door_request(door, input.len());
        std::ptr::copy_nonoverlapping(input.as_ptr(), request, input.len());
        door_receive(door, session, input.len(), NOW);
        assert_eq!(door_next(door), session as i32);
        let length = door_output(door, session);
        let output = std::slice::from_raw_parts(door_output_at(door, session), length).to_vec();
        assert_eq!(output, b"+PONG\r\n+OK\r\n");
        assert!(!door_is_to_close(door, session), "not before its output is taken");
        door_sent(door, session, length);
        assert!(door_is_to_close(door, session));
        door_close(door, session);
    }
}

#[wasm_bindgen_test]
fn time_advances_only_when_the_host_passes_it_in() {
    let mut owner = open(16);
    let door = owner.address() as *mut u8;
    let session = unsafe { door_open(door, true, NOW) };
    call(door, session, &["SET", "a", "1"], NOW);
    assert_eq!(call(door, session, &["PEXPIRE", "a", "50"], NOW), ":1\r\n");
    assert_eq!(call(door, session, &["PTTL", "a"], NOW + 20.0), ":30\r\n");
    let wanted = unsafe { door_tick(door, NOW + 20.0) };
    assert!(wanted > NOW + 20.0, "{wanted}");
    assert_eq!(call(door, session, &["EXISTS", "a"], NOW + 50.0), ":0\r\n");
}

#[wasm_bindgen_test]
fn large_arguments_are_accepted_and_metrics_are_correct() {
    let mut owner = open(16);
    let door = owner.address() as *mut u8;
    let session = unsafe { door_open(door, true, NOW) };
    let big = "x".repeat(3 << 20);
    assert_eq!(call(door, session, &["SET", "big", &big], NOW), "+OK\r\n");
    assert_eq!(call(door, session, &["STRLEN", "big"], NOW), format!(":{}\r\n", big.len()));
    assert_eq!(js_sys::Reflect::get(&owner.figures(), &"keys".into()).unwrap(), 1);
}

/// Reads one of the words that the engine and the host share. See src/wasm/fast_path.rs.
fn mail(door: *mut u8, word: usize) -> u32 {
    // SAFETY: `door` comes from a live `Door`.
    unsafe { *door_words(door).cast::<u32>().add(word) }
}

#[wasm_bindgen_test]
fn the_fast_path_takes_a_command_index_and_returns_simple_replies_as_codes() {
    let mut owner = open(16);
    let door = owner.address() as *mut u8;
    let session = unsafe { door_open(door, true, NOW) };
    let run = |name: &str, args: &[&str]| {
        put(door, &[&[""], args].concat());
        unsafe { door_run(door, session, owner.find(name) as usize, args.len() + 1, NOW) }
    };
    assert_eq!(run("set", &["a", "hello"]), -1);
    assert_eq!(run("get", &["b"]), -2);
    assert_eq!(run("incrby", &["n", "-7"]), -3);
    assert_eq!(mail(door, 5) as i32, -7);
    assert_eq!(run("get", &["a"]), -4);
    assert_eq!(unsafe { std::slice::from_raw_parts(mail(door, 3) as *const u8, mail(door, 4) as usize) }, b"hello");
    assert_eq!(run("incrby", &["n", "9000000000"]), 13, "a number beyond 32 bits comes as it is written");
    assert_eq!(run("get", &[]), "-ERR wrong number of arguments for 'get' command\r\n".len() as i32);
    assert_eq!(run("set", &["a", "1", "NX"]), -2);
    assert_eq!(owner.find("ping"), -1, "it is not about data");
    assert_eq!(owner.find("object|encoding"), -1);
    assert_eq!(owner.find("none"), -1);
}

#[wasm_bindgen_test]
fn a_cacheable_read_returns_the_version_that_invalidates_it() {
    let mut owner = open(16);
    let door = owner.address() as *mut u8;
    let session = unsafe { door_open(door, true, NOW) };
    let get = owner.find("get") as usize;
    let read = |key: &str, now: f64| {
        put(door, &["", key]);
        unsafe { door_read(door, session, get, 2, now) };
        mail(door, 6) as *const u32
    };
    assert!(read("a", NOW).is_null(), "there is nothing");
    call(door, session, &["SET", "a", "1"], NOW);
    let version = read("a", NOW);
    assert!(!version.is_null());
    let before = unsafe { *version };
    call(door, session, &["APPEND", "a", "1"], NOW);
    assert_ne!(unsafe { *version }, before);
    call(door, session, &["PEXPIRE", "a", "1500"], NOW);
    assert!(!read("a", NOW).is_null(), "it lives on in the next second");
    assert!(read("a", NOW + 1000.0).is_null(), "it dies in this second");
    call(door, session, &["SELECT", "3"], NOW);
    call(door, session, &["SET", "a", "1"], NOW);
    assert!(!read("a", NOW).is_null() && mail(door, 7) == 3);
    call(door, session, &["MULTI"], NOW);
    assert!(read("a", NOW).is_null(), "it is queued");
    call(door, session, &["EXEC"], NOW);
    assert!(!read("a", NOW).is_null());
    call(door, session, &["CONFIG", "SET", "maxmemory-policy", "allkeys-lfu"], NOW);
    assert!(read("a", NOW).is_null(), "each read counts");
}

#[wasm_bindgen_test]
fn the_platform_provides_randomness_for_secrets_and_a_clock_for_the_slow_log() {
    let mut owner = open(16);
    let door = owner.address() as *mut u8;
    let session = unsafe { door_open(door, true, NOW) };
    let (one, other) = (call(door, session, &["ACL", "GENPASS"], NOW), call(door, session, &["ACL", "GENPASS"], NOW));
    assert!(one.starts_with("$64\r\n") && one != other, "{one}");
    call(door, session, &["CONFIG", "SET", "slowlog-log-slower-than", "0"], NOW);
    call(door, session, &["SET", "a", "1"], NOW);
    assert_ne!(call(door, session, &["SLOWLOG", "LEN"], NOW), ":0\r\n");
}

/// Returns a numeric field of INFO memory.
fn memory(door: *mut u8, session: u32, name: &str) -> usize {
    let text = call(door, session, &["INFO", "memory"], NOW);
    let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    line.and_then(|figure| figure.parse().ok()).unwrap_or_else(|| panic!("{name} in {text}"))
}

#[wasm_bindgen_test]
fn used_memory_tracks_allocations_exactly() {
    let mut owner = open(16);
    let door = owner.address() as *mut u8;
    let session = unsafe { door_open(door, true, NOW) };
    let value = "x".repeat(100_000);
    // On a busy machine, a slow command would be recorded, which takes memory.
    let unmeasured = ["CONFIG", "SET", "slowlog-log-slower-than", "-1", "latency-tracking", "no"];
    assert_eq!(call(door, session, &unmeasured, NOW), "+OK\r\n");
    // The first round makes the permanent allocations: the database's segments, and the request and reply buffers.
    for _ in 0..2 {
        call(door, session, &["SET", "big", &value], NOW);
        call(door, session, &["DEL", "big"], NOW);
        memory(door, session, "used_memory");
    }
    let before = memory(door, session, "used_memory");
    call(door, session, &["SET", "big", &value], NOW);
    let usage: usize = call(door, session, &["MEMORY", "USAGE", "big"], NOW)[1..].trim_end().parse().expect("a number");
    let held = memory(door, session, "used_memory") - before;
    assert!(held > 100_000 && held.abs_diff(usage) < 256, "{held} bytes, said to be {usage}");
    call(door, session, &["DEL", "big"], NOW);
    assert_eq!(memory(door, session, "used_memory"), before);
    let (heap, total) = (memory(door, session, "allocator_active"), memory(door, session, "used_memory_rss"));
    assert!(before < heap && heap < total, "{before} of {heap} of {total}");
    assert_eq!(total, core::arch::wasm32::memory_size::<0>() << 16);
    assert!(memory(door, session, "used_memory_peak") >= before + held);
}
