//! Finds the first argument of each upcoming request in a pipeline, which is usually its key.
//!
//! The result is only a hint, so nothing is validated. The scan stops at anything unusual and leaves it to the parser.

/// A request with more arguments ends the scan, which therefore takes constant time.
const MAX_ARGUMENTS: usize = 16;

/// A longer first argument is probably a script.
const MAX_KEY_BYTES: usize = 128;

/// Scans up to `keys.len()` complete requests, and puts their first arguments into `keys`. Returns the number of
/// arguments found and the number of bytes scanned.
#[inline(never)]
pub fn upcoming_keys<'a>(input: &'a [u8], keys: &mut [&'a [u8]]) -> (usize, usize) {
    let (mut found, mut scanned) = (0, 0);
    for _ in 0..keys.len() {
        let Some((key, end)) = request(input, scanned) else { break };
        if !key.is_empty() && key.len() <= MAX_KEY_BYTES {
            keys[found] = key;
            found += 1;
        }
        scanned = end;
    }
    (found, scanned)
}

/// The first argument of the request at `start`, empty if it has none, and the end of the request.
#[inline(always)]
fn request(input: &[u8], start: usize) -> Option<(&[u8], usize)> {
    let (count, mut at) = length_line(input, start, b'*')?;
    if count > MAX_ARGUMENTS {
        return None;
    }
    let mut key: &[u8] = &[];
    for index in 0..count {
        let (length, start) = length_line(input, at, b'$')?;
        if index == 1 {
            key = input.get(start..start + length)?;
        }
        at = start + length + 2;
    }
    (at <= input.len()).then_some((key, at))
}

/// The number on the line at `at`, which has at most five digits, and the start of the next line.
#[inline(always)]
fn length_line(input: &[u8], at: usize, kind: u8) -> Option<(usize, usize)> {
    if *input.get(at)? != kind {
        return None;
    }
    let (mut number, mut next) = (0, at + 1);
    loop {
        let digit = input.get(next)?.wrapping_sub(b'0');
        if digit > 9 {
            return Some((number, next + 2));
        }
        if next > at + 5 {
            return None;
        }
        (number, next) = (number * 10 + digit as usize, next + 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bytes::Rng;

    const PIPELINE: &[u8] =
        b"*2\r\n$3\r\nGET\r\n$1\r\na\r\n*1\r\n$4\r\nPING\r\n*3\r\n$3\r\nSET\r\n$2\r\nbc\r\n$1\r\nx\r\n";

    #[test]
    fn finds_the_keys_of_complete_requests() {
        let mut keys: [&[u8]; 4] = [&[]; 4];
        assert_eq!(upcoming_keys(PIPELINE, &mut keys), (2, PIPELINE.len()));
        assert_eq!(keys[..2], [&b"a"[..], b"bc"]);
        assert_eq!(upcoming_keys(&PIPELINE[..PIPELINE.len() - 1], &mut keys), (1, 34));
        assert_eq!(upcoming_keys(PIPELINE, &mut keys[..1]), (1, 20));
        assert_eq!(upcoming_keys(b"GET a\r\n", &mut keys), (0, 0));
    }

    #[test]
    fn corrupt_input_is_never_scanned_past_its_end() {
        let mut rng = Rng::new(1);
        for _ in 0..100_000 {
            let mut input = PIPELINE[..rng.below(PIPELINE.len()) + 1].to_vec();
            for _ in 0..rng.below(8) {
                input.insert(rng.below(input.len()), b"*$\r\n-0199999"[rng.below(12)]);
            }
            let (found, scanned) = upcoming_keys(&input, &mut [&[][..]; 4]);
            assert!(found <= 4 && scanned <= input.len(), "{input:?}");
        }
    }
}
