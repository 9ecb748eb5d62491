//! Searches and comparisons for `const` code, which cannot call those of the standard library.

use std::cmp::Ordering;

/// The position of the first `byte`.
pub const fn find(bytes: &[u8], byte: u8) -> Option<usize> {
    let mut at = 0;
    while at < bytes.len() {
        if bytes[at] == byte {
            return Some(at);
        }
        at += 1;
    }
    None
}

/// Compares lexicographically.
pub const fn compare(mut left: &[u8], mut right: &[u8]) -> Ordering {
    loop {
        match (left, right) {
            ([], []) => return Ordering::Equal,
            ([], _) => return Ordering::Less,
            (_, []) => return Ordering::Greater,
            ([a, ..], [b, ..]) if *a < *b => return Ordering::Less,
            ([a, ..], [b, ..]) if *a > *b => return Ordering::Greater,
            ([_, a @ ..], [_, b @ ..]) => (left, right) = (a, b),
        }
    }
}

/// Whether `text` begins with `prefix`.
pub const fn starts_with(text: &str, prefix: &str) -> bool {
    match text.as_bytes().split_at_checked(prefix.len()) {
        Some((start, _)) => compare(start, prefix.as_bytes()).is_eq(),
        None => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_match_the_standard_library() {
        let texts = ["", "a", "ab", "abc", "ac", "b", "client", "client|id", "clients", "|"];
        for left in texts {
            assert_eq!(find(left.as_bytes(), b'|'), left.find('|'));
            for right in texts {
                assert_eq!(compare(left.as_bytes(), right.as_bytes()), left.cmp(right));
                assert_eq!(starts_with(left, right), left.starts_with(right));
            }
        }
    }
}
