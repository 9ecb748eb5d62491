// Written by scripts/generate.mjs from the command table. Never edited.

/** Commands by the marks of their declaration, which src/commands/spec.rs explains. */
export const MARKS = {
  takesOver: "client|reply hello monitor psubscribe psync punsubscribe quit reset ssubscribe subscribe sunsubscribe sync unsubscribe",
  session: "auth client|reply hello monitor psubscribe psync punsubscribe quit replconf reset select ssubscribe subscribe sunsubscribe sync unsubscribe unwatch watch",
  state: "auth client|caching client|getname client|getredir client|id client|info client|kill client|list client|no-evict client|no-touch client|pause client|reply client|setinfo client|setname client|tracking client|trackinginfo client|unblock client|unpause discard exec hello monitor multi quit reset unwatch watch",
  repeats: "acl|cat acl|dryrun acl|genpass acl|getuser acl|help acl|list acl|users acl|whoami client|getname client|getredir client|help client|id client|info client|list client|no-evict client|no-touch client|setinfo client|setname client|trackinginfo cluster|count-failure-reports cluster|countkeysinslot cluster|getkeysinslot cluster|getslotmigrations cluster|help cluster|info cluster|keyslot cluster|links cluster|myid cluster|myshardid cluster|nodes cluster|replicas cluster|shards cluster|slaves cluster|slots command config|get config|help discard echo function|dump function|help function|list function|stats info lastsave latency|doctor latency|graph latency|help latency|histogram latency|history latency|latest memory|doctor memory|help memory|malloc-stats memory|purge memory|stats module|help module|list multi object|help ping pubsub|channels pubsub|help pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub readonly readwrite role script|exists script|help script|load select slowlog|get slowlog|help slowlog|len time unwatch watch xgroup|help xinfo|help",
  harmless: "discard echo exec multi ping time",
  allKeys: "keys randomkey scan",
};

/** Which arguments are secrets, as src/commands/spec.rs explains. */
export const SECRETS: Readonly<Record<string, string>> = {
  "acl|deluser": "*",
  "acl|getuser": "*",
  "acl|setuser": "*",
  "auth": "*",
  "config|set": "0 requirepass 1 masterauth 1 tls-key-file-pass 1 tls-client-key-file-pass 1",
  "hello": "1 AUTH 2",
};
