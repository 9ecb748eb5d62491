//! Truncation at the first zero byte, for arguments that Redis reads or prints as C strings.

/// The bytes of `text` before its first zero byte. O(n).
pub fn c_text(text: &[u8]) -> &[u8] {
    &text[..text.iter().position(|&byte| byte == 0).unwrap_or(text.len())]
}
