//! ACL SAVE and ACL LOAD. The host reads and writes the ACL file: see [`crate::engine::Host`].

use super::rules::{RuleFault, User, merge_selectors};
use super::{Acl, DEFAULT_NAME};
use crate::commands::{Handled, Outcome};
use crate::engine::{Call, Engine, HostError, SessionId, Sessions, Table};
use crate::resp::Fault;
use crate::structures::ordered::OrderedMap;

const NO_FILE: Fault = Fault::Text(
    "ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER \
     command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users \
     in the Redis configuration.",
);

type Users = OrderedMap<Box<[u8]>, User>;

pub(super) fn save(engine: &mut Engine, mut call: Call) -> Handled {
    engine.make_room_for_text(engine.acl.bytes())?;
    let mut text = Vec::new();
    engine.acl.user_lines().for_each(|line| text.extend([&line[..], b"\n"].concat()));
    engine.config.host().save_acl(&text).map_err(|error| match error {
        HostError::Unsupported => NO_FILE,
        HostError::Failed(_) => Fault::Text(
            "ERR There was an error trying to save the ACLs. Please check the server logs for more information",
        ),
    })?;
    call.reply().ok();
    Ok(Outcome::Done)
}

pub(super) fn load(engine: &mut Engine, mut call: Call) -> Handled {
    let text = engine.config.host().load_acl().map_err(|error| match error {
        HostError::Unsupported => NO_FILE,
        HostError::Failed(why) => Fault::made(format!("ERR {why}")),
    })?;
    // A parsed user takes several times the length of its line.
    engine.make_room_for_text(text.len().saturating_mul(4))?;
    let file = engine.config.parameter("aclfile").unwrap_or_default();
    let users = engine.acl.read_users(&engine.table, &file, &text).map_err(|errors| {
        Fault::made(format!(
            "ERR {errors}WARNING: ACL errors detected, no change to the previously active ACL rules was performed"
        ))
    })?;
    let revoked = engine.acl.replace_users(&mut engine.sessions, &engine.table, users);
    engine.log_out(Some(call.session), revoked);
    call.reply().ok();
    Ok(Outcome::Done)
}

impl Acl {
    /// One line per user, in ACL file format.
    pub(in crate::engine) fn user_lines(&self) -> impl ExactSizeIterator<Item = Vec<u8>> + '_ {
        self.names.iter().map(|(name, &id)| {
            let rules = self.user(id).map_or(Vec::new(), User::describe);
            [b"user ", &name[..], b" ", &rules].concat()
        })
    }

    /// Parses an ACL file, ignoring the existing users. On failure, returns the errors of all invalid lines.
    fn read_users(&self, table: &Table, file: &[u8], text: &[u8]) -> Result<Users, String> {
        let (mut users, mut errors) = (Users::default(), String::new());
        let file = String::from_utf8_lossy(file);
        for (at, line) in text.split(|&byte| byte == b'\n').enumerate() {
            let mut words = line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
            let Some(first) = words.next().filter(|word| !word.starts_with(b"#")) else { continue };
            let line = at + 1;
            errors += &match words.next().filter(|_| first == b"user") {
                None => format!("{file}:{line} should start with user keyword followed by the username. "),
                Some(name) if users.contains_key(name) => {
                    format!("WARNING: Duplicate user '{}' found on line {line}. ", String::from_utf8_lossy(name))
                }
                Some(name) => match self.read_user(table, words) {
                    Err(why) => format!("{file}:{line}: {why}. "),
                    Ok(user) => {
                        users.insert(name.into(), user);
                        continue;
                    }
                },
            };
        }
        errors.is_empty().then_some(users).ok_or(errors)
    }

    fn read_user<'a>(&self, table: &Table, words: impl Iterator<Item = &'a [u8]>) -> Result<User, String> {
        let words = merge_selectors(words).map_err(|_| "Unmatched parenthesis in selector definition".to_owned())?;
        let mut user = User::new(self.all_channels);
        for word in words {
            user.apply(table, &word, self.all_channels).map_err(|fault| match fault {
                // Only this error quotes the rule, because other rules may contain passwords.
                RuleFault::UnknownName => {
                    format!("Error in applying operation '{}': {}", String::from_utf8_lossy(&word), fault.text())
                }
                _ => fault.text().to_owned(),
            })?;
        }
        Ok(user)
    }

    /// Replaces all users at once. Returns the sessions that must be logged out.
    fn replace_users(&mut self, sessions: &mut Sessions, table: &Table, mut users: Users) -> Vec<SessionId> {
        if !users.contains_key(DEFAULT_NAME) {
            users.insert(DEFAULT_NAME.into(), User::open(table));
        }
        let gone: Vec<Box<[u8]>> = self.names.keys().filter(|name| !users.contains_key(*name)).cloned().collect();
        let mut revoked = Vec::new();
        for name in gone {
            revoked.append(&mut self.remove_user(sessions, &name).unwrap_or_default());
        }
        for (name, user) in users {
            revoked.append(&mut self.put_user(sessions, &name, user));
        }
        revoked
    }
}
