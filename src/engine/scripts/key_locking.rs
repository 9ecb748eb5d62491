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
    for at in (0..program.len()).filter(|&at| program[at..].starts_with(REGISTER)) {
        converted[start + at + "redis".len()] = b'_';
    }
    Some(converted)
}
