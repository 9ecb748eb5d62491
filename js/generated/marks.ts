// Written by scripts/generate.mjs from the command table. Never edited.

/** Commands by the marks of their declaration, which src/commands/spec.rs explains. */
export const MARKS = {
  session: "auth client|reply hello monitor psubscribe psync punsubscribe quit replconf reset select ssubscribe subscribe sunsubscribe sync unsubscribe unwatch watch",
  state: "auth client|caching client|getname client|getredir client|id client|info client|kill client|list client|no-evict client|no-touch client|pause client|reply client|setinfo client|setname client|tracking client|trackinginfo client|unblock client|unpause discard exec hello monitor multi quit reset unwatch watch",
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
