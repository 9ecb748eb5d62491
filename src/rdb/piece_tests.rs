//! Values that are encoded and decoded in pieces equal those that are handled whole.

use super::tests::shown;
use super::*;
use crate::bytes::Rng;
use crate::engine::tests::engine;
use crate::engine::tests::large_values::{KEYS, fill};

fn encode_in_pieces(value: &Value, rng: &mut Rng) -> Vec<u8> {
    let (mut writer, mut progress, mut all) = (Writer::new(), Progress::default(), Vec::new());
    writer.kind(value.view());
    loop {
        // A write during a snapshot makes encoding continue on a copy.
        let copy = (rng.below(10) == 0).then(|| value.clone());
        let limit = 2 + rng.below(40_000);
        let is_done = writer.value_piece(copy.as_ref().unwrap_or(value).view(), &mut progress, limit).unwrap();
        assert!(writer.bytes().len() <= limit + UNIT + 64, "a piece of {} bytes", writer.bytes().len());
        all.append(&mut writer.take());
        if is_done {
            return all;
        }
    }
}

/// Returns the value, and the most input that had to be buffered.
fn decode_in_pieces(bytes: &[u8], limits: &EncodingLimits, rng: &mut Rng) -> Result<(Value, usize), Damage> {
    let (mut decoder, mut input) = (Decoder::new(bytes[0], &Reader::new(&[])), Input::default());
    let (mut rest, mut most) = (&bytes[1..], 0);
    loop {
        let size = 1 + rng.below(20_000) / [1, 1, 100, 5000][rng.below(4)];
        let (piece, after) = rest.split_at(size.min(rest.len()));
        input.push(piece).expect("memory");
        (rest, most) = (after, most.max(input.bytes().len()));
        if !input.is_ready() && !rest.is_empty() {
            continue;
        }
        let mut reader = Reader::within(input.bytes(), 0);
        match decoder.resume(&mut reader, limits) {
            Err(damage) if damage.kind == Kind::Truncated && !rest.is_empty() => {
                let (used, wanted) = (reader.position(), reader.wanted() as usize);
                input.consume(used, wanted - used);
            }
            result => return result.map(|value| (value, most)),
        }
    }
}

fn values(seed: u64) -> (Vec<(&'static str, Value)>, EncodingLimits) {
    let mut engine = engine();
    fill(&mut engine, &mut Rng::new(seed));
    let value = |key: &str| engine.keyspace.find(0, key.as_bytes()).expect("a key").to_value();
    (KEYS.iter().map(|&key| (key, value(key))).collect(), engine.keyspace.limits)
}

#[test]
fn a_value_survives_any_division_into_pieces() {
    for seed in 0..4 {
        let ((values, limits), mut rng) = (values(seed), Rng::new(seed));
        for (key, value) in values {
            let (bytes, expected) = (encode_in_pieces(&value, &mut rng), shown(value.view()));
            assert!(shown(restore(&bytes, &limits).expect(key).view()) == expected, "{key}, seed {seed}");
            // Redis compresses a whole string at once, as DUMP does.
            for bytes in [&bytes, open(&dump(value.view())).expect("a footer")] {
                let (decoded, buffered) = decode_in_pieces(bytes, &limits, &mut rng).expect(key);
                assert!(shown(decoded.view()) == expected, "{key}, seed {seed}");
                assert!(buffered < 40_000 || key.starts_with("large-"), "{key} buffered {buffered} bytes");
            }
        }
    }
}

#[test]
fn corrupt_input_has_the_same_outcome_in_pieces_as_whole() {
    let ((values, limits), mut rng) = (values(9), Rng::new(9));
    for (key, value) in values {
        let intact = encode_in_pieces(&value, &mut rng);
        for _ in 0..12 {
            let mut bytes = intact.clone();
            let range = [20, bytes.len() - 1][rng.below(2)];
            let at = 1 + rng.below(range);
            bytes[at] ^= 1 << rng.below(8);
            let whole = restore(&bytes, &limits).ok().map(|value| shown(value.view()));
            let pieces = decode_in_pieces(&bytes, &limits, &mut rng).ok().map(|(value, _)| shown(value.view()));
            assert!(whole == pieces, "{key}, byte {at}");
        }
    }
}

#[test]
fn a_long_string_has_the_same_bytes_in_one_piece_as_in_many() {
    let mut rng = Rng::new(1);
    for (length, letters) in [(UNIT + 1, 4), (100_000, 1), (100_000, 256), (300_000, 20)] {
        let value = Value::string(&(0..length).map(|_| rng.below(letters) as u8).collect::<Vec<u8>>());
        let mut writer = Writer::new();
        writer.kind(value.view());
        assert!(writer.value_piece(value.view(), &mut Progress::default(), 2 * length).unwrap());
        assert!(writer.bytes() == encode_in_pieces(&value, &mut rng), "{length} bytes of {letters} letters");
    }
}
