//! SHUTDOWN. The engine only records the request: the host polls it, saves, and exits.
//!
//! A server first waits for its replicas to catch up, for at most `shutdown-timeout`.

use crate::bytes::number::parse_i64;
use crate::commands::{Handled, Outcome, TimeoutReply, Wait};
use crate::engine::clients::session::ClientRef;
use crate::engine::{Call, Config, Engine, PauseReason, Replication, Scripts, Sessions};
use crate::persist::Persistence;
use crate::resp::Fault;

/// The `kind` of wait of a client whose SHUTDOWN waits for replicas.
const SHUTDOWN: &str = "shutdown";

const FAILED: Fault = Fault::Text("ERR Errors trying to SHUTDOWN. Check logs.");

/// The options of a shutdown request.
#[derive(Clone, Copy)]
struct Request {
    /// `None` for a signal.
    client: Option<ClientRef>,
    /// SAVE or NOSAVE. Without either, the save points decide.
    saves: Option<bool>,
    /// FORCE: exit even if saving fails.
    is_forced: bool,
    /// NOW: do not wait for replicas.
    is_immediate: bool,
}

/// The state of a shutdown, from the request until the host exits or the request is withdrawn.
#[derive(Default)]
pub struct Shutdown {
    request: Option<Request>,
    /// When the wait for replicas ends, once it has started.
    deadline: Option<i64>,
}

impl Shutdown {
    /// Whether a shutdown is pending. SHUTDOWN ABORT can withdraw it until the host has exited.
    pub fn is_requested(&self) -> bool {
        self.request.is_some()
    }

    /// Requests a shutdown for a signal. `options` is the value of a parameter such as `shutdown-on-sigterm`.
    pub fn request_by_signal(&mut self, options: &[u8]) {
        self.request(&|option| options.split(|&byte| byte == b' ').any(|word| word == option.as_bytes()), None);
    }

    /// Whether the host must write a snapshot before it exits.
    pub fn needs_snapshot(&self, persist: &Persistence) -> bool {
        persist.is_attached() && self.saves().unwrap_or(!persist.settings.save_points.is_empty())
    }

    /// Milliseconds until the wait for replicas times out, while there is one.
    pub(super) fn remaining_ms(&self, now: i64) -> Option<i64> {
        self.request.and(self.deadline).map(|deadline| (deadline - now).max(0))
    }

    /// Whether the request said SAVE or NOSAVE.
    pub(in crate::engine) fn saves(&self) -> Option<bool> {
        self.request?.saves
    }

    fn request(&mut self, given: &dyn Fn(&str) -> bool, client: Option<ClientRef>) {
        let saves = (given("save") || given("nosave")).then(|| given("save"));
        self.request = Some(Request { client, saves, is_forced: given("force"), is_immediate: given("now") });
    }

    /// Whether the shutdown must wait for a replica to catch up.
    fn waits_for_replicas(
        &mut self,
        sessions: &Sessions,
        config: &Config,
        replication: &Replication,
        scripts: &Scripts,
        request: Request,
        now: i64,
    ) -> bool {
        // A running script's writes reach the stream only when it ends. NOSAVE is the way to abandon a script.
        let awaits_script = scripts.is_running() && request.saves != Some(false);
        let lags = awaits_script || replication.has_lagging_follower(sessions);

        let deadline = *self.deadline.get_or_insert_with(|| {
            let seconds = config.parameter("shutdown-timeout").and_then(|text| parse_i64(&text)).unwrap_or(0);
            if lags && seconds > 0 {
                config.notice("Waiting for replicas before shutting down.");
            }
            now + seconds * 1000
        });
        if lags && now < deadline {
            return true;
        }
        replication.log_final_offsets(sessions, config);
        false
    }
}

pub(in crate::engine) fn shutdown(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    let given = |word: &str| (1..args.len()).any(|at| args.is(at, word));
    let words = ["nosave", "save", "now", "force", "abort"];
    let known = (1..args.len()).all(|at| words.iter().any(|word| args.is(at, word)));
    let abort = given("abort");
    if !known || (abort && args.iter_from(1).any(|word| !word.eq_ignore_ascii_case(b"abort"))) {
        return Err(Fault::Syntax);
    }
    if given("nosave") && given("save") {
        return Err(Fault::Syntax);
    }
    if abort {
        if engine.shutdown.request.take().is_none() {
            return Err(Fault::Text("ERR No shutdown in progress."));
        }
        engine.fail_waiting_shutdowns();
        call.reply().ok();
        return Ok(Outcome::Done);
    }
    if engine.scripts.is_running() && !given("nosave") {
        return Err(engine.scripts.busy_error());
    }
    // While the store is being loaded, there is nothing new to save.
    if given("save") && !given("force") && !engine.persist.is_attached() && !engine.loading.is_recovering() {
        return Err(Fault::Text("ERR Errors trying to SHUTDOWN: cannot save because persistence is disabled"));
    }

    // There is no reply. The connection closes when the server exits.
    engine.shutdown.request(&given, engine.sessions.client(call.session));
    // The client blocks while replicas catch up, so that it learns of an abort and its next commands do not run.
    if engine.replication.has_followers() && !given("now") && !engine.sessions.caller(call.session).internal {
        return Ok(Outcome::Wait(Wait::new(SHUTDOWN, Vec::new(), None, TimeoutReply::Null)));
    }
    Ok(Outcome::Done)
}

impl Engine {
    /// Whether the host may exit now, or `None` if the shutdown was aborted. If there are replicas, this pauses writes.
    pub fn may_end(&mut self) -> Option<bool> {
        let Some(request) = self.shutdown.request else {
            self.config.notice("Shutdown manually aborted");
            self.resume_after_shutdown();
            return None;
        };
        if !request.is_immediate && self.replication.has_followers() {
            // Pause even if no replica lags: the host keeps serving clients while it finishes writing to storage.
            self.pauses.start(PauseReason::Shutdown, i64::MAX, &mut self.keyspace, &mut self.sessions);
            self.replication.suspend(&mut self.sessions, self.keyspace.now());
            self.feed_followers();
            if self.shutdown.waits_for_replicas(
                &self.sessions,
                &self.config,
                &self.replication,
                &self.scripts,
                request,
                self.keyspace.now(),
            ) {
                return Some(false);
            }
        }
        self.replication.count_unsaved_position(&mut self.persist);
        Some(true)
    }

    /// Reports that saving before the shutdown failed. Withdraws the request, tells its client and returns true, unless
    /// the request said FORCE.
    pub fn refuse_shutdown(&mut self) -> bool {
        if self.shutdown.request.is_some_and(|request| request.is_forced) {
            return false;
        }
        if let Some(client) = self.shutdown.request.take().and_then(|request| request.client)
            && self
                .sessions
                .of_client(client)
                .is_some_and(|session| !session.internal && !session.is_blocked_on(SHUTDOWN))
        {
            self.write_to(client.session, |reply| reply.error(&FAILED));
        }
        self.fail_waiting_shutdowns();
        self.resume_after_shutdown();
        true
    }

    /// Tells the clients that are blocked in SHUTDOWN that it was withdrawn.
    fn fail_waiting_shutdowns(&mut self) {
        for id in self.sessions.select(&|session| session.is_blocked_on(SHUTDOWN)) {
            self.unblock_with(id, |reply| reply.error(&FAILED));
        }
    }

    /// Lets clients and the master write again after a shutdown was withdrawn.
    fn resume_after_shutdown(&mut self) {
        if self.shutdown.deadline.take().is_some() {
            self.replication.retry_now(self.keyspace.now());
        }
        let Engine { pauses, keyspace, sessions, waits, replication, .. } = self;
        pauses.end(PauseReason::Shutdown, keyspace, sessions, waits, replication);
        self.serve_waits();
        self.finish();
    }
}

#[cfg(test)]
mod tests {
    use crate::engine::tests::ask;
    use crate::engine::tests::simulation::Net;

    /// Sends a command to the master from a new client, because SHUTDOWN blocks its own.
    fn ask_master(net: &mut Net, line: &str) -> String {
        let client = net.servers[0].open(false);
        ask(&mut net.servers[0], client, line)
    }

    /// Attaches a replica, makes a write that it has not acknowledged yet, and sends the SHUTDOWN command in `line`.
    fn begin_shutdown(net: &mut Net, line: &str) {
        net.tell(1, "REPLICAOF host 0");
        net.pass(1);
        net.pass(1000);
        assert_eq!(net.tell(0, "SET a 1"), "+OK\r\n");
        assert_eq!(net.tell(0, line), "");
    }

    #[test]
    fn shutdown_waits_for_replicas_to_catch_up() {
        let mut net = Net::new(2, 1);
        begin_shutdown(&mut net, "SHUTDOWN");
        assert_eq!(net.servers[0].may_end(), Some(false));
        assert_eq!(ask_master(&mut net, "SET a 2"), "", "nobody writes any more");
        net.settle();
        net.pass(1000);
        assert_eq!(net.servers[0].may_end(), Some(true));
    }

    #[test]
    fn shutdown_stops_waiting_at_the_timeout_and_now_skips_the_wait() {
        let mut net = Net::new(2, 2);
        begin_shutdown(&mut net, "SHUTDOWN");
        assert_eq!(net.servers[0].may_end(), Some(false));
        net.wait(0, 10_000);
        assert_eq!(net.servers[0].may_end(), Some(true));
        let mut net = Net::new(2, 3);
        begin_shutdown(&mut net, "SHUTDOWN NOW");
        assert_eq!(net.servers[0].may_end(), Some(true));
    }

    #[test]
    fn an_aborted_shutdown_lets_clients_write_again() {
        let mut net = Net::new(2, 4);
        begin_shutdown(&mut net, "SHUTDOWN");
        assert_eq!(net.servers[0].may_end(), Some(false));
        assert_eq!(ask_master(&mut net, "SHUTDOWN ABORT"), "+OK\r\n");
        assert_eq!(net.heard(0), "-ERR Errors trying to SHUTDOWN. Check logs.\r\n");
        assert_eq!(net.servers[0].may_end(), None);
        assert_eq!(net.tell(0, "SET a 2"), "+OK\r\n");
    }
}
