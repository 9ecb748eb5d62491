//! The SHA-1 hashes of recently repeated script bodies. Some clients send the whole body with every call, and comparing
//! it with a copy is much faster than hashing it.

use crate::bytes::same;
use crate::memory::room_for;

/// The number of bodies that are remembered.
const MAX_ENTRIES: usize = 16;

/// The total size of those bodies.
const MAX_BYTES: usize = 64 << 10;

/// Script bodies with their hashes, oldest first.
#[derive(Default)]
pub(super) struct RecentBodies {
    entries: Vec<(Vec<u8>, [u8; 40])>,
    bytes: usize,
}

impl RecentBodies {
    /// The total size of the bodies.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The hash of `body`, if it is remembered.
    pub fn find(&self, body: &[u8]) -> Option<&[u8; 40]> {
        self.entries.iter().find(|(known, _)| same(known, body)).map(|(_, sha)| sha)
    }

    /// Remembers a body and evicts the oldest ones. Does nothing if it is too large or memory is short.
    pub fn insert(&mut self, body: &[u8], sha: [u8; 40]) {
        if body.len() > MAX_BYTES / 4 {
            return;
        }
        while self.entries.len() == MAX_ENTRIES || self.bytes + body.len() > MAX_BYTES {
            self.bytes -= self.entries.remove(0).0.len();
        }
        if let Some(mut copy) = room_for(body.len()) {
            copy.extend_from_slice(body);
            self.bytes += body.len();
            self.entries.push((copy, sha));
        }
    }
}

impl crate::memory::Relocate for RecentBodies {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        self.entries.iter_mut().for_each(|(body, _)| mover.vector(body));
        mover.vector(&mut self.entries);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_that_differs_in_any_byte_is_not_found() {
        for length in 0..70 {
            let (mut recent, mut body) = (RecentBodies::default(), vec![b'x'; length]);
            recent.insert(&body, [1; 40]);
            assert_eq!(recent.find(&body), Some(&[1; 40]));
            assert_eq!(recent.find(&vec![b'x'; length + 1]), None);
            for at in 0..length {
                body[at] = b'y';
                assert_eq!(recent.find(&body), None, "byte {at} of {length}");
                body[at] = b'x';
            }
        }
    }

    #[test]
    fn the_oldest_bodies_are_evicted() {
        for (length, remembered) in [(10, MAX_ENTRIES), (MAX_BYTES / 4, 4), (MAX_BYTES / 4 + 1, 0)] {
            let mut recent = RecentBodies::default();
            (0..40).for_each(|byte| recent.insert(&vec![byte; length], [byte; 40]));
            for byte in 0..40 {
                let expected = (byte as usize >= 40 - remembered).then_some([byte; 40]);
                assert_eq!(recent.find(&vec![byte; length]).copied(), expected);
            }
        }
    }
}
