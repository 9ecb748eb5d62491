//! The connection commands: AUTH, ECHO, HELLO, PING, QUIT, RESET and SELECT.

use crate::bytes::{c_text, number::parse_i64};
use crate::commands::{Handled, Outcome};
use crate::engine::{Call, Engine, EngineHandler, ReplyMode};
use crate::resp::{Fault, Reply};

/// The Redis version whose behaviour the engine follows, as reported by HELLO and INFO.
pub const REDIS_VERSION: &str = "7.4.0";

crate::commands! {
    /// The connection commands.
    pub static TABLE: EngineHandler, group "connection";

    /// Authenticates with a password and an optional user name.
    "auth" {
        since "1.0.0", cost "O(1)", flags [ALLOW_BUSY FAST LOADING NO_AUTH NOSCRIPT STALE],
        args "[username] password",
        reply "ok",
        marks [STATE NO_METHOD SESSION],
        secret "*",
        run auth,
    }
    /// Returns the given message.
    "echo" {
        since "1.0.0", cost "O(1)", flags [FAST LOADING STALE],
        args "message",
        reply "bytes",
        marks [REPEATS HARMLESS],
        run echo,
    }
    /// Selects the protocol version, and optionally authenticates and names the connection.
    "hello" {
        since "6.0.0", cost "O(1)", flags [ALLOW_BUSY FAST LOADING NO_AUTH NOSCRIPT STALE],
        args "[arguments=(protover:int [AUTH auth=(username password)] [SETNAME clientname])]",
        reply "{any}",
        marks [STATE NO_METHOD TAKES_OVER SESSION],
        secret "1 AUTH 2",
        run hello,
    }
    /// Returns PONG, or the given message.
    "ping" {
        since "1.0.0", cost "O(1)", flags [FAST],
        args "[message]",
        reply "simple | bytes",
        tips "request_policy:all_shards response_policy:all_succeeded",
        marks [LISTENS REPEATS HARMLESS SCOPED],
        run ping,
    }
    /// Asks the server to close the connection.
    "quit" {
        since "1.0.0", cost "O(1)", flags [ALLOW_BUSY FAST LOADING NO_AUTH NOSCRIPT STALE],
        args "[ignored...]",
        reply "ok",
        marks [STATE UNQUEUED LISTENS NO_METHOD TAKES_OVER SESSION],
        run quit,
    }
    /// Resets the connection to its initial state.
    "reset" {
        since "6.2.0", cost "O(1)", flags [ALLOW_BUSY FAST LOADING NO_AUTH NOSCRIPT STALE],
        args "",
        reply "simple",
        marks [STATE UNQUEUED LISTENS NO_METHOD TAKES_OVER SESSION],
        run reset,
    }
    /// Selects the connection's database.
    "select" {
        since "1.0.0", cost "O(1)", flags [FAST LOADING STALE],
        args "index:int",
        reply "ok",
        marks [SESSION REPEATS],
        run select,
    }
}

fn auth(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    match args.len() {
        2 if engine.acl.default_needs_no_password() => {
            return Err(Fault::Text(
                "ERR AUTH <password> called without any password configured for the default user. \
                 Are you sure your configuration is correct?",
            ));
        }
        2 => engine.acl.authenticate(
            &mut engine.sessions,
            call.session,
            args.at(0),
            b"default",
            args.at(1),
            engine.keyspace.now(),
        )?,
        3 => engine.acl.authenticate(
            &mut engine.sessions,
            call.session,
            args.at(0),
            args.at(1),
            args.at(2),
            engine.keyspace.now(),
        )?,
        _ => return Err(Fault::Syntax),
    }
    call.reply().ok();
    Ok(Outcome::Done)
}

fn echo(_: &mut Engine, mut call: Call) -> Handled {
    let message = call.args.at(1);
    call.reply().bulk(message);
    Ok(Outcome::Done)
}

/// Whether a name is valid in a line of CLIENT LIST. Only the part before the first zero byte is shown there, and
/// checked.
pub(super) fn is_printable(name: &[u8]) -> bool {
    c_text(name).iter().all(|byte| (b'!'..=b'~').contains(byte))
}

pub(super) const BAD_CLIENT_NAME: Fault =
    Fault::Text("ERR Client names cannot contain spaces, newlines or special characters.");

fn hello(engine: &mut Engine, call: Call) -> Handled {
    let args = call.args;
    let protocol = match args.get(1) {
        None => None,
        Some(text) => match parse_i64(text) {
            None => return Err(Fault::Text("ERR Protocol version is not an integer or out of range")),
            Some(version @ 2..=3) => Some(version),
            Some(_) => return Err(Fault::Text("NOPROTO unsupported protocol version")),
        },
    };
    let (mut credentials, mut name, mut at) = (None, None, 2);
    while at < args.len() {
        let left = args.len() - 1 - at;
        if args.is(at, "AUTH") && left >= 2 {
            credentials = Some((args.at(at + 1), args.at(at + 2)));
            at += 3;
        } else if args.is(at, "SETNAME") && left >= 1 {
            if !is_printable(args.at(at + 1)) {
                return Err(BAD_CLIENT_NAME);
            }
            name = Some(args.at(at + 1));
            at += 2;
        } else {
            return Err(Fault::naming("ERR Syntax error in HELLO option '", args.at(at), "'"));
        }
    }
    if name.is_some() {
        engine.make_room_for_state()?;
    }
    if let Some((user, password)) = credentials {
        engine.acl.authenticate(
            &mut engine.sessions,
            call.session,
            args.at(0),
            user,
            password,
            engine.keyspace.now(),
        )?;
    }
    let session = engine.sessions.caller(call.session);
    if !session.authenticated {
        return Err(Fault::Text(
            "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> \
             <pass> option can be used to authenticate the client and select the RESP protocol version at the same time",
        ));
    }
    if let Some(name) = name {
        session.name = name.to_vec();
    }
    if let Some(version) = protocol {
        session.resp3 = version == 3;
    }
    // The reply is in the protocol that was just chosen.
    let (resp3, id) = (session.resp3, session.client_id);
    let role = if engine.replication.is_replica() { "replica" } else { "master" };
    let (mode, is_sentinel) = (engine.sentinel.mode(&engine.cluster), engine.sentinel.is_enabled());
    let mut reply = Reply::new(call.out, resp3);
    reply.map(7 - is_sentinel as usize);
    for (key, value) in [("server", "redis"), ("version", REDIS_VERSION)] {
        reply.bulk(key.as_bytes());
        reply.bulk(value.as_bytes());
    }
    for (key, value) in [("proto", if resp3 { 3 } else { 2 }), ("id", id)] {
        reply.bulk(key.as_bytes());
        reply.int(value);
    }
    for (key, value) in [("mode", mode), ("role", role)].into_iter().take(2 - is_sentinel as usize) {
        reply.bulk(key.as_bytes());
        reply.bulk(value.as_bytes());
    }
    reply.bulk(b"modules");
    reply.array(0);
    Ok(Outcome::Done)
}

fn ping(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    if args.len() > 2 {
        return Err(Fault::Arity("ping"));
    }
    let listens = engine.sessions.caller(call.session).only_listens();
    let mut reply = call.reply();
    if listens {
        reply.array(2);
        reply.bulk(b"pong");
        reply.bulk(args.get(1).unwrap_or_default());
    } else if let Some(message) = args.get(1) {
        reply.bulk(message);
    } else {
        reply.simple("PONG");
    }
    Ok(Outcome::Done)
}

fn quit(engine: &mut Engine, mut call: Call) -> Handled {
    engine.sessions.caller(call.session).closing = true;
    call.reply().ok();
    Ok(Outcome::Done)
}

fn reset(engine: &mut Engine, mut call: Call) -> Handled {
    let session = engine.sessions.get_mut(call.session).expect("the caller is open");
    session.transaction = None;
    session.db = 0;
    // An in-process client reads only RESP3, and need not authenticate.
    session.resp3 = session.internal;
    session.name.clear();
    session.reply_mode = ReplyMode::On;
    session.no_evict = false;
    session.no_touch = false;
    session.cluster_flags.reset();
    engine.acl.assign_initial_user(session);
    engine.stop_listening(call.session);
    call.reply().simple("RESET");
    Ok(Outcome::Done)
}

fn select(engine: &mut Engine, mut call: Call) -> Handled {
    let index = parse_i64(call.args.at(1)).ok_or(Fault::NotInteger)?;
    if i32::try_from(index).is_err() {
        return Err(Fault::Text("ERR value is out of range, value must between -2147483648 and 2147483647"));
    }
    if index != 0 && engine.keyspace.is_clustered {
        return Err(Fault::Text("ERR SELECT is not allowed in cluster mode"));
    }
    let databases = engine.keyspace.databases();
    let index = usize::try_from(index).ok().filter(|&index| index < databases).ok_or(Fault::DbIndex)?;
    engine.sessions.caller(call.session).db = index;
    call.reply().ok();
    Ok(Outcome::Done)
}

#[cfg(test)]
#[path = "connection_tests.rs"]
mod tests;
