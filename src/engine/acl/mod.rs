//! Access control lists (ACL): authentication, users and their permissions.
//!
//! [`rules`] parses and formats rules, [`check`] checks a command against them, [`log`] records denials, and
//! [`commands`] implements the ACL command. [`read_only`] adds the limits of the read-only HTTP token.
//!
//! A session whose user has all permissions is flagged as unrestricted, so its commands only test that flag. The flags
//! are updated whenever a user changes. In-process sessions have no user and are unrestricted until they authenticate.

mod check;
pub(crate) mod commands;
mod directive;
mod file;
mod log;
mod read_only;
mod rules;
pub(super) mod scope;

use super::{Engine, SessionId};
use crate::bytes::sha256::{sha256, write_hex};
use crate::engine::admin::config::SettingChange;
use crate::engine::clients::session::registration_bytes;
use crate::engine::clients::session::{DEFAULT, NOBODY, Session, Sessions, UserId};
use crate::engine::command::table::{Command, Table};
use crate::memory::{Mover, Need, Relocate, list_growth};
use crate::resp::{Args, Fault};
use crate::structures::ordered::OrderedMap;
use check::{Denial, Reason, allows_channel};
use log::{Log, Refusal};
use rules::{User, has_spaces, merge_selectors};

const DEFAULT_NAME: &[u8] = b"default";

const WRONG_PASSWORD: Fault = Fault::Text("WRONGPASS invalid username-password pair or user is disabled.");

/// Fills a buffer with cryptographically secure random bytes.
pub type Entropy = Box<dyn FnMut(&mut [u8]) + Send>;

/// The users, and the log and counters of denials.
pub struct Acl {
    names: OrderedMap<Box<[u8]>, UserId>,
    users: Vec<Option<User>>,
    /// The approximate memory of the users that were added or changed.
    bytes: usize,
    /// No authentication is required: the default user is enabled and has `nopass`.
    open: bool,
    /// `acl-pubsub-default`: new selectors allow every channel.
    all_channels: bool,
    log: Log,
    /// Denials, indexed by [`Reason`].
    denied: [u64; 4],
    /// The command that is being checked comes from a script.
    is_checking_script: bool,
    entropy: Option<Entropy>,
}

impl Relocate for Acl {
    fn relocate(&mut self, mover: &mut Mover) {
        if cfg!(feature = "acl") {
            self.names.relocate_with(mover, |name, _, mover| mover.bytes(name));
            mover.vector(&mut self.users);
            self.users.iter_mut().flatten().for_each(|user| user.relocate(mover));
            self.log.relocate(mover);
        }
    }
}

impl Acl {
    /// Creates an ACL with only the default user.
    pub(crate) fn new(table: &Table) -> Self {
        Acl {
            names: OrderedMap::single(DEFAULT_NAME.into(), DEFAULT),
            users: vec![Some(User::open(table))],
            bytes: 0,
            open: true,
            all_channels: false,
            log: Log::default(),
            denied: [0; 4],
            is_checking_script: false,
            entropy: None,
        }
    }

    fn user(&self, id: UserId) -> Option<&User> {
        self.users.get(id as usize)?.as_ref()
    }

    fn find(&self, name: &[u8]) -> Option<(UserId, &User)> {
        let id = *self.names.get(name)?;
        Some((id, self.user(id)?))
    }

    pub(crate) fn id_of(&self, name: &[u8]) -> Option<UserId> {
        self.names.get(name).copied()
    }

    /// A user's name, as CLIENT LIST shows it. O(users).
    pub(crate) fn name(&self, id: UserId) -> &[u8] {
        self.names.iter().find(|(_, known)| **known == id).map_or(b"(superuser)", |(name, _)| name)
    }

    /// The name of a session's user, as CLIENT LIST and the log show it.
    pub(crate) fn user_name(&self, session: &Session) -> &[u8] {
        if session.is_read_only && session.user == NOBODY {
            return b"(read-only)";
        }
        self.name(session.user)
    }

    pub(crate) fn is_unrestricted(&self, id: UserId) -> bool {
        id == NOBODY || self.user(id).is_some_and(User::is_unrestricted)
    }

    /// Adds to `need` the allocations that adding one user requires.
    pub(super) fn add_growth(&self, need: &mut Need) {
        need.piece(self.names.growth(1)).piece(list_growth(&self.users, 1));
    }

    /// The approximate memory of all users. O(1).
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// The approximate memory of one user, or 0 if there is none of that name.
    fn bytes_of(&self, name: &[u8]) -> usize {
        self.find(name).map_or(0, |(_, user)| user.bytes() + registration_bytes(name))
    }

    /// The approximate memory of the default user.
    pub(super) fn default_user_bytes(&self) -> usize {
        if cfg!(feature = "acl") { self.bytes_of(DEFAULT_NAME) } else { 0 }
    }

    fn replace(&mut self, id: UserId, name: &[u8], user: Option<User>) {
        let size = |user: &Option<User>| user.as_ref().map_or(0, |user| user.bytes() + registration_bytes(name));
        let place = &mut self.users[id as usize];
        if cfg!(feature = "acl") {
            self.bytes = (self.bytes + size(&user)).saturating_sub(size(place));
        }
        *place = user;
    }

    fn put(&mut self, name: &[u8], user: User) -> UserId {
        let id = self.id_of(name).unwrap_or_else(|| {
            let free = self.users.iter().position(Option::is_none).unwrap_or(self.users.len());
            if free == self.users.len() {
                self.users.push(None);
            }
            self.names.insert(name.into(), free as UserId);
            free as UserId
        });
        self.replace(id, name, Some(user));
        self.open = self.user(DEFAULT).is_some_and(|user| user.enabled && user.nopass);
        id
    }

    /// Sets the secure random source that ACL GENPASS requires. The engine's own generator is determined by its seed,
    /// and so is unsuitable for secrets.
    pub fn set_entropy(&mut self, fill: impl FnMut(&mut [u8]) + Send + 'static) {
        self.entropy = Some(Box::new(fill));
    }

    /// Whether new connections are accepted without a password, because the default user is enabled and has `nopass`.
    /// Both `requirepass` and ACL SETUSER affect this.
    #[inline(always)]
    pub fn needs_no_password(&self) -> bool {
        self.open
    }

    /// Whether the default user has `nopass`, in which case AUTH without a user name is an error.
    pub(crate) fn default_needs_no_password(&self) -> bool {
        self.user(DEFAULT).is_some_and(|user| user.nopass)
    }

    /// Sets `requirepass`, which replaces the default user's passwords. An empty password means `nopass`.
    pub(crate) fn set_default_password(&mut self, password: &[u8]) {
        if let Some(mut user) = self.user(DEFAULT).cloned() {
            user.set_password(password);
            self.put(DEFAULT_NAME, user);
        }
    }

    /// A copy of the default user, for [`Acl::restore_default_user`].
    pub(in crate::engine) fn default_user(&self) -> User {
        self.user(DEFAULT).expect("the default user cannot be removed").clone()
    }

    /// Undoes changes to the default user's passwords.
    pub(in crate::engine) fn restore_default_user(&mut self, user: User) {
        self.put(DEFAULT_NAME, user);
    }

    /// The default user's current state, for a host that stores settings.
    pub(in crate::engine) fn default_user_change(&self) -> SettingChange {
        directive::change(DEFAULT_NAME, self.user(DEFAULT))
    }

    /// A password as ACL LIST shows it, without the `#`.
    pub fn password_hash(password: &[u8]) -> String {
        let mut hex = Vec::new();
        write_hex(&mut hex, &sha256(password));
        String::from_utf8_lossy(&hex).into_owned()
    }

    #[cfg(test)]
    pub(crate) fn all_channels(&self) -> bool {
        self.all_channels
    }

    /// Sets `acl-pubsub-default`.
    pub(crate) fn set_all_channels(&mut self, all_channels: bool) {
        self.all_channels = all_channels;
    }

    /// The memory of the log of denials.
    pub(super) fn log_bytes(&self) -> usize {
        self.log.heap_bytes()
    }

    /// Sets `acllog-max-len`.
    pub(crate) fn set_log_limit(&mut self, entries: usize) {
        self.log.set_max_len(entries);
    }

    /// The number of denied commands, keys, logins and channels.
    pub(crate) fn denied(&self) -> [u64; 4] {
        self.denied
    }

    pub(crate) fn reset_stats(&mut self) {
        self.denied = [0; 4];
    }

    /// Gives a new or reset session the default user. An in-process client gets no user, and so no restrictions.
    pub(crate) fn assign_initial_user(&self, session: &mut Session) {
        let user = if session.internal { NOBODY } else { DEFAULT };
        session.set_user(user, self.is_unrestricted(user));
        session.authenticated = session.internal || self.open;
    }

    /// Logs a session in as a user if the password is valid. `word` is the name of the calling command, for the ACL
    /// log.
    pub(crate) fn authenticate(
        &mut self,
        sessions: &mut Sessions,
        id: SessionId,
        word: &[u8],
        name: &[u8],
        password: &[u8],
        now: i64,
    ) -> Result<(), Fault> {
        let Some((user, _)) = self.find(name).filter(|(_, user)| user.accepts(password)) else {
            self.note_refusal(sessions, id, Reason::Auth, word, Some(name), now);
            return Err(WRONG_PASSWORD);
        };
        let unrestricted = self.is_unrestricted(user);
        if let Some(session) = sessions.get_mut(id) {
            session.set_user(user, unrestricted);
            session.authenticated = true;
        }
        Ok(())
    }

    /// Checks a command against a session's own limits and the rules of its user.
    fn check(&self, session: &Session, command: Command, args: Args) -> Result<(), Denial> {
        read_only::check(session, command, args)?;
        self.user(session.user).map_or(Ok(()), |user| user.check(command, args))
    }

    fn check_patterns(&self, session: &Session, command: Command, args: Args) -> Result<(), Fault> {
        self.user(session.user).map_or(Ok(()), |user| user.check_patterns(command, args))
    }

    /// Checks that a session may run a command, and logs a denial.
    #[cold]
    pub(crate) fn check_permission(
        &mut self,
        sessions: &mut Sessions,
        id: SessionId,
        command: Command,
        args: Args,
        now: i64,
    ) -> Result<(), Fault> {
        let Some(session) = sessions.get(id) else { return Ok(()) };
        if let Some(scope) = session.scope() {
            return scope::check(scope, command, args);
        }
        let Err(denial) = self.check(session, command, args) else {
            return self.check_patterns(session, command, args);
        };
        let fault = match denial.0 {
            Reason::Key => Fault::Text("NOPERM No permissions to access a key"),
            Reason::Channel => Fault::Text("NOPERM No permissions to access a channel"),
            _ if session.is_read_only => {
                Fault::made(format!("NOPERM this user has no permissions to run the '{}' command", command.spec.name))
            }
            _ => Fault::made([b"NOPERM ", &refusal(self.name(session.user), command, denial, args)[..]].concat()),
        };
        self.note_denial(sessions, id, command, args, denial, now);
        Err(fault)
    }

    /// [`Acl::check_permission`] for a command that a script calls.
    pub(crate) fn check_in_script(
        &mut self,
        sessions: &mut Sessions,
        id: SessionId,
        command: Command,
        args: Args,
        now: i64,
    ) -> Result<(), Fault> {
        self.is_checking_script = true;
        let checked = self.check_permission(sessions, id, command, args, now);
        self.is_checking_script = false;
        checked
    }

    /// Checks a command again when EXEC runs it, because the rules may have changed since it was queued.
    pub(crate) fn check_queued(
        &mut self,
        sessions: &mut Sessions,
        id: SessionId,
        command: Command,
        args: Args,
        now: i64,
    ) -> Result<(), Fault> {
        let Some(session) = sessions.get(id).filter(|session| !session.unrestricted) else { return Ok(()) };
        let Err(denial) = self.check(session, command, args) else {
            return self.check_patterns(session, command, args);
        };
        self.note_denial(sessions, id, command, args, denial, now);
        let reason = match denial.0 {
            Reason::Key => "no permission to touch the specified keys",
            Reason::Channel => "no permission to access one of the channels used as arguments",
            _ => "no permission to execute the command or subcommand",
        };
        Err(Fault::made(format!(
            "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. This \
             command is no longer allowed for the following reason: {reason}"
        )))
    }

    /// Whether a session's user may run a command; nothing is logged.
    pub(crate) fn is_permitted(&self, sessions: &Sessions, id: SessionId, command: Command, args: Args) -> bool {
        sessions.get(id).is_none_or(|session| self.check(session, command, args).is_ok())
    }

    fn note_denial(
        &mut self,
        sessions: &mut Sessions,
        id: SessionId,
        command: Command,
        args: Args,
        denial: Denial,
        now: i64,
    ) {
        if let Some(session) = sessions.get_mut(id).filter(|_| !self.is_checking_script) {
            session.last_command = command.spec.name;
        }
        let (reason, at) = denial;
        let object = if reason == Reason::Command { command.spec.name.as_bytes() } else { args.at(at) };
        self.note_refusal(sessions, id, reason, object, None, now);
    }

    /// Counts and logs a denial. `name` is the user that a failed login named.
    fn note_refusal(
        &mut self,
        sessions: &Sessions,
        id: SessionId,
        reason: Reason,
        object: &[u8],
        name: Option<&[u8]>,
        now: i64,
    ) {
        let Some(session) = sessions.get(id) else { return };
        let client = match session.can_describe(self.user_name(session), 0) {
            true => session.describe(id, self.user_name(session), now, None),
            false => format!("id={}", session.client_id),
        };
        let username = name.unwrap_or(self.user_name(session)).to_vec();
        let context = match (self.is_checking_script, &session.transaction) {
            (true, _) => "lua",
            (false, Some(_)) => "multi",
            (false, None) => "toplevel",
        };
        self.denied[reason as usize] += 1;
        self.log.add(Refusal { reason, context, object, username: &username, client }, now);
    }

    /// Returns a copy of a user, or a new user, with these rules applied.
    fn with_rules<'a>(&self, table: &Table, name: &[u8], words: impl Iterator<Item = &'a [u8]>) -> Result<User, Fault> {
        if has_spaces(name) {
            return Err(Fault::Text("ERR Usernames can't contain spaces or null characters"));
        }
        let words = merge_selectors(words).map_err(|start| {
            Fault::made([b"ERR Unmatched parenthesis in acl selector starting at '", start, b"'."].concat())
        })?;
        let all_channels = self.all_channels;
        let before = self.find(name).map(|(_, user)| user.clone());
        let mut user = before.unwrap_or_else(|| User::new(all_channels));
        for word in &words {
            user.apply(table, word, all_channels).map_err(|fault| {
                Fault::naming("ERR Error in ACL SETUSER modifier '", word, &format!("': {}", fault.text()))
            })?;
        }
        Ok(user)
    }

    /// Stores a user and updates its sessions. Returns those that subscribe to channels which it may no longer use.
    /// They must be logged out.
    fn put_user(&mut self, sessions: &mut Sessions, name: &[u8], user: User) -> Vec<SessionId> {
        let allowed = self.find(name).and_then(|(_, before)| lost_channels(before, &user));
        let id = self.put(name, user);
        let revoked = allowed.map_or(Vec::new(), |allowed| {
            let is_revoked = |session: &Session| {
                session.user == id
                    && (session.patterns.iter().any(|pattern| !allows_channel(&allowed, pattern, true))
                        || session.channels.iter().any(|name| !allows_channel(&allowed, name, false))
                        || session.shard_channels.iter().any(|name| !allows_channel(&allowed, name, false)))
            };
            sessions.select(&is_revoked)
        });
        let unrestricted = self.is_unrestricted(id);
        for session in sessions.iter_mut().filter(|session| session.user == id) {
            session.set_user(id, unrestricted);
        }
        revoked
    }

    /// Removes a user, if it exists. Returns its sessions, which must be logged out.
    fn remove_user(&mut self, sessions: &Sessions, name: &[u8]) -> Option<Vec<SessionId>> {
        let user = self.names.remove(name)?;
        self.replace(user, name, None);
        Some(sessions.select(&|session| session.user == user))
    }

    /// Applies a `user` line of a configuration file. The default user's rules replace all that it had.
    /// Returns the sessions that must be logged out.
    pub(super) fn configure_user(
        &mut self,
        sessions: &mut Sessions,
        table: &Table,
        args: &[&[u8]],
    ) -> Result<Vec<SessionId>, String> {
        if cfg!(not(feature = "acl")) {
            return Err("ACL users require the full build of Cachelet".into());
        }
        let [name, rules @ ..] = args else { return Err("Bad directive or wrong number of arguments".into()) };
        let is_default = *name == DEFAULT_NAME;
        if !is_default && self.id_of(name).is_some() {
            return Err(format!("Duplicate user '{}' found", String::from_utf8_lossy(name)));
        }
        let reset = is_default.then_some(&b"reset"[..]);
        let user = self.with_rules(table, name, reset.into_iter().chain(rules.iter().copied()));
        let set = user.map(|user| self.put_user(sessions, name, user));
        set.map_err(|fault| String::from_utf8_lossy(fault.text().as_bytes()).trim_start_matches("ERR ").to_owned())
    }
}

/// The message for a denial, as ACL DRYRUN and NOPERM errors report it.
fn refusal(name: &[u8], command: Command, denial: Denial, args: Args) -> Vec<u8> {
    let (reason, at) = denial;
    let full = command.spec.name.as_bytes();
    let rest: [&[u8]; 3] = match reason {
        Reason::Key => [b" has no permissions to access the '", args.at(at), b"' key"],
        Reason::Channel => [b" has no permissions to access the '", args.at(at), b"' channel"],
        _ => [b" has no permissions to run the '", full, b"' command"],
    };
    [b"User ", name, rest[0], rest[1], rest[2]].concat()
}

/// If a change may have revoked access to a channel, returns the channel patterns that are still allowed.
fn lost_channels(before: &User, after: &User) -> Option<Vec<Box<[u8]>>> {
    if after.selectors.iter().any(|selector| selector.all_channels) {
        return None;
    }
    let allowed: Vec<Box<[u8]>> =
        after.selectors.iter().flat_map(|selector| selector.channels.iter().cloned()).collect();
    let keeps = before
        .selectors
        .iter()
        .all(|selector| !selector.all_channels && selector.channels.iter().all(|name| allowed.contains(name)));
    (!keeps).then_some(allowed)
}

impl Engine {
    /// Deauthenticates and closes sessions whose user has lost access. `caller` stays connected until it has its reply.
    pub(super) fn log_out(&mut self, caller: Option<SessionId>, sessions: Vec<SessionId>) {
        let unrestricted = self.acl.is_unrestricted(DEFAULT);
        for id in sessions {
            let Some(session) = self.sessions.get_mut(id) else { continue };
            session.set_user(DEFAULT, unrestricted);
            session.authenticated = false;
            if session.internal {
                // It has no connection to close. RESET restores its permissions.
                self.subscriptions.remove_session(id, session);
                self.refresh_listeners();
            } else if caller == Some(id) {
                session.closing = true;
            } else {
                self.kill(id);
            }
        }
    }
}

#[cfg(test)]
mod tests;
