//! Times the Lua programs in this folder on Cachelet's VM, on the omnilua crate and on lua5.1. They take turns, and the
//! fastest of several runs counts.

use cachelet::lua::{Machine, Outcome};
use omnilua::{Lua, LuaVersion};
use std::process::Command;
use std::time::Instant;

const PROGRAMS: [(&str, &str); 6] = [
    ("add", include_str!("../add.lua")),
    ("fib", include_str!("../fib.lua")),
    ("sort", include_str!("../sort.lua")),
    ("concat", include_str!("../concat.lua")),
    ("gsub", include_str!("../gsub.lua")),
    ("tables", include_str!("../tables.lua")),
];

fn ours(expression: &str) -> String {
    let mut machine = Machine::new(1 << 28);
    let chunk = machine.load(format!("return {expression}").as_bytes(), b"=timed").expect("it compiles");
    machine.start(chunk, &[]);
    while let Outcome::OutOfSteps = machine.run(1_000_000) {}
    String::from_utf8_lossy(&machine.text(machine.results()[0])).into()
}

fn peer(expression: &str) -> String {
    Lua::new_versioned(LuaVersion::V51).load(format!("return {expression}")).eval().expect("it runs")
}

/// Runs the expression in lua5.1. The time includes process startup.
fn real(expression: &str) -> String {
    let lua = std::env::var("CACHELET_LUA").unwrap_or("lua5.1".to_owned());
    let output = Command::new(lua).args(["-e", &format!("io.write({expression})")]).output().expect("a Lua 5.1");
    String::from_utf8_lossy(&output.stdout).into()
}

fn main() {
    for (name, program) in PROGRAMS {
        let expression = format!("tostring((function() {program} end)())");
        let expected = real(&expression);
        let mut times = [f64::MAX; 3];
        for _ in 0..7 {
            for (run, least) in [ours, peer, real].iter().zip(&mut times) {
                let begin = Instant::now();
                assert_eq!(run(&expression), expected, "{name}");
                *least = least.min(begin.elapsed().as_secs_f64() * 1e3);
            }
        }
        let [ours, peer, real] = times;
        println!("{name}: {ours:.1} ms, {:.2} of omnilua's time, {:.2} of lua5.1's", ours / peer, ours / real);
    }
}
