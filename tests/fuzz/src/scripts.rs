//! Fuzzes Lua source code and patterns. A program must have the same result whether it runs at once or in slices.

use cachelet::lua::{Machine, Outcome, Value};

/// The step and memory limits of a program, which end infinite loops.
const STEPS: u64 = 20_000;
const BYTES: usize = 4 << 20;

/// Runs a program `slice` steps at a time. Returns its result or error, or `None` if it reached a limit.
fn end(source: &[u8], arguments: &[&[u8]], slice: u64) -> Option<Vec<u8>> {
    let mut machine = Machine::new(BYTES);
    let (globals, host) = (machine.globals(), machine.host_function(1));
    machine.set_field(globals, b"host", host);
    let program = match machine.load(source, b"@user_script") {
        Ok(program) => program,
        Err(error) => return Some(machine.text(error)),
    };
    let values: Vec<Value> = arguments.iter().map(|bytes| machine.string(bytes)).collect();
    machine.start(program, &values);
    let mut left = STEPS;
    while left > 0 {
        match machine.run(slice) {
            Outcome::OutOfSteps => left = left.saturating_sub(slice),
            Outcome::Call(_) => {
                let first = machine.arguments().first().copied().unwrap_or(Value::NIL);
                match first.is_true() {
                    true => machine.answer(&[first, first]),
                    false => machine.raise(first),
                }
            }
            Outcome::Done => {
                return Some(machine.results().iter().flat_map(|&value| machine.text(value)).collect());
            }
            Outcome::Failed(failure) => return Some(machine.text(failure.error)),
            Outcome::OutOfMemory | Outcome::Overrun => return None,
        }
    }
    None
}

fn check(source: &[u8], arguments: &[&[u8]]) {
    let at_once = end(source, arguments, STEPS);
    let in_slices = end(source, arguments, 13);
    // Garbage collection depends on the slices, so only one of the runs may reach a limit.
    if let (Some(one), Some(other)) = (at_once, in_slices) {
        assert_eq!(one.escape_ascii().to_string(), other.escape_ascii().to_string());
    }
}

/// Runs the input as a program.
pub fn sources(data: &[u8]) {
    check(data, &[]);
}

/// The first byte selects where the rest is split into pattern and text.
pub fn patterns(data: &[u8]) {
    let Some((cut, bytes)) = data.split_first() else { return };
    let (pattern, text) = bytes.split_at(bytes.len() * usize::from(*cut) / 256);
    const PROGRAM: &[u8] = b"local p, s = ... local r = {s:find(p)} r[#r + 1] = s:gsub(p, '%0')
        assert(r[#r] == s) for a, b in s:gmatch(p) do r[#r + 1] = a r[#r + 1] = b end
        r[#r + 1] = s:gsub(p, function(...) return select('#', ...) end) return table.concat(r, ' ')";
    check(PROGRAM, &[pattern, text]);
}

/// Programs that reach most instructions.
pub fn source_seeds() -> Vec<Vec<u8>> {
    let texts = [
        "local a, b = 1, {x = 2} for i = 1, 10 do a = a + i % 3 end return a, b.x, #b, -a, not a",
        "local t = setmetatable({}, {__index = function(_, k) return k .. 'x' end, __lt = function() return true end}) return t.a, t < t, pcall(t)",
        "local co = coroutine.wrap(function(...) local n = 0 while true do n = n + coroutine.yield(n) end end) return co(), co(1), co(2)",
        "local function f(...) local a, b = ... if a then return f(b, ...) end return select('#', ...) end return pcall(f, false, 2)",
        "return pcall(host, nil), host(5), xpcall(function() return nil + 1 end, function(m) return m:upper() end)",
        "local t = {5, 3, 1, nil, 4} table.sort(t, function(a, b) return a > b end) for k, v in pairs(t) do t[k] = nil end return next(t), table.concat({1, 2}, ',')",
        "return ('a,b,c'):gsub(',', {[','] = ';'}), string.format('%5.2f %q %x', 1.5, 'q', 255), tostring(1e100), tonumber('0x1p4')",
        "return cjson.encode(cjson.decode('{\"a\":[1,2,{\"b\":null}]}')), cmsgpack.unpack(cmsgpack.pack({1, {a = 2}})), struct.unpack('>I2s', 'abcd\\0'), bit.bxor(1, 3)",
        "local a; repeat local x = a; a = function() return x end until a and a() ~= 1 goto = 1 return loadstring('return ...')(7), [[long]], 'esc\\065\\n'",
        "local weak = setmetatable({}, {__mode = 'kv'}) weak[{}] = {} collectgarbage() for i = 1, 3 do weak[i] = newproxy(true) end return next(weak), unpack({1, 2, 3})",
    ];
    texts.map(|text| text.as_bytes().to_vec()).to_vec()
}

/// Patterns of all kinds.
pub fn pattern_seeds() -> Vec<Vec<u8>> {
    let texts: [&[u8]; 6] = [
        b"\x80(%w+) = (%w+)key = value, a = b",
        b"\x60%b()%f[%a]%a-(a(b)c) word",
        b"\x90.-.-.-.-.-.-.-.-baaaaaaaaa",
        b"\x70^[^%s%]]*()$xyz",
        b"\xa0(a*(.)%1[a-c]?%2)+aabaab",
        b"\x40[%a_]%z%hello_world",
    ];
    texts.map(<[u8]>::to_vec).to_vec()
}
