//! Function libraries in RDB files and in the payload of FUNCTION DUMP. Each is an opcode followed by its source code.

use super::file::ops;
use super::{Reader, WRITTEN, Writer, seal_as};
use crate::bytes::number::I64_TEXT;
use std::rc::Rc;

/// Writes the source code of libraries. Returns `None` if there is no memory for them.
pub(super) fn write_libraries(writer: &mut Writer, codes: &[Rc<[u8]>]) -> Option<()> {
    // The compressor overshoots a little before it gives up. The constant covers lengths and a payload's footer.
    let size = codes.iter().map(|code| code.len() + code.len() / 16 + 128).sum();
    crate::memory::grow_buffer(writer.buffer(), size).then_some(())?;
    for code in codes {
        writer.byte(ops::FUNCTION);
        writer.string(code);
    }
    Some(())
}

/// The payload of FUNCTION DUMP, if there is memory for it. O(bytes).
pub fn dump_libraries(codes: &[Rc<[u8]>]) -> Option<Vec<u8>> {
    let mut writer = Writer::new();
    write_libraries(&mut writer, codes)?;
    let mut payload = writer.into_bytes();
    seal_as(&mut payload, WRITTEN);
    Some(payload)
}

/// Returns the source code of the libraries in the body of such a payload, or an error reply. O(bytes).
pub fn read_libraries(body: &[u8]) -> Result<Vec<Box<[u8]>>, &'static str> {
    let mut reader = Reader::new(body);
    let mut codes = Vec::new();
    while reader.position() < body.len() {
        match reader.byte() {
            Ok(ops::FUNCTION) => {}
            Ok(ops::FUNCTION_PRE_GA) => return Err("ERR Pre-GA function format not supported"),
            _ => return Err("ERR given type is not a function"),
        }
        let code = reader.string().map_err(|_| "ERR Failed loading library payload")?;
        let code = crate::memory::copy_sparing(code.bytes(&mut [0; I64_TEXT]));
        codes.push(code.ok_or("OOM no memory for the libraries")?.into());
    }
    Ok(codes)
}
