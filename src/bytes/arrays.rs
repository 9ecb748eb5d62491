//! Operations on byte buffers for which the standard library's are too slow.

/// Like `Vec::resize`, which writes one byte at a time in a build that is optimized for size.
pub fn append_zeros(out: &mut Vec<u8>, count: usize) {
    out.reserve(count);
    // SAFETY: the bytes have just been reserved, and are initialized before the length covers them.
    unsafe {
        out.as_mut_ptr().add(out.len()).write_bytes(0, count);
        out.set_len(out.len() + count);
    }
}
