//! Reports the changes of CONFIG SET, ACL SETUSER and ACL DELUSER to a host that stores settings across restarts.
//!
//! The host registers a [`SettingsStore`] callback. If it fails, the command has no effect. Passwords are never
//! reported in plain text.

use super::Config;
use crate::resp::Fault;

/// What a [`SettingChange`] concerns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettingKind {
    /// A parameter. Its value is the one that CONFIG GET shows.
    Parameter,
    /// A credential that is useless as a hash, such as `masterauth`. Its values are withheld.
    Credential,
    /// A user. Its name and value are the words of a `user` directive, with hashes in place of passwords.
    User,
}

impl SettingKind {
    /// The name by which a host knows it.
    pub fn name(self) -> &'static str {
        match self {
            SettingKind::Parameter => "parameter",
            SettingKind::Credential => "credential",
            SettingKind::User => "user",
        }
    }
}

/// One changed setting. It never contains a password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SettingChange {
    /// What was changed.
    pub kind: SettingKind,
    /// A parameter's current name, never an alias, or a user's name.
    pub name: String,
    /// The new value. It is empty for a deleted user.
    pub value: String,
    /// A parameter's value before the change.
    pub previous: String,
}

impl SettingChange {
    pub(in crate::engine) fn user(name: String, value: String) -> Self {
        SettingChange { kind: SettingKind::User, name, value, previous: String::new() }
    }
}

/// Stores all changes of one command, or none and returns the reason. It must not call the engine.
pub type SettingsStore = Box<dyn Fn(&[SettingChange]) -> Result<(), String>>;

impl Config {
    /// Reports each CONFIG SET, ACL SETUSER and ACL DELUSER to `store`. If it fails, the command has no effect.
    pub fn set_settings_store(&mut self, store: SettingsStore) {
        self.store = Some(store);
    }

    /// Passes changes to the store, if there is one.
    pub(in crate::engine) fn store_changes(&self, changes: &[SettingChange]) -> Result<(), Fault> {
        let Some(store) = self.store.as_ref().filter(|_| !changes.is_empty()) else { return Ok(()) };
        store(changes).map_err(|why| Fault::made(format!("ERR the change could not be stored: {why}")))
    }
}
