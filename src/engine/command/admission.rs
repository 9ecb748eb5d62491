//! Admission checks: the rules that decide whether a client's command runs, waits or is rejected. They cover
//! authentication, permissions, cluster routing, memory, pauses and so on: see [`Rule`].
//!
//! Most commands skip the checks on a fast path. So that the two paths cannot disagree, [`Rule::applies`] states once
//! when each rule is in force, and both derive from it:
//!
//! - The fast path, [`Engine::is_exempt`], takes a data command that no rule could reject or postpone.
//! - The general path evaluates the rules that apply, in [`Rule::evaluate`].

use super::table::Command;
use crate::bytes::key_slot;
use crate::commands::spec::{flags, marks};
use crate::engine::Engine;
use crate::engine::clients::session::{ReplyMode, Session, SessionId};
use crate::keyspace::STORES_VALUES;
use crate::resp::{Args, Fault};

/// Declares [`Rule`], and the loops over all rules. They are unrolled even in a build that is optimized for size.
macro_rules! rules {
    ($($(#[$doc:meta])* $rule:ident,)*) => {
        /// A reason not to run a command right away, in the order in which Redis checks them.
        #[derive(Clone, Copy)]
        pub(in crate::engine) enum Rule {
            $($(#[$doc])* $rule,)*
        }

        impl Rule {
            /// Whether `test` holds for every rule. Stops at the first for which it does not.
            #[inline(always)]
            fn all(mut test: impl FnMut(Rule) -> bool) -> bool {
                $(test(Rule::$rule))&&*
            }

            /// Checks the rules that apply in order, and then asks them whether the command must wait.
            #[inline(always)]
            pub(super) fn evaluate(
                engine: &mut Engine,
                id: SessionId,
                command: Command,
                args: Args,
            ) -> Result<Admission, Fault> {
                if engine.loading.is_unchecked(id) {
                    return Ok(Admission::Run);
                }
                let mut session = caller(engine, id);
                $(if Rule::$rule.applies(engine, session) {
                    Rule::$rule.check(engine, id, command, args)?;
                    session = caller(engine, id);
                })*
                $(if Rule::$rule.applies(engine, session) && Rule::$rule.postpones(engine, id, session, command, args) {
                    return Ok(Admission::Postpone);
                })*
                Ok(Admission::Run)
            }
        }
    };
}

rules! {
    /// The client must authenticate first.
    Authentication,
    /// The client is inside MULTI.
    Transaction,
    /// The client's user is restricted.
    Permissions,
    /// Keys may belong to another node, or be in transit.
    Routing,
    /// The store of a Durable Object is or has been full.
    Space,
    /// Memory usage is checked against a limit.
    Memory,
    /// The store is failing.
    Store,
    /// Keys were evicted, and the log has not stored that yet.
    Evictions,
    /// This server is a replica, or needs replicas to accept writes.
    Role,
    /// Several engines share one log.
    Shared,
    /// The client is a RESP2 subscriber.
    Subscriber,
    /// An import or a recovery has exclusive use of the keyspace.
    Loading,
    /// A long script is suspended between two time slices.
    Script,
    /// The client runs MONITOR.
    Monitor,
    /// Clients are paused.
    Pause,
}

impl Rule {
    /// Whether the rule is in force for a session. Every command evaluates this, so it only reads a few fields.
    #[inline(always)]
    fn applies(self, engine: &Engine, session: &Session) -> bool {
        match self {
            Rule::Authentication => !session.authenticated && !engine.acl.needs_no_password(),
            Rule::Transaction => session.transaction.is_some(),
            Rule::Permissions => !session.unrestricted,
            Rule::Routing => engine.cluster.routes_commands(),
            Rule::Space => STORES_VALUES && engine.space_check.is_on,
            Rule::Memory => engine.memory.is_metered(),
            Rule::Store => engine.persist.refuses(),
            Rule::Evictions => engine.persist.may_postpone_evictions(),
            Rule::Role => engine.replication.restricts_writes(),
            Rule::Shared => engine.shared.is_enabled(),
            Rule::Subscriber => session.only_listens(),
            Rule::Loading => engine.loading.is_active(),
            Rule::Script => engine.scripts.is_running(),
            Rule::Monitor => session.monitor,
            Rule::Pause => engine.pauses.is_active(),
        }
    }

    /// Whether a rule that applies is certain to accept a data command. These are the rules that apply all the time
    /// on a healthy server, which would otherwise never take the fast path.
    #[inline(always)]
    fn clearly_accepts(self, engine: &Engine, session: &Session, command: &Command, args: Args) -> bool {
        match self {
            Rule::Routing => engine.cluster.serves_locally(session, command, args),
            Rule::Space => !command.spec.has(flags::WRITE),
            Rule::Memory => engine.memory.suffices(command, args) && !engine.keyspace.stored.is_full(),
            Rule::Shared => !command.spec.has(flags::ADMIN),
            _ => false,
        }
    }

    /// Returns the error with which a rule that applies rejects a command, if it does.
    #[inline(always)]
    fn check(self, engine: &mut Engine, id: SessionId, command: Command, args: Args) -> Result<(), Fault> {
        let (spec, session) = (command.spec, || caller(engine, id));
        let request = || engine.scripts.request_flags(&engine.sessions, id, command, args);
        match self {
            Rule::Authentication if !spec.has(flags::NO_AUTH) => Err(Fault::Text("NOAUTH Authentication required.")),
            Rule::Transaction if spec.has(flags::NO_MULTI) => {
                Err(Fault::Text("ERR Command not allowed inside a transaction"))
            }
            Rule::Permissions => {
                engine.acl.check_permission(&mut engine.sessions, id, command, args, engine.keyspace.now())
            }
            Rule::Routing => {
                let writes = request().writes();
                let session = engine.sessions.get_mut(id).expect("the caller is open");
                engine.cluster.check_slots(&mut engine.keyspace, session, command, args, writes)
            }
            Rule::Space => engine.check_space(id, command, args),
            // A pause prevents eviction, so memory is checked when the command resumes.
            Rule::Memory if engine.pauses.is_active() && engine.pauses.applies_to(session(), command, request()) => {
                Ok(())
            }
            Rule::Memory => engine.check_memory(id, command, args),
            Rule::Store
                if engine.persist.takes_deletions()
                    && engine.scripts.only_deletes(&engine.sessions, id, command, args) =>
            {
                Ok(())
            }
            Rule::Store if request().writes() || spec.name == "ping" => engine.persist.refusal().map_or(Ok(()), Err),
            Rule::Evictions if request().may_write() => {
                engine.persist.depend_on_evictions();
                Ok(())
            }
            Rule::Role => engine.replication.check_role(&engine.sessions, request(), engine.keyspace.now()),
            Rule::Shared => engine.shared.check(command),
            Rule::Subscriber if !spec.is_marked(marks::LISTENS) => Err(Fault::made(format!(
                "ERR Can't execute '{}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context",
                spec.name
            ))),
            Rule::Loading if engine.loading.serves_early() => Ok(()),
            Rule::Loading if !engine.loading.is_loader(id) && !session().loads(command) => Err(Fault::LOADING),
            // An in-process client cannot wait for the script to end.
            Rule::Script
                if !spec.has(flags::ALLOW_BUSY)
                    && (session().internal || engine.scripts.is_overdue(engine.keyspace.now_us())) =>
            {
                Err(engine.scripts.busy_error())
            }
            Rule::Monitor if spec.has(flags::READONLY) || request().may_write() => {
                Err(Fault::Text("ERR Replica can't interact with the keyspace"))
            }
            _ => Ok(()),
        }
    }

    /// Whether a rule that applies makes an admitted command wait.
    #[inline(always)]
    fn postpones(self, engine: &Engine, id: SessionId, session: &Session, command: Command, args: Args) -> bool {
        match self {
            Rule::Routing => {
                let (cluster, runs_now) =
                    (&engine.cluster, session.transaction.is_none() || command.spec.name == "exec");
                // MIGRATE blocks network clients' writes to its keys. A slot migration blocks all access to its slots.
                let writes_migrating_key = || {
                    engine
                        .scripts
                        .may_write_key(&engine.sessions, id, command, args, false, &|key| cluster.is_migrating(key))
                };
                let uses_held_slot = || {
                    engine.scripts.may_write_key(&engine.sessions, id, command, args, true, &|key| {
                        cluster.holds_slot(key_slot(key))
                    })
                };
                cluster.has_migrations() && !session.internal && writes_migrating_key()
                    || cluster.holds_slots() && runs_now && uses_held_slot()
            }
            Rule::Loading => engine.loading.waits_for_recovery(session.db, command, args),
            Rule::Script => !command.spec.has(flags::ALLOW_BUSY),
            Rule::Pause => engine.pauses.applies_to(
                session,
                command,
                engine.scripts.request_flags(&engine.sessions, id, command, args),
            ),
            _ => false,
        }
    }
}

/// What happens to a command that no rule rejects.
#[derive(Clone, Copy)]
pub(in crate::engine) enum Admission {
    Run,
    /// It must wait for a migration, a recovery, a script or a pause.
    Postpone,
}

#[inline(always)]
fn caller(engine: &Engine, id: SessionId) -> &Session {
    engine.sessions.get(id).expect("the caller is open")
}

/// Whether a command needs nothing from the general path apart from admission: no renamed commands, no suppressed
/// replies, no monitors or tracking clients to notify, and no hot keys to count.
#[inline(always)]
fn is_unobserved(engine: &Engine, session: &Session) -> bool {
    session.reply_mode == ReplyMode::On
        && engine.monitors.is_empty()
        && !engine.hot_keys.is_active()
        && !engine.tracking.is_active()
        && !engine.table.has_renames()
}

impl Engine {
    /// Whether a command can take the fast path, as nearly all do.
    #[inline(always)]
    pub(in crate::engine) fn is_exempt(&self, session: &Session, command: &Command, args: Args) -> bool {
        command.is_plain
            && command.spec.takes(args.len())
            && is_unobserved(self, session)
            && Rule::all(
                #[inline(always)]
                |rule| !rule.applies(self, session) || rule.clearly_accepts(self, session, command, args),
            )
    }

    /// The session's database, if the host may serve its reads from the read cache until the epoch changes. `None`
    /// while a repeated read must reach the engine, for example to be monitored, tracked, timed or counted for LFU.
    pub fn copies_for(&self, id: SessionId) -> Option<usize> {
        let session = self.sessions.get(id)?;
        // These rules accepted the first read, and do not treat a second one differently.
        let is_settled = |rule| matches!(rule, Rule::Routing | Rule::Space | Rule::Memory | Rule::Store | Rule::Role);
        let is_admitted = is_unobserved(self, session)
            && Rule::all(
                #[inline(always)]
                |rule| is_settled(rule) || !rule.applies(self, session),
            );
        let is_plain = is_admitted && !session.holds_input() && !session.no_touch;
        let is_counted = self.metrics.times_all_commands() || self.keyspace.counts_uses();
        (is_plain && !is_counted).then_some(session.db)
    }
}
