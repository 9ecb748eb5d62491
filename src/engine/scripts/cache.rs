//! The script cache: compiled scripts by the SHA-1 hash of their source.
//!
//! Scripts from SCRIPT LOAD stay until a flush. Scripts from EVAL are evicted in LRU order beyond 500, or earlier if
//! they are large.

use super::recent::RecentBodies;
use crate::bytes::sha1_hex;
use crate::lua::{Machine, Pin, Value};
use crate::resp::Fault;
use crate::structures::paged_map::PagedMap;
use std::rc::Rc;

/// The maximum number of cached scripts from EVAL.
const MAX_EVALS: usize = 500;

/// Compiled size of those scripts beyond which the oldest are evicted, so that they cannot fill the Lua heap.
const MAX_EVAL_BYTES: usize = 4 << 20;

/// A compiled script, or a function of a library.
#[derive(Clone)]
pub(in crate::engine) struct Script {
    /// The SHA-1 hash of the source, or the function's name.
    pub name: Rc<[u8]>,
    pub function: Pin,
    /// The flags from the shebang, or from the function's registration.
    pub flags: u8,
}

impl Script {
    pub const NO_WRITES: u8 = 1;
    pub const ALLOW_OOM: u8 = 2;
    pub const ALLOW_STALE: u8 = 4;
    pub const NO_CLUSTER: u8 = 8;
    pub const ALLOW_CROSS_SLOT: u8 = 16;
    /// The script has a shebang or is a function, so its flags are binding even if it lists none.
    pub const DECLARED: u8 = 32;
    /// It is a function of a library.
    pub const FUNCTION: u8 = 64;
}

/// The flags that a script or a function can have, by name.
pub(in crate::engine) const FLAGS: [(&str, u8); 5] = [
    ("no-writes", Script::NO_WRITES),
    ("allow-oom", Script::ALLOW_OOM),
    ("allow-stale", Script::ALLOW_STALE),
    ("no-cluster", Script::NO_CLUSTER),
    ("allow-cross-slot-keys", Script::ALLOW_CROSS_SLOT),
];

struct CachedScript {
    script: Script,
    /// Bytes of its source.
    size: usize,
    /// Approximate bytes of its compiled form.
    compiled: usize,
    /// The value of `Cache::uses` when it last ran. `None` after SCRIPT LOAD, which exempts it from eviction.
    used: Option<u64>,
}

/// The 40 hexadecimal digits of a hash in lower case, packed into words for fast comparison.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Key(u64, u64, u64, u64, u64);

impl Key {
    fn new(sha: &[u8; 40]) -> Key {
        let word = |at: usize| {
            let word = sha[at..].first_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
            // Copying bit 6 to bit 5 converts letters to lower case, and turns no other byte into a hexadecimal digit.
            word | (word & 0x4040_4040_4040_4040) >> 1
        };
        Key(word(0), word(8), word(16), word(24), word(32))
    }
}

/// The cached scripts of one Lua machine.
#[derive(Default)]
pub(super) struct Cache {
    scripts: PagedMap<Key, CachedScript>,
    recent: RecentBodies,
    uses: u64,
    evals: usize,
    /// The sum of `compiled` over the evictable scripts.
    eval_bytes: usize,
    /// Evictions that have not been added to the engine's metrics yet.
    pub evicted: u64,
}

/// Parses a shebang, `#!lua flags=…`, and returns its flags and its length. With `is_request`, the script comes from a
/// REST request and may use Upstash's options.
pub(super) fn shebang(source: &[u8], is_request: bool) -> Result<(u8, usize), Fault> {
    if !source.starts_with(b"#!") {
        return Ok((0, 0));
    }
    let end = source.iter().position(|&byte| byte == b'\n').ok_or(Fault::Text("ERR Invalid script shebang"))?;
    let named = |text: &str, word: &[u8]| Err(Fault::made([text.as_bytes(), word].concat()));
    let mut words = source[..end].split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
    let engine = words.next().unwrap_or_default();
    if engine != b"#!lua" {
        return named("ERR Unexpected engine in script shebang: ", engine);
    }
    let mut flags = Script::DECLARED;
    for word in words.filter(|word| !is_request || !word.starts_with(b"script_name=")) {
        let Some(list) = word.strip_prefix(b"flags=") else {
            return named("ERR Unknown lua shebang option: ", word);
        };
        for flag in list.split(|&byte| byte == b',').filter(|_| !list.is_empty()) {
            flags |= match FLAGS.iter().find(|(name, _)| name.as_bytes() == flag) {
                Some((_, flag)) => *flag,
                None if is_request && flag == b"allow-key-locking" => 0,
                None => return named("ERR Unexpected flag in script shebang: ", flag),
            };
        }
    }
    Ok((flags, end))
}

/// Converts an error of [`Machine::load`].
pub(super) fn compile_error(machine: &Machine, prefix: &str, error: Value) -> Fault {
    let message = if error.is_nil() { b"not enough memory" } else { machine.bytes(error) };
    Fault::made([prefix.as_bytes(), message].concat())
}

impl Cache {
    /// Finds a script by its hash, ignoring case, and marks it as used.
    pub fn find(&mut self, sha: &[u8]) -> Result<Script, Fault> {
        let none = Fault::Text("NOSCRIPT No matching script. Please use EVAL.");
        let Ok(key) = sha.try_into().map(Key::new) else { return Err(none) };
        self.uses += 1;
        let cached = self.scripts.get_mut(&key).ok_or(none)?;
        cached.used = cached.used.map(|_| self.uses);
        Ok(cached.script.clone())
    }

    pub fn has(&self, sha: &[u8]) -> bool {
        self.flags(sha).is_some()
    }

    /// The flags of a cached script. This does not count as a use.
    pub fn flags(&self, sha: &[u8]) -> Option<u8> {
        let key = Key::new(sha.try_into().ok()?);
        self.scripts.get(&key).map(|cached| cached.script.flags)
    }

    /// The number of scripts, and the total bytes of their sources.
    pub fn size(&self) -> (usize, usize) {
        (self.scripts.len(), self.scripts.iter().map(|(_, cached)| cached.size).sum())
    }

    /// The approximate memory of the cache outside the Lua heap. O(1).
    pub fn heap_bytes(&self) -> usize {
        // A name has two reference counts, and the pages of the map are about two thirds full.
        let name = crate::memory::allocated(size_of::<(Key, [usize; 2])>());
        self.scripts.len() * (name + size_of::<(Key, CachedScript)>() * 3 / 2) + self.recent.bytes()
    }

    /// Returns the script with this source, and compiles it unless it is cached. For `is_request`, see [`shebang`].
    pub fn load(
        &mut self,
        machine: &mut Machine,
        source: &[u8],
        by_eval: bool,
        is_request: bool,
    ) -> Result<Script, Fault> {
        let (flags, start) = shebang(source, is_request)?;
        let remembered = self.recent.find(source).copied();
        let sha = remembered.unwrap_or_else(|| sha1_hex(source));
        if let Ok(script) = self.find(&sha) {
            if by_eval {
                if remembered.is_none() {
                    self.recent.insert(source, sha);
                }
            } else if let Some(cached) = self.scripts.get_mut(&Key::new(&sha)).filter(|cached| cached.used.is_some()) {
                cached.used = None;
                self.evals -= 1;
                self.eval_bytes -= cached.compiled;
            }
            return Ok(script);
        }
        let (function, compiled) = loop {
            let before = machine.used();
            let loaded = machine.load(&source[start..], b"@user_script");
            let has_slot = machine.reserve_pin() && crate::memory::is_room_for(2 * self.scripts.growth(1));
            match if has_slot { loaded } else { Err(Value::NIL) } {
                Ok(function) => break (function, machine.used().saturating_sub(before).max(source.len())),
                Err(Value::NIL) if self.evals > 0 => {
                    while self.evals > 0 {
                        self.evict_oldest(machine);
                    }
                }
                Err(error) => return Err(compile_error(machine, "ERR Error compiling script (new function): ", error)),
            }
        };
        let script = Script { name: sha.as_slice().into(), function: machine.pin(function), flags };
        let used = by_eval.then_some(self.uses);
        self.scripts
            .insert(Key::new(&sha), CachedScript { script: script.clone(), size: source.len(), compiled, used });
        self.evals += by_eval as usize;
        self.eval_bytes += if by_eval { compiled } else { 0 };
        while self.evals > MAX_EVALS || self.evals > 1 && self.eval_bytes > MAX_EVAL_BYTES {
            self.evict_oldest(machine);
        }
        Ok(script)
    }

    /// Removes all scripts and frees their memory.
    pub fn clear(&mut self, machine: &mut Machine) {
        self.scripts.iter().for_each(|(_, cached)| machine.release(cached.script.function));
        *self = Cache::default();
        machine.collect_garbage();
    }

    fn evict_oldest(&mut self, machine: &mut Machine) {
        let evictable = self.scripts.iter().filter_map(|(sha, cached)| Some((cached.used?, *sha)));
        let Some((_, sha)) = evictable.min() else { return };
        if let Some(cached) = self.scripts.remove(&sha) {
            machine.release(cached.script.function);
            self.evals -= 1;
            self.eval_bytes -= cached.compiled;
            self.evicted += 1;
        }
    }
}

impl crate::memory::Relocate for Cache {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        let mut names = crate::memory::Forwarding::default();
        self.scripts.relocate_with(mover, |_, cached, mover| names.bytes(&mut cached.script.name, mover));
        self.recent.relocate(mover);
    }
}
