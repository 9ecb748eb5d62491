//! Views bytes as records of a fixed size, like `slice::as_chunks`, which the oldest supported Rust lacks.

/// The complete arrays of `N` bytes at the start of a slice.
#[inline(always)]
pub fn as_arrays<const N: usize>(bytes: &[u8]) -> &[[u8; N]] {
    // SAFETY: an array of bytes has no padding and needs no alignment, and the arrays lie inside the slice.
    unsafe { std::slice::from_raw_parts(bytes.as_ptr().cast(), bytes.len() / N) }
}
