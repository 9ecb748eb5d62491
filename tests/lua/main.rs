//! Compares Cachelet's Lua VM with Lua 5.1, and with redis-server for the features that only Redis has. Both sides run
//! the same generated programs and must print the same lines.
//!
//! `npm test -- cargo/lua` is a short run, and with `CACHELET_LUA_LINES=1000000` a long one. `CACHELET_LUA_SEED`
//! selects other programs.

use cachelet::lua::{Machine, Outcome, Value};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// Lines that may differ: a substring of the reference's line, and the reason.
const DIFFERENCES: &[(&str, &str)] = &[
    ("nesting of [[...]] is deprecated", "lua5.1 rejects [[ in a long string, but Redis accepts it"),
    (
        "error(p",
        "Redis' pcall asks the metamethods of an error for its field `err`; here the table itself is looked at.",
    ),
];

const PRELUDE: &str = include_str!("prelude.lua");

/// The generator programs: name, source, and the approximate number of lines printed per step.
const PROGRAMS: [(&str, &str, u64); 9] = [
    ("expressions", include_str!("expressions.lua"), 1),
    ("formats", include_str!("formats.lua"), 1),
    ("patterns", include_str!("patterns.lua"), 1),
    ("tables", include_str!("tables.lua"), 1),
    ("programs", include_str!("programs.lua"), 3),
    ("long", include_str!("long.lua"), 1),
    ("coroutines", include_str!("coroutines.lua"), 3),
    ("errors", include_str!("errors.lua"), 1),
    ("syntax", include_str!("syntax.lua"), 1),
];
const LIBRARIES: (&str, &str, u64) = ("libraries", include_str!("libraries.lua"), 1);

/// Gives a program writable globals where the real ones are protected. `print` collects the lines that it returns.
const SANDBOX: &str = r#"local lines = {}
local env = setmetatable({print = function(s) lines[#lines + 1] = s end}, {__index = function(_, k) return rawget(_G, k) end})
env.loadstring = function(s, n) local f, m = loadstring(s, n) if f then setfenv(f, env) end return f, m end
setfenv(1, env)
"#;

fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).ok().and_then(|text| text.parse().ok()).unwrap_or(default)
}

/// Prints how two outputs differ, and returns the number of unexplained lines.
fn compare(name: &str, seed: u64, real: &[u8], ours: &[u8]) -> usize {
    let (mut failed, mut explained) = (0, 0);
    let lines = |text: &[u8]| String::from_utf8_lossy(text).lines().map(str::to_owned).collect::<Vec<_>>();
    let (real, ours) = (lines(real), lines(ours));
    for at in 0..real.len().max(ours.len()) {
        let (a, b) = (real.get(at).map_or("", String::as_str), ours.get(at).map_or("", String::as_str));
        if a == b {
            continue;
        }
        if DIFFERENCES.iter().any(|(part, _)| a.contains(part)) {
            explained += 1;
            continue;
        }
        failed += 1;
        if failed <= 5 {
            println!("{name}, seed {seed}, line {}:\n  real {a}\n  ours {b}", at + 1);
        }
    }
    println!("{name}: {} lines, {failed} differ, {explained} explained", real.len());
    assert!(real.len() > 10, "{name} prints next to nothing");
    failed
}

/// Runs a program on Cachelet's VM as a standalone Lua would, and returns what it prints.
fn print(source: &str) -> Vec<u8> {
    let mut machine = Machine::new(1 << 30);
    let (globals, print) = (machine.globals(), machine.host_function(0));
    machine.set_field(globals, b"print", print);
    machine.set_plain_errors();
    let program = machine.load(source.as_bytes(), b"=stdin").expect("it compiles");
    let pcall = machine.field(globals, b"pcall");
    machine.start(pcall, &[program]);
    let mut out = Vec::new();
    loop {
        match machine.run(1_000_000) {
            Outcome::OutOfSteps => {}
            Outcome::Call(_) => {
                for (at, &value) in machine.arguments().iter().enumerate() {
                    out.extend_from_slice(if at > 0 { b"\t" } else { b"" });
                    out.extend(machine.text(value));
                }
                out.push(b'\n');
                machine.answer(&[]);
            }
            Outcome::Done => {
                if let [Value::FALSE, error] = *machine.results() {
                    panic!("{}", String::from_utf8_lossy(&machine.text(error)));
                }
                return out;
            }
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn programs_print_what_lua_prints() {
    let lua = std::env::var("CACHELET_LUA").unwrap_or("lua5.1".to_owned());
    let lines = setting("CACHELET_LUA_LINES", 20_000);
    let first = setting("CACHELET_LUA_SEED", 1);
    let mut failed = 0;
    for (name, program, weight) in PROGRAMS {
        let mut left = lines / PROGRAMS.len() as u64 / weight;
        let mut seed = first;
        while left > 0 {
            let count = left.min(20_000);
            let source = format!("SEED, COUNT = {seed}, {count} {PRELUDE}\n{program}");
            let mut child =
                Command::new(&lua).arg("-").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("a Lua 5.1");
            child.stdin.take().expect("its input").write_all(source.as_bytes()).expect("it reads");
            let ours = print(&source);
            let real = child.wait_with_output().expect("it ends").stdout;
            failed += compare(name, seed, &real, &ours);
            left -= count;
            seed += 1;
        }
    }
    assert_eq!(failed, 0, "lines differ");
}

/// A redis-server that is killed when dropped.
struct Server {
    child: Child,
    stream: BufReader<TcpStream>,
}

impl Server {
    fn start(program: &str) -> Server {
        let port = TcpListener::bind("127.0.0.1:0").and_then(|free| free.local_addr()).expect("a free port").port();
        let arguments = ["--port", &port.to_string(), "--bind", "127.0.0.1", "--save", "", "--appendonly", "no"];
        let mut command = Command::new(program);
        // The generated programs use setfenv.
        command.args(arguments).args(["--lua-enable-deprecated-api", "yes"]);
        let child = command.stdout(Stdio::null()).spawn().expect("redis-server starts");
        let begin = Instant::now();
        // A process that another test starts can briefly inherit the listener above, so connecting is not proof enough.
        let connect = || -> std::io::Result<_> {
            let mut stream = TcpStream::connect(("127.0.0.1", port))?;
            stream.write_all(b"*1\r\n$4\r\nPING\r\n")?;
            stream.read_exact(&mut [0; b"+PONG\r\n".len()])?;
            Ok(stream)
        };
        loop {
            match connect() {
                Ok(stream) => return Server { child, stream: BufReader::new(stream) },
                Err(_) if begin.elapsed() < Duration::from_secs(20) => std::thread::sleep(Duration::from_millis(20)),
                Err(error) => panic!("redis-server does not answer: {error}"),
            }
        }
    }

    /// Runs a script that returns a string.
    fn eval(&mut self, script: &str) -> Vec<u8> {
        let request = format!("*3\r\n$4\r\nEVAL\r\n${}\r\n{script}\r\n$1\r\n0\r\n", script.len());
        self.stream.get_mut().write_all(request.as_bytes()).expect("it reads");
        let mut head = String::new();
        self.stream.read_line(&mut head).expect("it answers");
        let length: usize = head.trim().strip_prefix('$').and_then(|text| text.parse().ok()).expect(&head);
        let mut body = vec![0; length + 2];
        self.stream.read_exact(&mut body).expect("it answers");
        body.truncate(length);
        body
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Runs a script on Cachelet's VM with protected globals, as EVAL does, and returns its result.
fn evaluate(script: &str) -> Vec<u8> {
    let mut machine = Machine::new(1 << 30);
    let globals = machine.globals();
    machine.refuse_unknown(globals);
    machine.protect(globals);
    let program = machine.load(script.as_bytes(), b"@user_script").expect("it compiles");
    machine.start(program, &[]);
    loop {
        match machine.run(1_000_000) {
            Outcome::OutOfSteps => {}
            Outcome::Done => return machine.text(machine.results()[0]),
            Outcome::Failed(failure) => panic!("{}", String::from_utf8_lossy(&machine.text(failure.error))),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn scripts_return_what_redis_returns() {
    let program = std::env::var("CACHELET_REDIS_SERVER").unwrap_or("redis-server".to_owned());
    let mut server = Server::start(&program);
    let lines = setting("CACHELET_LUA_LINES", 20_000) / 2;
    let first = setting("CACHELET_LUA_SEED", 1);
    let mut failed = 0;
    // The Redis libraries get half of the lines, because no other reference has them.
    let shares = PROGRAMS.map(|program| (program, lines / 2 / PROGRAMS.len() as u64));
    for ((name, program, weight), share) in shares.into_iter().chain([(LIBRARIES, lines / 2)]) {
        let mut left = share / weight;
        let mut seed = first;
        while left > 0 {
            let count = left.min(5_000);
            let head = format!("SEED, COUNT, REDIS = {seed}, {count}, true");
            let script = format!("{SANDBOX}{head} {PRELUDE}\n{program}\nreturn table.concat(lines, '\\n')");
            let real = server.eval(&script);
            failed += compare(name, seed, &real, &evaluate(&script));
            left -= count;
            seed += 1;
        }
    }
    assert_eq!(failed, 0, "lines differ");
}
