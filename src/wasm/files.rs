//! RDB import and export across the wasm boundary. A file passes through in pieces, so that it need not fit in the
//! engine's memory. One exported function, [`door_file`], performs every step, such as beginning an import, feeding it
//! a piece or producing the next piece of an export. The host selects the step by number.

use super::{Inner, enter, scratch};
use crate::catalog::numbers::file as step;
use crate::engine::SessionId;
use crate::rdb::UNIT;
use crate::rdb::file::{ExportError, LiveWriter};
use crate::resp::Reply;

/// Performs one [`step`], and returns the length of its reply. That is RESP3, except for the raw pieces of an export.
///
/// - [`step::FEED`] replies null while the RDB data continues, and [`step::LAST`] with the bytes that follow it. On an error,
///   both reply with an array of the reason and, if a value caused it, its database and key.
/// - [`step::FOUND`] replies with the RDB version, the numbers of keys, expired keys, empty keys and function libraries, the
///   names of modules, and the skipped types with their counts. After [`step::MATCH`], the number of existing keys that have
///   stayed and the bytes of the selected keys follow.
/// - [`step::END`] replies 1 if the import has suspended the log, and otherwise 0.
/// - If there is no memory for a piece, the length is [`NO_ROOM`], and the step can be repeated.
///
/// # Safety
/// See [`super::door_request`].
#[unsafe(no_mangle)]
pub unsafe extern "C" fn door_file(door: *mut u8, number: u32, count: usize, now: f64) -> usize {
    let inner = unsafe { enter(door, now) };
    match inner.file(number, count) {
        Ok(()) => inner.reply.len(),
        Err(ExportError::NoMemory) => NO_ROOM,
        Err(ExportError::Changed) => CHANGED,
        Err(ExportError::Unreadable(reason)) => {
            inner.reply = reason.into_bytes();
            CHANGED - inner.reply.len()
        }
    }
}

/// The length that is returned if there is no memory for the next piece of an export.
const NO_ROOM: usize = usize::MAX;

/// The length that is returned if an export fails with [`ExportError::Changed`]. For any other error, the reply has the
/// reason, and its length is subtracted from this.
const CHANGED: usize = usize::MAX - 1;

impl Inner {
    fn file(&mut self, number: u32, count: usize) -> Result<(), ExportError> {
        let engine = &mut self.engine;
        let mut reply = Reply::new(&mut self.reply, true);
        match number {
            step::BEGIN | step::REPLACE | step::EXPORT if engine.load_all_chunks().is_err() => {
                return Err(ExportError::NoMemory);
            }
            step::BEGIN | step::REPLACE => engine.loading.begin_import(
                &mut engine.keyspace,
                &engine.shared,
                count as SessionId,
                number == step::REPLACE,
            ),
            step::FEED | step::LAST => {
                match engine.import(scratch(&self.request, &self.fast_path, count), number == step::LAST) {
                    Ok(None) => {}
                    Ok(Some(rest)) => {
                        reply.bulk(&rest);
                        return Ok(());
                    }
                    Err(damage) => {
                        let key = engine.loading.reader().and_then(|reader| reader.key());
                        reply.array(if key.is_some() { 3 } else { 1 });
                        reply.bulk(damage.to_string().as_bytes());
                        if let Some((db, key)) = key {
                            reply.int(db as i64);
                            reply.bulk(key);
                        }
                        return Ok(());
                    }
                }
            }
            step::FOUND => {
                let Some(report) = engine.loading.reader().map(|reader| &reader.report) else { return Ok(()) };
                #[cfg(feature = "dump")]
                let selection = engine.loading.reader().and_then(|reader| reader.selection());
                #[cfg(feature = "dump")]
                reply.array(if selection.is_some() { 9 } else { 7 });
                #[cfg(not(feature = "dump"))]
                reply.array(7);
                for figure in [report.version as u64, report.keys, report.expired, report.empty, report.functions] {
                    reply.int(figure as i64);
                }
                reply.array(report.modules.len());
                report.modules.iter().for_each(|name| reply.bulk(name.as_bytes()));
                reply.array(2 * report.skipped.len());
                for (name, count) in &report.skipped {
                    reply.bulk(name.as_bytes());
                    reply.int(*count as i64);
                }
                #[cfg(feature = "dump")]
                if let Some(selection) = selection {
                    reply.int(selection.existing as i64);
                    reply.int(selection.bytes as i64);
                }
                return Ok(());
            }
            step::SKIP => engine.loading.skip_unsupported_keys(),
            #[cfg(feature = "dump")]
            step::MATCH => engine.loading.select_keys(scratch(&self.request, &self.fast_path, count)),
            step::SUSPEND_LOG => engine.suspend_log_for_import(),
            step::END => {
                reply.int(engine.end_import().into());
                return Ok(());
            }
            step::EXPORT | step::CANCEL => {
                let next = (number == step::EXPORT).then(LiveWriter::default);
                if let Some(previous) = std::mem::replace(&mut self.export, next) {
                    previous.cancel(&mut engine.keyspace);
                }
            }
            step::COMMANDS => {
                self.reply.clear();
                if let Some((db, key)) = scratch(&self.request, &self.fast_path, count).split_first_chunk() {
                    let db = u32::from_le_bytes(*db) as usize;
                    let written = self.rebuild.write(&engine.keyspace, db, key, UNIT, &mut self.reply);
                    written.map_err(|fault| match fault.text().strip_prefix("IOERR ") {
                        Some(reason) => ExportError::Unreadable(reason.into()),
                        None => ExportError::NoMemory,
                    })?;
                }
                return Ok(());
            }
            _ => {
                self.reply = Vec::new();
                engine.drop_excess_copies();
                engine.make_room_for_part();
                let mut shortages = 0;
                self.reply = loop {
                    match self.export.as_mut().map_or(Ok(Vec::new()), |export| export.next(&mut engine.keyspace, count))
                    {
                        Err(ExportError::NoMemory) if engine.provide_for_part(&mut shortages) => {}
                        result => break result?,
                    }
                };
                if self.reply.is_empty() {
                    self.export = None;
                }
                return Ok(());
            }
        }
        reply.null();
        Ok(())
    }
}
