//! The ACL command, whose subcommands manage users and their permissions. SAVE and LOAD are implemented in `file.rs`.
//!
//! SETUSER and DELUSER first report the change to a host that stores users across restarts, so they have no effect if
//! that fails.

use super::rules::in_category;
use super::{NOBODY, directive, refusal};
use crate::bytes::number::parse_i64;
use crate::bytes::sha256::write_hex;
use crate::commands::spec::CATEGORIES;
use crate::commands::{Handled, Outcome};
use crate::engine::command::table::Run;
use crate::engine::{Call, Engine, EngineHandler};
use crate::resp::{Fault, Reply, quoted};

crate::commands! {
    /// The ACL commands.
    pub static TABLE: EngineHandler, group "server";

    /// Manages users and permissions.
    "acl" {
        since "6.0.0", cost "Depends on the subcommand", flags [],
        args "",
        reply "container",
    }
    /// Lists the command categories, or the commands in one category.
    "acl|cat" {
        since "6.0.0", cost "O(N) where N is the number of commands", flags [LOADING NOSCRIPT STALE],
        args "[category]",
        reply "[bytes]",
        marks [REPEATS],
        run cat,
    }
    /// Removes users and closes their connections.
    "acl|deluser" {
        since "6.0.0", cost "O(N) where N is the number of connections", flags [ADMIN LOADING NOSCRIPT STALE],
        args "username...",
        reply "int",
        tips "request_policy:all_nodes response_policy:all_succeeded",
        secret "*",
        run deluser,
    }
    /// Returns whether a user could run a command, without running it.
    "acl|dryrun" {
        since "7.0.0", cost "O(N) where N is the number of the user's rules", flags [ADMIN LOADING NOSCRIPT STALE],
        args "username command [arg...]",
        reply "ok | bytes",
        marks [REPEATS],
        secret "*",
        run dryrun,
    }
    /// Generates a secure random password in hexadecimal.
    "acl|genpass" {
        since "6.0.0", cost "O(1)", flags [LOADING NOSCRIPT STALE],
        args "[bits:int]",
        reply "bytes",
        marks [REPEATS],
        run genpass,
    }
    /// Returns the flags, password hashes and permissions of a user.
    "acl|getuser" {
        since "6.0.0", cost "O(N) where N is the number of the user's rules", flags [ADMIN LOADING NOSCRIPT STALE],
        args "username",
        reply "{any}?",
        marks [REPEATS],
        secret "*",
        run getuser,
    }
    /// Lists the subcommands.
    "acl|help" {
        since "6.0.0", cost "O(1)", flags [LOADING STALE],
        args "",
        reply "[simple]",
        marks [REPEATS],
        run crate::engine::help,
    }
    /// Lists the users and their rules in ACL file format.
    "acl|list" {
        since "6.0.0", cost "O(N) where N is the number of users", flags [ADMIN LOADING NOSCRIPT STALE],
        args "",
        reply "[bytes]",
        marks [REPEATS],
        run list,
    }
    /// Reloads the users from the ACL file.
    "acl|load" {
        since "6.0.0", cost "O(N) where N is the number of users", flags [ADMIN LOADING NOSCRIPT STALE],
        args "",
        reply "ok",
        run super::file::load,
    }
    /// Lists recent denied commands and failed logins, newest first, or clears the list.
    "acl|log" {
        since "6.0.0", cost "O(N) where N is the number of entries", flags [ADMIN LOADING NOSCRIPT STALE],
        args "[operation=(count:int | RESET)]",
        reply "ok | [any]",
        run log,
    }
    /// Saves the users to the ACL file.
    "acl|save" {
        since "6.0.0", cost "O(N) where N is the number of users", flags [ADMIN LOADING NOSCRIPT STALE],
        args "",
        reply "ok",
        tips "request_policy:all_nodes response_policy:all_succeeded",
        run super::file::save,
    }
    /// Creates or updates a user, applying the rules in order and atomically.
    "acl|setuser" {
        since "6.0.0", cost "O(N) where N is the number of rules", flags [ADMIN LOADING NOSCRIPT STALE],
        args "username [rule...]",
        reply "ok",
        tips "request_policy:all_nodes response_policy:all_succeeded",
        marks [KEEPS],
        secret "*",
        run setuser,
    }
    /// Lists the names of the users.
    "acl|users" {
        since "6.0.0", cost "O(N) where N is the number of users", flags [ADMIN LOADING NOSCRIPT STALE],
        args "",
        reply "[bytes]",
        marks [REPEATS],
        run users,
    }
    /// Returns the connection's user name, or null for an in-process client without a user.
    "acl|whoami" {
        since "6.0.0", cost "O(1)", flags [LOADING NOSCRIPT STALE],
        args "",
        reply "bytes?",
        marks [REPEATS],
        run whoami,
    }
}

/// The longest password that ACL GENPASS generates, in bits.
const MAX_GENPASS_BITS: i64 = 4096;

fn cat(engine: &mut Engine, mut call: Call) -> Handled {
    let names: Vec<&str> = match (call.args.len(), call.args.get(2)) {
        (2, _) => CATEGORIES.to_vec(),
        (3, Some(name)) => {
            let known = CATEGORIES.iter().find(|known| known.as_bytes().eq_ignore_ascii_case(name));
            let unknown = || Fault::naming("ERR Unknown category '", quoted(name), "'");
            in_category(&engine.table, known.ok_or_else(unknown)?).into_iter().map(|spec| spec.name).collect()
        }
        _ => return Err(Fault::bad_subcommand(call.args)),
    };
    write_all(&mut call.reply(), names.iter().map(|name| name.as_bytes()));
    Ok(Outcome::Done)
}

fn write_all<T: AsRef<[u8]>>(reply: &mut Reply, texts: impl ExactSizeIterator<Item = T>) {
    reply.array(texts.len());
    texts.for_each(|text| reply.bulk(text.as_ref()));
}

fn deluser(engine: &mut Engine, mut call: Call) -> Handled {
    let names = call.args.iter_from(2);
    if names.clone().any(|name| name == super::DEFAULT_NAME) {
        return Err(Fault::Text("ERR The 'default' user cannot be removed"));
    }
    let existing = names.clone().filter(|name| engine.acl.id_of(name).is_some());
    engine.config.store_changes(&existing.map(|name| directive::change(name, None)).collect::<Vec<_>>())?;
    let mut removed = 0;
    for name in names {
        let Some(revoked) = engine.acl.remove_user(&engine.sessions, name) else { continue };
        engine.log_out(Some(call.session), revoked);
        removed += 1;
    }
    call.reply().count(removed);
    Ok(Outcome::Done)
}

fn dryrun(engine: &mut Engine, mut call: Call) -> Handled {
    let (args, table) = (call.args, &engine.table);
    let not_found = |what: &[u8], name: &[u8]| Fault::made([b"ERR ", what, b" '", name, b"' not found"].concat());
    let (_, user) = engine.acl.find(args.at(2)).ok_or_else(|| not_found(b"User", args.at(2)))?;
    let whole = args.skip(3);
    let found = table.find_name(whole.at(0)).filter(|command| !command.spec.name.contains('|'));
    let found = match (found, whole.get(1)) {
        (Some(command), Some(sub)) if command.has_subcommands => table.find_sub(command.spec, sub),
        (found, _) => found,
    };
    let command = found.ok_or_else(|| not_found(b"Command", whole.at(0)))?;
    if !command.spec.takes(whole.len()) || matches!(command.run, Run::Container) {
        return Err(Fault::Arity(command.spec.name));
    }
    match user.check(command, whole) {
        Ok(()) => call.reply().ok(),
        Err(denial) => call.reply().bulk(&refusal(args.at(2), command, denial, whole)),
    }
    Ok(Outcome::Done)
}

fn genpass(engine: &mut Engine, mut call: Call) -> Handled {
    let bits = match (call.args.len(), call.args.get(2)) {
        (2, _) => 256,
        (3, Some(bits)) => parse_i64(bits).ok_or(Fault::NotInteger)?,
        _ => return Err(Fault::bad_subcommand(call.args)),
    };
    if !(1..=MAX_GENPASS_BITS).contains(&bits) {
        return Err(Fault::made(format!(
            "ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to \
             {MAX_GENPASS_BITS}"
        )));
    }
    let fill = engine
        .acl
        .entropy
        .as_mut()
        .ok_or(Fault::Text("ERR ACL GENPASS requires a secure random source, which the host did not provide"))?;
    // Each hexadecimal digit encodes four bits.
    let digits = (bits as usize).div_ceil(4);
    let mut random_bytes = vec![0; digits.div_ceil(2)];
    fill(&mut random_bytes);
    let mut text = Vec::with_capacity(random_bytes.len() * 2);
    write_hex(&mut text, &random_bytes);
    call.reply().bulk(&text[..digits]);
    Ok(Outcome::Done)
}

fn write_selector(reply: &mut Reply, selector: &super::rules::Selector) {
    for (name, text) in [
        ("commands", selector.describe_commands()),
        ("keys", selector.describe_keys()),
        ("channels", selector.describe_channels()),
    ] {
        reply.bulk(name.as_bytes());
        reply.bulk(&text);
    }
}

fn getuser(engine: &mut Engine, mut call: Call) -> Handled {
    engine.make_room_for_text(engine.acl.bytes_of(call.args.at(2)))?;
    let Some((_, user)) = engine.acl.find(call.args.at(2)) else {
        call.reply().null();
        return Ok(Outcome::Done);
    };
    let mut reply = call.reply();
    reply.map(6);
    reply.bulk(b"flags");
    let flags = user.flags();
    reply.set(flags.len());
    flags.iter().for_each(|flag| reply.bulk(flag.as_bytes()));
    reply.bulk(b"passwords");
    write_all(&mut reply, user.hashes().into_iter());
    write_selector(&mut reply, &user.selectors[0]);
    reply.bulk(b"selectors");
    reply.array(user.selectors.len() - 1);
    for selector in &user.selectors[1..] {
        reply.map(3);
        write_selector(&mut reply, selector);
    }
    Ok(Outcome::Done)
}

fn list(engine: &mut Engine, mut call: Call) -> Handled {
    engine.make_room_for_text(engine.acl.names.keys().map(|name| engine.acl.bytes_of(name)).max().unwrap_or(0))?;
    write_all(&mut call.reply(), engine.acl.user_lines());
    Ok(Outcome::Done)
}

fn log(engine: &mut Engine, mut call: Call) -> Handled {
    let args = call.args;
    let count = match (args.len(), args.get(2)) {
        (2, _) => 10,
        (3, _) if args.is(2, "reset") => {
            engine.acl.log.clear();
            call.reply().ok();
            return Ok(Outcome::Done);
        }
        (3, Some(count)) => parse_i64(count).ok_or(Fault::NotInteger)?,
        _ => return Err(Fault::bad_subcommand(call.args)),
    };
    let now = engine.keyspace.now();
    engine.acl.log.write(&mut call.reply(), usize::try_from(count).unwrap_or(0), now);
    Ok(Outcome::Done)
}

fn setuser(engine: &mut Engine, mut call: Call) -> Handled {
    engine.make_room_for_text(engine.acl.bytes_of(call.args.at(2)) + call.args.size())?;
    let user = engine.acl.with_rules(&engine.table, call.args.at(2), call.args.iter_from(3))?;
    engine.config.store_changes(&[directive::change(call.args.at(2), Some(&user))])?;
    let revoked = engine.acl.put_user(&mut engine.sessions, call.args.at(2), user);
    engine.log_out(Some(call.session), revoked);
    call.reply().ok();
    Ok(Outcome::Done)
}

fn users(engine: &mut Engine, mut call: Call) -> Handled {
    write_all(&mut call.reply(), engine.acl.names.keys());
    Ok(Outcome::Done)
}

fn whoami(engine: &mut Engine, mut call: Call) -> Handled {
    match engine.sessions.caller(call.session).user {
        NOBODY => call.reply().null(),
        user => call.reply().bulk(engine.acl.name(user)),
    }
    Ok(Outcome::Done)
}
