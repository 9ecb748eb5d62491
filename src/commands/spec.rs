//! The declaration of a command ([`Spec`]), and the `commands!` macro that creates it.

use super::grammar::{Begin, Find, KeySpecs};
use crate::resp::Args;

/// Redis' command flags. Admission checks use these, and never test for a particular handler.
pub mod flags {
    #![allow(missing_docs)]
    pub const WRITE: u32 = 1 << 0;
    pub const READONLY: u32 = 1 << 1;
    pub const DENYOOM: u32 = 1 << 2;
    pub const ADMIN: u32 = 1 << 3;
    pub const PUBSUB: u32 = 1 << 4;
    pub const NOSCRIPT: u32 = 1 << 5;
    pub const BLOCKING: u32 = 1 << 6;
    pub const LOADING: u32 = 1 << 7;
    pub const STALE: u32 = 1 << 8;
    pub const SKIP_MONITOR: u32 = 1 << 9;
    pub const SKIP_SLOWLOG: u32 = 1 << 10;
    pub const ASKING: u32 = 1 << 11;
    pub const FAST: u32 = 1 << 12;
    pub const NO_AUTH: u32 = 1 << 13;
    pub const MAY_REPLICATE: u32 = 1 << 14;
    pub const NO_MULTI: u32 = 1 << 15;
    pub const MOVABLEKEYS: u32 = 1 << 16;
    pub const ALLOW_BUSY: u32 = 1 << 17;
    pub const NO_ASYNC_LOADING: u32 = 1 << 18;
    pub const NO_MANDATORY_KEYS: u32 = 1 << 19;

    /// The names COMMAND shows, in the order Redis lists them.
    pub const NAMES: &[(u32, &str)] = &[
        (WRITE, "write"),
        (READONLY, "readonly"),
        (DENYOOM, "denyoom"),
        (ADMIN, "admin"),
        (PUBSUB, "pubsub"),
        (NOSCRIPT, "noscript"),
        (BLOCKING, "blocking"),
        (LOADING, "loading"),
        (STALE, "stale"),
        (SKIP_MONITOR, "skip_monitor"),
        (SKIP_SLOWLOG, "skip_slowlog"),
        (ASKING, "asking"),
        (FAST, "fast"),
        (NO_AUTH, "no_auth"),
        (MAY_REPLICATE, "may_replicate"),
        (NO_MULTI, "no_multi"),
        (MOVABLEKEYS, "movablekeys"),
        (ALLOW_BUSY, "allow_busy"),
        (NO_ASYNC_LOADING, "no_async_loading"),
        (NO_MANDATORY_KEYS, "no_mandatory_keys"),
    ];
}

/// Cachelet's own command flags. Other modules and the clients test these instead of keeping lists of command names.
pub mod marks {
    /// The command builds a value from its arguments instead of storing them, and checks for that memory itself. It
    /// must call `Room::reserve` before every change, because it may run without having been admitted.
    pub const BUILDS: u32 = 1 << 0;
    /// The command stores no new values but may allocate lasting memory, such as a TTL. Admission accounts for this
    /// even without `DENYOOM`.
    pub const KEEPS: u32 = 1 << 1;
    /// The command runs immediately inside MULTI, instead of being queued.
    pub const UNQUEUED: u32 = 1 << 2;
    /// The command is allowed on a RESP2 connection in subscriber mode.
    pub const LISTENS: u32 = 1 << 3;
    /// Clients get no generated method for the command, because they have their own API for it or it is internal.
    pub const NO_METHOD: u32 = 1 << 4;
    /// The command changes the connection's protocol or its sequence of replies in a way that clients do not expect.
    pub const TAKES_OVER: u32 = 1 << 5;
    /// The command manages connection state, so it is useless where each request has its own session.
    pub const SESSION: u32 = 1 << 6;
    /// Clients may resend the command after a lost connection, as they do a `READONLY` one. It only reports something,
    /// changes only its own session, or is idempotent and harmless to repeat.
    pub const REPEATS: u32 = 1 << 7;
    /// The command reads no key and changes nothing, or delimits a transaction. Read-only sessions may run it.
    pub const HARMLESS: u32 = 1 << 8;
    /// The command reveals keys that the caller did not name. Read-only sessions may not run it.
    pub const ALL_KEYS: u32 = 1 << 9;

    /// The command reads or changes connection state that affects later commands.
    pub const STATE: u32 = 1 << 10;

    /// The command runs the script whose source is its first argument.
    pub const RUNS_SOURCE: u32 = 1 << 11;
    /// The command runs the cached script whose SHA-1 hash is its first argument.
    pub const RUNS_SHA: u32 = 1 << 12;
    /// The command runs the function whose name is its first argument.
    pub const RUNS_FUNCTION: u32 = 1 << 13;

    /// The command may use keys that its arguments do not name, so a database that loads on demand loads every chunk
    /// first. Paged keys and stored values stay in the store: see the [module](super#keys-that-are-not-arguments). [`ALL_KEYS`] implies this, except with [`SCANS_KEYS`].
    pub const WHOLE_KEYSPACE: u32 = 1 << 14;
    /// The command may use its keys in a database other than the selected one.
    pub const OTHER_DATABASE: u32 = 1 << 15;
    /// The command changes hash fields, which its events may list.
    pub const CHANGES_FIELDS: u32 = 1 << 16;
    /// The command sets its key to one of its arguments, and is logged without a copy of that value.
    pub const SETS_STRING: u32 = 1 << 17;
    /// The command only deletes whole keys, whatever their values, so a full browser store accepts it.
    pub const DELETES_KEYS: u32 = 1 << 18;
    /// The reply counts keys, so keys whose expiration was deferred are removed first.
    pub const COUNTS_KEYS: u32 = 1 << 19;
    /// The command has the arguments of SCAN, so a database that loads on demand loads only the keys of its page.
    pub const SCANS_KEYS: u32 = 1 << 20;
    /// The command uses at most the names, types and TTLs of its keys, so their stored values are not loaded.
    pub const IGNORES_VALUES: u32 = 1 << 21;
    /// The command reads a value, but its effects can be replayed without it.
    pub const EFFECT_IGNORES_VALUE: u32 = 1 << 22;
    /// The command copies data to or from elsewhere, so its values must not displace hot ones from memory.
    pub const BULK: u32 = 1 << 23;
    /// Untrusted clients with a scoped token may run the command. It must only read the keys that it names, never block,
    /// and make at most one pass over a value. No argument may make it repeat work.
    pub const SCOPED: u32 = 1 << 24;
    /// With [`KEEPS`]: the only lasting memory is a TTL. A call without a positive time reads, persists or deletes its key.
    pub const ONLY_TTL: u32 = 1 << 25;
    /// The command stores its arguments and is always its own effect, so they are logged without a further copy.
    pub const OWN_EFFECT: u32 = 1 << 26;
    /// The handler calls `Pass::validated` after every check that can refuse the command or make it a no-op, and before
    /// it changes data or copies its arguments. The engine can therefore run it before it evicts keys for it.
    pub const VALIDATES: u32 = 1 << 27;
    /// Only exports and backups send the command, so HOTKEYS does not count it.
    pub const EXPORTS: u32 = 1 << 28;
    /// The command removes elements that it does not name, and a collection in parts may have to buffer each removal.
    pub const BUFFERS_REMOVALS: u32 = 1 << 29;

    /// The names of the marks that code generation reads.
    pub const NAMES: &[(u32, &str)] = &[
        (STATE, "state"),
        (KEEPS, "keeps"),
        (UNQUEUED, "unqueued"),
        (LISTENS, "listens"),
        (NO_METHOD, "no_method"),
        (TAKES_OVER, "takes_over"),
        (SESSION, "session"),
        (REPEATS, "repeats"),
        (HARMLESS, "harmless"),
        (ALL_KEYS, "all_keys"),
    ];
}

/// The ACL categories, without the `@`, in Redis' order.
pub const CATEGORIES: &[&str] = &[
    "keyspace",
    "read",
    "write",
    "set",
    "sortedset",
    "list",
    "hash",
    "string",
    "bitmap",
    "hyperloglog",
    "geo",
    "stream",
    "pubsub",
    "admin",
    "fast",
    "slow",
    "blocking",
    "dangerous",
    "connection",
    "transaction",
    "scripting",
    #[cfg(feature = "json")]
    "json",
];

/// A function that calls its callback with the argument index and access flags of every key.
pub type KeysBy = fn(Args, &mut dyn FnMut(usize, &'static str));

/// A function that measures the effects of a command.
pub type Logs = fn(Args) -> Option<[super::Size; 2]>;

/// The declaration of one command or subcommand.
#[derive(Debug)]
pub struct Spec {
    /// The name in lower case. A subcommand is named `container|sub`.
    pub name: &'static str,
    /// A one-sentence description.
    pub summary: &'static str,
    /// The Redis version that introduced the command.
    pub since: &'static str,
    /// Redis' group: `string`, `sorted-set`, `generic`...
    pub group: &'static str,
    /// The time complexity.
    pub cost: &'static str,
    /// A bit set of [`flags`].
    pub flags: u32,
    /// Arguments, as [`super::grammar`] describes.
    pub grammar: &'static str,
    /// Derived from the grammar. A positive value is exact, and a negative one is a minimum. It includes the name.
    pub arity: i8,
    /// The key specifications, derived from the grammar.
    pub keys: KeySpecs,
    /// Finds the keys of the few commands whose key positions the grammar cannot express.
    pub keys_by: Option<KeysBy>,
    /// The reply's shape for typed clients, as [`super`] describes.
    pub reply: &'static str,
    /// The tips in COMMAND INFO, separated by spaces.
    pub tips: &'static str,
    /// ACL categories in addition to those of the group and flags, separated by spaces. With a leading `=`, they
    /// replace the category of the group.
    pub also: &'static str,
    /// A bit set of [`marks`].
    pub marks: u32,
    /// The arguments that must never be shown or stored: `*` for all. Otherwise the number of arguments before the options,
    /// and then each option whose values are secret, with the number of values. Other options are assumed to take one value.
    /// List those that do not with a `-`, as in `5 AUTH 1 -COPY 0 -KEYS *`, where `*` stands for all that follow.
    pub secret: &'static str,
    /// Adds the memory for storing large arguments and for any lists of them, in place of the default of [`Spec::add_stored`].
    pub stores: Option<fn(&mut crate::memory::Need, Args)>,
    /// Replaces the default of [`Spec::logged_sizes`], unless it returns `None`.
    pub logs: Option<Logs>,
}

impl Spec {
    /// Whether the command has all of `flags`.
    #[inline]
    pub const fn has(&self, flags: u32) -> bool {
        self.flags & flags == flags
    }

    /// Whether the command has any of `marks`.
    #[inline]
    pub const fn is_marked(&self, marks: u32) -> bool {
        self.marks & marks != 0
    }

    /// Whether the command runs a script or a function.
    pub fn runs_script(&self) -> bool {
        self.marks & (marks::RUNS_SOURCE | marks::RUNS_SHA | marks::RUNS_FUNCTION) != 0
    }

    /// Whether the argument at `at` is a secret that must never be shown or stored. js/client/marks.ts reads the same
    /// declaration.
    pub fn hides(&self, args: Args, at: usize) -> bool {
        let first = 1 + self.name.contains('|') as usize;
        if self.secret == "*" {
            return at >= first;
        }
        let Some((skipped, words)) = self.secret.split_once(' ') else { return false };
        let mut option = first + skipped.parse().unwrap_or(0);
        while option < at {
            let mut rules = words.split(' ');
            let mut count = 1;
            while let (Some(word), Some(values)) = (rules.next(), rules.next()) {
                if args.is(option, word.strip_prefix('-').unwrap_or(word)) {
                    count = values.parse().unwrap_or(args.len());
                    if at <= option + count {
                        return !word.starts_with('-');
                    }
                }
            }
            option += 1 + count;
        }
        false
    }

    /// Whether the arity allows this many arguments, including the name.
    #[inline]
    pub fn takes(&self, arguments: usize) -> bool {
        if self.arity >= 0 { arguments == self.arity as usize } else { arguments >= self.arity.unsigned_abs() as usize }
    }

    /// Whether the command only groups subcommands, and has no handler of its own.
    pub fn is_container(&self) -> bool {
        self.reply == "container"
    }

    /// The command's ACL categories, without the `@`.
    pub fn categories(&self) -> Vec<&'static str> {
        let mut all = Vec::new();
        let mut add = |name| {
            if !all.contains(&name) {
                all.push(name);
            }
        };
        if self.is_container() {
            return vec!["slow"];
        }
        for (flag, names) in [
            (flags::WRITE, &["write"][..]),
            (flags::READONLY, &["read"]),
            (flags::ADMIN, &["admin", "dangerous"]),
            (flags::PUBSUB, &["pubsub"]),
            (flags::BLOCKING, &["blocking"]),
        ] {
            // Read-only script commands are not in `@read`. The commands that the script calls are checked instead.
            if self.has(flag) && (flag != flags::READONLY || self.group != "scripting") {
                names.iter().for_each(|&name| add(name));
            }
        }
        add(if self.has(flags::FAST) { "fast" } else { "slow" });
        // With a leading `=`, `also` replaces the group's category, for commands that Redis categorizes differently.
        let (also, instead) = match self.also.strip_prefix('=') {
            Some(also) => (also, true),
            None => (self.also, false),
        };
        also.split_whitespace().for_each(&mut add);
        if !instead {
            match self.group {
                "server" | "pubsub" | "cluster" | "sentinel" => {}
                "sorted-set" => add("sortedset"),
                "generic" => add("keyspace"),
                "transactions" => add("transaction"),
                group => add(group),
            }
        }
        all
    }

    /// Whether the command may have key arguments.
    pub fn visits_keys(&self) -> bool {
        self.keys_by.is_some() || !self.keys.as_slice().is_empty()
    }

    /// Calls `visit` with the index and access flags of every key in `args`. Returns false if the keys cannot be
    /// determined, because `numkeys` is invalid or exceeds the arguments.
    pub fn visit_keys(&self, args: Args, visit: &mut dyn FnMut(usize, &'static str)) -> bool {
        if let Some(keys_by) = self.keys_by {
            keys_by(args, visit);
            return true;
        }
        let mut is_valid = true;
        for spec in self.keys.as_slice() {
            let first = match spec.begin {
                Begin::Index(index) => index as usize,
                Begin::Keyword(word, from) => match (from as usize..args.len()).find(|&index| args.is(index, word)) {
                    Some(index) => index + 1,
                    None => continue,
                },
                Begin::Unknown => continue,
            };
            match spec.find {
                Find::Range { last, step, limit } => {
                    let last = match last {
                        last if last >= 0 => first + last as usize,
                        last if limit > 1 => {
                            let rest = args.len().saturating_sub(first);
                            (first + rest / limit as usize).wrapping_sub(last.unsigned_abs() as usize)
                        }
                        last => args.len().wrapping_sub(last.unsigned_abs() as usize),
                    };
                    let mut at = first;
                    while at <= last && at < args.len() {
                        visit(at, spec.flags);
                        at += step as usize;
                    }
                }
                Find::Count { step } => {
                    let step = step as usize;
                    let count = args.get(first).and_then(crate::bytes::number::parse_i64);
                    let count = count.and_then(|count| usize::try_from(count).ok());
                    // The last key must be present, but its value need not be.
                    match count.filter(|&count| count == 0 || (count - 1) < (args.len() - first - 1).div_ceil(step)) {
                        Some(count) => (0..count).for_each(|key| visit(first + 1 + key * step, spec.flags)),
                        None => is_valid = false,
                    }
                }
                Find::Unknown => {}
            }
        }
        is_valid
    }
}

/// A command's declaration and its handler.
#[derive(Debug)]
pub struct Declared<H> {
    /// The declaration.
    pub spec: Spec,
    /// The handler, or `None` for a container of subcommands.
    pub run: Option<H>,
}

/// Lists the command families of a module. A string before a family is the cargo feature that it requires.
#[macro_export]
macro_rules! families {
    ($handler:ty; $($($feature:literal)? $table:path,)*) => {
        /// The command families of this module that are included in this build.
        pub static FAMILIES: &[&[$crate::commands::spec::Declared<$handler>]] =
            &[$($(#[cfg(feature = $feature)])? $table,)*];

        /// The optional command families, each with the cargo feature that enables it.
        pub static OPTIONAL: &[(&str, &[$crate::commands::spec::Declared<$handler>])] = &[$($(($feature, $table),)?)*];
    };
}

/// Declares the commands of one family; see the examples in `strings.rs` and the guide in [`super`].
#[macro_export]
macro_rules! commands {
    (
        $(#[doc = $family:literal])*
        $vis:vis static $table:ident: $handler:ty, group $group:literal;
        $(
            $(#[doc = $summary:literal])+
            $name:literal {
                since $since:literal, cost $cost:literal, flags [$($flag:ident)*],
                args $args:literal,
                reply $reply:literal
                $(, tips $tips:literal)?
                $(, also $also:literal)?
                $(, group $own_group:literal)?
                $(, keys_by $keys_by:expr)?
                $(, marks [$($mark:ident)*])?
                $(, secret $secret:literal)?
                $(, stores $stores:expr)?
                $(, logs $logs:expr)?
                $(, run $run:expr)?
                $(,)?
            }
        )*
    ) => {
        $(#[doc = $family])*
        $vis static $table: &[$crate::commands::spec::Declared<$handler>] = &[$(
            $crate::commands::spec::Declared {
                spec: $crate::commands::spec::Spec {
                    name: $name,
                    summary: concat!($($summary),+),
                    since: $since,
                    group: $crate::commands!(@first $($own_group,)? $group),
                    cost: $cost,
                    flags: 0 $(| $crate::commands::spec::flags::$flag)*,
                    grammar: $args,
                    arity: const { $crate::commands::grammar::arity($name, $args) },
                    keys: {
                        use $crate::commands::grammar::{keys, KeySpecs, ParsedKeys};
                        const KEYS: ParsedKeys = keys($name, $args);
                        KeySpecs(&const { KEYS.first::<{ KEYS.as_slice().len() }>() })
                    },
                    keys_by: $crate::commands!(@handler $($keys_by)?),
                    reply: $reply,
                    tips: $crate::commands!(@first $($tips,)? ""),
                    also: $crate::commands!(@first $($also,)? ""),
                    marks: 0 $($(| $crate::commands::spec::marks::$mark)*)?,
                    secret: $crate::commands!(@first $($secret,)? ""),
                    stores: $crate::commands!(@handler $($stores)?),
                    logs: $crate::commands!(@handler $($logs)?),
                },
                run: $crate::commands!(@handler $($run)?),
            },
        )*];
    };
    (@first $first:literal $(, $rest:literal)*) => { $first };
    (@handler) => { None };
    (@handler $run:expr) => { Some($run) };
}
