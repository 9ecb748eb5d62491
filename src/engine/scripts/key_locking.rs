//! Converts an imported library whose functions have Upstash's flag `allow-key-locking`. The flag has no effect here,
//! and Redis refuses a whole file that contains it. So the code that is stored, replicated and exported drops it itself.
//!
//! `js/http/key-locking.ts` makes the same change to the libraries of REST requests and live imports.

const REGISTER: &[u8] = b"redis.register_function";

/// Defines the replacement of [`REGISTER`]. It has no line break, so that errors keep their line numbers. A library
/// that is loading has no `ipairs` or `type`.
const FILTER: &[u8] = b"local function redis_register_function(f, ...) \
    if not ... and f.flags and f.flags[1] then local flags = {} for i = 1, #f.flags do \
    if f.flags[i] ~= 'allow-key-locking' then flags[#flags + 1] = f.flags[i] end end f.flags = flags end \
    return redis.register_function(f, ...) end ";

/// Returns the converted code, or `None` if it has no shebang line or does not fit in memory.
pub(super) fn without_key_locking(code: &[u8]) -> Option<Vec<u8>> {
    let (shebang, program) = code.split_at(code.iter().position(|&byte| byte == b'\n')? + 1);
    let mut converted = crate::memory::room_for(code.len() + FILTER.len())?;
    converted.extend_from_slice(shebang);
    converted.extend_from_slice(FILTER);
    let start = converted.len();
    converted.extend_from_slice(program);
    let mut at = 0;
    while at < program.len() {
        if program[at..].starts_with(REGISTER) {
            converted[start + at + "redis".len()] = b'_';
        }
        at += skipped_length(&program[at..]);
    }
    Some(converted)
}

/// The length of the string or comment with which `code` begins, or 1 if there is none.
fn skipped_length(code: &[u8]) -> usize {
    let comment = code.strip_prefix(b"--");
    let body = comment.unwrap_or(code);
    let level = |rest: &[u8]| rest.iter().skip(1).take_while(|&&byte| byte == b'=').count();
    let is_bracket =
        |rest: &[u8], bracket| rest.first() == Some(&bracket) && rest.get(level(rest) + 1) == Some(&bracket);
    if is_bracket(body, b'[') {
        let end = (0..code.len()).find(|&at| is_bracket(&code[at..], b']') && level(&code[at..]) == level(body));
        return end.map_or(code.len(), |at| at + level(body) + 2);
    }
    let last = match code[0] {
        quote @ (b'"' | b'\'') => quote,
        _ if comment.is_some() => b'\n',
        _ => return 1,
    };
    let mut at = 1;
    while at < code.len() && code[at] != last {
        at += if code[at] == b'\\' && comment.is_none() { 2 } else { 1 };
    }
    at + 1
}
