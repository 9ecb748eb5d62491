//! Operations on byte buffers for which the standard library's are too new or too slow.

/// The complete arrays of `N` bytes at the start of a slice, like `slice::as_chunks` of Rust 1.88.
#[inline(always)]
pub fn as_arrays<const N: usize>(bytes: &[u8]) -> &[[u8; N]] {
    // SAFETY: an array of bytes has no padding and needs no alignment, and the arrays lie inside the slice.
    unsafe { std::slice::from_raw_parts(bytes.as_ptr().cast(), bytes.len() / N) }
}

/// Like `Vec::resize`, which writes one byte at a time in a build that is optimized for size.
pub fn append_zeros(out: &mut Vec<u8>, count: usize) {
    out.reserve(count);
    // SAFETY: the bytes have just been reserved, and are initialized before the length covers them.
    unsafe {
        out.as_mut_ptr().add(out.len()).write_bytes(0, count);
        out.set_len(out.len() + count);
    }
}
