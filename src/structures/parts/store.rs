//! Reads and writes parts, and caches the few that were read last.
//!
//! ```text
//! stored part:  pieces (see `codec.rs`) | their XXH3 hash, XOR the part's ID, u64 LE
//! ```

use super::{Address, Built, Kind, PartError, Piece, PieceRef, Read, StoredError, codec};
use crate::bytes::xxh3::xxh3_128;
use crate::memory::{UNCHECKED, can_reserve, promised, room_for};
use crate::structures::listpack::Listpack;
use crate::structures::ordered::OrderedMap;
use crate::structures::stream::StreamId;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;

const CHECKSUM: usize = 8;

/// The least memory of the cache: enough for the paths to a few leaves.
const MIN_CACHE_BYTES: usize = 192 << 10;

/// It may take this fraction of the memory limit, up to a maximum.
const CACHE_SHARE: usize = 16;
const MAX_OWN_BYTES: usize = 4 << 20;

/// With borrowed memory, it stays at a size at which searching it is still cheap.
const MAX_CACHE_BYTES: usize = 16 << 20;

/// A decoded index page takes at most this many times its size.
const INDEX_EXPANSION: usize = 12;

/// One with buffered edits takes twice its size, and at most this much for the references to its children.
const INDEX_OVERHEAD: usize = 32 << 10;

/// The store that has the parts. An error is its message.
pub trait Blobs {
    /// Fills `buffer` with a value. Returns false if that is missing or too short.
    fn read(&self, id: u64, buffer: &mut [u8]) -> Result<bool, String>;

    /// Writes a new value.
    fn write(&self, id: u64, bytes: &[u8]) -> Result<(), String>;
}

/// The contents of a part, after these tombstones have been applied.
struct Cached {
    id: u64,
    removed: Vec<StreamId>,
    pieces: Rc<Vec<Piece>>,
    bytes: usize,
    is_pinned: bool,
}

/// What a [`Pin`] keeps of a lookup of one entry.
#[derive(Clone)]
pub enum Found {
    /// There is no such entry.
    Nothing,
    /// The entry exists, and its fields were not wanted.
    Id,
    /// A node with only that entry.
    Entry(Rc<Listpack>),
}

struct Shared {
    blobs: Rc<dyn Blobs>,
    /// The most recently used comes first.
    cache: RefCell<VecDeque<Cached>>,
    cached_bytes: Cell<usize>,
    /// The size that it may always have, and the size with the memory that it has borrowed.
    own_bytes: Cell<usize>,
    max_bytes: Cell<usize>,
    is_pinning: Cell<bool>,
    /// The results of lookups, by the IDs of a root's part and of an entry.
    found: RefCell<OrderedMap<(u64, StreamId), Found>>,
    /// The memory of those and of the pinned parts. It is not in `cached_bytes`.
    pinned_bytes: Cell<usize>,
    holds: Cell<u32>,
    /// The memory that the last refused read or write has asked for.
    lacked: Cell<usize>,
    is_used: Cell<bool>,
    has_sorted_sets: Cell<bool>,
    reads: Cell<u64>,
    writes: Cell<u64>,
}

/// A handle to the store and its cache. Every part has one.
#[derive(Clone)]
pub struct PartStore(Rc<Shared>, Built);

/// While it lives, a command can repeat its reads without failing. It keeps the parts of a range, but only the result of a
/// lookup, so that scattered entries take no more memory than their reply.
pub struct Pin(PartStore);

/// While it lives, no sweep runs. The clone of a root therefore stays readable, whatever happens to its key.
pub struct Hold(PartStore);

impl Drop for Pin {
    fn drop(&mut self) {
        let shared = &self.0.0;
        shared.is_pinning.set(false);
        shared.found.take();
        shared.pinned_bytes.set(0);
        for cached in shared.cache.borrow_mut().iter_mut().filter(|cached| cached.is_pinned) {
            cached.is_pinned = false;
            shared.cached_bytes.set(shared.cached_bytes.get() + cached.bytes);
        }
        self.0.shrink_cache(shared.max_bytes.get());
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        let holds = &self.0.0.holds;
        holds.set(holds.get() - 1);
    }
}

fn checksum(id: u64, bytes: &[u8]) -> [u8; CHECKSUM] {
    (xxh3_128(bytes)[0] ^ id).to_le_bytes()
}

impl PartStore {
    /// Returns `None` in a build without parts.
    #[cfg(not(feature = "on-demand"))]
    pub fn new(_: Rc<dyn Blobs>) -> Option<Self> {
        None
    }

    /// Returns `None` in a build without parts.
    #[cfg(feature = "on-demand")]
    pub fn new(blobs: Rc<dyn Blobs>) -> Option<Self> {
        let shared = Shared {
            blobs,
            cache: RefCell::default(),
            cached_bytes: Cell::new(0),
            own_bytes: Cell::new(MIN_CACHE_BYTES),
            max_bytes: Cell::new(MIN_CACHE_BYTES),
            is_pinning: Cell::new(false),
            found: RefCell::default(),
            pinned_bytes: Cell::new(0),
            holds: Cell::new(0),
            lacked: Cell::new(0),
            is_used: Cell::new(false),
            has_sorted_sets: Cell::new(false),
            reads: Cell::new(0),
            writes: Cell::new(0),
        };
        Some(PartStore(Rc::new(shared), Built))
    }

    /// Whether any part has been in memory.
    #[inline]
    pub fn is_used(&self) -> bool {
        self.0.is_used.get()
    }

    pub(super) fn note_use(&self, kind: Kind) {
        self.0.is_used.set(true);
        self.0.has_sorted_sets.set(self.0.has_sorted_sets.get() || kind.is_sorted());
    }

    /// The numbers of parts that have been read from the store, and written to it.
    pub fn traffic(&self) -> (u64, u64) {
        (self.0.reads.get(), self.0.writes.get())
    }

    /// See [`Pin`].
    pub fn pin(&self) -> Pin {
        debug_assert!(!self.is_pinning(), "a handler has one pin");
        self.0.is_pinning.set(true);
        Pin(self.clone())
    }

    /// Whether a [`Pin`] lives.
    pub fn is_pinning(&self) -> bool {
        self.0.is_pinning.get()
    }

    /// The pinned result of a lookup.
    pub fn found(&self, part: u64, id: StreamId) -> Option<Found> {
        self.0.found.borrow().get(&(part, id)).cloned()
    }

    /// Runs a lookup, and pins its result instead of the parts that it reads.
    pub fn pin_lookup(&self, part: u64, id: StreamId, look_up: &dyn Fn() -> Read<Found>) -> Read<Found> {
        self.0.is_pinning.set(false);
        let result = look_up();
        self.0.is_pinning.set(true);
        let (result, mut found) = (result?, self.0.found.borrow_mut());
        let growth = found.growth(1);
        self.check_memory(2 * growth)?;
        let copied = if let Found::Entry(node) = &result { node.heap_bytes() + size_of::<Cached>() } else { 0 };
        self.0.pinned_bytes.set(self.0.pinned_bytes.get() + copied + growth / 2);
        found.insert((part, id), result.clone());
        Ok(result)
    }

    /// See [`Hold`].
    pub fn hold(&self) -> Hold {
        self.0.holds.set(self.0.holds.get() + 1);
        Hold(self.clone())
    }

    /// Whether a [`Hold`] lives.
    pub fn is_held(&self) -> bool {
        self.0.holds.get() > 0
    }

    /// Sizes the cache for a memory limit.
    pub fn set_memory_size(&self, bytes: usize) {
        self.0.own_bytes.set((bytes / CACHE_SHARE).clamp(MIN_CACHE_BYTES, MAX_OWN_BYTES));
        self.0.max_bytes.set(self.0.own_bytes.get());
    }

    /// Whether a larger cache would help. A queue reads each part once, but a sorted set reads them at random.
    #[inline]
    pub fn wants_memory(&self) -> bool {
        self.0.has_sorted_sets.get()
    }

    /// Lets the cache borrow most of the `budget` that other data leaves, when `used` bytes are in use. It shrinks as that grows.
    pub fn borrow_memory(&self, budget: usize, used: usize) {
        let spare = budget.saturating_sub(used.saturating_sub(self.cached_bytes()));
        self.0.max_bytes.set((spare - spare / 4).clamp(self.0.own_bytes.get(), MAX_CACHE_BYTES));
        self.shrink_cache(self.0.max_bytes.get());
    }

    /// Shrinks the cache to its own size, and returns whether that has freed anything.
    pub fn return_memory(&self) -> bool {
        let before = self.cached_bytes();
        self.borrow_memory(0, 0);
        self.cached_bytes() < before
    }

    /// The memory of the cache, and of everything that is pinned.
    pub fn heap_bytes(&self) -> usize {
        self.cached_bytes() + self.0.pinned_bytes.get()
    }

    fn cached_bytes(&self) -> usize {
        self.0.cached_bytes.get()
    }

    /// Empties the cache, and returns whether that has freed anything.
    pub fn drop_cached(&self) -> bool {
        let before = self.cached_bytes();
        self.shrink_cache(0);
        self.cached_bytes() < before
    }

    fn shrink_cache(&self, max_bytes: usize) {
        let mut cache = self.0.cache.borrow_mut();
        while self.cached_bytes() > max_bytes {
            let oldest = cache.iter().rposition(|cached| !cached.is_pinned);
            let Some(oldest) = oldest.and_then(|at| cache.remove(at)) else { break };
            self.0.cached_bytes.set(self.cached_bytes() - oldest.bytes);
        }
        if cache.is_empty() {
            *cache = VecDeque::new();
        }
    }

    pub(super) fn fail(&self, error: StoredError) -> PartError {
        PartError(Box::new(error), self.1)
    }

    /// Fails unless `bytes` can be allocated beside the memory that the running command relies on. The free memory may be in two
    /// pieces, so `bytes` must be at least twice the largest allocation.
    pub fn check_memory(&self, bytes: usize) -> Read<()> {
        if can_reserve(bytes + promised() + UNCHECKED) {
            return Ok(());
        }
        Err(self.lack(bytes))
    }

    /// A command that has pinned parts cannot tell how many more it needs, so it asks for twice as much.
    pub fn lack(&self, bytes: usize) -> PartError {
        self.0.lacked.set(bytes + promised() + UNCHECKED + 2 * self.0.pinned_bytes.get());
        self.fail(StoredError::NoMemory(self.0.lacked.get()))
    }

    /// The size in the last [`StoredError::NoMemory`] since the previous call, or 0.
    pub fn take_lacked(&self) -> usize {
        self.0.lacked.take()
    }

    /// Removes a part's contents from the cache, and returns them.
    pub(super) fn take_cached(&self, id: u64, removed: &[StreamId]) -> Option<Rc<Vec<Piece>>> {
        let mut cache = self.0.cache.borrow_mut();
        let at = cache.iter().position(|cached| cached.id == id && cached.removed == removed)?;
        let cached = cache.remove(at)?;
        debug_assert!(!cached.is_pinned, "a handler unfolds before it pins");
        self.0.cached_bytes.set(self.cached_bytes() - cached.bytes);
        Some(cached.pieces)
    }

    /// A part's contents, if they are cached.
    pub(super) fn cached(&self, id: u64, removed: &[StreamId]) -> Option<Rc<Vec<Piece>>> {
        let mut cache = self.0.cache.borrow_mut();
        let at = cache.iter().position(|cached| cached.id == id && cached.removed == removed)?;
        let mut cached = cache.remove(at)?;
        let pieces = cached.pieces.clone();
        self.note_read(&mut cached);
        cache.push_front(cached);
        Some(pieces)
    }

    fn note_read(&self, cached: &mut Cached) {
        if self.is_pinning() && !std::mem::replace(&mut cached.is_pinned, true) {
            self.0.cached_bytes.set(self.cached_bytes() - cached.bytes);
            self.0.pinned_bytes.set(self.0.pinned_bytes.get() + cached.bytes);
        }
    }

    pub(super) fn cache(&self, id: u64, removed: &[StreamId], pieces: Rc<Vec<Piece>>) {
        let nodes: usize = pieces.iter().map(|(_, node)| node.heap_bytes()).sum();
        let bytes = nodes + size_of_val(removed) + pieces.capacity() * size_of::<Piece>() + 2 * size_of::<Cached>();
        let mut cached = Cached { id, removed: removed.to_vec(), pieces, bytes, is_pinned: false };
        self.0.cached_bytes.set(self.cached_bytes() + bytes);
        self.note_read(&mut cached);
        self.0.cache.borrow_mut().push_front(cached);
        self.shrink_cache(self.0.max_bytes.get());
    }

    /// Reads and decodes a part, past the cache.
    pub fn read(&self, address: Address) -> Read<Vec<Piece>> {
        self.read_within(address, &|bytes| self.check_memory(bytes).is_ok())
    }

    /// The same for the cache. An ordinary part can take the place of the cached ones, and so leaves the command's memory alone.
    pub(super) fn read_to_cache(&self, address: Address) -> Read<Vec<Piece>> {
        let can_replace = |bytes| {
            self.drop_cached();
            bytes <= 2 * UNCHECKED && !self.is_pinning() && can_reserve(bytes + UNCHECKED)
        };
        self.read_within(address, &|bytes| can_reserve(bytes + promised() + UNCHECKED) || can_replace(bytes))
    }

    fn read_within(&self, address: Address, has_memory: &dyn Fn(usize) -> bool) -> Read<Vec<Piece>> {
        let length = address.length as usize;
        let decoded =
            if address.height > 0 { (INDEX_EXPANSION * length).min(2 * length + INDEX_OVERHEAD) } else { 2 * length };
        let mut bytes = room_for(length).ok_or_else(|| self.lack(length + decoded))?;
        has_memory(decoded).then_some(()).ok_or_else(|| self.lack(length + decoded))?;
        crate::bytes::append_zeros(&mut bytes, length);
        self.0.reads.set(self.0.reads.get() + 1);
        let is_read = self.0.blobs.read(address.id, &mut bytes).map_err(|text| self.fail(StoredError::Store(text)))?;
        let body = bytes.split_last_chunk().filter(|(body, sum)| is_read && **sum == checksum(address.id, body));
        body.and_then(|(body, _)| codec::decode(self, body)).ok_or_else(|| self.fail(StoredError::Corrupt))
    }

    /// Stores pieces under a new ID, and returns their size. After an error, the caller must delete that ID.
    pub fn write(&self, id: u64, pieces: &[PieceRef]) -> Read<u32> {
        let size = pieces.iter().map(|&piece| codec::max_size(piece)).sum::<usize>() + CHECKSUM;
        let mut bytes = room_for(size).ok_or_else(|| self.lack(size))?;
        pieces.iter().for_each(|&piece| codec::encode(&mut bytes, piece));
        let sum = checksum(id, &bytes);
        bytes.extend_from_slice(&sum);
        self.0.writes.set(self.0.writes.get() + 1);
        self.0.blobs.write(id, &bytes).map_err(|text| self.fail(StoredError::Store(text)))?;
        Ok(bytes.len() as u32)
    }

    pub(super) fn built(&self) -> Built {
        self.1
    }
}
