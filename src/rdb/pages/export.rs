//! Encodes the keys that were paged when a [`Cut`] began. The cut has the page tables of that moment, and their pages stay
//! in the store until it ends, so this needs no memory for the writes in between.

use super::directory::Directory;
use super::{Outcome, describe};
use crate::keyspace::{Cut, Entry, Keyspace, PageTable, SEGMENTS};
use crate::rdb::segment::reserve;
use crate::rdb::{Piece, SegmentCursor, StoredError, Writer};

/// Writes the items that precede the value of a key in a database.
type Header<'a> = &'a mut dyn FnMut(&mut Writer, usize, &Entry);

/// How much of the paged keys has been written.
#[derive(Default)]
pub struct CutPages {
    /// The offset of the current table among the encoded ones, and the index of its next record.
    table: usize,
    record: usize,
    /// The progress in a stored value.
    value: SegmentCursor,
}

impl CutPages {
    /// Writes keys until the writer holds `limit` bytes.
    pub fn write(
        &mut self,
        (space, cut): (&Keyspace, Cut),
        writer: &mut Writer,
        limit: usize,
        header: Header,
    ) -> Piece {
        match self.write_tables((space, cut), writer, limit, header) {
            Ok(piece) => piece,
            Err(StoredError::NoMemory(_)) => Piece::NoMemory,
            Err(error) => {
                space.stored.disk().into_iter().for_each(|disk| drop(disk.failure.replace(Some(describe(&error)))));
                Piece::Unreadable
            }
        }
    }

    fn write_tables(
        &mut self,
        (space, cut): (&Keyspace, Cut),
        writer: &mut Writer,
        limit: usize,
        header: Header,
    ) -> Outcome<Piece> {
        let tables = space.tracker.page_tables(cut);
        let mut rest = &tables[self.table..];
        while !rest.is_empty() {
            let (position, table) = PageTable::decode(&mut rest).map_err(|_| StoredError::NoMemory(0))?;
            let directory = Directory::of(space, &table)?;
            let header = &mut |writer: &mut Writer, entry: &Entry| header(writer, position / SEGMENTS, entry);
            let first = self.record;
            for page in directory.all().filter(|page| page.records.end > first) {
                let bytes = directory.read_page(space, &page)?;
                for live in directory.live(&page, &bytes).filter(|live| live.index >= first) {
                    if writer.bytes().len() >= limit {
                        return Ok(Piece::Partial);
                    }
                    if !reserve(writer, limit) {
                        return Ok(Piece::NoMemory);
                    }
                    let entry = live.record.to_entry(space, live.access)?;
                    if entry.reference().is_none() {
                        header(writer, &entry);
                        writer.value(entry.value());
                    } else if let Some(piece) = self.value.write_entry((space, cut, &entry), writer, limit, header)
                        && (piece != Piece::Partial || self.value.is_inside_value())
                    {
                        return Ok(piece);
                    }
                    self.record = live.index + 1;
                }
            }
            self.table = tables.len() - rest.len();
            self.record = 0;
        }
        Ok(Piece::Last)
    }
}
