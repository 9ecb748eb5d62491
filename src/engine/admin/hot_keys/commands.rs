//! The HOTKEYS command.

use super::collection::{CPU, Collection, NET, Options};
use super::sketch::{Entry, Sketch};
use super::{MAX_COUNT, seed_of};
use crate::bytes::SlotSet;
use crate::bytes::crc16::SLOTS;
use crate::cluster::{Cluster, ME};
use crate::commands::{Handled, Options as Words, Outcome, int_in};
use crate::engine::{Call, Engine, EngineHandler, Stopwatch};
use crate::resp::{Fault, Reply};

crate::commands! {
    /// The HOTKEYS commands.
    pub static TABLE: EngineHandler, group "server";

    /// Finds the keys that take the most time or traffic.
    "hotkeys" {
        since "8.6.0", cost "Depends on the subcommand", flags [],
        args "",
        reply "container",
    }
    /// Returns the hottest keys of the current or latest tracking session.
    "hotkeys|get" {
        since "8.6.0", cost "O(K) where K is the number of keys returned", flags [ADMIN NOSCRIPT],
        args "",
        reply "any",
        tips "nondeterministic_output request_policy:special response_policy:special",
        marks [REPEATS NO_METHOD],
        run get,
    }
    /// Lists the subcommands.
    "hotkeys|help" {
        since "8.6.1", cost "O(1)", flags [LOADING STALE],
        args "",
        reply "[simple]",
        marks [REPEATS NO_METHOD],
        run crate::engine::help,
    }
    /// Discards the results of a tracking session that has stopped.
    "hotkeys|reset" {
        since "8.6.0", cost "O(1)", flags [ADMIN NOSCRIPT],
        args "",
        reply "ok",
        tips "request_policy:special",
        marks [NO_METHOD],
        run reset,
    }
    /// Starts a session that tracks the time or the traffic of each key. METRICS is required.
    "hotkeys|start" {
        since "8.6.0", cost "O(1)", flags [ADMIN NOSCRIPT],
        args "[metrics=(METRICS count:int [CPU] [NET])] [COUNT k:int] [DURATION seconds:int] [SAMPLE ratio:int] [slots=(SLOTS count:int slot:int...)]",
        reply "ok",
        tips "request_policy:special",
        marks [NO_METHOD],
        run start,
    }
    /// Stops the tracking session, and keeps its results.
    "hotkeys|stop" {
        since "8.6.0", cost "O(1)", flags [ADMIN NOSCRIPT],
        args "",
        reply "ok?",
        tips "request_policy:special",
        marks [NO_METHOD],
        run stop,
    }
}

const DEFAULT_COUNT: usize = 10;

/// The default duration of a collection that is stored. No restart would end it, and its writes are billed.
const STORED_DURATION_MS: i64 = 3_600_000;

/// This many readings of a clock take more than a millisecond, which is the resolution in Firefox and Safari.
const CLOCK_READINGS: usize = 200_000;

/// Whether a clock advances while code runs. Cloudflare's advances only during I/O.
fn is_running(stopwatch: Stopwatch) -> bool {
    let first = stopwatch();
    (0..CLOCK_READINGS).any(|_| stopwatch() != first)
}

/// Whether a slot belongs to this node or to its master.
fn serves(cluster: &Cluster, slot: u16) -> bool {
    cluster.owner(slot).is_some_and(|owner| owner.key == ME || owner.key == cluster.me().master)
}

fn read_metrics(words: &mut Words) -> Result<[bool; 2], Fault> {
    if words.left() < 2 || !words.take("metrics") {
        return Err(Fault::Text("ERR METRICS parameter is required"));
    }
    let mut metrics = [false; 2];
    for _ in 0..int_in(words.value()?, 1..=2, Fault::Text("ERR METRICS count must be > 0 and <= 2"))? {
        let (metric, repeated) = if words.take("cpu") {
            (CPU, "ERR METRICS CPU defined more than once!")
        } else if words.take("net") {
            (NET, "ERR METRICS NET defined more than once!")
        } else {
            words.next().ok_or(Fault::Text("ERR METRICS count does not match number of metric types provided"))?;
            continue;
        };
        if std::mem::replace(&mut metrics[metric], true) {
            return Err(Fault::Text(repeated));
        }
    }
    if metrics == [false; 2] {
        return Err(Fault::Text("ERR METRICS no valid metrics passed. Supported: CPU|NET"));
    }
    Ok(metrics)
}

/// Reads an integer from 1 to `max`.
#[inline(never)]
fn read_positive(words: &mut Words, max: i64, error: &'static str) -> Result<i64, Fault> {
    int_in(words.value()?, 1..=max, Fault::Text(error))
}

fn read_slots(words: &mut Words, cluster: &Cluster) -> Result<SlotSet, Fault> {
    let count = read_positive(words, SLOTS as i64, "ERR SLOTS count must be between 1 and 16384")?;
    if words.left() < count as usize {
        return Err(Fault::Text("ERR not enough slot numbers provided"));
    }
    let mut slots = SlotSet::default();
    let mut has_duplicate = false;
    for _ in 0..count {
        let slot =
            int_in(words.value()?, 0..=SLOTS as i64 - 1, Fault::Text("ERR Invalid or out of range slot"))? as u16;
        // Where the host assigns the slots, every shard gets the same command.
        if !serves(cluster, slot) && !cluster.is_hosted() {
            return Err(Fault::made(format!("ERR slot {slot} not handled by this node")));
        }
        has_duplicate |= slots.has(slot);
        slots.set(slot, true);
    }
    if has_duplicate {
        return Err(Fault::Text("ERR duplicate slot number"));
    }
    Ok(slots)
}

fn start(engine: &mut Engine, mut call: Call) -> Handled {
    let now = engine.keyspace.now();
    let stopwatch = engine.metrics.stopwatch();
    let hot_keys = &mut engine.hot_keys;
    if hot_keys.running(now).is_some() {
        return Err(Fault::Text("ERR hotkey tracking session already in progress"));
    }
    let words = &mut Words::new(call.args, 2);
    let mut options = Options {
        metrics: read_metrics(words)?,
        count: DEFAULT_COUNT,
        sample_ratio: 1,
        slots: None,
        start: now,
        end: hot_keys.store.map_or(i64::MAX, |_| now + STORED_DURATION_MS),
        is_timed: false,
    };
    while words.left() > 0 {
        if words.left() == 1 {
            return Err(Fault::Syntax);
        } else if words.take("count") {
            options.count = read_positive(words, MAX_COUNT as i64, "ERR COUNT must be between 1 and 64")? as usize;
        } else if words.take("duration") {
            options.end = now + 1000 * read_positive(words, 1_000_000, "ERR DURATION must be between 1 and 1000000")?;
        } else if words.take("sample") {
            options.sample_ratio = read_positive(words, i32::MAX as i64, "ERR SAMPLE ratio must be positive")? as u64;
        } else if words.take("slots") {
            let cluster = engine.cluster.state();
            let cluster = cluster.ok_or(Fault::Text("ERR SLOTS parameter cannot be used in non-cluster mode"))?;
            if options.slots.is_some() {
                return Err(Fault::Text("ERR SLOTS parameter already specified"));
            }
            options.slots = Some(read_slots(words, cluster)?);
        } else {
            return Err(Fault::Syntax);
        }
    }
    options.is_timed = stopwatch.is_some_and(is_running);
    if options.metrics[CPU] && !options.is_timed {
        return Err(Fault::Text(
            "ERR CPU cannot be measured, because this runtime's clock does not advance during a command. Use METRICS 1 NET",
        ));
    }
    let collection = Collection::new(options, seed_of(&engine.keyspace)).ok_or(Fault::NO_MEMORY)?;
    let previous = hot_keys.collection.replace(collection);
    hot_keys.save().inspect_err(|_| hot_keys.collection = previous)?;
    hot_keys.is_active = true;
    call.reply().ok();
    Ok(Outcome::Done)
}

fn stop(engine: &mut Engine, mut call: Call) -> Handled {
    let now = engine.keyspace.now();
    let hot_keys = &mut engine.hot_keys;
    let Some(collection) = hot_keys.running(now) else {
        call.reply().null();
        return Ok(Outcome::Done);
    };
    collection.options.end = now;
    hot_keys.is_active = false;
    hot_keys.save()?;
    call.reply().ok();
    Ok(Outcome::Done)
}

fn reset(engine: &mut Engine, mut call: Call) -> Handled {
    let hot_keys = &mut engine.hot_keys;
    if hot_keys.running(engine.keyspace.now()).is_some() {
        return Err(Fault::Text("ERR hotkey tracking session in progress, stop tracking first"));
    }
    hot_keys.collection = None;
    hot_keys.save()?;
    call.reply().ok();
    Ok(Outcome::Done)
}

/// Writes the fields of a map, and counts them.
struct Fields<'a> {
    reply: Reply<'a>,
    count: usize,
}

impl Fields<'_> {
    #[inline(never)]
    fn name(&mut self, name: &str) {
        self.count += 1;
        self.reply.bulk(name.as_bytes());
    }

    #[inline(never)]
    fn number_if(&mut self, is_shown: bool, name: &str, value: u64) {
        if is_shown {
            self.name(name);
            self.reply.int(value.min(i64::MAX as u64) as i64);
        }
    }

    fn slots(&mut self, slots: &SlotSet) {
        let ranges = slots.ranges();
        self.name("selected-slots");
        self.reply.array(ranges.len());
        for (first, last) in ranges {
            self.reply.array(1 + (first != last) as usize);
            self.reply.count(first as usize);
            if first != last {
                self.reply.count(last as usize);
            }
        }
    }

    /// Writes names and sums, in multiples of `unit`.
    #[inline(never)]
    fn keys(&mut self, name: &str, top: &[&Entry], unit: u64) {
        self.name(name);
        self.reply.array(2 * top.len());
        for Entry { key, sum, .. } in top {
            match key.length - key.name.len() {
                0 => self.reply.bulk(&key.name),
                omitted => self.reply.bulk(&[&key.name, format!("... ({omitted} more bytes)").as_bytes()].concat()),
            }
            self.reply.int(sum.div_ceil(unit).min(i64::MAX as u64) as i64);
        }
    }
}

fn get(engine: &mut Engine, mut call: Call) -> Handled {
    let now = engine.keyspace.now();
    let is_active = engine.hot_keys.running(now).is_some();
    let mut reply = call.reply();
    let Some(collection) = &engine.hot_keys.collection else {
        reply.null();
        return Ok(Outcome::Done);
    };
    let Collection { options, totals, sketches, .. } = &**collection;
    let cluster = engine.cluster.state();
    let mut own_slots = SlotSet::default();
    (0..SLOTS).for_each(|slot| own_slots.set(slot, cluster.is_none_or(|cluster| serves(cluster, slot))));
    // A host that moves a slot takes the sums of its keys along.
    let is_here = |entry: &Entry| own_slots.has(entry.key.slot) || !cluster.is_some_and(Cluster::is_hosted);
    let total = |sketch: &Sketch| {
        sketch
            .entries()
            .filter(|entry| !is_here(entry))
            .fold(sketch.total, |total, entry| total.saturating_sub(entry.sum))
    };
    let [has_cpu, has_net] = options.metrics;
    let is_timed = options.is_timed;
    let has_slots = options.slots.is_some();
    let has_samples = has_slots && options.sample_ratio > 1;
    let end = if is_active { now } else { options.end };

    reply.array(1);
    let map = reply.defer();
    let mut fields = Fields { reply, count: 0 };
    fields.number_if(true, "tracking-active", is_active as u64);
    fields.number_if(true, "sample-ratio", options.sample_ratio);
    fields.slots(options.slots.as_ref().unwrap_or(&own_slots));
    fields.number_if(is_timed && has_samples, "sampled-commands-selected-slots-us", totals[CPU].sampled / 1000);
    fields.number_if(is_timed && has_slots, "all-commands-selected-slots-us", totals[CPU].selected / 1000);
    fields.number_if(is_timed, "all-commands-all-slots-us", totals[CPU].all / 1000);
    fields.number_if(has_samples, "net-bytes-sampled-commands-selected-slots", totals[NET].sampled);
    fields.number_if(has_slots, "net-bytes-all-commands-selected-slots", totals[NET].selected);
    fields.number_if(true, "net-bytes-all-commands-all-slots", totals[NET].all);
    fields.number_if(true, "collection-start-time-unix-ms", options.start as u64);
    fields.number_if(true, "collection-duration-ms", end.saturating_sub(options.start).max(0) as u64);
    // The engine makes no system calls, and the rest of the process belongs to the application.
    fields.number_if(has_cpu, "total-cpu-time-user-ms", totals[CPU].all / 1_000_000);
    fields.number_if(has_cpu, "total-cpu-time-sys-ms", 0);
    fields.number_if(has_net, "total-net-bytes", sketches[NET].as_ref().map_or(0, total));
    for (sketch, (name, unit)) in sketches.iter().zip([("by-cpu-time-us", 1000), ("by-net-bytes", 1)]) {
        if let Some(sketch) = sketch {
            fields.keys(name, &sketch.top(options.count, &is_here), unit);
        }
    }
    fields.reply.fill_map(map, fields.count);
    Ok(Outcome::Done)
}
