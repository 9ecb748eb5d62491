//! Loads an RDB file into a keyspace, for imports and for the full synchronization of a replica.
//!
//! The file may arrive in pieces that end at any byte. Each key is stored as soon as its value is complete, so the file
//! is never held in memory, and an error leaves the earlier keys loaded. If changes are being logged or replicated,
//! each key is recorded as a RESTORE command, except for large values if the caller takes a snapshot instead.
//!
//! With `maxstorage`, a large list, stream or sorted set moves to the store as it arrives: see `rdb::fold`.

use super::super::fold::{fold, orphan, written_bytes};
use super::super::skip::{Skipper, metadata_class};
use super::super::{Damage, Decoder, Input, Kind, Name, Reader, crc64, dump, read::module_name, seal, types};
use super::super::{FOOTER, NEWEST, UNIT, versions};
use super::{MAGIC, VALKEY_MAGIC, ops};
use crate::bytes::number::I64_TEXT;
use crate::keyspace::{Changes, Expiry, Keyspace, STORES_VALUES, StoredValues, Value};
use crate::memory::{can_allocate_block, sparing};
use crate::structures::parts::Root;

/// The size of the header in bytes.
const HEADER: u64 = 9;

/// The first version with a checksum.
const FIRST_CHECKSUM_VERSION: u16 = 5;

/// The longest string or nested encoding that the reader waits for, in bytes. No value here can be longer.
const MAX_STRING_BYTES: u64 = 1 << 31;

/// A value whose encoding is longer than this is not copied into an effect, if the reader's owner can do without.
const MAX_EFFECT: usize = 512 << 10;

/// The most names of modules or types in a report. Only a corrupt file has more.
const MAX_NAMES: usize = 256;

/// A summary of a file's contents.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The RDB version, or 0 before the header has been read.
    pub version: u16,
    /// Keys that were read into the keyspace.
    pub keys: u64,
    /// Keys that were skipped because they had expired.
    pub expired: u64,
    /// Keys that were skipped because their collection was empty. A bug in old servers wrote such keys.
    pub empty: u64,
    /// The number of function libraries.
    pub functions: u64,
    /// The distinct names of the modules whose auxiliary data was skipped, and of the classes of skipped key metadata.
    pub modules: Vec<Box<str>>,
    /// The names of the unsupported types whose keys were skipped, each with the number of keys.
    pub skipped: Vec<(Box<str>, u64)>,
    /// The database that is selected in the replication stream after the file, if the master states one.
    pub stream_database: Option<usize>,
}

/// The keys that an import is limited to. Other keys and all function libraries are skipped without being decoded.
#[cfg(feature = "dump")]
pub struct Selection {
    /// A glob pattern, as in KEYS.
    pub pattern: Box<[u8]>,
    /// Whether a key that exists already stays. Otherwise it is replaced.
    pub keeps_existing: bool,
    /// The number of keys that have stayed.
    pub existing: u64,
    /// The bytes of the file that hold the selected keys so far.
    pub bytes: u64,
}

/// Reads a file that arrives in pieces.
#[derive(Default)]
pub struct FileReader {
    /// A summary of the contents so far.
    pub report: Report,
    /// The source code of the function libraries that the owner has yet to load.
    pub libraries: Vec<Box<[u8]>>,
    /// Whether arrays and values of unknown modules are skipped. Otherwise they are an error.
    pub skips_unsupported: bool,
    /// Whether large values may be stored without an effect, which would take several copies of them.
    pub may_omit_effects: bool,
    /// Set when that has happened. The owner must then replace its log and its replicas' data with a snapshot.
    pub has_omitted_effect: bool,
    /// The current value is too large for an effect.
    is_large: bool,
    replaces: bool,
    #[cfg(feature = "dump")]
    selection: Option<Selection>,
    /// Unparsed input, and its offset in the file.
    input: Input,
    offset: u64,
    /// The size of the allocation that failed with [`Kind::NoMemory`].
    needed: usize,
    /// The value that is being read.
    decoder: Option<Decoder>,
    /// The data that is being skipped.
    skipper: Option<Skipper>,
    /// Items of key metadata, and slot numbers of an import, that have yet to be skipped.
    metadata_left: u64,
    slots_left: u64,
    /// The value's type and its bytes so far, if effects are recorded.
    payload: Vec<u8>,
    /// The file is the preamble of an append log, or precedes a replication stream.
    preamble: bool,
    /// The checksum of the consumed input.
    sum: u64,
    db: usize,
    /// The expiration time and access data of the next key.
    expire_at: Option<i64>,
    idle: Option<u64>,
    frequency: Option<u8>,
    /// The string that was read last, and whether it is the key of the value that is being read.
    last_string: Name,
    in_value: bool,
    key_offset: u64,
    /// Bytes passed to the parser, counting each retry of an incomplete value.
    #[cfg(test)]
    pub(super) parsed: usize,
}

impl crate::memory::Relocate for FileReader {
    fn relocate(&mut self, mover: &mut crate::memory::Mover) {
        self.decoder.iter_mut().for_each(|decoder| decoder.relocate(mover));
    }
}

impl FileReader {
    /// A reader at the start of a file. A key that exists already is replaced if `replaces` is set, and is an error
    /// otherwise.
    pub fn new(replaces: bool) -> Self {
        FileReader { replaces, ..FileReader::default() }
    }

    /// A reader for a full synchronization. It keeps expired keys, because the master sends their deletion.
    pub fn for_replicas() -> Self {
        FileReader { preamble: true, ..FileReader::default() }
    }

    /// Limits the file to the keys that match `pattern`. Those that exist already stay, unless `replaces` is set.
    #[cfg(feature = "dump")]
    pub fn select(&mut self, pattern: &[u8], replaces: bool) {
        self.selection = Some(Selection { pattern: pattern.into(), keeps_existing: !replaces, existing: 0, bytes: 0 });
        // An existing key that has expired gives way in either case.
        self.replaces = true;
    }

    /// The selection, if the file is limited to one.
    #[cfg(feature = "dump")]
    pub fn selection(&self) -> Option<&Selection> {
        self.selection.as_ref()
    }

    #[inline(always)]
    fn has_selection(&self) -> bool {
        #[cfg(feature = "dump")]
        return self.selection.is_some();
        #[cfg(not(feature = "dump"))]
        false
    }

    /// The size of the allocation that failed with [`Kind::NoMemory`].
    pub fn needed(&self) -> usize {
        self.needed
    }

    /// Appends input and parses it: see [`FileReader::push`] and [`FileReader::parse`].
    pub fn feed(&mut self, bytes: &[u8], last: bool, space: &mut Keyspace) -> Result<Option<Vec<u8>>, Damage> {
        self.push(bytes)?;
        self.parse(last, space)
    }

    /// Appends the next bytes of the file. After [`Kind::NoMemory`], the call can be repeated.
    pub fn push(&mut self, bytes: &[u8]) -> Result<(), Damage> {
        self.input.push(bytes).map_err(|needed| {
            self.needed = needed;
            Damage::new(self.offset, Kind::NoMemory)
        })
    }

    /// Adds the keys that have arrived to `space`. At the end of the file, returns the bytes that follow it. If `last`
    /// is set, an incomplete file is an error. After [`Kind::NoMemory`], the call can be repeated, unless effects are
    /// recorded. Other errors are final. O(bytes).
    pub fn parse(&mut self, last: bool, space: &mut Keyspace) -> Result<Option<Vec<u8>>, Damage> {
        self.parse_beside(last, space, None)
    }

    /// The same for a keyspace that has no store of its own, and is going to replace the `owner` of one.
    pub fn parse_beside(
        &mut self,
        last: bool,
        space: &mut Keyspace,
        mut owner: Option<&mut StoredValues>,
    ) -> Result<Option<Vec<u8>>, Damage> {
        if !self.input.is_ready() && !last {
            return Ok(None);
        }
        let mut input = std::mem::take(&mut self.input);
        let bytes = input.bytes();
        #[cfg(test)]
        {
            self.parsed += bytes.len();
        }
        let mut reader = Reader::within(bytes, self.offset);
        let (damage, start) = loop {
            let start = reader.position();
            reader.version = self.report.version;
            let read = match self.decoder {
                Some(_) => self.value(&mut reader, bytes, space, owner.as_deref_mut()).map(|()| false),
                None => self.item(&mut reader, bytes, space),
            };
            match read {
                Ok(false) => {}
                Ok(true) => return Ok(Some(bytes[reader.position()..].to_vec())),
                Err(damage) if !damage.kind.is_resumable() => return Err(damage),
                Err(damage) if self.decoder.is_some() || self.skipper.is_some() => break (damage, reader.position()),
                Err(damage) => break (damage, start),
            }
        };
        let is_truncated = damage.kind == Kind::Truncated;
        let wanted = if is_truncated { reader.wanted().saturating_sub(start as u64) } else { 0 };
        if is_truncated && last {
            return Err(Damage::new(self.offset + bytes.len() as u64, Kind::Truncated));
        }
        if wanted > MAX_STRING_BYTES {
            return Err(Damage::new(damage.offset, Kind::TooLarge));
        }
        self.sum = crc64(self.sum, &bytes[..start]);
        (self.offset, self.needed) = (self.offset + start as u64, reader.needed());
        input.consume(start, wanted as usize);
        self.input = input;
        if is_truncated { Ok(None) } else { Err(damage) }
    }

    /// Leaves the parts of an incomplete value to a sweep, because the rest of the file will not be read.
    pub fn abandon(&mut self, stored: &mut StoredValues) {
        let bytes = self.part_bytes();
        if bytes > 0 {
            self.decoder = None;
            orphan(stored, bytes);
            stored.request_sweep();
        }
    }

    /// The size of the parts of the incomplete value.
    pub fn part_bytes(&mut self) -> u64 {
        let decoder = self.decoder.as_mut().filter(|_| STORES_VALUES);
        decoder.and_then(Decoder::root).map_or(0, |root| written_bytes(root))
    }

    /// The number of bytes of the file that have been consumed.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// The database and name of the key whose value is being read, if any.
    pub fn key(&self) -> Option<(usize, &[u8])> {
        self.in_value.then_some((self.db, self.last_string.bytes()))
    }

    /// The size of its input buffer.
    #[cfg(test)]
    pub(super) fn held(&self) -> usize {
        self.input.capacity()
    }

    /// Reads a string into `last_string`.
    #[inline(never)]
    fn read_string(&mut self, reader: &mut Reader) -> Result<(), Damage> {
        let text = reader.element()?;
        self.last_string.set(text.bytes(&mut [0; I64_TEXT]), reader)
    }

    /// Reads one item, up to its value. Returns true at the end of the file.
    fn item(&mut self, reader: &mut Reader, bytes: &[u8], space: &mut Keyspace) -> Result<bool, Damage> {
        if let Some(skipper) = &mut self.skipper {
            skipper.resume(reader)?;
            self.skipper = None;
            return Ok(false);
        }
        self.in_value = false;
        if self.metadata_left > 0 {
            self.skip_module_data(metadata_class(reader)?.0);
            self.metadata_left -= 1;
            return Ok(false);
        }
        if self.slots_left > 0 {
            reader.length()?;
            self.slots_left -= 1;
            return Ok(false);
        }
        let at = reader.position();
        if self.report.version == 0 {
            self.report.version = header(reader)?;
            return Ok(false);
        }
        let op = reader.byte()?;
        match op {
            ops::SELECT => {
                let db = reader.length()?;
                // With a selection, only the databases of its keys must exist.
                let is_deferred = self.has_selection() && usize::try_from(db).is_ok();
                if db >= space.databases() as u64 && !is_deferred {
                    return reader.damage_at(at, Kind::Database(db));
                }
                self.db = db as usize;
            }
            ops::EXPIRE_MS => self.expire_at = Some(i64::from_le_bytes(reader.fixed()?)),
            ops::EXPIRE => self.expire_at = Some(i32::from_le_bytes(reader.fixed()?) as i64 * 1000),
            ops::IDLE => self.idle = Some(reader.length()?),
            ops::FREQUENCY => self.frequency = Some(reader.byte()?),
            ops::RESIZE | ops::SLOT_INFO => {
                for _ in 0..if op == ops::RESIZE { 2 } else { 3 } {
                    reader.length()?;
                }
            }
            ops::AUX => {
                self.read_string(reader)?;
                // Redis 7.0 renamed this field.
                let is_preamble = matches!(self.last_string.bytes(), b"aof-preamble" | b"aof-base");
                let is_database = self.last_string.bytes() == b"repl-stream-db";
                self.read_string(reader)?;
                if is_database {
                    let number = crate::bytes::number::parse_i64(self.last_string.bytes());
                    self.report.stream_database = number.and_then(|db| usize::try_from(db).ok());
                }
                self.preamble |= is_preamble && self.last_string.bytes() == b"1";
            }
            ops::FUNCTION => {
                self.read_string(reader)?;
                if !self.has_selection() {
                    self.libraries.push(self.last_string.bytes().into());
                    self.report.functions += 1;
                }
            }
            ops::MODULE_AUX => self.skip_module_data(module_name(reader.length()?)),
            ops::VALKEY_SLOT_IMPORT if reader.is_valkey() => {
                self.read_string(reader)?;
                self.slots_left = reader.length()?.saturating_mul(2);
            }
            ops::KEY_METADATA if self.report.version >= 13 => self.metadata_left = reader.length()?,
            ops::EOF => {
                if self.report.version >= FIRST_CHECKSUM_VERSION {
                    let sum = crc64(self.sum, &bytes[..reader.position()]);
                    let stated = u64::from_le_bytes(reader.fixed()?);
                    if stated != 0 && stated != sum {
                        return reader.damage_at(at + 1, Kind::Checksum);
                    }
                }
                return Ok(true);
            }
            _ if versions::is_added_opcode(reader.version, op) => {
                return reader.damage_at(at, versions::unknown(reader.version, op));
            }
            _ if op >= ops::SLOT_INFO => return reader.damage_at(at, Kind::Operation(op)),
            kind => {
                self.key_offset = reader.offset();
                self.read_string(reader)?;
                #[cfg(feature = "dump")]
                if self.skip_unselected(kind, reader, space)? {
                    return Ok(false);
                }
                let Changes { record_touched, record_effects, .. } = space.changes;
                let copies = 1 + 2 * usize::from(record_touched) + 2 * usize::from(record_effects);
                self.last_string.hold_place(copies, space.database(self.db).unallocated_bytes(), reader)?;
                (self.in_value, self.decoder) = (true, Some(Decoder::new(kind, reader)));
                self.is_large = false;
                self.payload.clear();
                self.payload.push(kind);
            }
        }
        Ok(false)
    }

    /// Continues to read a value, and stores it once it is complete.
    fn value(
        &mut self,
        reader: &mut Reader,
        bytes: &[u8],
        space: &mut Keyspace,
        owner: Option<&mut StoredValues>,
    ) -> Result<(), Damage> {
        let Some(decoder) = &mut self.decoder else { return Ok(()) };
        load_key(space, self.db, self.last_string.bytes(), reader)?;
        let from = reader.position();
        let is_beside = owner.is_some();
        let stored = owner.unwrap_or(&mut space.stored);
        // No effect can describe a value with parts.
        let may_fold = STORES_VALUES && stored.limit() > 0 && (self.may_omit_effects || !space.changes.record_effects);
        let sizes = may_fold.then(|| stored.part_sizes());
        let fold = &mut |root: &mut dyn Root, sizes| fold(root, sizes, stored, is_beside);
        let value = decoder.resume_folding(reader, &space.limits, sizes.map(|sizes| (sizes, fold as _)));
        let part_bytes = value.as_ref().map_or_else(
            |_| self.part_bytes(),
            |value| value.view().root().filter(|_| STORES_VALUES).map_or(0, written_bytes),
        );
        let kind = self.payload[0];
        let is_foreign = value.as_ref().is_err_and(|damage| matches!(damage.kind, Kind::Module(_) | Kind::Array));
        if is_foreign && self.skips_unsupported && kind != types::MODULE_PRE_GA {
            reader.rewind(from);
            return self.skip_value(kind, reader).inspect_err(|_| reader.rewind(from));
        }
        #[cfg(feature = "dump")]
        if let Some(selection) = &mut self.selection {
            selection.bytes += (reader.position() - from) as u64;
        }
        let is_long = self.may_omit_effects && self.payload.len() + reader.position() - from > MAX_EFFECT;
        if !self.is_large && (is_long || part_bytes > 0) {
            (self.is_large, self.payload) = (true, vec![kind]);
        }
        if space.changes.record_effects && !self.is_large {
            let read = &bytes[from..reader.position()];
            // The finished payload is copied into an effect, and from there into the log.
            let copies = if value.is_ok() { 4 * (self.payload.len() + read.len()) } else { 0 };
            if sparing(|| self.payload.try_reserve(read.len() + FOOTER)).is_err()
                || copies > UNIT && !can_allocate_block(copies)
            {
                return reader.damage(Kind::NoMemory);
            }
            self.payload.extend_from_slice(read);
        }
        let value = match value {
            Err(damage) if damage.kind == Kind::Empty => None,
            value => Some(value?),
        };
        self.decoder = None;
        self.last_string.free_place();
        let keys = self.report.keys;
        let is_wanted = self.store(value, space);
        if part_bytes > 0 && !is_beside {
            if is_wanted && self.report.keys == keys {
                // The key has expired.
                orphan(&mut space.stored, part_bytes);
            }
            space.stored.request_sweep();
        }
        if is_wanted { Ok(()) } else { Err(Damage::new(self.key_offset, Kind::DuplicateKey)) }
    }

    /// Stores the current key, unless it is empty or has expired. Returns false if it is an unwanted duplicate.
    fn store(&mut self, value: Option<Value>, space: &mut Keyspace) -> bool {
        let (expire_at, idle, frequency) = (self.expire_at.take(), self.idle.take(), self.frequency.take());
        // Commands after a preamble may refer to an expired key, and its deletion follows them.
        if !self.preamble && expire_at.is_some_and(|at| at < space.now()) {
            self.report.expired += 1;
            return true;
        }
        let Some(value) = value else {
            self.report.empty += 1;
            return true;
        };
        let (db, key) = (self.db, self.last_string.bytes());
        // Replicas may not know the types of later versions, which most values do not need.
        let is_late = self.payload[0] > types::STREAM_LISTPACKS_3 && self.report.version > 12;
        let rewritten = (is_late && space.changes.record_effects && !self.is_large).then(|| dump(value.view()));
        let mut keys = space.keys(db);
        if !keys.put_until(key, value, expire_at.map_or(Expiry::Never, Expiry::At)) && !self.replaces {
            return false;
        }
        self.report.keys += 1;
        if idle.is_some() || frequency.is_some() {
            keys.set_use(key, idle, frequency);
        }
        if crate::keyspace::STORES_VALUES {
            space.note_written(db, key);
        }
        let changes = &mut space.changes;
        changes.dirty += 1;
        changes.touch(db, key);
        if changes.record_effects && self.is_large {
            self.has_omitted_effect = true;
        } else if changes.record_effects {
            let mut payload = std::mem::take(&mut self.payload);
            match rewritten {
                Some(rewritten) => payload = rewritten,
                None => seal(&mut payload),
            }
            let ttl = expire_at.unwrap_or(0).to_string();
            changes.effect(db, &[b"RESTORE", key, ttl.as_bytes(), &payload, b"REPLACE", b"ABSTTL"]);
        }
        true
    }

    /// Starts to skip the value of the current key, and returns true, if the selection leaves the key out.
    #[cfg(feature = "dump")]
    fn skip_unselected(&mut self, kind: u8, reader: &mut Reader, space: &mut Keyspace) -> Result<bool, Damage> {
        let Some(selection) = &mut self.selection else { return Ok(false) };
        let (db, key, now) = (self.db, self.last_string.bytes(), space.now());
        let mut counter = None;
        if *selection.pattern == *b"*" || crate::bytes::glob::matches(&selection.pattern, key, false) {
            if db >= space.databases() {
                return reader.damage(Kind::Database(db as u64));
            }
            load_key(space, db, key, reader)?;
            let has_expired = |at: Option<i64>| at.is_some_and(|at| at < now);
            let exists = space.find_in_memory(db, key).is_some_and(|entry| !has_expired(entry.expire_at()));
            if has_expired(self.expire_at) {
                counter = Some(&mut self.report.expired);
            } else if exists && selection.keeps_existing {
                counter = Some(&mut selection.existing);
            } else {
                selection.bytes += key.len() as u64;
                return Ok(false);
            }
        }
        self.skipper = Some(Skipper::for_any_value(kind, reader)?);
        if let Some(counter) = counter {
            *counter += 1;
        }
        (self.expire_at, self.idle, self.frequency) = (None, None, None);
        Ok(true)
    }

    /// Starts to skip the value of the current key.
    fn skip_value(&mut self, kind: u8, reader: &mut Reader) -> Result<(), Damage> {
        let (skipper, name) = Skipper::for_value(kind, reader)?;
        (self.decoder, self.skipper) = (None, Some(skipper));
        (self.expire_at, self.idle, self.frequency) = (None, None, None);
        let skipped = &mut self.report.skipped;
        match skipped.iter().position(|(known, _)| *known == name) {
            Some(at) => skipped[at].1 += 1,
            None if skipped.len() < MAX_NAMES => skipped.push((name, 1)),
            None => return reader.damage(Kind::Module(name)),
        }
        Ok(())
    }

    /// Starts to skip module data that is not a value.
    fn skip_module_data(&mut self, name: Box<str>) {
        self.skipper = Some(Skipper::MODULE_DATA);
        if self.report.modules.len() < MAX_NAMES && !self.report.modules.contains(&name) {
            self.report.modules.push(name);
        }
    }
}

/// Loads the key that a value of the file is going to meet, if it is paged.
#[inline(always)]
fn load_key(space: &mut Keyspace, db: usize, key: &[u8], reader: &mut Reader) -> Result<(), Damage> {
    match super::super::pages::load_key(space, db, key) {
        Ok(()) => Ok(()),
        Err(super::super::StoredError::NoMemory(bytes)) => reader.out_of_memory(bytes),
        Err(error) => reader.damage(Kind::Store(super::super::pages::describe(&error).into())),
    }
}

/// Reads the header, and returns the version.
fn header(reader: &mut Reader) -> Result<u16, Damage> {
    let bytes = reader.raw(HEADER)?;
    let digits = bytes.strip_prefix(MAGIC).or(bytes.strip_prefix(VALKEY_MAGIC));
    let Some(digits) = digits.filter(|digits| digits.iter().all(u8::is_ascii_digit)) else {
        return reader.damage_at(0, Kind::Magic);
    };
    match digits.iter().fold(0, |number, digit| number * 10 + (digit - b'0') as u16) {
        version @ 1..=NEWEST if bytes.starts_with(MAGIC) => Ok(version),
        version if versions::is_valkey(version) && bytes.starts_with(VALKEY_MAGIC) => Ok(version),
        version => reader.damage_at(0, Kind::Version(version)),
    }
}
