//! The failures of reading and writing the store, and the replies for them.

use super::Built;
use crate::memory::{Need, note_shortage};
use crate::resp::{Fault, MAX_QUOTED_BYTES};

/// Why a value was not stored or loaded.
#[derive(Debug)]
pub enum StoredError {
    /// An allocation of about this size failed. The call can be repeated.
    NoMemory(usize),
    /// The store reported an error.
    Store(String),
    /// The value is missing, or its bytes are wrong.
    Corrupt,
}

impl StoredError {
    /// The reason, for a message about a value.
    pub fn reason(&self) -> &str {
        match self {
            StoredError::NoMemory(_) => "not enough memory",
            StoredError::Store(message) => message,
            StoredError::Corrupt => "it is missing or corrupt",
        }
    }

    /// See [`ForKey::for_key`].
    #[inline]
    pub fn for_key(&self, key: &[u8]) -> Fault {
        if !super::IS_BUILT {
            return Fault::NO_MEMORY;
        }
        let StoredError::NoMemory(bytes) = *self else {
            return Fault::made(format!("IOERR {}", describe_unreadable(key, self)));
        };
        note_shortage(Need::default().piece(bytes - bytes / 4).piece(bytes / 4).clone(), 0);
        Fault::NO_MEMORY
    }
}

/// The message for a value that could not be read.
pub fn describe_unreadable(key: &[u8], error: &StoredError) -> String {
    let name: String = String::from_utf8_lossy(&key[..key.len().min(MAX_QUOTED_BYTES)]).replace(char::is_control, " ");
    format!("cannot read the stored value of key '{name}': {}", error.reason())
}

/// Why a part was not read or written.
#[derive(Debug)]
pub struct PartError(pub(super) Box<StoredError>, pub(super) Built);

/// The result of reading a collection that may have parts.
pub type Read<T> = Result<T, PartError>;

impl From<PartError> for StoredError {
    fn from(error: PartError) -> Self {
        *error.0
    }
}

/// Turns a failed read into a command's error.
pub trait ForKey<T> {
    /// The error names `key`. After a lack of memory, the engine makes room and runs the command again.
    fn for_key(self, key: &[u8]) -> Result<T, Fault>;
}

impl<T> ForKey<T> for Read<T> {
    #[inline(always)]
    fn for_key(self, key: &[u8]) -> Result<T, Fault> {
        self.map_err(|error| error.0.for_key(key))
    }
}
