//! Tests of the host interface. Language semantics are compared with the reference implementation in tests/lua.

use super::{Machine, Outcome, Value};

const MEGABYTE: usize = 1 << 20;

fn machine() -> Machine {
    Machine::new(16 * MEGABYTE)
}

/// Compiles and starts a program.
fn start(machine: &mut Machine, source: &str) {
    let program = machine.load(source.as_bytes(), b"@user_script").unwrap_or_else(|error| {
        panic!("{}", String::from_utf8_lossy(machine.bytes(error)));
    });
    machine.start(program, &[]);
}

/// Runs a program and returns its results or its error as a string.
fn run(machine: &mut Machine, source: &str) -> String {
    start(machine, source);
    let values = match machine.run(100_000_000) {
        Outcome::Done => machine.results().to_vec(),
        Outcome::Failed(failure) => vec![failure.error],
        other => return format!("{other:?}"),
    };
    values.iter().map(|&value| String::from_utf8_lossy(&machine.text(value)).into_owned()).collect::<Vec<_>>().join(" ")
}

#[test]
fn program_returns_values() {
    assert_eq!(run(&mut machine(), "return 1 + 1, 'a' .. 'b', nil, true"), "2 ab nil true");
}

#[test]
fn variable_names_can_be_long() {
    let name = "n".repeat(100);
    let source =
        format!("local {name} = 1 local function f() {name} = {name} + 1 return {name} end return f() + {name}");
    assert_eq!(run(&mut machine(), &source), "4");
}

#[test]
fn errors_include_the_line_number() {
    let text = run(&mut machine(), "local a\nreturn a.b");
    assert_eq!(text, "user_script:2: attempt to index local 'a' (a nil value)");
}

#[test]
fn run_suspends_when_out_of_steps_and_resumes() {
    let mut machine = machine();
    start(&mut machine, "local n = 0 for i = 1, 10000 do n = n + i end return n");
    let mut runs = 0;
    while let Outcome::OutOfSteps = machine.run(1000) {
        runs += 1;
        assert!(runs < 1000);
    }
    assert!(runs > 5);
    assert_eq!(machine.results()[0].as_number(), Some(50_005_000.0));
}

#[test]
fn programs_cannot_bypass_the_step_budget() {
    for source in [
        "while true do pcall(function() while true do end end) end",
        "local s = ('a'):rep(300000) while true do pcall(string.find, s, '.-.-.-b') end",
        "while true do coroutine.wrap(function() while true do end end)() end",
        "local t = {} for i = 1, 1e4 do t[i] = -i end while true do table.sort(t) end",
        "local t = {} while true do pcall(table.insert, t, -2^31, 1) end",
        "local t = {} for i = 1, 1e4 do t[i .. ''] = i end for k in pairs(t) do t[k] = nil end while true do next(t) end",
        "local t = {} for i = 1, 1e4 do t[i * 2^33 + 0.5] = i end while true do for i = 1, 9 do t[i * 2^33 + 0.5] = 1 end end",
        "local s = ('a'):rep(100000) while true do s:find(s:sub(1, 50000) .. 'b', 1, true) end",
    ] {
        let mut machine = machine();
        start(&mut machine, source);
        for _ in 0..40 {
            assert!(matches!(machine.run(20_000), Outcome::OutOfSteps), "{source}");
        }
    }
}

#[test]
fn programs_cannot_catch_out_of_memory() {
    for source in [
        "local s = 'x' while true do pcall(function() s = s .. s end) end",
        "local t = {} while true do pcall(function() t[#t + 1] = {} end) end",
        "return pcall(string.rep, 'x', 1e9)",
        "local function f(a) return f({ a, a, a, a, a, a, a, a }) end return pcall(f)",
    ] {
        let mut machine = machine();
        start(&mut machine, source);
        assert!(matches!(machine.run(1 << 40), Outcome::OutOfMemory), "{source}");
        assert_eq!(run(&mut machine, "return 'well'"), "well");
        machine.collect_garbage();
        assert!(machine.used() < 4 * MEGABYTE);
    }
}

#[test]
fn host_calls_return_values_or_raise_errors() {
    let mut machine = machine();
    let (globals, call) = (machine.globals(), machine.host_function(3));
    machine.set_field(globals, b"call", call);
    start(&mut machine, "local ok, e = pcall(call, 'GET', 'k') return ok, e, call(5)");
    assert!(matches!(machine.run(1000), Outcome::Call(3)));
    assert_eq!(machine.bytes(machine.arguments()[1]), b"k");
    let error = machine.table(0, 1);
    let text = machine.string(b"ERR no");
    machine.set_field(error, b"err", text);
    machine.raise(error);
    assert!(matches!(machine.run(1000), Outcome::Call(3)));
    assert_eq!(machine.arguments()[0].as_number(), Some(5.0));
    machine.answer(&[Value::TRUE, Value::NIL]);
    assert!(matches!(machine.run(1000), Outcome::Done));
    let texts: Vec<_> = machine.results().iter().map(|&value| machine.text(value)).collect();
    assert_eq!(texts, [&b"false"[..], b"ERR no", b"true", b"nil"]);
}

#[test]
fn failure_reports_its_source_location() {
    let mut machine = machine();
    start(&mut machine, "local function f()\n error({}) end\nf()");
    let Outcome::Failed(failure) = machine.run(1000) else { panic!("it fails") };
    assert!(failure.error.is_table());
    assert_eq!(failure.place, Some((b"@user_script".to_vec(), 2)));
}

#[test]
fn protected_globals_behave_as_in_redis() {
    let mut machine = machine();
    let globals = machine.globals();
    machine.refuse_unknown(globals);
    machine.protect(globals);
    let text = run(&mut machine, "return x");
    assert_eq!(text, "user_script:1: Script attempted to access nonexistent global variable 'x'");
    assert_eq!(run(&mut machine, "x = 1"), "user_script:1: Attempt to modify a readonly table");
    assert_eq!(run(&mut machine, "string.x = 1"), "user_script:1: Attempt to modify a readonly table");
}

#[test]
fn encoders_stop_at_the_memory_limit() {
    for source in [
        "local t={1} for i=1,40 do t={t,t} end return #cjson.encode(t)",
        "local t={} for i=1,8 do t[i]=t end return #cmsgpack.pack(t)",
    ] {
        assert_eq!(run(&mut Machine::new(MEGABYTE), source), "OutOfMemory");
    }
}

#[test]
fn garbage_does_not_make_an_allocation_fail() {
    for (expression, result) in [
        ("#(s .. s)", "500000"),
        ("#s:rep(2)", "500000"),
        ("#table.concat({ s, s })", "500000"),
        ("#s:gmatch('((.*))')()", "250000"),
        ("#('ab'):gsub('.', function() return s end)", "500000"),
    ] {
        let source = format!("local s = ('x'):rep(25e4) local big = s:rep(2) big = nil return {expression}");
        assert_eq!(run(&mut Machine::new(MEGABYTE), &source), result, "{expression}");
    }
}

#[test]
fn objects_survive_an_overflow_of_the_collectors_work_list() {
    let source = "local t, weak, sum = {}, setmetatable({}, { __mode = 'v' }), 0
        for i = 1, 5000 do local box = { i } t[i] = { function() return box[1] end } weak[i], weak[-i] = box, {} end
        collectgarbage()
        for i = 1, 5000 do sum = sum + t[i][1]() + weak[i][1] end
        return sum, weak[-1]";
    assert_eq!(run(&mut machine(), source), "25005000 nil");
}
