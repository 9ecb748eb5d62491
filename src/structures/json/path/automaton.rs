//! Caches the steps of a regular expression as a deterministic automaton, which is built while it runs.
//!
//! A state is the set of instructions that wait for the next character. A known transition costs one step, however
//! many alternatives the state follows. The cache has a fixed capacity, so the steps that a path takes do not depend on
//! the free memory.

use crate::structures::json::{Result, grow, push};

/// The cache is cleared when it reaches this many states, or `MAX_INSTRUCTIONS` instructions in total.
const MAX_STATES: usize = 512;
const MAX_INSTRUCTIONS: usize = 64 << 10;

/// Each state has a transition for every ASCII character.
const ALPHABET: usize = 128;

/// The number of cached transitions for other characters, shared by all states. A new one may evict an earlier one.
const WIDE_TRANSITIONS: usize = 4096;

const BUCKETS: usize = 512;

/// A state's index plus one.
pub(super) type StateId = u16;

const UNKNOWN: StateId = 0;

/// The target of a transition on which the pattern matches.
pub(super) const MATCH: StateId = StateId::MAX;

struct State {
    /// Its part of `Automaton::instructions`.
    start: usize,
    length: usize,
    /// A character that assertions treat like the previous one, or `None` at the start of the text.
    previous: Option<u32>,
    /// The next state in the same bucket.
    next: StateId,
}

#[derive(Default)]
pub(super) struct Automaton {
    states: Vec<State>,
    instructions: Vec<u16>,
    transitions: Vec<StateId>,
    /// The character, the state and its successor.
    wide_transitions: Vec<(u32, StateId, StateId)>,
    buckets: Vec<StateId>,
}

impl Automaton {
    /// A state's instructions and previous character.
    pub(super) fn state(&self, id: StateId) -> (&[u16], Option<u32>) {
        let state = &self.states[id as usize - 1];
        (&self.instructions[state.start..][..state.length], state.previous)
    }

    fn slot(id: StateId, code: u32) -> Option<usize> {
        ((code as usize) < ALPHABET).then(|| (id as usize - 1) * ALPHABET + code as usize)
    }

    fn wide_slot(id: StateId, code: u32) -> usize {
        (code as usize + 67 * id as usize) % WIDE_TRANSITIONS
    }

    /// The state that follows a character, if that is known.
    #[inline]
    pub(super) fn follow(&self, id: StateId, code: u32) -> Option<StateId> {
        match Self::slot(id, code) {
            Some(slot) => Some(self.transitions[slot]).filter(|&next| next != UNKNOWN),
            None => {
                let &(known_code, known_id, next) = self.wide_transitions.get(Self::wide_slot(id, code))?;
                ((known_code, known_id) == (code, id)).then_some(next)
            }
        }
    }

    pub(super) fn record(&mut self, id: StateId, code: u32, next: StateId) -> Result<()> {
        if let Some(slot) = Self::slot(id, code) {
            self.transitions[slot] = next;
            return Ok(());
        }
        let missing = WIDE_TRANSITIONS - self.wide_transitions.len();
        grow(&mut self.wide_transitions, missing)?;
        self.wide_transitions.resize(WIDE_TRANSITIONS, (0, UNKNOWN, UNKNOWN));
        self.wide_transitions[Self::wide_slot(id, code)] = (code, id, next);
        Ok(())
    }

    /// Clears the cache if it is full, and returns whether it did.
    pub(super) fn make_room(&mut self) -> bool {
        let is_full = self.states.len() >= MAX_STATES || self.instructions.len() >= MAX_INSTRUCTIONS;
        if is_full {
            self.states.clear();
            self.instructions.clear();
            self.transitions.clear();
            self.wide_transitions.clear();
            self.buckets.clear();
        }
        is_full
    }

    /// Finds or adds the state with these distinct instructions, in any order. `is_member` tests for one of them.
    pub(super) fn intern(
        &mut self,
        instructions: &[u16],
        previous: Option<u32>,
        is_member: &dyn Fn(u16) -> bool,
    ) -> Result<StateId> {
        let missing = BUCKETS - self.buckets.len();
        grow(&mut self.buckets, missing)?;
        self.buckets.resize(BUCKETS, UNKNOWN);
        let mix = |at: u16| (at as u32 + 1).wrapping_mul(0x9E37_79B9).rotate_left(13).wrapping_mul(0x85EB_CA6B);
        let hash = instructions.iter().fold(0u32, |sum, &at| sum.wrapping_add(mix(at)));
        let bucket = (hash >> 16) as usize % BUCKETS;
        let mut id = self.buckets[bucket];
        while id != UNKNOWN {
            let (known, known_previous) = self.state(id);
            let is_alike = known_previous == previous && known.len() == instructions.len();
            if is_alike && known.iter().all(|&at| is_member(at)) {
                return Ok(id);
            }
            id = self.states[id as usize - 1].next;
        }
        grow(&mut self.instructions, instructions.len())?;
        grow(&mut self.transitions, ALPHABET)?;
        let (start, length) = (self.instructions.len(), instructions.len());
        push(&mut self.states, State { start, length, previous, next: self.buckets[bucket] })?;
        self.instructions.extend_from_slice(instructions);
        self.transitions.resize(self.states.len() * ALPHABET, UNKNOWN);
        self.buckets[bucket] = self.states.len() as StateId;
        Ok(self.buckets[bucket])
    }
}
