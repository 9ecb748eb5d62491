// Written by scripts/generate.mjs from the command table. Never edited.

/** Commands by the marks of their declaration, which src/commands/spec.rs explains. */
export const MARKS = {
  session: "auth client|reply hello monitor psubscribe psync punsubscribe quit replconf reset select ssubscribe subscribe sunsubscribe sync unsubscribe unwatch watch",
  state: "auth client|caching client|getname client|getredir client|id client|info client|kill client|list client|no-evict client|no-touch client|pause client|reply client|setinfo client|setname client|tracking client|trackinginfo client|unblock client|unpause discard exec hello monitor multi quit reset unwatch watch",
  allKeys: "keys randomkey scan",
};

/** Which arguments are secrets, as src/commands/spec.rs explains. */
export const SECRETS: Readonly<Record<string, string>> = {
  "acl|deluser": "*",
  "acl|dryrun": "*",
  "acl|getuser": "*",
  "acl|setuser": "*",
  "auth": "*",
  "command|getkeys": "6 AUTH 1 AUTH2 2 -COPY 0 -REPLACE 0 -KEYS *",
  "command|getkeysandflags": "6 AUTH 1 AUTH2 2 -COPY 0 -REPLACE 0 -KEYS *",
  "config|set": "0 requirepass 1 masterauth 1 primaryauth 1 masteruser 1 primaryuser 1 tls-key-file-pass 1 tls-client-key-file-pass 1",
  "hello": "1 AUTH 2",
  "migrate": "5 AUTH 1 AUTH2 2 -COPY 0 -REPLACE 0 -KEYS *",
  "sentinel|config": "1 sentinel-pass 1",
  "sentinel|set": "1 auth-pass 1",
};
