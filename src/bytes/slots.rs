//! A set of hash slots, as a bitmap in the format of the cluster bus.

use super::crc16::SLOTS;

/// A set of slots. Bit `slot % 8` of byte `slot / 8` stands for a slot.
#[derive(Clone, PartialEq, Eq)]
pub struct SlotSet(pub Box<[u8; SLOTS as usize / 8]>);

impl Default for SlotSet {
    fn default() -> Self {
        SlotSet(Box::new([0; SLOTS as usize / 8]))
    }
}

impl SlotSet {
    /// Whether a slot is a member.
    #[inline]
    pub fn has(&self, slot: u16) -> bool {
        self.0[slot as usize / 8] & 1 << (slot % 8) != 0
    }

    /// Adds a slot if `yes`, and otherwise removes it.
    pub fn set(&mut self, slot: u16, yes: bool) {
        let (byte, bit) = (&mut self.0[slot as usize / 8], 1 << (slot % 8));
        *byte = if yes { *byte | bit } else { *byte & !bit };
    }

    /// Adds the members of another set if `yes`, and otherwise removes them.
    pub fn set_all(&mut self, others: &SlotSet, yes: bool) {
        for (byte, other) in self.0.iter_mut().zip(&*others.0) {
            *byte = if yes { *byte | other } else { *byte & !other };
        }
    }

    /// Whether the set is empty.
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(|&byte| byte == 0)
    }

    /// Whether any of the slots `first`, `first + step`, `first + 2 * step` and so on is a member.
    pub fn has_some(&self, first: usize, step: usize) -> bool {
        (first..SLOTS as usize).step_by(step).any(|slot| self.has(slot as u16))
    }

    /// Whether the two sets intersect.
    pub fn meets(&self, other: &SlotSet) -> bool {
        self.0.iter().zip(&*other.0).any(|(own, other)| own & other != 0)
    }

    /// The members in order.
    pub fn iter(&self) -> impl Iterator<Item = u16> + '_ {
        self.ranges().into_iter().flat_map(|(first, last)| first..=last)
    }

    /// Parses slots and ranges of slots, separated by spaces: `0-5460 7000`.
    pub fn read(text: &str) -> Option<SlotSet> {
        let mut slots = SlotSet::default();
        for word in text.split_ascii_whitespace() {
            let (first, last) = word.split_once('-').unwrap_or((word, word));
            let (first, last): (u16, u16) = (first.parse().ok()?, last.parse().ok()?);
            (first <= last && last < SLOTS).then_some(())?;
            (first..=last).for_each(|slot| slots.set(slot, true));
        }
        Some(slots)
    }

    /// The members as inclusive ranges.
    pub fn ranges(&self) -> Vec<(u16, u16)> {
        let mut found: Vec<(u16, u16)> = Vec::new();
        for (at, &byte) in self.0.iter().enumerate() {
            let first = at as u16 * 8;
            match (byte, found.last_mut()) {
                (0, _) => {}
                (0xff, Some((_, end))) if *end + 1 == first => *end += 8,
                _ => {
                    for slot in (first..first + 8).filter(|slot| byte >> (slot % 8) & 1 == 1) {
                        match found.last_mut() {
                            Some((_, end)) if *end + 1 == slot => *end = slot,
                            _ => found.push((slot, slot)),
                        }
                    }
                }
            }
        }
        found
    }
}

impl std::fmt::Display for SlotSet {
    /// The format that [`SlotSet::read`] parses. A single slot is also written as a range.
    fn fmt(&self, out: &mut std::fmt::Formatter) -> std::fmt::Result {
        for (at, (first, last)) in self.ranges().iter().enumerate() {
            write!(out, "{}{first}-{last}", if at > 0 { " " } else { "" })?;
        }
        Ok(())
    }
}

impl FromIterator<(u16, u16)> for SlotSet {
    /// Collects inclusive ranges of slots.
    fn from_iter<I: IntoIterator<Item = (u16, u16)>>(ranges: I) -> Self {
        let mut slots = SlotSet::default();
        ranges.into_iter().flat_map(|(first, last)| first..=last).for_each(|slot| slots.set(slot, true));
        slots
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_round_trip() {
        let ranges = vec![(0, 0), (2, 30), (32, 39), (100, 8191), (16383, 16383)];
        let slots: SlotSet = ranges.iter().copied().collect();
        assert_eq!(slots.ranges(), ranges);
        assert_eq!(slots.iter().count(), ranges.iter().map(|(first, last)| (last - first) as usize + 1).sum::<usize>());
        let mut rest = SlotSet::from_iter([(0, SLOTS - 1)]);
        rest.set_all(&slots, false);
        assert!(!rest.meets(&slots));
        assert!(SlotSet::read("0 2-30 32-39 100-8191 16383") == Some(slots.clone()));
        assert!(["1-", "x", "5-4", "16384", "-1"].iter().all(|text| SlotSet::read(text).is_none()));
        rest.set_all(&slots, true);
        assert_eq!(rest.ranges(), [(0, SLOTS - 1)]);
    }
}
