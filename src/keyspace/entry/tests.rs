//! Tests of the memory layout of entries.

use super::*;
use crate::bytes::Rng;
use crate::bytes::number::{I64_TEXT, format_i64};
use crate::structures::list::List;
use crate::structures::list::{End, Fill};

/// Creates an entry as SET does.
fn set(key: &[u8], bytes: &[u8], deadline: i64, access: u32) -> Entry {
    Entry::new(key, Body::string(bytes), deadline, access)
}

fn text(entry: &Entry) -> Vec<u8> {
    let ValueRef::Str(string) = entry.value() else { panic!("only strings here") };
    string.bytes(&mut [0; I64_TEXT]).to_vec()
}

fn open(entry: &mut Entry) -> StringMut<'_> {
    entry.string_mut().expect("only strings here")
}

#[test]
fn an_entry_is_one_pointer_to_a_block_of_minimal_size() {
    assert_eq!(size_of::<Entry>(), size_of::<usize>());
    assert_eq!(size_of::<Option<Entry>>(), size_of::<usize>());
    for (value, deadline, used) in [
        (&b"sixteen bytes ok"[..], NEVER, 4 + 1 + 10 + 1 + 16),
        (b"sixteen bytes ok", 7, 4 + 8 + 1 + 10 + 1 + 16),
        (b"0", NEVER, 4 + 1 + 10 + 3),
        (b"12345678", NEVER, 4 + 1 + 10 + 4),
        (b"-9223372036854775808", NEVER, 4 + 1 + 10 + 8),
        (b"", NEVER, 4 + 1 + 10 + 1),
        (&[b'x'; 300], NEVER, 4 + 1 + 10 + 2 + 300),
        (&[b'x'; SHORT_MAX + 1], NEVER, 4 + 1 + 10 + POINTER),
    ] {
        let entry = set(b"key:000000", value, deadline, 0);
        assert_eq!((entry.used(), entry.block_bytes()), (used, class(used)), "{}", value.escape_ascii());
        assert_eq!((entry.key(), text(&entry), entry.deadline()), (&b"key:000000"[..], value.to_vec(), deadline));
    }
    // Redis takes 74.5 bytes for an integer and 106.7 for sixteen bytes, including its table. Here the table adds five
    // or six bytes.
    #[cfg(target_pointer_width = "32")]
    assert_eq!((class(18), class(32)), (20, 36));
}

#[test]
fn integers_round_trip_at_the_boundaries_of_their_widths() {
    for bits in 0..64 {
        for near in -2..=2 {
            for number in [(1i64 << bits).wrapping_add(near), (1i64 << bits).wrapping_neg().wrapping_add(near)] {
                let text_of = format_i64(number, &mut [0; I64_TEXT]).to_vec();
                let mut entry = set(b"", &text_of, NEVER, 0);
                assert!(matches!(entry.value(), ValueRef::Str(StrRef::Int(held)) if held == number));
                open(&mut entry).set_int(number.wrapping_add(1));
                assert!(matches!(entry.value(), ValueRef::Str(StrRef::Int(held)) if held == number.wrapping_add(1)));
                assert_eq!(entry.encoding(), "int");
            }
        }
    }
}

#[test]
fn a_value_that_fits_the_block_is_written_in_place() {
    let mut entry = set(b"key:000000", b"sixteen bytes ok", NEVER, 9);
    let block = entry.0;
    for value in [&b"sixteen other by"[..], b"seventeen bytes k"] {
        assert!(entry.set(Body::string(value), NEVER).is_none());
        assert_eq!((entry.0, text(&entry), entry.access()), (block, value.to_vec(), 9));
    }
    let mut long = set(b"key", &[b'x'; 10_000], NEVER, 0);
    let (block, buffer) = (long.0, long.buffer().map(|bytes| bytes.as_ptr()));
    assert!(long.set(Body::string(&[b'y'; 9990]), NEVER).is_none());
    assert_eq!((long.0, long.buffer().map(|bytes| bytes.as_ptr())), (block, buffer));
    assert_eq!(text(&long), [b'y'; 9990]);
    // A much shorter string must not keep the old capacity.
    assert!(long.set(Body::string(&[b'z'; 5000]), NEVER).is_some());
    assert_eq!(long.buffer().map(Vec::capacity), Some(5000));
}

#[test]
fn a_string_that_is_appended_to_moves_rarely() {
    let mut entry = set(b"key", b"start", NEVER, 0);
    let (mut moves, mut last) = (0, std::ptr::null());
    for _ in 0..100_000 {
        let bytes = open(&mut entry).into_bytes();
        bytes.push(b'x');
        moves += (bytes.as_ptr() != last) as usize;
        last = bytes.as_ptr();
    }
    assert!(moves < 40, "{moves}");
    assert_eq!(entry.encoding(), "raw");
    assert!(entry.set(Body::string(b"short"), NEVER).is_some());
    assert_eq!(entry.encoding(), "embstr");
}

#[test]
fn a_key_of_any_length_survives_changes_to_its_deadline() {
    for length in [0, 1, 127, 128, 129, 16_383, 16_384, 70_000, 2_200_000] {
        let key: Vec<u8> = (0..length).map(|at| at as u8).collect();
        let mut entry = set(&key, b"value", NEVER, 0xABCDEF);
        for deadline in [5, 6, NEVER, i64::MIN] {
            entry.set_deadline(deadline);
            assert!(entry.key() == key && text(&entry) == b"value");
            assert_eq!((entry.deadline(), entry.access()), (deadline, 0xABCDEF));
        }
    }
}

/// The expected contents of an entry.
struct Model {
    text: Option<Vec<u8>>,
    raw: bool,
    members: Vec<i64>,
    deadline: i64,
    access: u32,
}

fn bytes(rng: &mut Rng) -> Vec<u8> {
    match rng.below(4) {
        0 => format_i64(rng.next_u64() as i64 >> rng.below(64), &mut [0; I64_TEXT]).to_vec(),
        1 => vec![b'v'; rng.below(60)],
        2 => vec![b'v'; rng.below(1500)],
        _ => vec![b'v'; SHORT_MAX - 3 + rng.below(6)],
    }
}

fn list_of(members: &[i64]) -> Value {
    let mut list = List::default();
    members.iter().for_each(|number| list.push(End::Back, &number.to_le_bytes(), Fill::default()));
    Value::List(list)
}

fn check(entry: &Entry, key: &[u8], model: &Model) {
    assert_eq!((entry.key(), entry.deadline(), entry.access()), (key, model.deadline, model.access));
    match (&model.text, entry.value()) {
        (Some(held), ValueRef::Str(_)) => {
            assert_eq!(&text(entry), held);
            let encoding = match () {
                () if model.raw || held.len() > 44 => "raw",
                () if matches!(entry.value(), ValueRef::Str(StrRef::Int(_))) => "int",
                () => "embstr",
            };
            assert_eq!(entry.encoding(), encoding);
        }
        (None, ValueRef::List(list)) => {
            let held: Vec<i64> =
                list.iter().map(|item| i64::from_le_bytes(item.to_vec().try_into().expect("eight bytes"))).collect();
            assert_eq!(held, model.members);
        }
        _ => panic!("another type"),
    }
}

#[test]
fn random_changes_to_an_entry_match_a_model() {
    let mut rng = Rng::new(7);
    for _ in 0..400 {
        let longest = if rng.below(9) == 0 { 300 } else { 20 };
        let key = vec![b'k'; rng.below(longest)];
        let first = bytes(&mut rng);
        let mut model =
            Model { text: Some(first.clone()), raw: false, members: Vec::new(), deadline: NEVER, access: 1 };
        let mut entry = set(&key, &first, NEVER, 1);
        for _ in 0..60 {
            check(&entry, &key, &model);
            let deadline = match rng.below(3) {
                0 => NEVER,
                1 => model.deadline,
                _ => rng.next_u64() as i64,
            };
            let is_string = model.text.is_some();
            match rng.below(9) {
                0 | 1 => {
                    let new = bytes(&mut rng);
                    let old = entry.set(Body::string(&new), deadline);
                    assert_eq!(matches!(old, Some(Value::List(_))), !is_string);
                    (model.text, model.raw, model.deadline) = (Some(new), false, deadline);
                }
                2 => {
                    let number = rng.next_u64() as i64 >> rng.below(64);
                    if is_string {
                        open(&mut entry).set_int(number);
                        model.text = Some(number.to_string().into_bytes());
                        model.raw = false;
                    }
                }
                3 => {
                    if let Some(held) = &mut model.text {
                        let more = bytes(&mut rng);
                        open(&mut entry).into_bytes().extend_from_slice(&more);
                        held.extend_from_slice(&more);
                        model.raw = true;
                    }
                }
                4 => {
                    model.members = (0..rng.below(200) as i64).collect();
                    entry.set(Body::value(list_of(&model.members), &mut Scratch::new()), deadline);
                    (model.text, model.raw, model.deadline) = (None, false, deadline);
                }
                5 => {
                    if let Some(list) = entry.get_mut::<List>() {
                        list.push(End::Back, &77i64.to_le_bytes(), Fill::default());
                        model.members.push(77);
                    }
                }
                6 => {
                    entry.set_deadline(deadline);
                    model.deadline = deadline;
                }
                7 => {
                    let access = rng.next_u64() as u32;
                    entry.set_access(access);
                    model.access = access & ACCESS_MASK;
                }
                _ => {
                    // Move or copy the value into a new entry.
                    let copied = entry.to_value();
                    let value = if rng.below(2) == 0 { copied } else { entry.into_value() };
                    entry = Entry::new(&key, Body::value(value, &mut Scratch::new()), deadline, model.access);
                    model.deadline = deadline;
                }
            }
        }
        check(&entry, &key, &model);
    }
}

/// The longest encoding has more bits than a word. In wasm32, a key of 256 MiB needs it.
#[test]
fn the_size_of_a_length_is_correct_up_to_the_largest_word() {
    for bits in 1..=usize::BITS {
        let expected = bits.div_ceil(7) as usize;
        assert_eq!(length_size(1 << (bits - 1)), expected);
        assert_eq!(length_size(usize::MAX >> (usize::BITS - bits)), expected);
    }
}
