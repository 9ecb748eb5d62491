//! The members of a large sorted set: a slab of (score, member) slots addressed by ID, and a hash index from member to
//! ID.
//!
//! Only [`Members::pack`] changes a member's ID, so the ID also serves as the scan position: a member that is present
//! for the whole scan is visited exactly once. Growth never causes a long pause. Slots are allocated in chunks of
//! [`CHUNK`], and the index uses extendible hashing, in which a full segment is split in about ten microseconds.
//!
//! On 32-bit targets a slot takes 24 bytes and stores members of up to 14 bytes inline. Longer ones are allocated
//! separately.

use crate::bytes::hash_bytes;
use crate::memory::{Mover, Relocate, note_element};
use crate::structures::cursor;
use hashbrown::HashTable;
use std::mem::size_of;

/// Slots in a chunk.
const CHUNK: usize = 256;
/// Members up to this length are stored inline in their slot.
const INLINE: usize = size_of::<Box<[u8]>>() + 6;
/// An index segment is split when it has this many members: the capacity of 256 buckets.
const SEGMENT: usize = 224;
/// The directory is indexed by the hash bits from 32 up, which hashbrown does not use. It takes buckets from the low
/// bits, and tags from below bit 32 on 32-bit targets or from bit 57 up on 64-bit targets.
const DIRECTORY_SHIFT: u32 = 32;
const DIRECTORY_BITS: u32 = 24;
const END: u32 = u32::MAX;

#[derive(Clone)]
enum Member {
    Inline {
        len: u8,
        bytes: [u8; INLINE],
    },
    Heap(Box<[u8]>),
    /// A free slot, with the index of the chunk's next free slot.
    Free(u32),
}

#[derive(Clone)]
struct Slot {
    score: f64,
    member: Member,
}

#[derive(Clone)]
struct Chunk {
    slots: Vec<Slot>,
    /// The head of the free list, or `END` if it is empty.
    free: u32,
    used: u32,
}

impl Chunk {
    fn has_room(&self) -> bool {
        self.free != END || self.slots.len() < CHUNK
    }
}

#[derive(Clone)]
struct Segment {
    table: HashTable<u32>,
    depth: u32,
}

/// Members with their scores, by ID and by name.
#[derive(Clone)]
pub struct Members {
    chunks: Vec<Chunk>,
    /// The indexes of all chunks that are not full.
    open: Vec<u32>,
    directory: Vec<u32>,
    segments: Vec<Segment>,
    seed: u64,
    /// The seed for the tag of scan cursors. It changes whenever IDs change.
    scan_seed: u64,
    len: usize,
    /// Bytes of chunks, long members and index tables.
    bytes: usize,
}

/// The heap bytes that an allocation of `len` bytes takes, including allocator overhead.
fn allocated(len: usize) -> usize {
    ((len + 11) & !7).max(16)
}

impl Relocate for Members {
    fn relocate(&mut self, mover: &mut Mover) {
        for chunk in &mut self.chunks {
            for slot in &mut chunk.slots {
                if let Member::Heap(bytes) = &mut slot.member {
                    mover.bytes(bytes);
                }
            }
            mover.vector(&mut chunk.slots);
        }
        for Segment { table, .. } in &mut self.segments {
            self.bytes -= table.allocation_size();
            if mover.wants_table(table) {
                *table = table.clone();
            }
            self.bytes += table.allocation_size();
        }
        mover.vector(&mut self.chunks);
        mover.vector(&mut self.open);
        mover.vector(&mut self.directory);
        mover.vector(&mut self.segments);
    }
}

impl Members {
    /// An empty collection whose index hashes with `seed`.
    pub fn new(seed: u64) -> Self {
        Members {
            chunks: Vec::new(),
            open: Vec::new(),
            directory: vec![0],
            segments: vec![Segment { table: HashTable::new(), depth: 0 }],
            seed,
            scan_seed: seed,
            len: 0,
            bytes: 0,
        }
    }

    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// Number of members.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Heap bytes. O(1).
    pub fn heap_bytes(&self) -> usize {
        self.bytes
            + self.chunks.capacity() * size_of::<Chunk>()
            + self.segments.capacity() * size_of::<Segment>()
            + (self.directory.capacity() + self.open.capacity()) * size_of::<u32>()
    }

    #[cfg_attr(feature = "fast-paths", inline(always))]
    fn slot(&self, id: u32) -> &Slot {
        &self.chunks[id as usize / CHUNK].slots[id as usize % CHUNK]
    }

    /// The member of a live `id`.
    #[inline]
    pub fn member(&self, id: u32) -> &[u8] {
        self.member_inline(id)
    }

    /// [`Members::member`], inlined for iteration.
    #[cfg_attr(feature = "fast-paths", inline(always))]
    pub fn member_inline(&self, id: u32) -> &[u8] {
        slot_member(self.slot(id))
    }

    /// The score of a live `id`.
    #[inline]
    pub fn score(&self, id: u32) -> f64 {
        self.slot(id).score
    }

    /// Sets the score of a live `id`.
    pub fn set_score(&mut self, id: u32, score: f64) {
        self.chunks[id as usize / CHUNK].slots[id as usize % CHUNK].score = score;
    }

    /// The hash that [`find`](Self::find) and [`insert`](Self::insert) take.
    #[inline]
    pub fn hash(&self, member: &[u8]) -> u64 {
        hash_bytes(self.seed, member)
    }

    #[inline]
    fn segment_of(&self, hash: u64) -> usize {
        self.directory[(hash >> DIRECTORY_SHIFT) as usize & (self.directory.len() - 1)] as usize
    }

    /// The ID of `member`, whose hash is `hash`. O(1).
    #[inline]
    pub fn find(&self, hash: u64, member: &[u8]) -> Option<u32> {
        let table = &self.segments[self.segment_of(hash)].table;
        table.find(hash, |&id| self.member(id) == member).copied()
    }

    /// Adds `member`, which must not be present, and returns its ID. O(1), including an occasional segment split.
    pub fn insert(&mut self, hash: u64, member: &[u8], score: f64) -> u32 {
        let id = self.add_slot(member, score);
        self.len += 1;
        let mut segment = self.segment_of(hash);
        if self.segments[segment].table.len() >= SEGMENT && self.may_split(segment) {
            self.split(segment, hash);
            segment = self.segment_of(hash);
        }
        let (chunks, seed) = (&self.chunks, self.seed);
        let table = &mut self.segments[segment].table;
        self.bytes -= table.allocation_size();
        table.insert_unique(hash, id, |&id| hash_bytes(seed, chunk_member(chunks, id)));
        self.bytes += table.allocation_size();
        id
    }

    /// Removes the member of a live `id`. O(1).
    pub fn remove(&mut self, id: u32) {
        let hash = self.hash(self.member(id));
        let segment = self.segment_of(hash);
        let (chunks, seed) = (&self.chunks, self.seed);
        let table = &mut self.segments[segment].table;
        if let Ok(entry) = table.find_entry(hash, |&other| other == id) {
            entry.remove();
        }
        if table.capacity() > 16 && table.len() * 8 < table.capacity() {
            self.bytes -= table.allocation_size();
            table.shrink_to(table.len() * 2, |&id| hash_bytes(seed, chunk_member(chunks, id)));
            self.bytes += table.allocation_size();
        }
        self.len -= 1;
        self.drop_slot(id);
    }

    /// Colliding hashes must not make the directory large in relation to the set. Their segment grows instead.
    fn may_split(&self, segment: usize) -> bool {
        let depth = self.segments[segment].depth;
        depth < DIRECTORY_BITS && 2 << depth <= self.directory.len().max(self.len / 8 + 64)
    }

    fn split(&mut self, segment: usize, hash: u64) {
        let depth = self.segments[segment].depth;
        if 1 << depth == self.directory.len() {
            self.directory.extend_from_within(..);
        }
        let old = std::mem::take(&mut self.segments[segment].table);
        let bit = 1u64 << (DIRECTORY_SHIFT + depth);
        let (chunks, seed) = (&self.chunks, self.seed);
        let rehash = |&id: &u32| hash_bytes(seed, chunk_member(chunks, id));
        let hashes: Vec<(u64, u32)> = old.iter().map(|id| (rehash(id), *id)).collect();
        let right = hashes.iter().filter(|(hash, _)| hash & bit != 0).count();
        let mut tables = [HashTable::with_capacity(hashes.len() - right), HashTable::with_capacity(right)];
        for (hash, id) in hashes {
            tables[usize::from(hash & bit != 0)].insert_unique(hash, id, rehash);
        }
        self.bytes -= old.allocation_size();
        self.bytes += tables[0].allocation_size() + tables[1].allocation_size();
        let [low, high] = tables;
        let depth = depth + 1;
        self.segments[segment] = Segment { table: low, depth };
        let added = self.segments.len() as u32;
        self.segments.push(Segment { table: high, depth });
        // The directory entries of the new segment agree with the hash below `bit` and have that bit set.
        let step = 1usize << depth;
        let low_bits = (hash >> DIRECTORY_SHIFT) as usize & (step / 2 - 1);
        let mut at = low_bits | (step / 2);
        while at < self.directory.len() {
            self.directory[at] = added;
            at += step;
        }
    }

    fn add_slot(&mut self, member: &[u8], score: f64) -> u32 {
        let member = if member.len() <= INLINE {
            let mut bytes = [0; INLINE];
            bytes[..member.len()].copy_from_slice(member);
            Member::Inline { len: member.len() as u8, bytes }
        } else {
            self.bytes += allocated(member.len());
            note_element(member.len());
            Member::Heap(member.into())
        };
        self.place(Slot { score, member })
    }

    fn place(&mut self, slot: Slot) -> u32 {
        let index = match self.open.last() {
            Some(&index) => index,
            None => {
                self.chunks.push(Chunk { slots: Vec::new(), free: END, used: 0 });
                let index = self.chunks.len() as u32 - 1;
                self.open.push(index);
                index
            }
        };
        let chunk = &mut self.chunks[index as usize];
        let at = if chunk.free != END {
            let at = chunk.free as usize;
            if let Member::Free(next) = chunk.slots[at].member {
                chunk.free = next;
            }
            chunk.slots[at] = slot;
            at
        } else {
            self.bytes -= chunk.slots.capacity() * size_of::<Slot>();
            chunk.slots.push(slot);
            self.bytes += chunk.slots.capacity() * size_of::<Slot>();
            chunk.slots.len() - 1
        };
        chunk.used += 1;
        if !chunk.has_room() {
            self.open.pop();
        }
        index * CHUNK as u32 + at as u32
    }

    fn drop_slot(&mut self, id: u32) {
        let index = id as usize / CHUNK;
        let chunk = &mut self.chunks[index];
        let was_full = !chunk.has_room();
        let slot = &mut chunk.slots[id as usize % CHUNK];
        if let Member::Heap(bytes) = &slot.member {
            self.bytes -= allocated(bytes.len());
        }
        slot.member = Member::Free(chunk.free);
        chunk.free = id % CHUNK as u32;
        chunk.used -= 1;
        if chunk.used == 0 {
            self.bytes -= chunk.slots.capacity() * size_of::<Slot>();
            chunk.slots = Vec::new();
            chunk.free = END;
        }
        if was_full {
            self.open.push(index as u32);
        }
    }

    /// Moves all members into the first chunks, and returns whether that freed any chunk. `update` is called with the
    /// old and new ID of each moved member. Scans in progress restart.
    pub fn pack(&mut self, update: &mut dyn FnMut(&Members, u32, u32)) -> bool {
        let needed = self.len.div_ceil(CHUNK);
        if self.chunks.iter().filter(|chunk| chunk.used > 0).count() <= needed {
            return false;
        }
        self.scan_seed = hash_bytes(self.scan_seed, b"packed");
        self.open.retain(|&index| (index as usize) < needed);
        while let Some(last) = self.chunks.len().checked_sub(1).filter(|&last| last >= needed) {
            for at in 0..self.chunks[last].slots.len() {
                let (old, slot) = ((last * CHUNK + at) as u32, &mut self.chunks[last].slots[at]);
                if matches!(slot.member, Member::Free(_)) {
                    continue;
                }
                let slot = Slot { score: slot.score, member: std::mem::replace(&mut slot.member, Member::Free(END)) };
                let new = self.place(slot);
                let hash = self.hash(self.member(new));
                let segment = self.segment_of(hash);
                self.segments[segment].table.find_mut(hash, |&id| id == old).into_iter().for_each(|id| *id = new);
                update(self, old, new);
            }
            self.bytes -= self.chunks.pop().map_or(0, |chunk| chunk.slots.capacity() * size_of::<Slot>());
        }
        true
    }

    /// Whether slot `id` is occupied and has this score.
    pub fn holds(&self, id: u32, score: f64) -> bool {
        let slot = self.chunks.get(id as usize / CHUNK).and_then(|chunk| chunk.slots.get(id as usize % CHUNK));
        slot.is_some_and(|slot| !matches!(slot.member, Member::Free(_)) && slot.score == score)
    }

    /// Visits the IDs in about `count` slots and returns the next cursor, or 0 at the end. A member that is present
    /// throughout is visited once. IDs depend on insertion order, which differs in another engine instance, so a cursor
    /// with the tag of another seed restarts the scan.
    pub fn scan(&self, cursor: u64, count: usize, visit: impl FnMut(u32)) -> u64 {
        cursor::step(self.scan_seed, cursor, count, |from, count| self.scan_slots(from, count, visit))
    }

    /// Like [`Members::scan`], with slot numbers instead of cursors.
    fn scan_slots(&self, from: u64, count: usize, mut visit: impl FnMut(u32)) -> u64 {
        let mut at = usize::try_from(from).unwrap_or(usize::MAX);
        let mut left = count.max(1);
        while let Some(chunk) = self.chunks.get(at / CHUNK) {
            let next = (at / CHUNK + 1) * CHUNK;
            for (id, slot) in (at as u32..).zip(chunk.slots.iter().skip(at % CHUNK)) {
                if left == 0 {
                    return at as u64;
                }
                left -= 1;
                at += 1;
                if !matches!(slot.member, Member::Free(_)) {
                    visit(id);
                }
            }
            // Each chunk counts as work too, so that a run of empty chunks does not make a step unbounded.
            left = left.saturating_sub(1);
            at = next;
            if left == 0 && at / CHUNK < self.chunks.len() {
                return at as u64;
            }
        }
        0
    }

    /// Frees about `budget` members of a set that is being discarded. Returns true when nothing is left.
    pub fn free_some(&mut self, budget: usize) -> bool {
        for _ in 0..budget.div_ceil(CHUNK) {
            if self.chunks.pop().is_none() && self.segments.pop().is_none() {
                return true;
            }
        }
        false
    }
}

#[cfg_attr(feature = "fast-paths", inline(always))]
fn slot_member(slot: &Slot) -> &[u8] {
    match &slot.member {
        Member::Inline { len, bytes } => &bytes[..*len as usize],
        Member::Heap(bytes) => bytes,
        Member::Free(_) => &[],
    }
}

#[inline]
fn chunk_member(chunks: &[Chunk], id: u32) -> &[u8] {
    slot_member(&chunks[id as usize / CHUNK].slots[id as usize % CHUNK])
}
