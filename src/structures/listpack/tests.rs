//! Tests of `Listpack`: comparison with `VecDeque`, the Redis byte format, malformed input and memory use.

use super::*;
use crate::bytes::Rng;
use std::collections::VecDeque;

/// A random string: empty, an integer of any width, binary or large.
pub(in crate::structures) fn text(rng: &mut Rng) -> Vec<u8> {
    match rng.below(12) {
        0 => Vec::new(),
        1..=4 => {
            let value = rng.next_u64() as i64 >> rng.below(64);
            value.to_string().into_bytes()
        }
        5 => (rng.below(9000) as i64 - 4500).to_string().into_bytes(),
        6 => (rng.next_u64() as i64 >> rng.below(64)).to_string().into_bytes().into_iter().chain(*b"x").collect(),
        7 if rng.below(8) == 0 => {
            vec![rng.next_u64() as u8; [4095, 4096, 16_375, 16_376, 16_377, 16_378, 16_379, 20_000][rng.below(8)]]
        }
        8 => vec![rng.next_u64() as u8; [62, 63, 64, 65, 124, 125, 126, 127, 128, 129, 300][rng.below(11)]],
        _ => (0..rng.below(12)).map(|_| rng.next_u64() as u8).collect(),
    }
}

fn check(pack: &Listpack, model: &VecDeque<Vec<u8>>) {
    assert_eq!(pack.len(), model.len());
    assert!(pack.iter().map(|item| item.to_vec()).eq(model.iter().cloned()));
    assert!(pack.rev().map(|item| item.to_vec()).eq(model.iter().rev().cloned()));
    let bytes = pack.to_bytes();
    assert_eq!(bytes.len(), pack.byte_len());
    let copy = Listpack::from_bytes(&bytes).expect("what we write is sound");
    assert_eq!(&copy, pack);
    assert_eq!((copy.len(), copy.to_bytes()), (model.len(), bytes));
    let mut other = pack.clone();
    other.set_backlens(!pack.has_backlens());
    assert_eq!((&other, other.byte_len()), (pack, pack.byte_len()));
}

#[test]
fn behaves_as_a_deque() {
    for seed in 0..60 {
        let mut rng = Rng::new(seed);
        let (mut pack, mut model) = (Listpack::new(), VecDeque::new());
        pack.set_backlens(seed % 2 == 0);
        // Each run favours one operation, so that gaps and slack build up.
        let lean = rng.below(4);
        for turn in 0..400 {
            let entry = text(&mut rng);
            let index = rng.below(model.len() + 1);
            let choice = if rng.below(3) > 0 { lean } else { rng.below(12) };
            match choice {
                0 => {
                    pack.push_front(&entry[..]);
                    model.push_front(entry);
                }
                1 => {
                    pack.push_back(&entry[..]);
                    model.push_back(entry);
                }
                2 if !model.is_empty() && turn % 2 == 0 => {
                    pack.delete(pack.first().unwrap());
                    model.pop_front();
                }
                3 if !model.is_empty() && turn % 2 == 0 => {
                    assert_eq!(pack.delete(pack.last().unwrap()), None);
                    model.pop_back();
                }
                2 | 3 => {
                    pack.push_back(&entry[..]);
                    model.push_back(entry);
                }
                4 if index < model.len() => {
                    let at = pack.insert_before(pack.seek(index as i64).unwrap(), &entry[..]);
                    assert!(pack.get(at).eq_bytes(&entry));
                    model.insert(index, entry);
                }
                5 if index < model.len() => {
                    let at = pack.insert_after(pack.seek(index as i64).unwrap(), &entry[..]);
                    assert!(pack.get(at).eq_bytes(&entry));
                    model.insert(index + 1, entry);
                }
                6 | 7 if index < model.len() => {
                    let back = index as i64 - model.len() as i64;
                    let at = pack.replace(pack.seek(back).unwrap(), &entry[..]);
                    assert!(pack.get(at).eq_bytes(&entry));
                    model[index] = entry;
                }
                8 if index < model.len() => {
                    let next = pack.delete(pack.seek(index as i64).unwrap());
                    model.remove(index);
                    assert_eq!(next.map(|at| pack.get(at).to_vec()), model.get(index).cloned());
                }
                9 if index < model.len() => {
                    let count = rng.below(5);
                    pack.delete_range(index as i64 - if turn % 2 == 0 { model.len() as i64 } else { 0 }, count);
                    model.drain(index..(index + count).min(model.len()));
                }
                10 => {
                    let mut other = pack.split_off(index);
                    assert_eq!(pack.len(), index);
                    other.set_backlens(turn % 3 == 0);
                    pack.append(other);
                }
                11 => {
                    let bit = rng.below(8) as u32;
                    pack.retain(|item| item.len() as u32 & 15 != bit);
                    model.retain(|entry: &Vec<u8>| entry.len() as u32 & 15 != bit);
                }
                _ => {}
            }
            assert!(pack.heap_bytes() <= 2 * pack.byte_len() + pack.byte_len() / 4 + 300);
            if turn % 50 == 49 {
                pack.set_backlens(!pack.has_backlens());
            }
            if turn % 8 == 0 {
                check(&pack, &model);
                let sought = model.get(index).cloned().unwrap_or_default();
                let skip = rng.below(3);
                let found = pack.find(pack.first(), &sought, skip);
                let expected = model.iter().step_by(skip + 1).position(|entry| *entry == sought);
                assert_eq!(found, expected.map(|at| pack.seek((at * (skip + 1)) as i64).unwrap()));
                assert!(
                    pack.iter_from(pack.seek(index as i64))
                        .map(|item| item.to_vec())
                        .eq(model.iter().skip(index).cloned())
                );
                if index < model.len() {
                    assert!(
                        pack.rev_from(pack.seek(index as i64)).map(|item| item.to_vec()).eq(model
                            .iter()
                            .take(index + 1)
                            .rev()
                            .cloned())
                    );
                }
            }
        }
        check(&pack, &model);
    }
}

#[test]
fn next_and_prev_visit_every_entry() {
    for mut pack in [Listpack::new(), Listpack::with_backlens()] {
        assert_eq!((pack.first(), pack.last(), pack.seek(0), pack.seek(-1)), (None, None, None, None));
        for value in [5i64, -1, 4096, 40_000, 9_000_000, 1 << 40] {
            pack.push_back(value);
        }
        let mut at = pack.first();
        let mut seen = Vec::new();
        while let Some(here) = at {
            seen.push(pack.get(here).as_i64().unwrap());
            at = pack.next(here);
        }
        let mut at = pack.last();
        while let Some(here) = at {
            assert_eq!(pack.get(here), Item::Int(seen.pop().unwrap()));
            at = pack.prev(here);
        }
        assert!(seen.is_empty());
        assert_eq!((pack.seek(6), pack.seek(-7)), (None, None));
    }
}

#[test]
fn integers_at_width_boundaries_use_the_smallest_encoding() {
    let mut pack = Listpack::new();
    for (value, size) in [
        (0i64, 2),
        (127, 2),
        (128, 3),
        (-1, 3),
        (4095, 3),
        (-4096, 3),
        (4096, 4),
        (-4097, 4),
        (32_767, 4),
        (-32_768, 4),
        (32_768, 5),
        (-32_769, 5),
        (8_388_607, 5),
        (-8_388_608, 5),
        (8_388_608, 6),
        (-8_388_609, 6),
        (2_147_483_647, 6),
        (-2_147_483_648, 6),
        (2_147_483_648, 10),
        (-2_147_483_649, 10),
        (i64::MAX, 10),
        (i64::MIN, 10),
    ] {
        let before = pack.byte_len();
        pack.push_back(value.to_string().as_bytes());
        assert_eq!(pack.byte_len() - before, size, "{value}");
        assert!(matches!(pack.get(pack.last().unwrap()), Item::Int(read) if read == value), "{value}");
    }
}

#[test]
fn counts_more_entries_than_the_header_can_store() {
    let mut pack = Listpack::new();
    for _ in 0..70_000 {
        pack.push_back(1);
    }
    assert_eq!((pack.len(), &pack.to_bytes()[4..6]), (70_000, &[255, 255][..]));
    assert_eq!(Listpack::from_bytes(&pack.to_bytes()).unwrap().len(), 70_000);
    pack.delete_range(0, 10_000);
    assert_eq!((pack.len(), &pack.to_bytes()[4..6]), (60_000, &60_000u16.to_le_bytes()[..]));
}

#[test]
fn mutated_bytes_are_rejected_or_valid() {
    let mut refused = 0;
    for seed in 0..20_000 {
        let mut rng = Rng::new(seed);
        let mut pack = Listpack::new();
        for _ in 0..rng.below(6) {
            pack.push_back(&text(&mut rng));
        }
        let mut bytes = pack.to_bytes();
        for _ in 0..1 + rng.below(3) {
            let at = rng.below(bytes.len());
            match rng.below(4) {
                0 => bytes[at] = rng.next_u64() as u8,
                1 => bytes[at] = 0xF0 | rng.next_u64() as u8,
                2 => bytes.truncate(at.max(1)),
                _ => bytes.insert(at, rng.next_u64() as u8),
            }
        }
        if rng.below(4) > 0 && bytes.len() > 4 {
            let total = bytes.len() as u32;
            bytes[..4].copy_from_slice(&total.to_le_bytes());
        }
        match Listpack::from_bytes(&bytes) {
            None => refused += 1,
            Some(pack) => {
                let forward: Vec<_> = pack.iter().map(|item| item.to_vec()).collect();
                let mut backward: Vec<_> = pack.rev().map(|item| item.to_vec()).collect();
                backward.reverse();
                assert_eq!(forward, backward);
                assert_eq!(forward.len(), pack.len());
            }
        }
    }
    assert!(refused > 10_000);
    assert!(Listpack::from_bytes(b"").is_none());
    assert!(Listpack::from_bytes(&[7, 0, 0, 0, 0, 0, 0xFF]).is_some());
    assert!(Listpack::from_bytes(&[7, 0, 0, 0, 1, 0, 0xFF]).is_none());
    assert!(Listpack::from_bytes(&[12, 0, 0, 0, 1, 0, 0xF0, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF]).is_none());
}

#[test]
fn memory_shrinks_when_entries_are_deleted() {
    for mut pack in [Listpack::new(), Listpack::with_backlens()] {
        for value in 0..3000 {
            pack.push_front(value);
        }
        for _ in 0..2990 {
            pack.delete(pack.last().unwrap());
        }
        assert_eq!((pack.len(), pack.heap_bytes() < 300), (10, true));
        // In a queue of constant length, the gap must not grow without bound.
        for value in 0..100_000 {
            pack.push_back(value);
            pack.delete(pack.first().unwrap());
            assert!(pack.heap_bytes() < 400);
        }
    }
}

#[test]
fn a_small_listpack_has_no_spare_capacity() {
    assert_eq!((size_of::<Listpack>(), Listpack::new().heap_bytes()), (size_of::<usize>(), 0));
    let mut pack = Listpack::new();
    for entry in ["name", "ada", "born", "1815", "city", "London"] {
        pack.push_back(entry.as_bytes());
        let exact = 6 + pack.byte_len() - 7 - pack.len();
        assert!((exact..exact + 8).contains(&pack.heap_bytes()), "{exact} {}", pack.heap_bytes());
    }
}

#[test]
fn a_large_listpack_grows_and_shrinks_entry_by_entry() {
    for mut pack in [Listpack::new(), Listpack::with_backlens()] {
        let entry = [b'x'; 1000];
        for count in 1..=200 {
            pack.push_back(&entry[..]);
            assert_eq!((pack.len(), pack.iter().count()), (count, count));
        }
        for count in (0..200).rev() {
            pack.delete(if count % 2 == 0 { 0 } else { pack.last().unwrap() });
            assert_eq!((pack.len(), pack.rev().count()), (count, count));
        }
        assert!(pack.heap_bytes() < 300);
    }
}

/// The expected bytes are the listpack in a `DUMP` of a hash from Redis 7.0.
#[test]
fn the_bytes_match_redis() {
    let mut pack = Listpack::new();
    for entry in ["0", "127", "128", "-1", "4095", "-4096", "4096", "-32768", "32768", "-8388608", "8388608"] {
        pack.push_back(entry.as_bytes());
    }
    for entry in ["-2147483648", "2147483648", "-9223372036854775808", "", "a", "01", "-0"] {
        pack.push_back(entry.as_bytes());
    }
    let long = [vec![b'y'; 64], vec![b'z'; 5000], vec![b'w'; 16_378]];
    for entry in &long {
        pack.push_back(entry);
    }
    let mut expected =
        vec![0x00, 0x01, 0x7f, 0x01, 0xc0, 0x80, 0x02, 0xdf, 0xff, 0x02, 0xcf, 0xff, 0x02, 0xd0, 0x00, 0x02];
    expected.extend_from_slice(
        b"\xf1\x00\x10\x03\xf1\x00\x80\x03\xf2\x00\x80\x00\x04\xf2\x00\x00\x80\x04\xf3\x00\x00\x80\x00\x05",
    );
    expected.extend_from_slice(
        b"\xf3\x00\x00\x00\x80\x05\xf4\x00\x00\x00\x80\x00\x00\x00\x00\x09\xf4\x00\x00\x00\x00\x00\x00\x00\x80\x09",
    );
    expected.extend_from_slice(b"\x80\x01\x81a\x02\x8201\x03\x82-0\x03");
    expected.extend_from_slice(&[b"\xe0\x40", &long[0][..], b"\x42"].concat());
    expected.extend_from_slice(&[b"\xf0\x88\x13\x00\x00", &long[1][..], b"\x27\x8d"].concat());
    // 16,383 bytes would fit two bytes of backlen; the format spends three.
    expected.extend_from_slice(&[b"\xf0\xfa\x3f\x00\x00", &long[2][..], b"\x00\xff\xff"].concat());
    assert_eq!(&pack.to_bytes()[HEADER..pack.byte_len() - 1], expected);
    pack.set_backlens(true);
    assert_eq!(&pack.to_bytes()[HEADER..pack.byte_len() - 1], expected);
}

#[test]
fn a_backlen_without_its_leading_zero_is_read() {
    for (size, short) in [(16_383, &b"\x7f\xff"[..]), (2_097_151, b"\x7f\xff\xff")] {
        let long = vec![b'w'; size - 5];
        let mut expected = Listpack::new();
        [&b"first"[..], &long, &long, b"last"].iter().for_each(|&entry| expected.push_back(entry));
        let entry = [&[0xF0][..], &(long.len() as u32).to_le_bytes(), &long].concat();
        let usual = [&[0][..], &vec![0xFF; short.len()]].concat();
        let build = |backlen: &[u8]| {
            let entries = [b"\x85first\x06", &entry[..], backlen, &entry, &usual, b"\x84last\x05\xff"].concat();
            [&((HEADER + entries.len()) as u32).to_le_bytes()[..], &[4, 0], &entries].concat()
        };
        for read in [Listpack::from_bytes, Listpack::from_bytes_with_backlens] {
            let pack = read(&build(short)).expect("a valid listpack");
            assert!(pack.to_bytes() == expected.to_bytes());
            assert!(read(&build(&[&[0x7E], &short[1..]].concat())).is_none());
        }
    }
}
