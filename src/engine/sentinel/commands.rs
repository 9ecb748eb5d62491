//! The SENTINEL command, and the Sentinel versions of INFO, PUBLISH and ROLE.

use super::super::{Call, Engine, EngineHandler};
use super::{shown, write_map};
use crate::bytes::glob;
use crate::bytes::number::parse_i64;
use crate::commands::{Handled, Outcome};
use crate::resp::{Fault, Reply};
use crate::sentinel::{GLOBAL, HELLO, Instance, Kind, Master, Node, Refusal, Sentinel, TIMES};

crate::commands! {
    /// The commands of a sentinel.
    pub static TABLE: EngineHandler, group "sentinel";

    /// Returns Sentinel status and metrics, by section.
    "info" {
        since "1.0.0", cost "O(1)", flags [LOADING STALE],
        args "[section...]", reply "bytes", also "dangerous",
        marks [REPEATS],
        run info,
    }
    /// Receives a hello message from another Sentinel.
    "publish" {
        since "2.0.0", cost "O(1)", flags [FAST LOADING PUBSUB STALE],
        args "channel message", reply "int",
        run publish,
    }
    /// Returns the names of the monitored masters.
    "role" {
        since "2.8.12", cost "O(1)", flags [FAST LOADING NOSCRIPT STALE],
        args "", reply "[any]", also "admin dangerous",
        marks [REPEATS],
        run role,
    }
    /// Inspects and manages Sentinel monitoring.
    "sentinel" {
        since "2.8.4", cost "Depends on the subcommand", flags [ADMIN],
        args "", reply "container",
    }
    /// Returns whether enough sentinels can be reached for a failover.
    "sentinel|ckquorum" {
        since "2.8.4", cost "O(1)", flags [ADMIN], args "master-name", reply "simple",
        run ckquorum,
    }
    /// Gets or sets Sentinel parameters.
    "sentinel|config" {
        since "6.2.0", cost "O(N) where N is the number of parameters", flags [ADMIN],
        args "action=(GET | SET) parameter...", reply "any",
        run config,
    }
    /// Gets or sets internal timing parameters, in milliseconds.
    "sentinel|debug" {
        since "7.0.0", cost "O(N) where N is the number of parameters", flags [ADMIN],
        args "[data=(parameter value)...]", reply "any",
        run debug,
    }
    /// Starts a failover without agreement from other Sentinels.
    "sentinel|failover" {
        since "2.8.4", cost "O(1)", flags [ADMIN], args "master-name", reply "ok",
        run failover,
    }
    /// Writes the configuration file.
    "sentinel|flushconfig" {
        since "2.8.4", cost "O(1)", flags [ADMIN], args "", reply "ok",
        run flushconfig,
    }
    /// Returns the host and port of a master.
    "sentinel|get-master-addr-by-name" {
        since "2.8.4", cost "O(1)", flags [ADMIN], args "master-name", reply "[bytes bytes]?",
        run get_master_addr_by_name,
    }
    /// Lists the subcommands.
    "sentinel|help" {
        since "6.2.0", cost "O(1)", flags [LOADING STALE], args "", reply "[simple]",
        run crate::engine::help,
    }
    /// Returns the last INFO replies of masters and their replicas.
    "sentinel|info-cache" {
        since "3.2.0", cost "O(N) where N is the number of instances", flags [ADMIN],
        args "master-name...", reply "any",
        run info_cache,
    }
    /// Returns whether a master is down, and this Sentinel's vote for leader.
    "sentinel|is-master-down-by-addr" {
        since "2.8.4", cost "O(1)", flags [ADMIN],
        args "ip port:int current-epoch:int runid", reply "[int bytes int]",
        run is_master_down_by_addr,
    }
    /// Describes a monitored master.
    "sentinel|master" {
        since "2.8.4", cost "O(1)", flags [ADMIN], args "master-name", reply "{bytes}",
        run master,
    }
    /// Describes all monitored masters.
    "sentinel|masters" {
        since "2.8.4", cost "O(N) where N is the number of masters", flags [ADMIN], args "", reply "[{bytes}]",
        run masters,
    }
    /// Starts monitoring a master.
    "sentinel|monitor" {
        since "2.8.4", cost "O(1)", flags [ADMIN], args "name ip port:int quorum:int", reply "ok",
        run monitor,
    }
    /// Returns this Sentinel's ID.
    "sentinel|myid" {
        since "6.2.0", cost "O(1)", flags [ADMIN], args "", reply "bytes",
        run myid,
    }
    /// Lists running and queued scripts.
    "sentinel|pending-scripts" {
        since "2.8.4", cost "O(N) where N is the number of scripts", flags [ADMIN], args "", reply "[{bytes}]",
        run pending_scripts,
    }
    /// Stops monitoring a master.
    "sentinel|remove" {
        since "2.8.4", cost "O(1)", flags [ADMIN], args "master-name", reply "ok",
        run remove,
    }
    /// Describes the replicas of a master.
    "sentinel|replicas" {
        since "5.0.0", cost "O(N) where N is the number of replicas", flags [ADMIN],
        args "master-name", reply "[{bytes}]",
        run replicas,
    }
    /// Clears and rediscovers the replicas and Sentinels of the masters that match a pattern.
    "sentinel|reset" {
        since "2.8.4", cost "O(N) where N is the number of masters", flags [ADMIN], args "pattern", reply "int",
        run reset,
    }
    /// Describes the other Sentinels that monitor a master.
    "sentinel|sentinels" {
        since "2.8.4", cost "O(N) where N is the number of sentinels", flags [ADMIN],
        args "master-name", reply "[{bytes}]",
        run sentinels,
    }
    /// Sets the monitoring options of a master.
    "sentinel|set" {
        since "2.8.4", cost "O(N) where N is the number of options", flags [ADMIN],
        args "master-name data=(option value)...", reply "ok",
        run set,
    }
    /// Crashes the process at a chosen failover step, for testing.
    "sentinel|simulate-failure" {
        since "3.2.0", cost "O(1)", flags [ADMIN], args "mode...", reply "any",
        run simulate_failure,
    }
    /// Alias of SENTINEL REPLICAS.
    "sentinel|slaves" {
        since "2.8.0", cost "O(N) where N is the number of replicas", flags [ADMIN],
        args "master-name", reply "[{bytes}]",
        run replicas,
    }
}

const NO_MASTER: Fault = Fault::Text("ERR No such master with that name");

/// An argument as a string.
fn word(call: &Call, at: usize) -> String {
    String::from_utf8_lossy(call.args.at(at)).into_owned()
}

fn words(call: &Call, from: usize) -> Vec<String> {
    call.args.iter_from(from).map(|word| String::from_utf8_lossy(word).into_owned()).collect()
}

/// Runs a command on the state machine, and then carries out the requests that it produced.
fn change(
    engine: &mut Engine,
    call: &mut Call,
    run: impl FnOnce(&mut Sentinel, &mut Reply) -> Result<(), Fault>,
) -> Handled {
    let Some(sentinel) = engine.sentinel.at(engine.keyspace.now()) else { return Err(Fault::Syntax) };
    let result = run(sentinel, &mut call.reply());
    // This saves any changed state before the reply is sent.
    engine.serve_sentinel();
    result.map(|()| Outcome::Done)
}

/// Like [`change`], for a subcommand whose first argument names a master.
fn of_master(
    engine: &mut Engine,
    call: &mut Call,
    run: impl FnOnce(&mut Master, &mut crate::sentinel::Core, &mut Reply) -> Result<(), Fault>,
) -> Handled {
    let name = word(call, 2);
    change(engine, call, |sentinel, reply| {
        let (master, core) = sentinel.master(&name).ok_or(NO_MASTER)?;
        run(master, core, reply)
    })
}

fn info(engine: &mut Engine, mut call: Call) -> Handled {
    const SECTIONS: [&str; 4] = ["server", "clients", "stats", "cpu"];
    let asked: Vec<String> = words(&call, 1).iter().map(|name| name.to_ascii_lowercase()).collect();
    let is_all = asked.is_empty() || asked.iter().any(|name| ["all", "default", "everything"].contains(&&name[..]));
    let is_asked = |section: &str| is_all || asked.iter().any(|name| name == section);
    let mut text = engine.info(|name| SECTIONS.contains(&name) && is_asked(name));
    if is_asked("sentinel") {
        if !text.is_empty() {
            text.push_str("\r\n");
        }
        text.push_str(&engine.sentinel.info(engine.config.host(), engine.keyspace.now()));
    }
    call.reply().verbatim("txt", text.as_bytes());
    Ok(Outcome::Done)
}

fn publish(engine: &mut Engine, mut call: Call) -> Handled {
    if call.args.at(1) != HELLO.as_bytes() {
        return Err(Fault::Text("ERR Only HELLO messages are accepted by Sentinel instances."));
    }
    let hello = word(&call, 2);
    change(engine, &mut call, |sentinel, reply| {
        sentinel.hear(&hello);
        reply.int(1);
        Ok(())
    })
}

fn role(engine: &mut Engine, mut call: Call) -> Handled {
    change(engine, &mut call, |sentinel, reply| {
        reply.array(2);
        reply.bulk(b"sentinel");
        reply.array(sentinel.masters.len());
        sentinel.masters.iter().for_each(|master| reply.bulk(master.name.as_bytes()));
        Ok(())
    })
}

fn ckquorum(engine: &mut Engine, mut call: Call) -> Handled {
    of_master(engine, &mut call, |master, _, reply| {
        let (usable, is_quorum, is_majority) = master.usable();
        if is_quorum && is_majority {
            reply.simple(&format!("OK {usable} usable Sentinels. Quorum and failover authorization can be reached"));
            return Ok(());
        }
        let lacks = [
            (is_quorum, "reach the specified quorum for this master"),
            (is_majority, "reach the majority and authorize a failover"),
        ];
        let lacks: Vec<String> = (lacks.iter().filter(|(is, _)| !is))
            .map(|(_, what)| format!("Not enough available Sentinels to {what}"))
            .collect();
        Err(Fault::made(format!("NOQUORUM {usable} usable Sentinels. {}", lacks.join(". "))))
    })
}

fn config(engine: &mut Engine, mut call: Call) -> Handled {
    let words = words(&call, 3);
    let (is_get, is_set) = (call.args.is(2, "get"), call.args.is(2, "set") && words.len().is_multiple_of(2));
    if !is_get && !is_set {
        return Err(Fault::Text(
            "ERR Only SENTINEL CONFIG GET <param> [<param> <param> ...] / SET <param> <value> [<param> <value> ...] are supported.",
        ));
    }
    let mut level = String::from_utf8_lossy(&engine.config.parameter("loglevel").unwrap_or_default()).into_owned();
    if is_get {
        return change(engine, &mut call, |sentinel, reply| {
            let mut found: Vec<(&str, String)> = Vec::new();
            for pattern in &words {
                for name in GLOBAL.into_iter().chain(["loglevel"]) {
                    let is_new = found.iter().all(|(known, _)| *known != name);
                    if is_new && glob::matches(pattern.as_bytes(), name.as_bytes(), true) {
                        let value = if name == "loglevel" { level.clone() } else { sentinel.global(name) };
                        found.push((name, value));
                    }
                }
            }
            write_map(reply, &found);
            Ok(())
        });
    }
    let pairs: Vec<(String, &str)> = words.chunks(2).map(|pair| (pair[0].to_ascii_lowercase(), &pair[1][..])).collect();
    let mut new_level = None;
    // The first pass only validates, so an invalid value changes nothing.
    change(engine, &mut call, |sentinel, reply| {
        for is_real in [false, true] {
            for (at, (name, value)) in pairs.iter().enumerate() {
                if pairs[..at].iter().any(|(other, _)| other == name) {
                    return Err(Fault::made(format!("ERR Duplicate argument '{name}' to SENTINEL CONFIG SET")));
                }
                let bad = || Err(Fault::made(format!("ERR Invalid value '{value}' to SENTINEL CONFIG SET '{name}'")));
                if name == "loglevel" {
                    if !["debug", "verbose", "notice", "warning", "nothing"].contains(value) {
                        return bad();
                    }
                    new_level = Some(value.to_string());
                    continue;
                }
                match sentinel.set_global(name, value, is_real) {
                    Ok(()) => {}
                    Err(Refusal::Unknown) => {
                        return Err(Fault::made(format!("ERR Invalid argument '{name}' to SENTINEL CONFIG SET")));
                    }
                    Err(_) => return bad(),
                }
            }
        }
        reply.ok();
        Ok(())
    })?;
    if let Some(new) = new_level {
        level = new;
        // The level was validated above.
        let _ = engine.configure("loglevel", &[level.as_bytes()]);
    }
    Ok(Outcome::Done)
}

fn debug(engine: &mut Engine, mut call: Call) -> Handled {
    let words = words(&call, 2);
    change(engine, &mut call, |sentinel, reply| {
        if words.is_empty() {
            let times = TIMES.iter().zip(sentinel.core.timing.0);
            let times: Vec<(String, String)> =
                times.map(|(name, time)| (name.to_ascii_uppercase(), time.to_string())).collect();
            write_map(reply, &times.iter().map(|(name, time)| (&name[..], time.clone())).collect::<Vec<_>>());
            return Ok(());
        }
        for pair in words.chunks(2) {
            let name = &pair[0];
            let result = pair.get(1).map_or(Err(Refusal::Unknown), |value| sentinel.set_time(name, value));
            result.map_err(|why| refused("DEBUG", name, pair.get(1).map_or("", |value| value), why))?;
        }
        reply.ok();
        Ok(())
    })
}

fn refused(command: &str, name: &str, value: &str, why: Refusal) -> Fault {
    Fault::made(match why {
        Refusal::Unknown => format!("ERR Unknown option or number of arguments for SENTINEL {command} '{name}'"),
        Refusal::Invalid => format!("ERR Invalid argument '{value}' for SENTINEL {command} '{name}'"),
        Refusal::Denied => "ERR Reconfiguration of scripts path is denied for security reasons. \
             Check the deny-scripts-reconfig configuration directive in your Sentinel configuration"
            .into(),
    })
}

fn failover(engine: &mut Engine, mut call: Call) -> Handled {
    of_master(engine, &mut call, |master, core, reply| {
        master.force(core).map_err(Fault::Text)?;
        reply.ok();
        Ok(())
    })
}

fn flushconfig(engine: &mut Engine, mut call: Call) -> Handled {
    if let Err(why) = engine.sentinel.save(engine.config.host(), engine.keyspace.now()) {
        return Err(Fault::made(format!("ERR Failed to save config file: {why}")));
    }
    call.reply().ok();
    Ok(Outcome::Done)
}

fn get_master_addr_by_name(engine: &mut Engine, mut call: Call) -> Handled {
    let name = word(&call, 2);
    change(engine, &mut call, |sentinel, reply| {
        let Some((master, core)) = sentinel.master(&name) else {
            reply.null_array();
            return Ok(());
        };
        let address = master.address();
        reply.array(2);
        reply.bulk(address.shown(&core.settings).as_bytes());
        reply.bulk_int(address.port as i64);
        Ok(())
    })
}

fn info_cache(engine: &mut Engine, mut call: Call) -> Handled {
    let names = words(&call, 2);
    change(engine, &mut call, |sentinel, reply| {
        let now = sentinel.core.now;
        let is_asked = |master: &&Master| names.contains(&master.name);
        let masters: Vec<&Master> = sentinel.masters.iter().filter(is_asked).collect();
        reply.array(2 * masters.len());
        for master in masters {
            reply.bulk(master.name.as_bytes());
            let nodes: Vec<&Node> = std::iter::once(&master.node).chain(&master.replicas).collect();
            reply.array(nodes.len());
            for node in nodes {
                reply.array(2);
                reply.int(if node.info_at == 0 { 0 } else { now - node.info_at });
                match node.info.is_empty() {
                    true => reply.null(),
                    false => reply.bulk(node.info.as_bytes()),
                }
            }
        }
        Ok(())
    })
}

fn is_master_down_by_addr(engine: &mut Engine, mut call: Call) -> Handled {
    let (host, candidate) = (word(&call, 2), word(&call, 5));
    let port = parse_i64(call.args.at(3)).ok_or(Fault::NotInteger)?;
    let epoch = parse_i64(call.args.at(4)).ok_or(Fault::NotInteger)?;
    change(engine, &mut call, |sentinel, reply| {
        let (is_down, leader, epoch) = sentinel.answer(&host, port as u16, epoch.max(0) as u64, &candidate);
        reply.array(3);
        reply.int(is_down as i64);
        reply.bulk(leader.as_bytes());
        reply.int(epoch as i64);
        Ok(())
    })
}

fn master(engine: &mut Engine, mut call: Call) -> Handled {
    of_master(engine, &mut call, |master, core, reply| {
        write_map(reply, &shown::instance(core, master, Instance::Master));
        Ok(())
    })
}

fn masters(engine: &mut Engine, mut call: Call) -> Handled {
    change(engine, &mut call, |sentinel, reply| {
        reply.array(sentinel.masters.len());
        for master in &sentinel.masters {
            write_map(reply, &shown::instance(&sentinel.core, master, Instance::Master));
        }
        Ok(())
    })
}

/// Replies with the replicas or the other Sentinels of a master.
fn list(engine: &mut Engine, mut call: Call, kind: Kind) -> Handled {
    of_master(engine, &mut call, |master, core, reply| {
        let is_shown = |who: &Instance| master.node(*who).kind == kind && master.node(*who).is_announced;
        let shown: Vec<Instance> = master.all().filter(is_shown).collect();
        reply.array(shown.len());
        shown.into_iter().for_each(|who| write_map(reply, &shown::instance(core, master, who)));
        Ok(())
    })
}

fn replicas(engine: &mut Engine, call: Call) -> Handled {
    list(engine, call, Kind::Replica)
}

fn sentinels(engine: &mut Engine, call: Call) -> Handled {
    list(engine, call, Kind::Sentinel)
}

fn monitor(engine: &mut Engine, mut call: Call) -> Handled {
    let (name, host) = (word(&call, 2), word(&call, 3));
    let quorum = parse_i64(call.args.at(5)).ok_or(Fault::Text("ERR Invalid quorum"))?;
    let port = parse_i64(call.args.at(4)).ok_or(Fault::Text("ERR Invalid port"))?;
    if quorum <= 0 {
        return Err(Fault::Text("ERR Quorum must be 1 or greater."));
    }
    change(engine, &mut call, |sentinel, reply| {
        let port = u16::try_from(port).map_err(|_| Fault::Text("ERR Invalid port number."))?;
        let result = sentinel.monitor(&name, &host, port, quorum as u64);
        result.map_err(|why| Fault::made(format!("ERR {why}")))?;
        reply.ok();
        Ok(())
    })
}

fn myid(engine: &mut Engine, mut call: Call) -> Handled {
    change(engine, &mut call, |sentinel, reply| {
        reply.bulk(sentinel.core.id.as_bytes());
        Ok(())
    })
}

fn pending_scripts(engine: &mut Engine, mut call: Call) -> Handled {
    let scripts = engine.config.host().pending_scripts();
    let mut reply = call.reply();
    reply.array(scripts.len());
    for script in scripts {
        reply.map(5);
        reply.bulk(b"argv");
        reply.array(script.argv.len());
        script.argv.iter().for_each(|word| reply.bulk(word.as_bytes()));
        let (status, time) = if script.is_running { ("running", "run-time") } else { ("scheduled", "run-delay") };
        let [pid, millis, retries] = [script.pid, script.millis, script.retries].map(|number| number.to_string());
        for (name, value) in [("flags", status), ("pid", &pid), (time, &millis), ("retry-num", &retries)] {
            reply.bulk(name.as_bytes());
            reply.bulk(value.as_bytes());
        }
    }
    Ok(Outcome::Done)
}

fn remove(engine: &mut Engine, mut call: Call) -> Handled {
    let name = word(&call, 2);
    change(engine, &mut call, |sentinel, reply| {
        if !sentinel.remove(&name) {
            return Err(NO_MASTER);
        }
        reply.ok();
        Ok(())
    })
}

fn reset(engine: &mut Engine, mut call: Call) -> Handled {
    let pattern = word(&call, 2);
    change(engine, &mut call, |sentinel, reply| {
        reply.count(sentinel.reset(&pattern));
        Ok(())
    })
}

fn set(engine: &mut Engine, mut call: Call) -> Handled {
    let (name, words) = (word(&call, 2), words(&call, 3));
    let options: Vec<&str> = words.iter().map(|word| &word[..]).collect();
    change(engine, &mut call, |sentinel, reply| {
        let result = sentinel.set(&name, &options).ok_or(NO_MASTER)?;
        result.map_err(|(option, value, why)| refused("SET", &option, &value, why))?;
        reply.ok();
        Ok(())
    })
}

fn simulate_failure(engine: &mut Engine, mut call: Call) -> Handled {
    const MODES: [&str; 2] = ["crash-after-election", "crash-after-promotion"];
    let modes = words(&call, 2);
    change(engine, &mut call, |sentinel, reply| {
        let mut crashes = [false; 2];
        for mode in modes.iter().map(|mode| mode.to_ascii_lowercase()) {
            if mode == "help" {
                reply.array(MODES.len());
                MODES.iter().for_each(|mode| reply.bulk(mode.as_bytes()));
                return Ok(());
            }
            let at = MODES.iter().position(|known| *known == mode);
            crashes[at.ok_or(Fault::Text("ERR Unknown failure simulation specified"))?] = true;
        }
        sentinel.core.crashes = crashes;
        reply.ok();
        Ok(())
    })
}
