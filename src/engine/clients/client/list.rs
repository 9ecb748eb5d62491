//! CLIENT INFO, CLIENT LIST and CLIENT KILL, with their filters.

use crate::bytes::number::parse_i64;
use crate::commands::{Handled, Outcome};
use crate::engine::clients::session::{Purpose, UserId, address};
use crate::engine::{Call, Engine, Session, SessionId};
use crate::resp::Fault;
use crate::structures::order::sort_by_key;

/// A client type, as given to the TYPE filter.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ClientType {
    Normal,
    Replica,
    Pubsub,
    Master,
    /// Any other connection between servers, such as the cluster bus. No filter names it.
    Link,
}

impl ClientType {
    fn parse(name: &[u8]) -> Result<Self, Fault> {
        Ok(match name.to_ascii_lowercase().as_slice() {
            b"normal" => ClientType::Normal,
            b"slave" | b"replica" => ClientType::Replica,
            b"pubsub" => ClientType::Pubsub,
            b"master" => ClientType::Master,
            _ => return Err(Fault::naming("ERR Unknown client type '", name, "'")),
        })
    }

    fn of(session: &Session) -> Self {
        if session.is_replica() {
            ClientType::Replica
        } else if is_master(session) {
            ClientType::Master
        } else if session.link.is_some() {
            ClientType::Link
        } else if session.subscriptions() > 0 {
            ClientType::Pubsub
        } else {
            ClientType::Normal
        }
    }
}

/// Whether a session is this replica's link to its master.
fn is_master(session: &Session) -> bool {
    matches!(session.purpose(), Some(Purpose::Master))
}

pub(super) fn info(engine: &mut Engine, mut call: Call) -> Handled {
    let session = engine.sessions.get(call.session).expect("the caller is open");
    if !session.can_describe(engine.acl.user_name(session), 0) {
        return Err(Fault::NO_MEMORY);
    }
    let line =
        session.describe(call.session, engine.acl.user_name(session), engine.keyspace.now(), Some(call.args)) + "\n";
    call.reply().verbatim("txt", line.as_bytes());
    Ok(Outcome::Done)
}

pub(super) fn list(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    let mut wanted_type = None;
    let mut wanted_ids = None;
    if args.len() == 4 && args.is(2, "type") {
        wanted_type = Some(ClientType::parse(args.at(3))?);
    } else if args.len() > 3 && args.is(2, "id") {
        let ids: Option<Vec<i64>> = args.iter_from(3).map(parse_i64).collect();
        wanted_ids = Some(ids.ok_or(Fault::Text("ERR Invalid client ID"))?);
    } else if args.len() != 2 {
        return Err(Fault::Syntax);
    }
    let mut sessions: Vec<(SessionId, &Session)> = engine
        .sessions
        .iter()
        .filter(|(id, session)| {
            (session.is_client() || *id == call.session)
                && wanted_type.is_none_or(|wanted| wanted == ClientType::of(session))
                && wanted_ids.as_ref().is_none_or(|ids| ids.contains(&session.client_id))
        })
        .collect();
    sort_by_key(&mut sessions, |(_, session)| {
        let asked_for = wanted_ids.as_ref().and_then(|ids| ids.iter().position(|&id| id == session.client_id));
        (asked_for, session.client_id)
    });
    let bytes_of = |session: &Session| session.description_bytes(engine.acl.user_name(session));
    let bytes = sessions.iter().map(|(_, session)| bytes_of(session)).sum();
    let longest = sessions.iter().map(|&(_, session)| session).max_by_key(|session| bytes_of(session));
    if longest.is_some_and(|session| !session.can_describe(engine.acl.user_name(session), bytes)) {
        return Err(Fault::NO_MEMORY);
    }
    let mut text = String::new();
    text.try_reserve_exact(bytes).map_err(|_| Fault::NO_MEMORY)?;
    for (id, session) in sessions {
        let running = (id == call.session).then_some(args);
        text.push_str(&session.describe(id, engine.acl.user_name(session), engine.keyspace.now(), running));
        text.push('\n');
    }
    call.reply().verbatim("txt", text.as_bytes());
    Ok(Outcome::Done)
}

/// The filters of CLIENT KILL. A client must match all of them.
#[derive(Default)]
struct Filters<'a> {
    id: Option<i64>,
    kind: Option<ClientType>,
    user: Option<UserId>,
    address: Option<&'a [u8]>,
    local_address: Option<&'a [u8]>,
    min_age: Option<i64>,
}

impl Filters<'_> {
    fn fit(&self, session: &Session, now: i64) -> bool {
        self.id.is_none_or(|id| id == session.client_id)
            && self.kind.is_none_or(|kind| kind == ClientType::of(session))
            && self.user.is_none_or(|user| user == session.user)
            && self.address.is_none_or(|wanted| wanted == address(&session.address).as_bytes())
            && self.local_address.is_none_or(|wanted| wanted == address(&session.local_address).as_bytes())
            && self.min_age.is_none_or(|seconds| now / 1000 - session.created / 1000 >= seconds)
    }
}

pub(super) fn kill(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    let mut filters = Filters::default();
    let old_form = args.len() == 3;
    let mut spare_caller = !old_form;
    if old_form {
        filters.address = Some(args.at(2));
    }
    let mut at = if old_form { 3 } else { 2 };
    while at < args.len() {
        let Some(value) = args.get(at + 1) else { return Err(Fault::Syntax) };
        if args.is(at, "id") {
            let id = parse_i64(value).filter(|&id| id > 0);
            filters.id = Some(id.ok_or(Fault::Text("ERR client-id should be greater than 0"))?);
        } else if args.is(at, "maxage") {
            let age = parse_i64(value).ok_or(Fault::Text("ERR maxage is not an integer or out of range"))?;
            if age <= 0 {
                return Err(Fault::Text("ERR maxage should be greater than 0"));
            }
            filters.min_age = Some(age);
        } else if args.is(at, "type") {
            filters.kind = Some(ClientType::parse(value)?);
        } else if args.is(at, "addr") {
            filters.address = Some(value);
        } else if args.is(at, "laddr") {
            filters.local_address = Some(value);
        } else if args.is(at, "user") {
            let unknown = || Fault::made([b"ERR No such user '", value, b"'"].concat());
            filters.user = Some(engine.acl.id_of(value).ok_or_else(unknown)?);
        } else if args.is(at, "skipme") {
            spare_caller = match (args.is(at + 1, "yes"), args.is(at + 1, "no")) {
                (true, _) => true,
                (_, true) => false,
                _ => return Err(Fault::Syntax),
            };
        } else {
            return Err(Fault::Syntax);
        }
        at += 2;
    }
    let now = engine.keyspace.now();
    let fitting: Vec<SessionId> = engine
        .sessions
        .iter()
        .filter(|(id, session)| {
            // The master is not logged in as any user.
            let is_protected = if is_master(session) { filters.user.is_some() } else { session.internal };
            let spared = session.killed || is_protected || (spare_caller && *id == call.session);
            !spared && filters.fit(session, now)
        })
        .map(|(id, _)| id)
        .collect();
    for &id in &fitting {
        if id == call.session {
            // The caller still gets its reply.
            engine.sessions.caller(call.session).closing = true;
        } else {
            engine.kill(id);
        }
    }
    if !old_form {
        call.reply().count(fitting.len());
    } else if fitting.is_empty() {
        return Err(Fault::Text("ERR No such client"));
    } else {
        call.reply().ok();
    }
    Ok(Outcome::Done)
}
