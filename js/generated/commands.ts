// Written by scripts/generate.mjs from the command table. Never edited.
import type { Arg, Double, ExactlyOne, Int, Integer, Many, OneOf, Trim, WaitOptions, Word } from "../engine/types.js";
import type { Reply } from "../resp/codec.js";

/** The commands as methods: parameters and reply. `B` is what bulk strings come as. Several signatures stand in a tuple. */
export interface Commands<B = string> {
  /**
   * Lists the command categories, or the commands in one category. O(N) where N is the number of commands. `ACL CAT`
   * @example db.aclCat("hyperloglog");
   */
  aclCat: (category?: Arg) => B[];
  /**
   * Removes users and closes their connections. O(N) where N is the number of connections. `ACL DELUSER`
   * @example db.aclDeluser("ann");
   */
  aclDeluser: (...usernames: Many[]) => number;
  /**
   * Returns whether a user could run a command, without running it. O(N) where N is the number of the user's rules. `ACL DRYRUN`
   * @example db.aclDryrun("ann", "SET", "a", 1);
   */
  aclDryrun: (username: Arg, command: Arg, ...args: Many[]) => "OK" | B;
  /**
   * Generates a secure random password in hexadecimal. O(1). `ACL GENPASS`
   * @example db.aclGenpass(64);
   */
  aclGenpass: (bits?: Integer) => B;
  /**
   * Returns the flags, password hashes and permissions of a user. O(N) where N is the number of the user's rules. `ACL GETUSER`
   * @example db.aclGetuser("ann");
   */
  aclGetuser: (username: Arg) => Record<string, Reply> | null;
  /**
   * Lists the users and their rules in ACL file format. O(N) where N is the number of users. `ACL LIST`
   * @example db.aclList();
   */
  aclList: () => B[];
  /**
   * Reloads the users from the ACL file. O(N) where N is the number of users. `ACL LOAD`
   * @example db.aclLoad();
   */
  aclLoad: () => "OK";
  /**
   * Lists recent denied commands and failed logins, newest first, or clears the list. O(N) where N is the number of entries. `ACL LOG`
   * @example db.aclLog();
   */
  aclLog: (operation?: Arg) => "OK" | Reply[];
  /**
   * Saves the users to the ACL file. O(N) where N is the number of users. `ACL SAVE`
   * @example db.aclSave();
   */
  aclSave: () => "OK";
  /**
   * Creates or updates a user, applying the rules in order and atomically. O(N) where N is the number of rules. `ACL SETUSER`
   * @example db.aclSetuser("ann", "on", ">secret", "~app:*", "+@read");
   */
  aclSetuser: (username: Arg, ...rules: Many[]) => "OK";
  /**
   * Lists the names of the users. O(N) where N is the number of users. `ACL USERS`
   * @example db.aclUsers();
   */
  aclUsers: () => B[];
  /**
   * Returns the connection's user name, or null for an in-process client without a user. O(1). `ACL WHOAMI`
   * @example db.aclWhoami();
   */
  aclWhoami: () => B | null;
  /**
   * Appends to a string, creating it if needed, and returns the new length. O(1) amortized, for the bytes appended. `APPEND`
   * @example db.append("a", "world");
   */
  append: (key: Arg, value: Arg) => number;
  /**
   * Allows the next command to access a slot that this node is importing. O(1). `ASKING`
   * @example db.asking();
   */
  asking: () => Reply;
  /**
   * Compacts the append-only log by replacing it with a snapshot. O(1). `BGREWRITEAOF`
   * @example db.bgrewriteaof();
   */
  bgrewriteaof: () => string;
  /**
   * Writes a snapshot in the background. O(1). `BGSAVE`
   * @example db.bgsave();
   */
  bgsave: (options?: BgsaveOptions) => string;
  /**
   * Counts the bits that are set, in a whole string or in a range of bytes or bits. O(N) for N bytes counted. `BITCOUNT`
   * @example db.bitcount("a");
   */
  bitcount: (key: Arg, start?: Integer, end?: Integer, options?: BitcountOptions) => number;
  /**
   * Reads, sets and increments integer fields at bit offsets in a string. O(1) for each operation. `BITFIELD`
   * @example db.bitfield("a", "SET", "u8", 0, 200, "INCRBY", "u8", 0, 100);
   */
  bitfield: (key: Arg, ...operations: Many[]) => (number | null)[];
  /**
   * Reads integer fields at bit offsets in a string. O(1) for each operation. `BITFIELD_RO`
   * @example db.bitfieldRo("a", "GET", "u4", 4);
   */
  bitfieldRo: (key: Arg, ...operations: Many[]) => number[];
  /**
   * Combines strings bit by bit, stores the result in a key and returns its length in bytes. O(N) for N bytes in all strings. `BITOP`
   * @example db.bitop("XOR", "c", "a", "b");
   */
  bitop: (operation: Word<"AND" | "OR" | "XOR" | "NOT" | "DIFF" | "DIFF1" | "ANDOR" | "ONE">, destkey: Arg, ...keys: Many[]) => number;
  /**
   * Returns the position of the first bit that is set or clear, in a whole string or in a range of bytes or bits. O(N) for N bytes searched. `BITPOS`
   * @example db.bitpos("a", 1);
   */
  bitpos: (key: Arg, bit: Integer, start?: Integer, end?: Integer, options?: BitposOptions) => number;
  /**
   * Returns the connection's name. O(1). `CLIENT GETNAME`
   * @example db.clientGetname();
   */
  clientGetname: () => B | null;
  /**
   * Returns the ID of the client that receives invalidation messages: 0 for this one, -1 if tracking is off. O(1). `CLIENT GETREDIR`
   * @example db.clientGetredir();
   */
  clientGetredir: () => number;
  /**
   * Returns the connection's unique ID. O(1). `CLIENT ID`
   * @example db.clientId();
   */
  clientId: () => number;
  /**
   * Describes this connection in one line. O(1). `CLIENT INFO`
   * @example db.clientInfo();
   */
  clientInfo: () => B;
  /**
   * Closes the connections that match an address or all given filters. O(N) where N is the number of connections. `CLIENT KILL`
   * @example db.clientKill({ id: 999 });
   */
  clientKill: [
    (address: Arg) => "OK",
    (filters: ClientKillOptions) => number,
  ];
  /**
   * Describes connections, one per line. O(N) where N is the number of connections. `CLIENT LIST`
   * @example db.clientList();
   */
  clientList: (options?: ClientListOptions) => B;
  /**
   * Sets whether the connection is exempt from client eviction. O(1). `CLIENT NO-EVICT`
   * @example db.clientNoEvict("ON");
   */
  clientNoEvict: (enabled: Word<"ON" | "OFF">) => "OK";
  /**
   * Sets whether the connection's commands leave the last access time of keys unchanged. O(1). `CLIENT NO-TOUCH`
   * @example db.clientNoTouch("ON");
   */
  clientNoTouch: (enabled: Word<"ON" | "OFF">) => "OK";
  /**
   * Pauses all commands, or only writes, for a time in milliseconds. O(1). `CLIENT PAUSE`
   * @example db.clientPause(0);
   */
  clientPause: (timeout: Integer, options?: ClientPauseOptions) => "OK";
  /**
   * Records the name or version of the client library. O(1). `CLIENT SETINFO`
   * @example db.clientSetinfo("LIB-NAME", "mine");
   */
  clientSetinfo: (attribute: Word<"LIB-NAME" | "LIB-VER">, value: Arg) => "OK";
  /**
   * Names the connection. O(1). `CLIENT SETNAME`
   * @example db.clientSetname("reader");
   */
  clientSetname: (connectionName: Arg) => "OK";
  /**
   * Returns the connection's tracking settings. O(1). `CLIENT TRACKINGINFO`
   * @example db.clientTrackinginfo();
   */
  clientTrackinginfo: () => Record<string, Reply>;
  /**
   * Interrupts another connection's blocking command. O(log N) where N is the number of connections. `CLIENT UNBLOCK`
   * @example db.clientUnblock(999);
   */
  clientUnblock: (clientId: Integer, options?: ClientUnblockOptions) => number;
  /**
   * Resumes commands after CLIENT PAUSE. O(N) where N is the number of paused connections. `CLIENT UNPAUSE`
   * @example db.clientUnpause();
   */
  clientUnpause: () => "OK";
  /**
   * Assigns slots to this node. O(N) where N is the total number of hash slot arguments. `CLUSTER ADDSLOTS`
   * @example db.clusterAddslots(1);
   */
  clusterAddslots: (...slots: Many[]) => Reply;
  /**
   * Assigns slot ranges to this node. O(N) where N is the total number of the slots between the start slot and end slot arguments. `CLUSTER ADDSLOTSRANGE`
   * @example db.clusterAddslotsrange([{ startSlot: 1, endSlot: 5 }]);
   */
  clusterAddslotsrange: [
    (data: { startSlot: Integer; endSlot: Integer } | readonly { startSlot: Integer; endSlot: Integer }[]) => Reply,
    (startSlot: Integer, endSlot: Integer, ...more: Arg[]) => Reply,
  ];
  /**
   * Increments the configuration epoch. O(1). `CLUSTER BUMPEPOCH`
   * @example db.clusterBumpepoch();
   */
  clusterBumpepoch: () => Reply;
  /**
   * Cancels the slot migrations that this node started. O(N) where N is the number of moves. `CLUSTER CANCELSLOTMIGRATIONS`
   * @example db.clusterCancelslotmigrations();
   */
  clusterCancelslotmigrations: () => Reply;
  /**
   * Counts the nodes that report another as failing. O(N) where N is the number of failure reports. `CLUSTER COUNT-FAILURE-REPORTS`
   * @example db.clusterCountFailureReports("ID");
   */
  clusterCountFailureReports: (nodeId: Arg) => Reply;
  /**
   * Counts the keys of a slot. O(1). `CLUSTER COUNTKEYSINSLOT`
   * @example db.clusterCountkeysinslot(1);
   */
  clusterCountkeysinslot: (slot: Integer) => Reply;
  /**
   * Marks slots as unassigned on this node. O(N) where N is the total number of hash slot arguments. `CLUSTER DELSLOTS`
   * @example db.clusterDelslots(1);
   */
  clusterDelslots: (...slots: Many[]) => Reply;
  /**
   * Marks slot ranges as unassigned on this node. O(N) where N is the total number of the slots between the start slot and end slot arguments. `CLUSTER DELSLOTSRANGE`
   * @example db.clusterDelslotsrange([{ startSlot: 1, endSlot: 5 }]);
   */
  clusterDelslotsrange: [
    (data: { startSlot: Integer; endSlot: Integer } | readonly { startSlot: Integer; endSlot: Integer }[]) => Reply,
    (startSlot: Integer, endSlot: Integer, ...more: Arg[]) => Reply,
  ];
  /**
   * Promotes this replica to replace its master. O(1). `CLUSTER FAILOVER`
   * @example db.clusterFailover();
   */
  clusterFailover: (options?: ClusterFailoverOptions) => Reply;
  /**
   * Removes all slots from this node. O(1). `CLUSTER FLUSHSLOTS`
   * @example db.clusterFlushslots();
   */
  clusterFlushslots: () => Reply;
  /**
   * Removes a node from this node's view of the cluster. O(1). `CLUSTER FORGET`
   * @example db.clusterForget("ID");
   */
  clusterForget: (nodeId: Arg) => Reply;
  /**
   * Returns up to `count` keys of a slot. O(N) where N is the number of requested keys. `CLUSTER GETKEYSINSLOT`
   * @example db.clusterGetkeysinslot(1, 10);
   */
  clusterGetkeysinslot: (slot: Integer, count: Integer) => Reply;
  /**
   * Returns the status of slot migrations. O(N) where N is the number of moves. `CLUSTER GETSLOTMIGRATIONS`
   * @example db.clusterGetslotmigrations();
   */
  clusterGetslotmigrations: () => Reply;
  /**
   * Returns the state of the cluster. O(1). `CLUSTER INFO`
   * @example db.clusterInfo();
   */
  clusterInfo: () => Reply;
  /**
   * Returns the slot of a key. O(N) where N is the number of bytes in the key. `CLUSTER KEYSLOT`
   * @example db.clusterKeyslot("user:1");
   */
  clusterKeyslot: (key: Arg) => Reply;
  /**
   * Returns the links to the other nodes. O(N) where N is the total number of Cluster nodes. `CLUSTER LINKS`
   * @example db.clusterLinks();
   */
  clusterLinks: () => Reply;
  /**
   * Connects to another node and adds it to the cluster. O(1). `CLUSTER MEET`
   * @example db.clusterMeet("127.0.0.1", 7001);
   */
  clusterMeet: (ip: Arg, port: Integer, clusterBusPort?: Integer) => Reply;
  /**
   * Atomically migrates slot ranges to other Cachelet nodes. O(N) where N is the number of slots; the keys follow in the background. `CLUSTER MIGRATESLOTS`
   * @example db.clusterMigrateslots("SLOTSRANGE", 0, 100, "NODE", "ID");
   */
  clusterMigrateslots: (...args: Many[]) => Reply;
  /**
   * Returns the ID of this node. O(1). `CLUSTER MYID`
   * @example db.clusterMyid();
   */
  clusterMyid: () => Reply;
  /**
   * Returns the ID of this node's shard. O(1). `CLUSTER MYSHARDID`
   * @example db.clusterMyshardid();
   */
  clusterMyshardid: () => Reply;
  /**
   * Lists all known nodes in nodes.conf format. O(N) where N is the total number of Cluster nodes. `CLUSTER NODES`
   * @example db.clusterNodes();
   */
  clusterNodes: () => Reply;
  /**
   * Returns the replicas of a master. O(N) where N is the number of replicas. `CLUSTER REPLICAS`
   * @example db.clusterReplicas("ID");
   */
  clusterReplicas: (nodeId: Arg) => Reply;
  /**
   * Makes this node the replica of a master. O(1). `CLUSTER REPLICATE`
   * @example db.clusterReplicate("ID");
   */
  clusterReplicate: (nodeId: Arg) => Reply;
  /**
   * Clears this node's cluster state. O(N) where N is the number of known nodes. The command may execute a FLUSHALL as a side effect. `CLUSTER RESET`
   * @example db.clusterReset();
   */
  clusterReset: (options?: ClusterResetOptions) => Reply;
  /**
   * Saves the cluster configuration file. O(1). `CLUSTER SAVECONFIG`
   * @example db.clusterSaveconfig();
   */
  clusterSaveconfig: () => Reply;
  /**
   * Sets the epoch of a new node. O(1). `CLUSTER SET-CONFIG-EPOCH`
   * @example db.clusterSetConfigEpoch(1);
   */
  clusterSetConfigEpoch: (configEpoch: Integer) => Reply;
  /**
   * Sets the owner or migration state of a slot. O(1). `CLUSTER SETSLOT`
   * @example db.clusterSetslot(1, { stable: true });
   */
  clusterSetslot: (slot: Integer, options: ClusterSetslotOptions) => Reply;
  /**
   * Returns the slots and nodes of each shard. O(N) where N is the total number of cluster nodes. `CLUSTER SHARDS`
   * @example db.clusterShards();
   */
  clusterShards: () => Reply;
  /**
   * Alias of CLUSTER REPLICAS. O(N) where N is the number of replicas. `CLUSTER SLAVES`
   * @example db.clusterSlaves("ID");
   */
  clusterSlaves: (nodeId: Arg) => Reply;
  /**
   * Lists the slot ranges and the nodes that serve them. O(N) where N is the total number of Cluster nodes. `CLUSTER SLOTS`
   * @example db.clusterSlots();
   */
  clusterSlots: () => Reply;
  /**
   * Transfers slot data between nodes. For internal use. Depends on the arguments. `CLUSTER SYNCSLOTS`
   * @example db.clusterSyncslots("KEYS", "ID", "BATCH");
   */
  clusterSyncslots: (subcommand: Arg, name: Arg, ...args: Many[]) => Reply;
  /**
   * Describes every command: arity, flags, keys. O(N) where N is the number of commands. `COMMAND`
   * @example db.command();
   */
  command: () => Reply[];
  /**
   * Counts the commands. O(1). `COMMAND COUNT`
   * @example db.commandCount();
   */
  commandCount: () => number;
  /**
   * Returns the summary, complexity and arguments of commands. O(N) where N is the number of requested commands. `COMMAND DOCS`
   * @example db.commandDocs("GET");
   */
  commandDocs: (...commandNames: Many[]) => Record<string, Reply>;
  /**
   * Returns the key arguments of a command line. O(N) where N is the number of arguments. `COMMAND GETKEYS`
   * @example db.commandGetkeys("MSET", "a", 1, "b", 2);
   */
  commandGetkeys: (command: Arg, ...args: Many[]) => B[];
  /**
   * Returns the key arguments of a command line, with their access flags. O(N) where N is the number of arguments. `COMMAND GETKEYSANDFLAGS`
   * @example db.commandGetkeysandflags("LMOVE", "a", "b", "LEFT", "RIGHT");
   */
  commandGetkeysandflags: (command: Arg, ...args: Many[]) => Reply[];
  /**
   * Describes the given commands: arity, flags, keys. O(N) where N is the number of requested commands. `COMMAND INFO`
   * @example db.commandInfo("GET");
   */
  commandInfo: (...commandNames: Many[]) => Reply[];
  /**
   * Lists the names of commands. O(N) where N is the number of commands. `COMMAND LIST`
   * @example db.commandList({ filterby: ["PATTERN", "zr*"] });
   */
  commandList: (options?: CommandListOptions) => B[];
  /**
   * Returns the parameters whose names match, with their values. O(N) where N is the number of given patterns. `CONFIG GET`
   * @example db.configGet("*-max-listpack-entries");
   */
  configGet: (...parameters: Many[]) => Record<string, B>;
  /**
   * Resets the counters reported by INFO. O(1). `CONFIG RESETSTAT`
   * @example db.configResetstat();
   */
  configResetstat: () => "OK";
  /**
   * Saves the current settings to the configuration file. O(1). `CONFIG REWRITE`
   * @example db.configRewrite();
   */
  configRewrite: () => "OK";
  /**
   * Sets configuration parameters atomically. O(N) where N is the number of given parameters. `CONFIG SET`
   * @example db.configSet({ "set-max-intset-entries": 100 });
   */
  configSet: [
    (data: Readonly<Record<string, Arg>> | readonly { parameter: Arg; value: Arg }[]) => "OK",
    (parameter: Arg, value: Arg, ...more: Arg[]) => "OK",
  ];
  /**
   * Copies a key's value and TTL to another key. O(N) for N elements, O(1) for a string. `COPY`
   * @example db.copy("a", "b");
   */
  copy: (source: Arg, destination: Arg, options?: CopyOptions) => number;
  /**
   * Counts the keys of the database. O(1). `DBSIZE`
   * @example db.dbsize();
   */
  dbsize: () => number;
  /**
   * Decrements a counter by one and returns the new value. A missing key counts as 0. O(1). `DECR`
   * @example db.decr("a");
   */
  decr: (key: Arg) => Int;
  /**
   * Decrements a counter by an integer and returns the new value. A missing key counts as 0. O(1). `DECRBY`
   * @example db.decrby("a", 3);
   */
  decrby: (key: Arg, decrement: Integer) => Int;
  /**
   * Deletes keys. O(N) for N keys; the memory of large values is freed incrementally. `DEL`
   * @example db.del("a", "b", "c");
   */
  del: (...keys: Many[]) => number;
  /**
   * Deletes a key, optionally only if its value or digest matches a condition. O(1), O(N) for the N bytes that are compared or digested. `DELEX`
   * @example db.delex("a", { ifeq: 1 });
   */
  delex: (key: Arg, options?: DelexOptions) => number;
  /**
   * Deletes a key if it holds the given string. This is Valkey's form of DELEX IFEQ. O(N) for the N bytes that are compared. `DELIFEQ`
   * @example db.delifeq("lock", "owner-1");
   */
  delifeq: (key: Arg, value: Arg) => number;
  /**
   * Returns the XXH3 digest of a string in hexadecimal. O(N) for N bytes. `DIGEST`
   * @example db.digest("a");
   */
  digest: (key: Arg) => B | null;
  /**
   * Serializes the value of a key for RESTORE. O(N) for N bytes of the value. `DUMP`
   * @example db.dump("a");
   */
  dump: (key: Arg) => Uint8Array | null;
  /**
   * Returns the given message. O(1). `ECHO`
   * @example db.echo("hello");
   */
  echo: (message: Arg) => B;
  /**
   * Runs a Lua script. Depends on the script that is executed. `EVAL`
   * @example db.eval("return redis.call('DECRBY', KEYS[1], ARGV[1])", ["stock"], 2);
   */
  eval: (script: Arg, keys: Many, ...args: Many[]) => Reply;
  /**
   * Runs a read-only Lua script. Depends on the script that is executed. `EVAL_RO`
   * @example db.evalRo("return redis.call('GET', KEYS[1])", ["stock"]);
   */
  evalRo: (script: Arg, keys: Many, ...args: Many[]) => Reply;
  /**
   * Runs a cached script by its SHA-1 hash. Depends on the script that is executed. `EVALSHA`
   * @example db.evalsha("e0e1f9fabfc9d4800c877a703b823ac0578ff8db", []);
   */
  evalsha: (sha1: Arg, keys: Many, ...args: Many[]) => Reply;
  /**
   * Runs a cached read-only script by its SHA-1 hash. Depends on the script that is executed. `EVALSHA_RO`
   * @example db.evalshaRo("e0e1f9fabfc9d4800c877a703b823ac0578ff8db", []);
   */
  evalshaRo: (sha1: Arg, keys: Many, ...args: Many[]) => Reply;
  /**
   * Counts how many of the named keys exist; a key named twice counts twice. O(N) for N keys. `EXISTS`
   * @example db.exists("a", "a", "b");
   */
  exists: (...keys: Many[]) => number;
  /**
   * Sets the time to live (TTL) of a key in seconds. O(1). `EXPIRE`
   * @example db.expire("a", 60);
   */
  expire: (key: Arg, seconds: Integer, options?: ExpireOptions) => number;
  /**
   * Expires a key at a Unix time in seconds. O(1). `EXPIREAT`
   * @example db.expireat("a", 4102444800);
   */
  expireat: (key: Arg, unixTimeSeconds: Integer, options?: ExpireatOptions) => number;
  /**
   * Returns when a key expires, as a Unix time in seconds: -1 if never, -2 if the key is missing. O(1). `EXPIRETIME`
   * @example db.expiretime("a");
   */
  expiretime: (key: Arg) => number;
  /**
   * Swaps roles with a replica once it has caught up. O(1). `FAILOVER`
   * @example db.failover("ABORT");
   */
  failover: (...args: Many[]) => "OK";
  /**
   * Calls a function. Depends on the function that is executed. `FCALL`
   * @example db.fcall("take", ["stock"], 2);
   */
  fcall: (function_: Arg, keys: Many, ...args: Many[]) => Reply;
  /**
   * Calls a read-only function. Depends on the function that is executed. `FCALL_RO`
   * @example db.fcallRo("peek", ["stock"]);
   */
  fcallRo: (function_: Arg, keys: Many, ...args: Many[]) => Reply;
  /**
   * Deletes all keys of all databases. O(N) for N keys in all databases. `FLUSHALL`
   * @example db.flushall();
   */
  flushall: (options?: FlushallOptions) => "OK";
  /**
   * Deletes all keys of the database. O(N) for N keys in the database. `FLUSHDB`
   * @example db.flushdb({ async: true });
   */
  flushdb: (options?: FlushdbOptions) => "OK";
  /**
   * Deletes a library with its functions. O(1). `FUNCTION DELETE`
   * @example db.functionDelete("lib");
   */
  functionDelete: (libraryName: Arg) => "OK";
  /**
   * Serializes all libraries for FUNCTION RESTORE. O(N) where N is the number of functions. `FUNCTION DUMP`
   * @example db.functionDump();
   */
  functionDump: () => Uint8Array;
  /**
   * Deletes all libraries. O(N) where N is the number of functions deleted. `FUNCTION FLUSH`
   * @example db.functionFlush();
   */
  functionFlush: (options?: FunctionFlushOptions) => "OK";
  /**
   * Stops the running function, unless it has written data. O(1). `FUNCTION KILL`
   * @example db.functionKill();
   */
  functionKill: () => "OK";
  /**
   * Describes the libraries and their functions. O(N) where N is the number of functions. `FUNCTION LIST`
   * @example db.functionList();
   */
  functionList: (options?: FunctionListOptions) => Reply;
  /**
   * Loads a function library and returns its name. O(1) (considering compilation time is redundant). `FUNCTION LOAD`
   * @example db.functionLoad("#!lua name=lib\nredis.register_function('one', function() return 1 end)");
   */
  functionLoad: (functionCode: Arg, options?: FunctionLoadOptions) => B;
  /**
   * Loads libraries from a FUNCTION DUMP payload. O(N) where N is the number of functions on the payload. `FUNCTION RESTORE`
   * @example db.functionRestore(db.binary().functionDump(), { replace: true });
   */
  functionRestore: (serializedValue: Arg, options?: FunctionRestoreOptions) => "OK";
  /**
   * Describes the running function and counts the loaded functions. O(1). `FUNCTION STATS`
   * @example db.functionStats();
   */
  functionStats: () => Reply;
  /**
   * Adds members to a geospatial index or updates their coordinates. O(log N) for each member. `GEOADD`
   * @example db.geoadd("towns", [{ longitude: 13.361389, latitude: 38.115556, member: "Palermo" }, { longitude: 15.087269, latitude: 37.502669, member: "Catania" }]);
   */
  geoadd: [
    (key: Arg, data: { longitude: Double; latitude: Double; member: Arg } | readonly { longitude: Double; latitude: Double; member: Arg }[], options?: GeoaddOptions) => number,
    (key: Arg, longitude: Double, latitude: Double, member: Arg, ...more: Arg[]) => number,
  ];
  /**
   * Returns the distance between two members. O(1). `GEODIST`
   * @example db.geodist("towns", "Palermo", "Catania", { km: true });
   */
  geodist: (key: Arg, member1: Arg, member2: Arg, options?: GeodistOptions) => B | null;
  /**
   * Returns the positions of members as standard geohashes. O(1) for each member. `GEOHASH`
   * @example db.geohash("towns", "Palermo");
   */
  geohash: (key: Arg, ...members: Many[]) => (B | null)[];
  /**
   * Returns the coordinates of members. O(1) for each member. `GEOPOS`
   * @example db.geopos("towns", "Palermo", "nowhere");
   */
  geopos: (key: Arg, ...members: Many[]) => ([number, number] | null)[];
  /**
   * Returns or stores the members within a distance of a position. O(N + log M) for N members in the square around the circle, M in all. `GEORADIUS`
   * @example db.georadius("towns", 15, 37, 200, "km", { withdist: true });
   */
  georadius: (key: Arg, longitude: Double, latitude: Double, radius: Double, unit: Word<"M" | "KM" | "FT" | "MI">, options?: GeoradiusOptions) => Reply[] | number;
  /**
   * Returns the members within a distance of a position. O(N + log M) for N members in the square around the circle, M in all. `GEORADIUS_RO`
   * @example db.georadiusRo("towns", 15, 37, 200, "km");
   */
  georadiusRo: (key: Arg, longitude: Double, latitude: Double, radius: Double, unit: Word<"M" | "KM" | "FT" | "MI">, options?: GeoradiusRoOptions) => Reply[];
  /**
   * Returns or stores the members within a distance of a member. O(N + log M) for N members in the square around the circle, M in all. `GEORADIUSBYMEMBER`
   * @example db.georadiusbymember("towns", "Palermo", 200, "km");
   */
  georadiusbymember: (key: Arg, member: Arg, radius: Double, unit: Word<"M" | "KM" | "FT" | "MI">, options?: GeoradiusbymemberOptions) => Reply[] | number;
  /**
   * Returns the members within a distance of a member. O(N + log M) for N members in the square around the circle, M in all. `GEORADIUSBYMEMBER_RO`
   * @example db.georadiusbymemberRo("towns", "Palermo", 10, "km");
   */
  georadiusbymemberRo: (key: Arg, member: Arg, radius: Double, unit: Word<"M" | "KM" | "FT" | "MI">, options?: GeoradiusbymemberRoOptions) => Reply[];
  /**
   * Returns the members in a circle or a box around a member or a position, or in a polygon. O(N + log M) for N members in the square around the area, M in all. `GEOSEARCH`
   * @example db.geosearch("towns", { fromlonlat: [15, 37], byradius: [200, "km"], asc: true, withdist: true });
   */
  geosearch: (key: Arg, options: GeosearchOptions) => Reply[];
  /**
   * Stores the result of a GEOSEARCH and returns its size. O(N + log M) for N members in the square around the area, M in all. `GEOSEARCHSTORE`
   * @example db.geosearchstore("near", "towns", { fromlonlat: [15, 37], byradius: [200, "km"] });
   */
  geosearchstore: (destination: Arg, source: Arg, options: GeosearchstoreOptions) => number;
  /**
   * Returns the value of a string key. O(1). `GET`
   * @example db.get("a");
   */
  get: (key: Arg) => B | null;
  /**
   * Returns one bit of a string; bits past its end are 0. O(1). `GETBIT`
   * @example db.getbit("a", 7);
   */
  getbit: (key: Arg, offset: Integer) => number;
  /**
   * Returns the value of a string key and deletes the key. O(1). `GETDEL`
   * @example db.getdel("a");
   */
  getdel: (key: Arg) => B | null;
  /**
   * Returns the value of a string key and sets or removes its TTL. O(1). `GETEX`
   * @example db.getex("a", { ex: 60 });
   */
  getex: (key: Arg, options?: GetexOptions) => B | null;
  /**
   * Returns the bytes of a string between two offsets, inclusive. Negative offsets count from the end. O(N) for the N bytes returned. `GETRANGE`
   * @example db.getrange("a", -5, -1);
   */
  getrange: (key: Arg, start: Integer, end: Integer) => B;
  /**
   * Sets a key to a string and returns the previous value. O(1). `GETSET`
   * @example db.getset("a", "new");
   */
  getset: (key: Arg, value: Arg) => B | null;
  /**
   * Deletes hash fields, and the key if no fields remain. O(1) per field. `HDEL`
   * @example db.hdel("h", "a", "c");
   */
  hdel: (key: Arg, ...fields: Many[]) => number;
  /**
   * Returns whether a hash has a field. O(1). `HEXISTS`
   * @example db.hexists("h", "a");
   */
  hexists: (key: Arg, field: Arg) => number;
  /**
   * Sets the time to live (TTL) of hash fields in seconds. O(1) per field. `HEXPIRE`
   * @example db.hexpire("h", 60, ["a"]);
   */
  hexpire: (key: Arg, seconds: Integer, fields: Many, options?: HexpireOptions) => number[];
  /**
   * Expires hash fields at a Unix time in seconds. O(1) per field. `HEXPIREAT`
   * @example db.hexpireat("h", 4102444800, ["a"]);
   */
  hexpireat: (key: Arg, unixTimeSeconds: Integer, fields: Many, options?: HexpireatOptions) => number[];
  /**
   * Returns when hash fields expire, as a Unix time in seconds: -1 if never, -2 if the field is missing. O(1) per field. `HEXPIRETIME`
   * @example db.hexpiretime("h", ["a"]);
   */
  hexpiretime: (key: Arg, fields: Many) => number[];
  /**
   * Returns the value of a field. O(1). `HGET`
   * @example db.hget("h", "a");
   */
  hget: (key: Arg, field: Arg) => B | null;
  /**
   * Returns all fields of a hash with their values. O(N) in the fields. `HGETALL`
   * @example db.hgetall("h");
   */
  hgetall: (key: Arg) => Record<string, B>;
  /**
   * Returns and deletes hash fields, and deletes the key if no fields remain. O(1) per field. `HGETDEL`
   * @example db.hgetdel("h", ["a"]);
   */
  hgetdel: (key: Arg, fields: Many) => (B | null)[];
  /**
   * Returns the values of hash fields and sets or removes their TTL. O(1) per field. `HGETEX`
   * @example db.hgetex("h", ["a"], { ex: 60 });
   */
  hgetex: (key: Arg, fields: Many, options?: HgetexOptions) => (B | null)[];
  /**
   * Adds an integer to the value of a field; a missing one counts as 0. O(1). `HINCRBY`
   * @example db.hincrby("h", "a", 5);
   */
  hincrby: (key: Arg, field: Arg, increment: Integer) => Int;
  /**
   * Adds a floating point number to the value of a field; a missing one counts as 0. O(1). `HINCRBYFLOAT`
   * @example db.hincrbyfloat("h", "a", 0.1);
   */
  hincrbyfloat: (key: Arg, field: Arg, increment: Double) => B;
  /**
   * Returns the names of all fields of a hash. O(N) in the fields. `HKEYS`
   * @example db.hkeys("h");
   */
  hkeys: (key: Arg) => B[];
  /**
   * Counts the fields of a hash. O(1). `HLEN`
   * @example db.hlen("h");
   */
  hlen: (key: Arg) => number;
  /**
   * Returns the values of several fields. O(1) per field. `HMGET`
   * @example db.hmget("h", "a", "b");
   */
  hmget: (key: Arg, ...fields: Many[]) => (B | null)[];
  /**
   * Sets hash fields. O(1) per field. `HMSET`
   * @example db.hmset("h", { a: 1, b: 2 });
   */
  hmset: [
    (key: Arg, data: Readonly<Record<string, Arg>> | readonly { field: Arg; value: Arg }[]) => "OK",
    (key: Arg, field: Arg, value: Arg, ...more: Arg[]) => "OK",
  ];
  /**
   * Removes the TTL of hash fields. O(1) per field. `HPERSIST`
   * @example db.hpersist("h", ["a"]);
   */
  hpersist: (key: Arg, fields: Many) => number[];
  /**
   * Sets the time to live (TTL) of hash fields in milliseconds. O(1) per field. `HPEXPIRE`
   * @example db.hpexpire("h", 60000, ["a"]);
   */
  hpexpire: (key: Arg, milliseconds: Integer, fields: Many, options?: HpexpireOptions) => number[];
  /**
   * Expires hash fields at a Unix time in milliseconds. O(1) per field. `HPEXPIREAT`
   * @example db.hpexpireat("h", 4102444800000, ["a"]);
   */
  hpexpireat: (key: Arg, unixTimeMilliseconds: Integer, fields: Many, options?: HpexpireatOptions) => number[];
  /**
   * Returns when hash fields expire, as a Unix time in milliseconds: -1 if never, -2 if the field is missing. O(1) per field. `HPEXPIRETIME`
   * @example db.hpexpiretime("h", ["a"]);
   */
  hpexpiretime: (key: Arg, fields: Many) => number[];
  /**
   * Returns the TTL of hash fields in milliseconds: -1 if there is none, -2 if the field is missing. O(1) per field. `HPTTL`
   * @example db.hpttl("h", ["a", "b"]);
   */
  hpttl: (key: Arg, fields: Many) => number[];
  /**
   * Returns random hash fields. A negative count allows duplicates. O(N) in the fields returned. `HRANDFIELD`
   * @example db.hrandfield("h", 2, { withvalues: true });
   */
  hrandfield: [
    (key: Arg) => B | null,
    (key: Arg, count: Integer, options: HrandfieldOptions & { withvalues: true }) => [B, B][],
    (key: Arg, count: Integer, options?: HrandfieldOptions & { withvalues?: false }) => B[],
    (key: Arg, count: Integer, options: HrandfieldOptions) => B[] | [B, B][],
  ];
  /**
   * Iterates over the fields of a hash with a cursor. O(1) per call, O(N) for a full iteration. `HSCAN`
   * @example db.hscan("h", 0, { match: "a*" });
   */
  hscan: (key: Arg, cursor: Arg, options?: HscanOptions) => [B, B[]];
  /**
   * Sets hash fields and returns the number of new fields. O(1) per field. `HSET`
   * @example db.hset("h", { a: 1, b: 2 });
   */
  hset: [
    (key: Arg, data: Readonly<Record<string, Arg>> | readonly { field: Arg; value: Arg }[]) => number,
    (key: Arg, field: Arg, value: Arg, ...more: Arg[]) => number,
  ];
  /**
   * Sets hash fields with a TTL, optionally only if the key, or all or none of the fields, exist. O(1) per field. `HSETEX`
   * @example db.hsetex("h", { a: 1 }, { ex: 60 });
   */
  hsetex: (key: Arg, data: Readonly<Record<string, Arg>> | readonly { field: Arg; value: Arg }[], options?: HsetexOptions) => number;
  /**
   * Sets a hash field unless it exists. O(1). `HSETNX`
   * @example db.hsetnx("h", "a", 2);
   */
  hsetnx: (key: Arg, field: Arg, value: Arg) => number;
  /**
   * Returns the length of a field's value. O(1). `HSTRLEN`
   * @example db.hstrlen("h", "a");
   */
  hstrlen: (key: Arg, field: Arg) => number;
  /**
   * Returns the TTL of hash fields in seconds: -1 if there is none, -2 if the field is missing. O(1) per field. `HTTL`
   * @example db.httl("h", ["a"]);
   */
  httl: (key: Arg, fields: Many) => number[];
  /**
   * Returns the values of all fields of a hash. O(N) in the fields. `HVALS`
   * @example db.hvals("h");
   */
  hvals: (key: Arg) => B[];
  /**
   * Increments a counter by one and returns the new value. A missing key counts as 0. O(1). `INCR`
   * @example db.incr("a");
   */
  incr: (key: Arg) => Int;
  /**
   * Increments a counter by an integer and returns the new value. A missing key counts as 0. O(1). `INCRBY`
   * @example db.incrby("a", 5);
   */
  incrby: (key: Arg, increment: Integer) => Int;
  /**
   * Increments a counter by a floating point number and returns the new value. A missing key counts as 0. O(1). `INCRBYFLOAT`
   * @example db.incrbyfloat("a", 0.1);
   */
  incrbyfloat: (key: Arg, increment: Double) => B;
  /**
   * Increments a counter within optional bounds and sets its TTL. Returns the value and the applied increment, which is 0 if a bound refuses it. O(1). `INCREX`
   * @example db.increx("requests", { ubound: 100, ex: 60, enx: true });
   */
  increx: [
    (key: Arg, options: IncrexOptions & { byfloat: Double }) => [number, number],
    (key: Arg, options?: IncrexOptions & { byfloat?: undefined }) => [Int, Int],
    (key: Arg, options: IncrexOptions) => [Int, Int] | [number, number],
  ];
  /**
   * Returns server status and metrics, by section. O(1). `INFO`
   * @example db.info("keyspace");
   */
  info: (...sections: Many[]) => B;
  /**
   * Appends values to the JSON arrays at a path. O(N) where N is the number of matches. `JSON.ARRAPPEND`
   * @example db.jsonArrappend("user", "$.tags", '"c"', '"d"');
   */
  jsonArrappend: (key: Arg, path: Arg, ...values: Many[]) => Reply;
  /**
   * Returns the first index of a value in the JSON arrays at a path, or -1. O(N) where N is the length of the arrays. `JSON.ARRINDEX`
   * @example db.jsonArrindex("user", "$.tags", '"b"');
   */
  jsonArrindex: (key: Arg, path: Arg, value: Arg, start?: Integer, stop?: Integer) => Reply;
  /**
   * Inserts values before an index of the JSON arrays at a path. O(N) where N is the number of elements after the index. `JSON.ARRINSERT`
   * @example db.jsonArrinsert("user", "$.tags", 0, '"first"');
   */
  jsonArrinsert: (key: Arg, path: Arg, index: Integer, ...values: Many[]) => Reply;
  /**
   * Returns the lengths of the JSON arrays at a path. O(N) where N is the number of matches. `JSON.ARRLEN`
   * @example db.jsonArrlen("user", "$.tags");
   */
  jsonArrlen: (key: Arg, path?: Arg) => Reply;
  /**
   * Removes and returns an element of the JSON arrays at a path, by default the last. O(N) where N is the number of elements after the index. `JSON.ARRPOP`
   * @example db.jsonArrpop("user", "$.tags");
   */
  jsonArrpop: (key: Arg, path?: Arg, index?: Integer) => Reply;
  /**
   * Trims the JSON arrays at a path to an inclusive range. O(N) where N is the length of the arrays. `JSON.ARRTRIM`
   * @example db.jsonArrtrim("user", "$.tags", 0, 0);
   */
  jsonArrtrim: (key: Arg, path: Arg, start: Integer, stop: Integer) => Reply;
  /**
   * Empties the JSON arrays and objects at a path, and sets numbers to zero. O(M) where M is the size of the values. `JSON.CLEAR`
   * @example db.jsonClear("user", "$.tags");
   */
  jsonClear: (key: Arg, path?: Arg) => number;
  /**
   * Returns the bytes of memory that the JSON values at a path use. O(M) where M is the size of the values. `JSON.DEBUG MEMORY`
   * @example db.jsonDebugMemory("user");
   */
  jsonDebugMemory: (key: Arg, path?: Arg) => Reply;
  /**
   * Deletes the JSON values at a path and returns their number. Deleting the root deletes the key. O(M) where M is the size of the values. `JSON.DEL`
   * @example db.jsonDel("user", "$.tags[0]");
   */
  jsonDel: (key: Arg, path?: Arg) => number;
  /**
   * Deletes the JSON values at a path, like JSON.DEL. O(M) where M is the size of the values. `JSON.FORGET`
   * @example db.jsonForget("user", "$.admin");
   */
  jsonForget: (key: Arg, path?: Arg) => number;
  /**
   * Returns the values at one or more paths as JSON text. O(M) where M is the size of the values. `JSON.GET`
   * @example db.jsonGet("user", "$.name", "$.tags[*]");
   */
  jsonGet: (key: Arg, ...args: Many[]) => B | null;
  /**
   * Applies a JSON merge patch to the values at a path. O(M) where M is the size of the patch and of the values that it replaces. `JSON.MERGE`
   * @example db.jsonMerge("user", "$", '{"age":37,"admin":null}');
   */
  jsonMerge: (key: Arg, path: Arg, value: Arg) => "OK" | null;
  /**
   * Returns the values at a path in several keys as JSON text. O(M) where M is the size of the values. `JSON.MGET`
   * @example db.jsonMget(["user", "nobody"], "$.name");
   */
  jsonMget: (keys: Many, path: Arg) => (B | null)[];
  /**
   * Sets JSON values in several keys atomically. O(M) where M is the size of the old and new values. `JSON.MSET`
   * @example db.jsonMset([{ key: "user", path: "$.age", value: 37 }, { key: "guest", path: "$", value: '{"name":"Bob"}' }]);
   */
  jsonMset: [
    (data: { key: Arg; path: Arg; value: Arg } | readonly { key: Arg; path: Arg; value: Arg }[]) => "OK",
    (key: Arg, path: Arg, value: Arg, ...more: Arg[]) => "OK",
  ];
  /**
   * Adds to the JSON numbers at a path. O(N) where N is the number of matches. `JSON.NUMINCRBY`
   * @example db.jsonNumincrby("user", "$.age", 1);
   */
  jsonNumincrby: (key: Arg, path: Arg, value: Arg) => Reply;
  /**
   * Multiplies the JSON numbers at a path. O(N) where N is the number of matches. `JSON.NUMMULTBY`
   * @example db.jsonNummultby("user", "$.age", 2);
   */
  jsonNummultby: (key: Arg, path: Arg, value: Arg) => Reply;
  /**
   * Raises the JSON numbers at a path to a power. O(N) where N is the number of matches. `JSON.NUMPOWBY`
   * @example db.jsonNumpowby("user", "$.age", 2);
   */
  jsonNumpowby: (key: Arg, path: Arg, value: Arg) => Reply;
  /**
   * Returns the member names of the JSON objects at a path. O(N) where N is the number of members. `JSON.OBJKEYS`
   * @example db.jsonObjkeys("user", "$");
   */
  jsonObjkeys: (key: Arg, path?: Arg) => Reply;
  /**
   * Returns the numbers of members of the JSON objects at a path. O(N) where N is the number of matches. `JSON.OBJLEN`
   * @example db.jsonObjlen("user", "$");
   */
  jsonObjlen: (key: Arg, path?: Arg) => Reply;
  /**
   * Returns the JSON values at a path as nested RESP arrays. O(M) where M is the size of the values. `JSON.RESP`
   * @example db.jsonResp("user");
   */
  jsonResp: (key: Arg, path?: Arg) => Reply;
  /**
   * Sets the JSON values at a path, or adds a member to an object. O(M) where M is the size of the old and new values. `JSON.SET`
   * @example db.jsonSet("user", "$.city", '"London"');
   */
  jsonSet: (key: Arg, path: Arg, value: Arg, options?: JsonSetOptions) => "OK" | null;
  /**
   * Appends a quoted string to the JSON strings at a path. O(N) where N is the number of matches. `JSON.STRAPPEND`
   * @example db.jsonStrappend("user", "$.name", '" Lovelace"');
   */
  jsonStrappend: [
    (key: Arg, path: Arg, value: Arg) => Reply,
    (key: Arg, value: Arg) => Reply,
  ];
  /**
   * Returns the lengths in bytes of the JSON strings at a path. O(N) where N is the number of matches. `JSON.STRLEN`
   * @example db.jsonStrlen("user", "$.name");
   */
  jsonStrlen: (key: Arg, path?: Arg) => Reply;
  /**
   * Inverts the JSON booleans at a path. O(N) where N is the number of matches. `JSON.TOGGLE`
   * @example db.jsonToggle("user", "$.admin");
   */
  jsonToggle: (key: Arg, path: Arg) => Reply;
  /**
   * Returns the types of the JSON values at a path. O(N) where N is the number of matches. `JSON.TYPE`
   * @example db.jsonType("user", "$.*");
   */
  jsonType: (key: Arg, path?: Arg) => Reply;
  /**
   * Returns the names of all keys that match a pattern. O(N) for N keys in the database. `KEYS`
   * @example db.keys("t*");
   */
  keys: (pattern: Arg) => B[];
  /**
   * Returns when the last snapshot was written, as a Unix time in seconds. O(1). `LASTSAVE`
   * @example db.lastsave();
   */
  lastsave: () => number;
  /**
   * Returns a plain-text report on latency. O(1). `LATENCY DOCTOR`
   * @example db.latencyDoctor();
   */
  latencyDoctor: () => B;
  /**
   * Draws an event's latency over time. O(1). `LATENCY GRAPH`
   * @example db.latencyGraph("command");
   */
  latencyGraph: (event: Arg) => B;
  /**
   * Returns the latency distribution of the given commands, or of all commands. O(N) where N is the number of commands with latency samples. `LATENCY HISTOGRAM`
   * @example db.latencyHistogram("set");
   */
  latencyHistogram: (...commands: Many[]) => Record<string, Reply>;
  /**
   * Returns the latency samples of an event, oldest first. O(1). `LATENCY HISTORY`
   * @example db.latencyHistory("command");
   */
  latencyHistory: (event: Arg) => [number, number][];
  /**
   * Returns the latest and maximum latency of every event. O(1). `LATENCY LATEST`
   * @example db.latencyLatest();
   */
  latencyLatest: () => Reply[];
  /**
   * Clears the samples of the given events, or of all events, and returns the number cleared. O(1). `LATENCY RESET`
   * @example db.latencyReset();
   */
  latencyReset: (...events: Many[]) => number;
  /**
   * Returns the longest common subsequence of two strings, its length or its match positions. O(N*M) for strings of N and M bytes. `LCS`
   * @example db.lcs("a", "b");
   */
  lcs: [
    (key1: Arg, key2: Arg, options: LcsOptions & { len: true }) => number,
    (key1: Arg, key2: Arg, options: LcsOptions & { idx: true }) => Record<string, Reply>,
    (key1: Arg, key2: Arg, options?: LcsOptions & { len?: false; idx?: false }) => B,
    (key1: Arg, key2: Arg, options: LcsOptions) => B | number | Record<string, Reply>,
  ];
  /**
   * Returns the element at an index; negative indexes count from the tail. O(N) in the list's nodes up to the index, O(1) at both ends. `LINDEX`
   * @example db.lindex("l", -1);
   */
  lindex: (key: Arg, index: Integer) => B | null;
  /**
   * Inserts an element before or after the first one that equals the pivot. O(N) in the elements up to the pivot. `LINSERT`
   * @example db.linsert("l", "BEFORE", "c", "b");
   */
  linsert: (key: Arg, where: Word<"BEFORE" | "AFTER">, pivot: Arg, element: Arg) => number;
  /**
   * Counts the elements of a list. O(1). `LLEN`
   * @example db.llen("l");
   */
  llen: (key: Arg) => number;
  /**
   * Atomically moves an element from either end of a list to either end of another. O(1). `LMOVE`
   * @example db.lmove("l", "m", "LEFT", "RIGHT");
   */
  lmove: (source: Arg, destination: Arg, wherefrom: Word<"LEFT" | "RIGHT">, whereto: Word<"LEFT" | "RIGHT">) => B | null;
  /**
   * Removes and returns elements of the first non-empty list. O(N+M) for N keys and M elements returned. `LMPOP`
   * @example db.lmpop(["l"], "LEFT", { count: 2 });
   */
  lmpop: (keys: Many, where: Word<"LEFT" | "RIGHT">, options?: LmpopOptions) => [B, B[]] | null;
  /**
   * Returns a drawing and the server version. `LOLWUT`
   * @example db.lolwut();
   */
  lolwut: (options?: LolwutOptions) => B;
  /**
   * Removes and returns the first element of a list, or the first `count` elements. O(N) in the elements returned. `LPOP`
   * @example db.lpop("l", 2);
   */
  lpop: [
    (key: Arg) => B | null,
    (key: Arg, count: Integer) => B[] | null,
  ];
  /**
   * Finds the index of an element in a list. O(N) in the elements compared. `LPOS`
   * @example db.lpos("l", "b", { count: 0 });
   */
  lpos: [
    (key: Arg, element: Arg, options: LposOptions & { count: Integer }) => number[],
    (key: Arg, element: Arg, options?: LposOptions & { count?: undefined }) => number | null,
    (key: Arg, element: Arg, options: LposOptions) => number | null | number[],
  ];
  /**
   * Adds elements one by one at the head of a list, creating it if needed. O(1) per element. `LPUSH`
   * @example db.lpush("l", "a", "b");
   */
  lpush: (key: Arg, ...elements: Many[]) => number;
  /**
   * Adds elements at the head of a list that exists. O(1) per element. `LPUSHX`
   * @example db.lpushx("l", "a");
   */
  lpushx: (key: Arg, ...elements: Many[]) => number;
  /**
   * Returns the elements between two indexes, inclusive. O(S+N) with S nodes up to the range and N elements in it. `LRANGE`
   * @example db.lrange("l", 0, -1);
   */
  lrange: (key: Arg, start: Integer, stop: Integer) => B[];
  /**
   * Removes matching elements from a list: the first `count`, the last `-count`, or all if `count` is 0. O(N) in the list's length. `LREM`
   * @example db.lrem("l", 1, "a");
   */
  lrem: (key: Arg, count: Integer, element: Arg) => number;
  /**
   * Replaces the element at an index. O(N) in the list's nodes up to the index, O(1) at both ends. `LSET`
   * @example db.lset("l", 0, "z");
   */
  lset: (key: Arg, index: Integer, element: Arg) => "OK";
  /**
   * Keeps the elements between two indexes, inclusive, and removes all others. O(N) in the elements removed. `LTRIM`
   * @example db.ltrim("l", 0, 1);
   */
  ltrim: (key: Arg, start: Integer, stop: Integer) => "OK";
  /**
   * Returns a plain-text report on memory usage. O(1). `MEMORY DOCTOR`
   * @example db.memoryDoctor();
   */
  memoryDoctor: () => B;
  /**
   * Reports that allocator statistics are not supported. O(1). `MEMORY MALLOC-STATS`
   * @example db.memoryMallocStats();
   */
  memoryMallocStats: () => B;
  /**
   * Immediately frees memory that is waiting to be freed in the background. O(N) where N is the number of items waiting to be freed. `MEMORY PURGE`
   * @example db.memoryPurge();
   */
  memoryPurge: () => "OK";
  /**
   * Returns a breakdown of memory usage. O(N) where N is the number of connections and databases. `MEMORY STATS`
   * @example db.memoryStats();
   */
  memoryStats: () => Record<string, Reply>;
  /**
   * Returns how many bytes a key and its value occupy. O(N) where N is the number of samples. `MEMORY USAGE`
   * @example db.memoryUsage("a");
   */
  memoryUsage: (key: Arg, options?: MemoryUsageOptions) => number | null;
  /**
   * Returns the values of several keys, with null for each key that is missing or not a string. O(N) for N keys. `MGET`
   * @example db.mget("a", "b", "c");
   */
  mget: (...keys: Many[]) => (B | null)[];
  /**
   * Moves keys to another server. O(N) where N is the number of keys, plus the cost of DUMP, DEL and RESTORE. `MIGRATE`
   * @example db.migrate("127.0.0.1", 7001, "nothing", 0, 1000);
   */
  migrate: (host: Arg, port: Integer, key: Arg, destinationDb: Integer, timeout: Integer, ...args: Many[]) => string;
  /**
   * Returns an empty list. Modules are not supported. O(N) where N is the number of loaded modules. `MODULE LIST`
   * @example db.moduleList();
   */
  moduleList: () => Reply;
  /**
   * Returns an error. Modules are not supported. O(1). `MODULE LOAD`
   * @example db.moduleLoad("search.so");
   */
  moduleLoad: (path: Arg, ...args: Many[]) => Reply;
  /**
   * Returns an error. Modules are not supported. O(1). `MODULE LOADEX`
   * @example db.moduleLoadex("search.so");
   */
  moduleLoadex: (path: Arg, ...args: Many[]) => Reply;
  /**
   * Returns an error. Modules are not supported. O(1). `MODULE UNLOAD`
   * @example db.moduleUnload("search");
   */
  moduleUnload: (name: Arg) => Reply;
  /**
   * Moves a key to the database with the given number. O(1). `MOVE`
   * @example db.move("a", 1);
   */
  move: (key: Arg, db: Integer) => number;
  /**
   * Sets several keys to strings, replacing their values. O(N) for N keys. `MSET`
   * @example db.mset({ a: 1, b: 2 });
   */
  mset: [
    (data: Readonly<Record<string, Arg>> | readonly { key: Arg; value: Arg }[]) => "OK",
    (key: Arg, value: Arg, ...more: Arg[]) => "OK",
  ];
  /**
   * Sets several keys to strings with a TTL, optionally only if all or none of them exist. O(N) for N keys. `MSETEX`
   * @example db.msetex({ a: 1, b: 2 }, { ex: 60 });
   */
  msetex: (data: Readonly<Record<string, Arg>> | readonly { key: Arg; value: Arg }[], options?: MsetexOptions) => number;
  /**
   * Sets several keys to strings, only if none of them exist. O(N) for N keys. `MSETNX`
   * @example db.msetnx({ a: 2, b: 2 });
   */
  msetnx: [
    (data: Readonly<Record<string, Arg>> | readonly { key: Arg; value: Arg }[]) => number,
    (key: Arg, value: Arg, ...more: Arg[]) => number,
  ];
  /**
   * Returns the in-memory encoding of a key's value. O(1). `OBJECT ENCODING`
   * @example db.objectEncoding("a");
   */
  objectEncoding: (key: Arg) => B | null;
  /**
   * Returns how often a key is used, on a logarithmic scale, under an LFU policy. O(1). `OBJECT FREQ`
   * @example db.objectFreq("a");
   */
  objectFreq: (key: Arg) => number | null;
  /**
   * Returns the number of seconds since a key was last accessed. O(1). `OBJECT IDLETIME`
   * @example db.objectIdletime("a");
   */
  objectIdletime: (key: Arg) => number | null;
  /**
   * Returns the reference count of a key's value. O(1). `OBJECT REFCOUNT`
   * @example db.objectRefcount("a");
   */
  objectRefcount: (key: Arg) => number | null;
  /**
   * Removes the TTL of a key. O(1). `PERSIST`
   * @example db.persist("a");
   */
  persist: (key: Arg) => number;
  /**
   * Sets the time to live (TTL) of a key in milliseconds. O(1). `PEXPIRE`
   * @example db.pexpire("a", 60000);
   */
  pexpire: (key: Arg, milliseconds: Integer, options?: PexpireOptions) => number;
  /**
   * Expires a key at a Unix time in milliseconds. O(1). `PEXPIREAT`
   * @example db.pexpireat("a", 4102444800000);
   */
  pexpireat: (key: Arg, unixTimeMilliseconds: Integer, options?: PexpireatOptions) => number;
  /**
   * Returns when a key expires, as a Unix time in milliseconds: -1 if never, -2 if the key is missing. O(1). `PEXPIRETIME`
   * @example db.pexpiretime("a");
   */
  pexpiretime: (key: Arg) => number;
  /**
   * Adds elements to a HyperLogLog, creating it if needed, and returns whether its estimate may have changed. O(1) for each element. `PFADD`
   * @example db.pfadd("visitors", "ann", "bob");
   */
  pfadd: (key: Arg, ...elements: Many[]) => number;
  /**
   * Estimates the number of distinct elements in the union of HyperLogLogs. O(1) with a small constant, O(N) with a large one for N keys. `PFCOUNT`
   * @example db.pfcount("visitors");
   */
  pfcount: (...keys: Many[]) => number;
  /**
   * Merges HyperLogLogs into the destination key. O(N) with a large constant for N keys. `PFMERGE`
   * @example db.pfmerge("r", "p", "q");
   */
  pfmerge: (destkey: Arg, ...sourcekeys: Many[]) => "OK";
  /**
   * Returns PONG, or the given message. O(1). `PING`
   * @example db.ping();
   */
  ping: (message?: Arg) => string | B;
  /**
   * Sets a key to a string with a TTL in milliseconds. O(1). `PSETEX`
   * @example db.psetex("a", 60000, 1);
   */
  psetex: (key: Arg, milliseconds: Integer, value: Arg) => "OK";
  /**
   * Returns the TTL of a key in milliseconds: -1 if there is none, -2 if the key is missing. O(1). `PTTL`
   * @example db.pttl("a");
   */
  pttl: (key: Arg) => number;
  /**
   * Publishes a message to a channel and returns the number of receivers. O(N+M) where N is the number of receivers and M the number of subscribed patterns. `PUBLISH`
   * @example db.publish("news", "hello");
   */
  publish: (channel: Arg, message: Arg) => number;
  /**
   * Lists the channels that have subscribers, excluding pattern subscriptions. O(N) where N is the number of channels. `PUBSUB CHANNELS`
   * @example db.pubsubChannels();
   */
  pubsubChannels: (pattern?: Arg) => B[];
  /**
   * Counts the distinct patterns that have subscribers. O(1). `PUBSUB NUMPAT`
   * @example db.pubsubNumpat();
   */
  pubsubNumpat: () => number;
  /**
   * Counts the subscribers of each channel, excluding pattern subscriptions. O(N) where N is the number of given channels. `PUBSUB NUMSUB`
   * @example db.pubsubNumsub("news");
   */
  pubsubNumsub: (...channels: Many[]) => Reply[];
  /**
   * Lists the shard channels that have subscribers. O(N) where N is the number of shard channels. `PUBSUB SHARDCHANNELS`
   * @example db.pubsubShardchannels();
   */
  pubsubShardchannels: (pattern?: Arg) => B[];
  /**
   * Counts the subscribers of each shard channel. O(N) where N is the number of given shard channels. `PUBSUB SHARDNUMSUB`
   * @example db.pubsubShardnumsub("news");
   */
  pubsubShardnumsub: (...shardchannels: Many[]) => Reply[];
  /**
   * Returns the name of a key chosen at random. O(1). `RANDOMKEY`
   * @example db.randomkey();
   */
  randomkey: () => B | null;
  /**
   * Lets this connection read from a replica. O(1). `READONLY`
   * @example db.readonly();
   */
  readonly: () => Reply;
  /**
   * Turns off READONLY mode for this connection. O(1). `READWRITE`
   * @example db.readwrite();
   */
  readwrite: () => Reply;
  /**
   * Renames a key, replacing any key with the new name. O(1). `RENAME`
   * @example db.rename("a", "b");
   */
  rename: (key: Arg, newkey: Arg) => "OK";
  /**
   * Renames a key unless the new name exists. O(1). `RENAMENX`
   * @example db.renamenx("a", "b");
   */
  renamenx: (key: Arg, newkey: Arg) => number;
  /**
   * Starts or stops replicating another server. O(1). `REPLICAOF`
   * @example db.replicaof("NO", "ONE");
   */
  replicaof: (...args: Many[]) => string;
  /**
   * Creates a key from a DUMP payload. O(N) for N bytes of the value, O(N*log(M)) for a sorted set of M members. `RESTORE`
   * @example db.restore("copy", 0, db.dump("a")!);
   */
  restore: (key: Arg, ttl: Integer, serializedValue: Arg, options?: RestoreOptions) => "OK";
  /**
   * Returns the server's replication role and offset. O(1). `ROLE`
   * @example db.role();
   */
  role: () => Reply[];
  /**
   * Removes and returns the last element of a list, or the last `count` elements. O(N) in the elements returned. `RPOP`
   * @example db.rpop("l");
   */
  rpop: [
    (key: Arg) => B | null,
    (key: Arg, count: Integer) => B[] | null,
  ];
  /**
   * Atomically moves the last element of a list to the head of another. O(1). `RPOPLPUSH`
   * @example db.rpoplpush("l", "m");
   */
  rpoplpush: (source: Arg, destination: Arg) => B | null;
  /**
   * Adds elements at the tail of a list, creating it if needed. O(1) per element. `RPUSH`
   * @example db.rpush("l", "a", "b");
   */
  rpush: (key: Arg, ...elements: Many[]) => number;
  /**
   * Adds elements at the tail of a list that exists. O(1) per element. `RPUSHX`
   * @example db.rpushx("l", "b");
   */
  rpushx: (key: Arg, ...elements: Many[]) => number;
  /**
   * Adds members to a set, creating it if needed. O(1) for each member. `SADD`
   * @example db.sadd("s", "a", "b", "a");
   */
  sadd: (key: Arg, ...members: Many[]) => number;
  /**
   * Iterates over the keys of the database with a cursor. With WITHTYPE, each key is followed by its type. O(1) for each call, O(N) for a full iteration over N keys. `SCAN`
   * @example db.scan(0, { match: "a*" });
   */
  scan: (cursor: Arg, options?: ScanOptions) => [B, B[]];
  /**
   * Counts the members of a set. O(1). `SCARD`
   * @example db.scard("s");
   */
  scard: (key: Arg) => number;
  /**
   * Returns whether each script is cached. O(N) with N being the number of scripts to check (so checking a single script is an O(1) operation). `SCRIPT EXISTS`
   * @example db.scriptExists("e0e1f9fabfc9d4800c877a703b823ac0578ff8db");
   */
  scriptExists: (...sha1s: Many[]) => number[];
  /**
   * Clears the script cache. O(N) with N being the number of scripts in cache. `SCRIPT FLUSH`
   * @example db.scriptFlush();
   */
  scriptFlush: (options?: ScriptFlushOptions) => "OK";
  /**
   * Stops the running script, unless it has written data. O(1). `SCRIPT KILL`
   * @example db.scriptKill();
   */
  scriptKill: () => "OK";
  /**
   * Caches a script without running it and returns its SHA-1 hash. O(N) with N being the length in bytes of the script body. `SCRIPT LOAD`
   * @example db.scriptLoad("return 1");
   */
  scriptLoad: (script: Arg) => B;
  /**
   * Returns the difference between the first set and the others. O(N*M) for M sets and N members of the first. `SDIFF`
   * @example db.sdiff("s", "t");
   */
  sdiff: (...keys: Many[]) => B[];
  /**
   * Stores the difference between the first set and the others and returns its size. O(N*M) for M sets and N members of the first. `SDIFFSTORE`
   * @example db.sdiffstore("u", "s", "t");
   */
  sdiffstore: (destination: Arg, ...keys: Many[]) => number;
  /**
   * Selects the connection's database. O(1). `SELECT`
   * @example db.select(1);
   */
  select: (index: Integer) => "OK";
  /**
   * Sets a key to a string, replacing any value. Options add a TTL or make the write conditional. O(1). `SET`
   * @example db.set("a", "hello", { ex: 60, nx: true });
   */
  set: [
    (key: Arg, value: Arg, options: SetOptions & { get: true }) => B | null,
    (key: Arg, value: Arg, options?: SetOptions & { get?: false }) => "OK" | null,
    (key: Arg, value: Arg, options: SetOptions) => "OK" | null | B,
  ];
  /**
   * Sets or clears one bit of a string, growing it if needed, and returns the previous bit. O(1). `SETBIT`
   * @example db.setbit("a", 7, 1);
   */
  setbit: (key: Arg, offset: Integer, value: Integer) => number;
  /**
   * Sets a key to a string with a TTL in seconds. O(1). `SETEX`
   * @example db.setex("a", 60, "hello");
   */
  setex: (key: Arg, seconds: Integer, value: Arg) => "OK";
  /**
   * Sets a key to a string unless it exists. O(1). `SETNX`
   * @example db.setnx("a", 1);
   */
  setnx: (key: Arg, value: Arg) => number;
  /**
   * Overwrites a string from an offset, padding with zero bytes if needed, and returns the new length. O(N) for the N bytes written, and for any zero padding. `SETRANGE`
   * @example db.setrange("a", 6, "redis");
   */
  setrange: (key: Arg, offset: Integer, value: Arg) => number;
  /**
   * Returns the intersection of the given sets. O(N*M) for M sets and N members of the smallest. `SINTER`
   * @example db.sinter("s", "t");
   */
  sinter: (...keys: Many[]) => B[];
  /**
   * Returns the size of the intersection of the given sets. O(N*M) for M sets and N members of the smallest. `SINTERCARD`
   * @example db.sintercard(["s", "t"]);
   */
  sintercard: (keys: Many, options?: SintercardOptions) => number;
  /**
   * Stores the intersection of the given sets and returns its size. O(N*M) for M sets and N members of the smallest. `SINTERSTORE`
   * @example db.sinterstore("u", "s", "t");
   */
  sinterstore: (destination: Arg, ...keys: Many[]) => number;
  /**
   * Returns whether a value is a member of a set. O(1). `SISMEMBER`
   * @example db.sismember("s", "a");
   */
  sismember: (key: Arg, member: Arg) => number;
  /**
   * Alias of REPLICAOF. O(1). `SLAVEOF`
   * @example db.slaveof("NO", "ONE");
   */
  slaveof: (...args: Many[]) => string;
  /**
   * Returns recent slow commands, newest first. O(N) where N is the number of entries returned. `SLOWLOG GET`
   * @example db.slowlogGet();
   */
  slowlogGet: (count?: Integer) => Reply[];
  /**
   * Counts the entries of the slow log. O(1). `SLOWLOG LEN`
   * @example db.slowlogLen();
   */
  slowlogLen: () => number;
  /**
   * Clears the slow log. O(N) where N is the number of entries in the log. `SLOWLOG RESET`
   * @example db.slowlogReset();
   */
  slowlogReset: () => "OK";
  /**
   * Lists the members of a set. O(N) for N members. `SMEMBERS`
   * @example db.smembers("s");
   */
  smembers: (key: Arg) => B[];
  /**
   * Returns whether each value is a member of a set. O(1) for each member. `SMISMEMBER`
   * @example db.smismember("s", "a", "b");
   */
  smismember: (key: Arg, ...members: Many[]) => number[];
  /**
   * Atomically moves a member to another set. O(1). `SMOVE`
   * @example db.smove("s", "t", "a");
   */
  smove: (source: Arg, destination: Arg, member: Arg) => number;
  /**
   * Returns or stores the elements of a list, set or sorted set in sorted order. O(N+M*log(M)) for N elements of which M are returned; O(N) when they are not sorted. `SORT`
   * @example db.sort("l", { desc: true });
   */
  sort: [
    (key: Arg, options: SortOptions & { store: Arg }) => number,
    (key: Arg, options?: SortOptions & { store?: undefined }) => (B | null)[],
    (key: Arg, options: SortOptions) => (B | null)[] | number,
  ];
  /**
   * Returns the elements of a list, set or sorted set in sorted order. O(N+M*log(M)) for N elements of which M are returned; O(N) when they are not sorted. `SORT_RO`
   * @example db.sortRo("l", { alpha: true });
   */
  sortRo: (key: Arg, options?: SortRoOptions) => (B | null)[];
  /**
   * Removes and returns random members of a set. O(1); with a count O(N) for N members popped. `SPOP`
   * @example db.spop("s");
   */
  spop: [
    (key: Arg) => B | null,
    (key: Arg, count: Integer) => B[],
  ];
  /**
   * Publishes a message to a shard channel and returns the number of receivers. O(N) where N is the number of receivers. `SPUBLISH`
   * @example db.spublish("news", "hello");
   */
  spublish: (shardchannel: Arg, message: Arg) => number;
  /**
   * Returns random members of a set. A negative count allows duplicates. O(1); with a count O(N) for N members returned. `SRANDMEMBER`
   * @example db.srandmember("s");
   */
  srandmember: [
    (key: Arg) => B | null,
    (key: Arg, count: Integer) => B[],
  ];
  /**
   * Removes members from a set. O(1) for each member. `SREM`
   * @example db.srem("s", "a", "c");
   */
  srem: (key: Arg, ...members: Many[]) => number;
  /**
   * Iterates over the members of a set with a cursor. O(1) for each call, O(N) for a full iteration over N members. `SSCAN`
   * @example db.sscan("s", 0);
   */
  sscan: (key: Arg, cursor: Arg, options?: SscanOptions) => [B, B[]];
  /**
   * Returns the length of a string in bytes, or 0 if the key is missing. O(1). `STRLEN`
   * @example db.strlen("a");
   */
  strlen: (key: Arg) => number;
  /**
   * Alias of GETRANGE. O(N) for the N bytes returned. `SUBSTR`
   * @example db.substr("a", 0, 1);
   */
  substr: (key: Arg, start: Integer, end: Integer) => B;
  /**
   * Returns the union of the given sets. O(N) for N members in all sets. `SUNION`
   * @example db.sunion("s", "t");
   */
  sunion: (...keys: Many[]) => B[];
  /**
   * Stores the union of the given sets and returns its size. O(N) for N members in all sets. `SUNIONSTORE`
   * @example db.sunionstore("u", "s", "t");
   */
  sunionstore: (destination: Arg, ...keys: Many[]) => number;
  /**
   * Exchanges two databases. O(N) for N keys that clients watch or block on. `SWAPDB`
   * @example db.swapdb(0, 1);
   */
  swapdb: (index1: Integer, index2: Integer) => "OK";
  /**
   * Returns the current Unix time as seconds and microseconds. O(1). `TIME`
   * @example db.time();
   */
  time: () => [B, B];
  /**
   * Updates the last access time of keys and counts those that exist. O(N) for N keys. `TOUCH`
   * @example db.touch("a", "b", "c");
   */
  touch: (...keys: Many[]) => number;
  /**
   * Returns the TTL of a key in seconds: -1 if there is none, -2 if the key is missing. O(1). `TTL`
   * @example db.ttl("a");
   */
  ttl: (key: Arg) => number;
  /**
   * Returns the type of the value that a key holds. O(1). `TYPE`
   * @example db.type("l");
   */
  type: (key: Arg) => string;
  /**
   * Deletes keys and frees their memory in the background. O(N) for N keys; memory is freed incrementally. `UNLINK`
   * @example db.unlink("a");
   */
  unlink: (...keys: Many[]) => number;
  /**
   * Unwatches all keys. O(1). `UNWATCH`
   * @example db.unwatch();
   */
  unwatch: () => "OK";
  /**
   * Aborts the next EXEC if any of the given keys is modified. O(1) for every key. `WATCH`
   * @example db.watch("a");
   */
  watch: (...keys: Many[]) => "OK";
  /**
   * Acknowledges pending entries of a consumer group and returns the number acknowledged. O(log N) for each id, N being the pending entries. `XACK`
   * @example db.xack("x", "g", "1-0");
   */
  xack: (key: Arg, group: Arg, ...ids: Many[]) => number;
  /**
   * Acknowledges and deletes stream entries. Options control how references from other groups are handled. O(1) for each id. `XACKDEL`
   * @example db.xackdel("x", "g", ["1-0"]);
   */
  xackdel: (key: Arg, group: Arg, ids: Many, options?: XackdelOptions) => number[];
  /**
   * Appends an entry to a stream and optionally trims the stream. O(1), and O(N) for N entries trimmed. `XADD`
   * @example db.xadd("x", "1-*", { name: "ann" });
   */
  xadd: [
    (key: Arg, id: Arg, data: Readonly<Record<string, Arg>> | readonly { field: Arg; value: Arg }[], options: XaddOptions & { nomkstream: boolean }) => B | null,
    (key: Arg, id: Arg, data: Readonly<Record<string, Arg>> | readonly { field: Arg; value: Arg }[], options?: XaddOptions) => B,
    (key: Arg, id: Arg, field: Arg, value: Arg, ...more: Arg[]) => B,
  ];
  /**
   * Scans for idle pending entries and transfers them to a consumer. O(1) for a small COUNT. `XAUTOCLAIM`
   * @example db.xautoclaim("x", "g", "bob", 0, 0);
   */
  xautoclaim: (key: Arg, group: Arg, consumer: Arg, minIdleTime: Arg, start: Arg, options?: XautoclaimOptions) => [B, ([B, B[]] | B)[], B[]];
  /**
   * Sets how long a stream remembers idempotency IDs, and how many for each producer. O(N) for N idempotency IDs, which are forgotten if a setting changes. `XCFGSET`
   * @example db.xcfgset("x", "IDMP-DURATION", 3600);
   */
  xcfgset: (key: Arg, ...args: Many[]) => "OK";
  /**
   * Transfers the given pending entries to a consumer if they have been idle long enough. O(log N) for each id, N being the pending entries. `XCLAIM`
   * @example db.xclaim("x", "g", "bob", 0, ["1-0"], { justid: true });
   */
  xclaim: (key: Arg, group: Arg, consumer: Arg, minIdleTime: Arg, ids: Many, options?: XclaimOptions) => ([B, B[]] | B)[];
  /**
   * Deletes stream entries and returns the number deleted. O(1) for each id. `XDEL`
   * @example db.xdel("x", "1-0");
   */
  xdel: (key: Arg, ...ids: Many[]) => number;
  /**
   * Deletes stream entries and returns a status for each. Options control how references from groups are handled. O(1) for each id. `XDELEX`
   * @example db.xdelex("x", ["1-0"]);
   */
  xdelex: (key: Arg, ids: Many, options?: XdelexOptions) => number[];
  /**
   * Creates a consumer group that reads the entries after an ID. `$` means the last ID. O(1). `XGROUP CREATE`
   * @example db.xgroupCreate("x", "g", "$", { mkstream: true });
   */
  xgroupCreate: (key: Arg, group: Arg, idSelector: Arg, options?: XgroupCreateOptions) => "OK";
  /**
   * Adds a consumer to a group. O(1). `XGROUP CREATECONSUMER`
   * @example db.xgroupCreateconsumer("x", "g", "ann");
   */
  xgroupCreateconsumer: (key: Arg, group: Arg, consumer: Arg) => number;
  /**
   * Deletes a consumer and returns the number of pending entries it had. O(N) for N pending entries. `XGROUP DELCONSUMER`
   * @example db.xgroupDelconsumer("x", "g", "ann");
   */
  xgroupDelconsumer: (key: Arg, group: Arg, consumer: Arg) => number;
  /**
   * Deletes a consumer group and its list of pending entries. O(N) for N pending entries. `XGROUP DESTROY`
   * @example db.xgroupDestroy("x", "g");
   */
  xgroupDestroy: (key: Arg, group: Arg) => number;
  /**
   * Sets the ID after which a consumer group reads entries. O(1). `XGROUP SETID`
   * @example db.xgroupSetid("x", "g", 0);
   */
  xgroupSetid: (key: Arg, group: Arg, idSelector: Arg, options?: XgroupSetidOptions) => "OK";
  /**
   * Records an idempotency ID for an existing stream entry. Used in append-only files and slot migration. O(log N) for N idempotency IDs. `XIDMPRECORD`
   * @example db.xidmprecord("x", "shop", "order-7", "1-0");
   */
  xidmprecord: (key: Arg, pid: Arg, iid: Arg, streamId: Arg) => "OK";
  /**
   * Lists the consumers of a group. O(N) for N consumers. `XINFO CONSUMERS`
   * @example db.xinfoConsumers("x", "g");
   */
  xinfoConsumers: (key: Arg, group: Arg) => Record<string, Reply>[];
  /**
   * Lists the groups of a stream. O(N) for N groups. `XINFO GROUPS`
   * @example db.xinfoGroups("x");
   */
  xinfoGroups: (key: Arg) => Record<string, Reply>[];
  /**
   * Describes a stream. FULL includes its entries, groups and pending entries. O(N) for N nodes of a hundred entries. `XINFO STREAM`
   * @example db.xinfoStream("x");
   */
  xinfoStream: (key: Arg, options?: XinfoStreamOptions) => Record<string, Reply>;
  /**
   * Counts the entries of a stream. O(1). `XLEN`
   * @example db.xlen("x");
   */
  xlen: (key: Arg) => number;
  /**
   * Releases pending entries so that any consumer can claim them at once, and returns the number released. O(log N) for each id, N being the pending entries. `XNACK`
   * @example db.xnack("x", "g", "FAIL", ["1-0"]);
   */
  xnack: (key: Arg, group: Arg, mode: Word<"SILENT" | "FAIL" | "FATAL">, ids: Many, options?: XnackOptions) => number;
  /**
   * Summarizes or lists the pending entries of a consumer group. O(N) for N consumers in the summary form, otherwise for N entries scanned. `XPENDING`
   * @example db.xpending("x", "g");
   */
  xpending: [
    (key: Arg, group: Arg) => [number, B | null, B | null, [B, B][] | null],
    (key: Arg, group: Arg, start: Arg, end: Arg, count: Integer, consumerOrOptions?: Arg | XpendingOptions, options?: XpendingOptions) => [B, B, number, number][],
  ];
  /**
   * Returns the stream entries between two IDs. O(N) for N entries returned. `XRANGE`
   * @example db.xrange("x", "-", "+");
   */
  xrange: (key: Arg, start: Arg, end: Arg, options?: XrangeOptions) => [B, B[]][] | null;
  /**
   * Reads the entries after a given ID from each stream, optionally blocking until one arrives. O(N) for N entries returned. `XREAD`
   * @example db.xread({ x: 0 }, { count: 1 });
   */
  xread: (streams: Readonly<Record<string, Arg>> | readonly { key: Arg; id: Arg }[], options?: XreadOptions) => Record<string, [B, B[]][]> | null;
  /**
   * Reads new or pending entries as a consumer in a group, optionally blocking until one arrives. O(N log M) for N entries returned, M being the pending entries. `XREADGROUP`
   * @example db.xreadgroup("g", "ann", { x: ">" });
   */
  xreadgroup: (group: Arg, consumer: Arg, streams: Readonly<Record<string, Arg>> | readonly { key: Arg; id: Arg }[], options?: XreadgroupOptions) => Record<string, [B, B[] | null][]> | null;
  /**
   * Returns the stream entries between two IDs, newest first. O(N) for N entries returned. `XREVRANGE`
   * @example db.xrevrange("x", "+", "-", { count: 1 });
   */
  xrevrange: (key: Arg, end: Arg, start: Arg, options?: XrevrangeOptions) => [B, B[]][] | null;
  /**
   * Sets the last ID and the counters of a stream. O(1). `XSETID`
   * @example db.xsetid("x", "5-0");
   */
  xsetid: (key: Arg, lastId: Arg, options?: XsetidOptions) => "OK";
  /**
   * Trims a stream to a maximum length or minimum ID and returns the number of entries deleted. O(N) for N entries deleted. `XTRIM`
   * @example db.xtrim("x", { maxlen: 1 });
   */
  xtrim: (key: Arg, options: XtrimOptions) => number;
  /**
   * Sets or increments the scores of sorted set members, adding new members as needed. O(log N) for each member. `ZADD`
   * @example db.zadd("board", [{ score: 3, member: "ann" }, { score: 5, member: "bob" }]);
   */
  zadd: [
    (key: Arg, data: { score: Double; member: Arg } | readonly { score: Double; member: Arg }[], options: ZaddOptions & { incr: true }) => number | null,
    (key: Arg, data: { score: Double; member: Arg } | readonly { score: Double; member: Arg }[], options?: ZaddOptions & { incr?: false }) => number,
    (key: Arg, data: { score: Double; member: Arg } | readonly { score: Double; member: Arg }[], options: ZaddOptions) => number | null,
    (key: Arg, score: Double, member: Arg, ...more: Arg[]) => number,
  ];
  /**
   * Counts the members of a sorted set. O(1). `ZCARD`
   * @example db.zcard("board");
   */
  zcard: (key: Arg) => number;
  /**
   * Counts the members with scores in a range. O(log N). `ZCOUNT`
   * @example db.zcount("board", "(3", "+inf");
   */
  zcount: (key: Arg, min: Double, max: Double) => number;
  /**
   * Returns the difference between the first sorted set and the others. O(N K + M log M), N being the members of the first of K inputs, M those in the reply. `ZDIFF`
   * @example db.zdiff(["z", "y"], { withscores: true });
   */
  zdiff: [
    (keys: Many, options: ZdiffOptions & { withscores: true }) => [B, number][],
    (keys: Many, options?: ZdiffOptions & { withscores?: false }) => B[],
    (keys: Many, options: ZdiffOptions) => B[] | [B, number][],
  ];
  /**
   * Stores the difference between the first sorted set and the others. O(N K + M log M), N being the members of the first of K inputs, M those stored. `ZDIFFSTORE`
   * @example db.zdiffstore("x", ["z", "y"]);
   */
  zdiffstore: (destination: Arg, keys: Many) => number;
  /**
   * Adds to the score of a member, which starts from 0. O(log N). `ZINCRBY`
   * @example db.zincrby("board", 2.5, "ann");
   */
  zincrby: (key: Arg, increment: Double, member: Arg) => number;
  /**
   * Returns the intersection of sorted sets, aggregating their scores. O(N K + M log M), N being the members of the smallest of K inputs, M those in the reply. `ZINTER`
   * @example db.zinter(["z", "y"], { withscores: true });
   */
  zinter: [
    (keys: Many, options: ZinterOptions & { withscores: true }) => [B, number][],
    (keys: Many, options?: ZinterOptions & { withscores?: false }) => B[],
    (keys: Many, options: ZinterOptions) => B[] | [B, number][],
  ];
  /**
   * Returns the size of the intersection of sorted sets, up to a limit. O(N K), N being the members of the smallest of K inputs. `ZINTERCARD`
   * @example db.zintercard(["z", "y"]);
   */
  zintercard: (keys: Many, options?: ZintercardOptions) => number;
  /**
   * Stores the intersection of sorted sets, aggregating their scores. O(N K + M log M), N being the members of the smallest of K inputs, M those stored. `ZINTERSTORE`
   * @example db.zinterstore("x", ["z", "y"], { weights: [1, 2] });
   */
  zinterstore: (destination: Arg, keys: Many, options?: ZinterstoreOptions) => number;
  /**
   * Counts the members in a lexicographic range. O(log N). `ZLEXCOUNT`
   * @example db.zlexcount("z", "[a", "(c");
   */
  zlexcount: (key: Arg, min: Arg, max: Arg) => number;
  /**
   * Removes and returns members of the first non-empty sorted set. O(K + M log N), K being the keys and M the entries removed. `ZMPOP`
   * @example db.zmpop(["z"], "MAX");
   */
  zmpop: (keys: Many, where: Word<"MIN" | "MAX">, options?: ZmpopOptions) => [B, [B, number][]] | null;
  /**
   * Returns the scores of several members. O(1) for each member. `ZMSCORE`
   * @example db.zmscore("z", "a", "b");
   */
  zmscore: (key: Arg, ...members: Many[]) => (number | null)[];
  /**
   * Removes and returns the members with the highest scores. O(M log N), M being the entries removed. `ZPOPMAX`
   * @example db.zpopmax("z");
   */
  zpopmax: [
    (key: Arg) => [B, number] | [],
    (key: Arg, count: Integer) => [B, number][],
  ];
  /**
   * Removes and returns the members with the lowest scores. O(M log N), M being the entries removed. `ZPOPMIN`
   * @example db.zpopmin("z", 2);
   */
  zpopmin: [
    (key: Arg) => [B, number] | [],
    (key: Arg, count: Integer) => [B, number][],
  ];
  /**
   * Returns random members of a sorted set. A negative count allows duplicates. O(M log N), M being the members in the reply. `ZRANDMEMBER`
   * @example db.zrandmember("z", 1, { withscores: true });
   */
  zrandmember: [
    (key: Arg) => B | null,
    (key: Arg, count: Integer, options: ZrandmemberOptions & { withscores: true }) => [B, number][],
    (key: Arg, count: Integer, options?: ZrandmemberOptions & { withscores?: false }) => B[],
    (key: Arg, count: Integer, options: ZrandmemberOptions) => B[] | [B, number][],
  ];
  /**
   * Returns the members in a rank, score or lexicographic range. O(log N + M), M being the entries in the reply. `ZRANGE`
   * @example db.zrange("board", 0, 9, { rev: true, withscores: true });
   */
  zrange: [
    (key: Arg, start: Arg, stop: Arg, options: ZrangeOptions & { withscores: true }) => [B, number][],
    (key: Arg, start: Arg, stop: Arg, options?: ZrangeOptions & { withscores?: false }) => B[],
    (key: Arg, start: Arg, stop: Arg, options: ZrangeOptions) => B[] | [B, number][],
  ];
  /**
   * Returns the members in a lexicographic range. All scores must be equal. O(log N + M), M being the members in the reply. `ZRANGEBYLEX`
   * @example db.zrangebylex("z", "[b", "+");
   */
  zrangebylex: (key: Arg, min: Arg, max: Arg, options?: ZrangebylexOptions) => B[];
  /**
   * Returns the members with scores in a range, lowest first. O(log N + M), M being the entries in the reply. `ZRANGEBYSCORE`
   * @example db.zrangebyscore("z", "(1", "+inf", { limit: [0, 1] });
   */
  zrangebyscore: [
    (key: Arg, min: Double, max: Double, options: ZrangebyscoreOptions & { withscores: true }) => [B, number][],
    (key: Arg, min: Double, max: Double, options?: ZrangebyscoreOptions & { withscores?: false }) => B[],
    (key: Arg, min: Double, max: Double, options: ZrangebyscoreOptions) => B[] | [B, number][],
  ];
  /**
   * Stores the result of a ZRANGE and returns its size. O(log N + M), M being the entries stored. `ZRANGESTORE`
   * @example db.zrangestore("y", "z", 0, 1);
   */
  zrangestore: (dst: Arg, src: Arg, min: Arg, max: Arg, options?: ZrangestoreOptions) => number;
  /**
   * Returns the zero-based rank of a member, lowest score first. O(log N). `ZRANK`
   * @example db.zrank("z", "b", { withscore: true });
   */
  zrank: [
    (key: Arg, member: Arg, options: ZrankOptions & { withscore: true }) => [number, number] | null,
    (key: Arg, member: Arg, options?: ZrankOptions & { withscore?: false }) => number | null,
    (key: Arg, member: Arg, options: ZrankOptions) => number | null | [number, number],
  ];
  /**
   * Removes members from a sorted set and returns the number removed. O(log N) for each member. `ZREM`
   * @example db.zrem("z", "a");
   */
  zrem: (key: Arg, ...members: Many[]) => number;
  /**
   * Removes the members in a lexicographic range. All scores must be equal. O(M log N), M being the members removed. `ZREMRANGEBYLEX`
   * @example db.zremrangebylex("z", "-", "(b");
   */
  zremrangebylex: (key: Arg, min: Arg, max: Arg) => number;
  /**
   * Removes the members in a range of ranks. O(M log N), M being the members removed. `ZREMRANGEBYRANK`
   * @example db.zremrangebyrank("z", 0, 0);
   */
  zremrangebyrank: (key: Arg, start: Integer, stop: Integer) => number;
  /**
   * Removes the members with scores in a range. O(M log N), M being the members removed. `ZREMRANGEBYSCORE`
   * @example db.zremrangebyscore("z", 2, 3);
   */
  zremrangebyscore: (key: Arg, min: Double, max: Double) => number;
  /**
   * Returns the members in a range of ranks, highest score first. O(log N + M), M being the entries in the reply. `ZREVRANGE`
   * @example db.zrevrange("z", 0, 0, { withscores: true });
   */
  zrevrange: [
    (key: Arg, start: Integer, stop: Integer, options: ZrevrangeOptions & { withscores: true }) => [B, number][],
    (key: Arg, start: Integer, stop: Integer, options?: ZrevrangeOptions & { withscores?: false }) => B[],
    (key: Arg, start: Integer, stop: Integer, options: ZrevrangeOptions) => B[] | [B, number][],
  ];
  /**
   * Returns the members in a lexicographic range, in reverse order. All scores must be equal. O(log N + M), M being the members in the reply. `ZREVRANGEBYLEX`
   * @example db.zrevrangebylex("z", "+", "-");
   */
  zrevrangebylex: (key: Arg, max: Arg, min: Arg, options?: ZrevrangebylexOptions) => B[];
  /**
   * Returns the members with scores in a range, highest first. O(log N + M), M being the entries in the reply. `ZREVRANGEBYSCORE`
   * @example db.zrevrangebyscore("z", "+inf", 2);
   */
  zrevrangebyscore: [
    (key: Arg, max: Double, min: Double, options: ZrevrangebyscoreOptions & { withscores: true }) => [B, number][],
    (key: Arg, max: Double, min: Double, options?: ZrevrangebyscoreOptions & { withscores?: false }) => B[],
    (key: Arg, max: Double, min: Double, options: ZrevrangebyscoreOptions) => B[] | [B, number][],
  ];
  /**
   * Returns the zero-based rank of a member, highest score first. O(log N). `ZREVRANK`
   * @example db.zrevrank("z", "b");
   */
  zrevrank: [
    (key: Arg, member: Arg, options: ZrevrankOptions & { withscore: true }) => [number, number] | null,
    (key: Arg, member: Arg, options?: ZrevrankOptions & { withscore?: false }) => number | null,
    (key: Arg, member: Arg, options: ZrevrankOptions) => number | null | [number, number],
  ];
  /**
   * Iterates over the members of a sorted set with a cursor. O(1) per call, O(N) for a full iteration. `ZSCAN`
   * @example db.zscan("z", 0);
   */
  zscan: (key: Arg, cursor: Arg, options?: ZscanOptions) => [B, B[]];
  /**
   * Returns the score of a member. O(1). `ZSCORE`
   * @example db.zscore("z", "a");
   */
  zscore: (key: Arg, member: Arg) => number | null;
  /**
   * Returns the union of sorted sets, aggregating their scores. O(N + M log M), N being the members of all inputs and M those in the reply. `ZUNION`
   * @example db.zunion(["z", "y"], { withscores: true });
   */
  zunion: [
    (keys: Many, options: ZunionOptions & { withscores: true }) => [B, number][],
    (keys: Many, options?: ZunionOptions & { withscores?: false }) => B[],
    (keys: Many, options: ZunionOptions) => B[] | [B, number][],
  ];
  /**
   * Stores the union of sorted sets, aggregating their scores. O(N + M log M), N being the members of all inputs and M those stored. `ZUNIONSTORE`
   * @example db.zunionstore("x", ["z", "y"], { aggregate: "MAX" });
   */
  zunionstore: (destination: Arg, keys: Many, options?: ZunionstoreOptions) => number;
}

/** Blocking commands, which only the async client has. */
export interface Waiting<B = string> {
  /**
   * Like LMOVE, but blocks while the source is empty. O(1). `BLMOVE`
   * @example await db.asyncClient().blmove("jobs", "doing", "LEFT", "RIGHT", 1);
   */
  blmove: (source: Arg, destination: Arg, wherefrom: Word<"LEFT" | "RIGHT">, whereto: Word<"LEFT" | "RIGHT">, timeout: Double, options?: WaitOptions) => B | null;
  /**
   * Like LMPOP, but blocks while all lists are empty. O(N+M) for N keys and M elements returned. `BLMPOP`
   * @example await db.asyncClient().blmpop(1, ["urgent", "jobs"], "LEFT", { count: 2 });
   */
  blmpop: (timeout: Double, keys: Many, where: Word<"LEFT" | "RIGHT">, options?: BlmpopOptions & WaitOptions) => [B, B[]] | null;
  /**
   * Pops the head of the first non-empty list. Blocks while all are empty. O(N) in the keys. `BLPOP`
   * @example await db.asyncClient().blpop(["urgent", "jobs"], 1);
   */
  blpop: (keys: Many, timeout: Double, options?: WaitOptions) => [B, B] | null;
  /**
   * Pops the tail of the first non-empty list. Blocks while all are empty. O(N) in the keys. `BRPOP`
   * @example await db.asyncClient().brpop(["jobs"], 1);
   */
  brpop: (keys: Many, timeout: Double, options?: WaitOptions) => [B, B] | null;
  /**
   * Like RPOPLPUSH, but blocks while the source is empty. O(1). `BRPOPLPUSH`
   * @example await db.asyncClient().brpoplpush("jobs", "doing", 1);
   */
  brpoplpush: (source: Arg, destination: Arg, timeout: Double, options?: WaitOptions) => B | null;
  /**
   * Like ZMPOP, but blocks while all sorted sets are empty. O(K + M log N), K being the keys and M the entries removed. `BZMPOP`
   * @example await db.asyncClient().bzmpop(1, ["z"], "MIN");
   */
  bzmpop: (timeout: Double, keys: Many, where: Word<"MIN" | "MAX">, options?: BzmpopOptions & WaitOptions) => [B, [B, number][]] | null;
  /**
   * Pops the member with the highest score from the first non-empty sorted set. Blocks while all are empty. O(log N). `BZPOPMAX`
   * @example await db.asyncClient().bzpopmax(["z"], 1);
   */
  bzpopmax: (keys: Many, timeout: Double, options?: WaitOptions) => [B, B, number] | null;
  /**
   * Pops the member with the lowest score from the first non-empty sorted set. Blocks while all are empty. O(log N). `BZPOPMIN`
   * @example await db.asyncClient().bzpopmin(["z"], 1);
   */
  bzpopmin: (keys: Many, timeout: Double, options?: WaitOptions) => [B, B, number] | null;
  /**
   * Writes a snapshot and blocks until it is durable. O(N) where N is the number of keys in all databases. `SAVE`
   * @example await db.asyncClient().save();
   */
  save: (options?: WaitOptions) => "OK";
  /**
   * Blocks until enough replicas acknowledge the connection's writes or the timeout expires. Returns their number. O(1). `WAIT`
   * @example await db.asyncClient().wait(0, 10);
   */
  wait: (numreplicas: Integer, timeout: Integer, options?: WaitOptions) => number;
  /**
   * Blocks until the connection's writes are in the append-only logs of this server and enough replicas, or the timeout expires. Returns both counts. O(1). `WAITAOF`
   * @example await db.asyncClient().waitaof(0, 0, 10);
   */
  waitaof: (numlocal: Integer, numreplicas: Integer, timeout: Integer, options?: WaitOptions) => [number, number];
  /**
   * Reads the entries after a given ID from each stream, optionally blocking until one arrives. O(N) for N entries returned. `XREAD`
   * @example await db.asyncClient().xread({ x: 0 }, { count: 1 });
   */
  xread: (streams: Readonly<Record<string, Arg>> | readonly { key: Arg; id: Arg }[], options?: XreadOptions & { block?: Integer } & WaitOptions) => Record<string, [B, B[]][]> | null;
  /**
   * Reads new or pending entries as a consumer in a group, optionally blocking until one arrives. O(N log M) for N entries returned, M being the pending entries. `XREADGROUP`
   * @example await db.asyncClient().xreadgroup("g", "ann", { x: ">" });
   */
  xreadgroup: (group: Arg, consumer: Arg, streams: Readonly<Record<string, Arg>> | readonly { key: Arg; id: Arg }[], options?: XreadgroupOptions & { block?: Integer } & WaitOptions) => Record<string, [B, B[] | null][]> | null;
}

/** Options of BGSAVE. */
export type BgsaveOptions = { schedule?: boolean };

/** Options of BITCOUNT. */
export type BitcountOptions = OneOf<{ byte: boolean; bit: boolean }>;

/** Options of BITPOS. */
export type BitposOptions = OneOf<{ byte: boolean; bit: boolean }>;

/** Options of BLMPOP. */
export type BlmpopOptions = { count?: Integer };

/** Options of BZMPOP. */
export type BzmpopOptions = { count?: Integer };

/** Options of CLIENT KILL. */
export type ClientKillOptions = { id?: Integer; type?: Arg; user?: Arg; addr?: Arg; laddr?: Arg; skipme?: Word<"YES" | "NO">; maxage?: Integer };

/** Options of CLIENT LIST. */
export type ClientListOptions = { type?: Word<"NORMAL" | "MASTER" | "REPLICA" | "PUBSUB">; id?: Integer | readonly Integer[] };

/** Options of CLIENT PAUSE. */
export type ClientPauseOptions = OneOf<{ write: boolean; all: boolean }>;

/** Options of CLIENT UNBLOCK. */
export type ClientUnblockOptions = OneOf<{ timeout: boolean; error: boolean }>;

/** Options of CLUSTER FAILOVER. */
export type ClusterFailoverOptions = OneOf<{ force: boolean; takeover: boolean }>;

/** Options of CLUSTER RESET. */
export type ClusterResetOptions = OneOf<{ hard: boolean; soft: boolean }>;

/** Options of CLUSTER SETSLOT. */
export type ClusterSetslotOptions = ExactlyOne<{ importing: Arg; migrating: Arg; node: Arg; stable: boolean }>;

/** Options of COMMAND LIST. */
export type CommandListOptions = { filterby?: readonly [Word<"MODULE">, Arg] | readonly [Word<"ACLCAT">, Arg] | readonly [Word<"PATTERN">, Arg] };

/** Options of COPY. */
export type CopyOptions = { db?: Integer; replace?: boolean };

/** Options of DELEX. */
export type DelexOptions = OneOf<{ ifeq: Arg; ifne: Arg; ifdeq: Arg; ifdne: Arg }>;

/** Options of EXPIRE. */
export type ExpireOptions = OneOf<{ nx: boolean; xx: boolean }> & OneOf<{ nx: boolean; gt: boolean; lt: boolean }>;

/** Options of EXPIREAT. */
export type ExpireatOptions = OneOf<{ nx: boolean; xx: boolean }> & OneOf<{ nx: boolean; gt: boolean; lt: boolean }>;

/** Options of FLUSHALL. */
export type FlushallOptions = OneOf<{ async: boolean; sync: boolean }>;

/** Options of FLUSHDB. */
export type FlushdbOptions = OneOf<{ async: boolean; sync: boolean }>;

/** Options of FUNCTION FLUSH. */
export type FunctionFlushOptions = OneOf<{ async: boolean; sync: boolean }>;

/** Options of FUNCTION LIST. */
export type FunctionListOptions = { libraryname?: Arg; withcode?: boolean };

/** Options of FUNCTION LOAD. */
export type FunctionLoadOptions = { replace?: boolean };

/** Options of FUNCTION RESTORE. */
export type FunctionRestoreOptions = OneOf<{ flush: boolean; append: boolean; replace: boolean }>;

/** Options of GEOADD. */
export type GeoaddOptions = { ch?: boolean } & OneOf<{ nx: boolean; xx: boolean }>;

/** Options of GEODIST. */
export type GeodistOptions = OneOf<{ m: boolean; km: boolean; ft: boolean; mi: boolean }>;

/** Options of GEORADIUS. */
export type GeoradiusOptions = { withcoord?: boolean; withdist?: boolean; withhash?: boolean; count?: Integer; any?: boolean } & OneOf<{ asc: boolean; desc: boolean }> & OneOf<{ store: Arg; storedist: Arg }>;

/** Options of GEORADIUS_RO. */
export type GeoradiusRoOptions = { withcoord?: boolean; withdist?: boolean; withhash?: boolean; count?: Integer; any?: boolean } & OneOf<{ asc: boolean; desc: boolean }>;

/** Options of GEORADIUSBYMEMBER. */
export type GeoradiusbymemberOptions = { withcoord?: boolean; withdist?: boolean; withhash?: boolean; count?: Integer; any?: boolean } & OneOf<{ asc: boolean; desc: boolean }> & OneOf<{ store: Arg; storedist: Arg }>;

/** Options of GEORADIUSBYMEMBER_RO. */
export type GeoradiusbymemberRoOptions = { withcoord?: boolean; withdist?: boolean; withhash?: boolean; count?: Integer; any?: boolean } & OneOf<{ asc: boolean; desc: boolean }>;

/** Options of GEOSEARCH. */
export type GeosearchOptions = { count?: Integer; any?: boolean; withcoord?: boolean; withdist?: boolean; withhash?: boolean } & ((ExactlyOne<{ frommember: Arg; fromlonlat: readonly [longitude: Double, latitude: Double] }> & ExactlyOne<{ byradius: readonly [radius: Double, unit: Word<"M" | "KM" | "FT" | "MI">]; bybox: readonly [width: Double, height: Double, unit: Word<"M" | "KM" | "FT" | "MI">] }> & { bypolygon?: never }) | { bypolygon: readonly [vertices: Integer, ...coordinates: Double[]]; frommember?: never; fromlonlat?: never; byradius?: never; bybox?: never }) & OneOf<{ asc: boolean; desc: boolean }>;

/** Options of GEOSEARCHSTORE. */
export type GeosearchstoreOptions = { count?: Integer; any?: boolean; storedist?: boolean } & ((ExactlyOne<{ frommember: Arg; fromlonlat: readonly [longitude: Double, latitude: Double] }> & ExactlyOne<{ byradius: readonly [radius: Double, unit: Word<"M" | "KM" | "FT" | "MI">]; bybox: readonly [width: Double, height: Double, unit: Word<"M" | "KM" | "FT" | "MI">] }> & { bypolygon?: never }) | { bypolygon: readonly [vertices: Integer, ...coordinates: Double[]]; frommember?: never; fromlonlat?: never; byradius?: never; bybox?: never }) & OneOf<{ asc: boolean; desc: boolean }>;

/** Options of GETEX. */
export type GetexOptions = OneOf<{ ex: Integer; px: Integer; exat: Integer; pxat: Integer; persist: boolean }>;

/** Options of HEXPIRE. */
export type HexpireOptions = OneOf<{ nx: boolean; xx: boolean; gt: boolean; lt: boolean }>;

/** Options of HEXPIREAT. */
export type HexpireatOptions = OneOf<{ nx: boolean; xx: boolean; gt: boolean; lt: boolean }>;

/** Options of HGETEX. */
export type HgetexOptions = OneOf<{ ex: Integer; px: Integer; exat: Integer; pxat: Integer; persist: boolean }>;

/** Options of HPEXPIRE. */
export type HpexpireOptions = OneOf<{ nx: boolean; xx: boolean; gt: boolean; lt: boolean }>;

/** Options of HPEXPIREAT. */
export type HpexpireatOptions = OneOf<{ nx: boolean; xx: boolean; gt: boolean; lt: boolean }>;

/** Options of HRANDFIELD. */
export type HrandfieldOptions = { withvalues?: boolean };

/** Options of HSCAN. */
export type HscanOptions = { match?: Arg; count?: Integer; novalues?: boolean };

/** Options of HSETEX. */
export type HsetexOptions = OneOf<{ nx: boolean; xx: boolean }> & OneOf<{ fnx: boolean; fxx: boolean }> & OneOf<{ ex: Integer; px: Integer; exat: Integer; pxat: Integer; keepttl: boolean }>;

/** Options of INCREX. */
export type IncrexOptions = { saturate?: boolean; lbound?: Arg; ubound?: Arg; enx?: boolean } & OneOf<{ byfloat: Double; byint: Integer }> & OneOf<{ ex: Integer; px: Integer; exat: Integer; pxat: Integer; persist: boolean }>;

/** Options of JSON.SET. */
export type JsonSetOptions = { fpha?: Word<"BF16" | "FP16" | "FP32" | "FP64"> } & OneOf<{ nx: boolean; xx: boolean }>;

/** Options of LCS. */
export type LcsOptions = { len?: boolean; idx?: boolean; minmatchlen?: Integer; withmatchlen?: boolean };

/** Options of LMPOP. */
export type LmpopOptions = { count?: Integer };

/** Options of LOLWUT. */
export type LolwutOptions = { version?: Integer };

/** Options of LPOS. */
export type LposOptions = { rank?: Integer; count?: Integer; maxlen?: Integer };

/** Options of MEMORY USAGE. */
export type MemoryUsageOptions = { samples?: Integer };

/** Options of MSETEX. */
export type MsetexOptions = OneOf<{ nx: boolean; xx: boolean }> & OneOf<{ ex: Integer; px: Integer; exat: Integer; pxat: Integer; keepttl: boolean }>;

/** Options of PEXPIRE. */
export type PexpireOptions = OneOf<{ nx: boolean; xx: boolean }> & OneOf<{ nx: boolean; gt: boolean; lt: boolean }>;

/** Options of PEXPIREAT. */
export type PexpireatOptions = OneOf<{ nx: boolean; xx: boolean }> & OneOf<{ nx: boolean; gt: boolean; lt: boolean }>;

/** Options of RESTORE. */
export type RestoreOptions = { replace?: boolean; absttl?: boolean; idletime?: Integer; freq?: Integer };

/** Options of SCAN. */
export type ScanOptions = { match?: Arg; count?: Integer; type?: Arg; withtype?: boolean };

/** Options of SCRIPT FLUSH. */
export type ScriptFlushOptions = OneOf<{ async: boolean; sync: boolean }>;

/** Options of SET. */
export type SetOptions = { get?: boolean } & OneOf<{ nx: boolean; xx: boolean; ifeq: Arg; ifne: Arg; ifdeq: Arg; ifdne: Arg }> & OneOf<{ ex: Integer; px: Integer; exat: Integer; pxat: Integer; keepttl: boolean }>;

/** Options of SINTERCARD. */
export type SintercardOptions = { limit?: Integer };

/** Options of SORT. */
export type SortOptions = { by?: Arg; limit?: readonly [offset: Integer, count: Integer]; get?: Arg | readonly Arg[]; alpha?: boolean; store?: Arg } & OneOf<{ asc: boolean; desc: boolean }>;

/** Options of SORT_RO. */
export type SortRoOptions = { by?: Arg; limit?: readonly [offset: Integer, count: Integer]; get?: Arg | readonly Arg[]; alpha?: boolean } & OneOf<{ asc: boolean; desc: boolean }>;

/** Options of SSCAN. */
export type SscanOptions = { match?: Arg; count?: Integer };

/** Options of XACKDEL. */
export type XackdelOptions = OneOf<{ keepref: boolean; delref: boolean; acked: boolean }>;

/** Options of XADD. */
export type XaddOptions = { nomkstream?: boolean; limit?: Integer } & OneOf<{ maxlen: Trim<Integer>; minid: Trim<Arg> }> & OneOf<{ keepref: boolean; delref: boolean; acked: boolean }> & OneOf<{ idmpauto: Arg; idmp: readonly [producer: Arg, id: Arg] }>;

/** Options of XAUTOCLAIM. */
export type XautoclaimOptions = { count?: Integer; justid?: boolean };

/** Options of XCLAIM. */
export type XclaimOptions = { idle?: Integer; time?: Integer; retrycount?: Integer; force?: boolean; justid?: boolean; lastid?: Arg };

/** Options of XDELEX. */
export type XdelexOptions = OneOf<{ keepref: boolean; delref: boolean; acked: boolean }>;

/** Options of XGROUP CREATE. */
export type XgroupCreateOptions = { mkstream?: boolean; entriesread?: Integer };

/** Options of XGROUP SETID. */
export type XgroupSetidOptions = { entriesread?: Integer };

/** Options of XINFO STREAM. */
export type XinfoStreamOptions = { full?: boolean; count?: Integer };

/** Options of XNACK. */
export type XnackOptions = { retrycount?: Integer; force?: boolean };

/** Options of XPENDING. */
export type XpendingOptions = { idle?: Integer };

/** Options of XRANGE. */
export type XrangeOptions = { count?: Integer };

/** Options of XREAD. */
export type XreadOptions = { count?: Integer };

/** Options of XREADGROUP. */
export type XreadgroupOptions = { count?: Integer; claim?: Integer; noack?: boolean };

/** Options of XREVRANGE. */
export type XrevrangeOptions = { count?: Integer };

/** Options of XSETID. */
export type XsetidOptions = { entriesadded?: Integer; maxdeletedid?: Arg };

/** Options of XTRIM. */
export type XtrimOptions = { limit?: Integer } & ExactlyOne<{ maxlen: Trim<Integer>; minid: Trim<Arg> }> & OneOf<{ keepref: boolean; delref: boolean; acked: boolean }>;

/** Options of ZADD. */
export type ZaddOptions = { ch?: boolean; incr?: boolean } & OneOf<{ nx: boolean; xx: boolean }> & OneOf<{ gt: boolean; lt: boolean }>;

/** Options of ZDIFF. */
export type ZdiffOptions = { withscores?: boolean };

/** Options of ZINTER. */
export type ZinterOptions = { weights?: Double | readonly Double[]; aggregate?: Word<"SUM" | "MIN" | "MAX" | "COUNT">; withscores?: boolean };

/** Options of ZINTERCARD. */
export type ZintercardOptions = { limit?: Integer };

/** Options of ZINTERSTORE. */
export type ZinterstoreOptions = { weights?: Double | readonly Double[]; aggregate?: Word<"SUM" | "MIN" | "MAX" | "COUNT"> };

/** Options of ZMPOP. */
export type ZmpopOptions = { count?: Integer };

/** Options of ZRANDMEMBER. */
export type ZrandmemberOptions = { withscores?: boolean };

/** Options of ZRANGE. */
export type ZrangeOptions = { rev?: boolean; limit?: readonly [offset: Integer, count: Integer]; withscores?: boolean } & OneOf<{ byscore: boolean; bylex: boolean }>;

/** Options of ZRANGEBYLEX. */
export type ZrangebylexOptions = { limit?: readonly [offset: Integer, count: Integer] };

/** Options of ZRANGEBYSCORE. */
export type ZrangebyscoreOptions = { withscores?: boolean; limit?: readonly [offset: Integer, count: Integer] };

/** Options of ZRANGESTORE. */
export type ZrangestoreOptions = { rev?: boolean; limit?: readonly [offset: Integer, count: Integer] } & OneOf<{ byscore: boolean; bylex: boolean }>;

/** Options of ZRANK. */
export type ZrankOptions = { withscore?: boolean };

/** Options of ZREVRANGE. */
export type ZrevrangeOptions = { withscores?: boolean };

/** Options of ZREVRANGEBYLEX. */
export type ZrevrangebylexOptions = { limit?: readonly [offset: Integer, count: Integer] };

/** Options of ZREVRANGEBYSCORE. */
export type ZrevrangebyscoreOptions = { withscores?: boolean; limit?: readonly [offset: Integer, count: Integer] };

/** Options of ZREVRANK. */
export type ZrevrankOptions = { withscore?: boolean };

/** Options of ZSCAN. */
export type ZscanOptions = { match?: Arg; count?: Integer; noscores?: boolean };

/** Options of ZUNION. */
export type ZunionOptions = { weights?: Double | readonly Double[]; aggregate?: Word<"SUM" | "MIN" | "MAX" | "COUNT">; withscores?: boolean };

/** Options of ZUNIONSTORE. */
export type ZunionstoreOptions = { weights?: Double | readonly Double[]; aggregate?: Word<"SUM" | "MIN" | "MAX" | "COUNT"> };

/** A line per command: its name (behind a ! when it answers bytes), and how its arguments are laid out where that is more than one after another. */
export const COMMANDS = `acl|cat ?
acl|deluser *
acl|dryrun . . *
acl|genpass ?
acl|getuser
acl|list
acl|load
acl|log ?
acl|save
acl|setuser . *
acl|users
acl|whoami
append
asking
bgrewriteaof
bgsave schedule
bitcount . ? ? byte bit
bitfield . *
bitfield_ro . *
bitop . . *
bitpos . . ? ? byte bit
client|getname
client|getredir
client|id
client|info
client|kill ? id- type- user- addr- laddr- skipme- maxage-
client|list type- id*
client|no-evict
client|no-touch
client|pause . write all
client|setinfo
client|setname
client|trackinginfo
client|unblock . timeout error
client|unpause
cluster|addslots *
cluster|addslotsrange ;startSlot,endSlot
cluster|bumpepoch
cluster|cancelslotmigrations
cluster|count-failure-reports
cluster|countkeysinslot
cluster|delslots *
cluster|delslotsrange ;startSlot,endSlot
cluster|failover force takeover
cluster|flushslots
cluster|forget
cluster|getkeysinslot
cluster|getslotmigrations
cluster|info
cluster|keyslot
cluster|links
cluster|meet . . ?
cluster|migrateslots *
cluster|myid
cluster|myshardid
cluster|nodes
cluster|replicas
cluster|replicate
cluster|reset hard soft
cluster|saveconfig
cluster|set-config-epoch
cluster|setslot . importing- migrating- node- stable
cluster|shards
cluster|slaves
cluster|slots
cluster|syncslots . . *
command
command|count
command|docs *
command|getkeys . *
command|getkeysandflags . *
command|info *
command|list filterby*
config|get *
config|resetstat
config|rewrite
config|set :parameter,value
copy . . db- replace
dbsize
decr
decrby
del *
delex . ifeq- ifne- ifdeq- ifdne-
delifeq
digest
!dump
echo
eval . # *
eval_ro . # *
evalsha . # *
evalsha_ro . # *
exists *
expire . . nx xx gt lt
expireat . . nx xx gt lt
expiretime
failover *
fcall . # *
fcall_ro . # *
flushall async sync
flushdb async sync
function|delete
!function|dump
function|flush async sync
function|kill
function|list libraryname- withcode
function|load replace .
function|restore . flush append replace
function|stats
geoadd . nx xx ch ;longitude,latitude,member
geodist . . . m km ft mi
geohash . *
geopos . *
georadius . . . . . withcoord withdist withhash count- any asc desc store- storedist-
georadius_ro . . . . . withcoord withdist withhash count- any asc desc
georadiusbymember . . . . withcoord withdist withhash count- any asc desc store- storedist-
georadiusbymember_ro . . . . withcoord withdist withhash count- any asc desc
geosearch . frommember- fromlonlat* byradius* bybox* bypolygon* asc desc count- any withcoord withdist withhash
geosearchstore . . frommember- fromlonlat* byradius* bybox* bypolygon* asc desc count- any storedist
get
getbit
getdel
getex . ex- px- exat- pxat- persist
getrange
getset
hdel . *
hexists
hexpire . . nx xx gt lt =FIELDS #
hexpireat . . nx xx gt lt =FIELDS #
hexpiretime . =FIELDS #
hget
hgetall
hgetdel . =FIELDS #
hgetex . ex- px- exat- pxat- persist =FIELDS #
hincrby
hincrbyfloat
hkeys
hlen
hmget . *
hmset . :field,value
hpersist . =FIELDS #
hpexpire . . nx xx gt lt =FIELDS #
hpexpireat . . nx xx gt lt =FIELDS #
hpexpiretime . =FIELDS #
hpttl . =FIELDS #
hrandfield . ? withvalues
hscan . . match- count- novalues
hset . :field,value
hsetex . nx xx fnx fxx ex- px- exat- pxat- keepttl =FIELDS #field,value
hsetnx
hstrlen
httl . =FIELDS #
hvals
incr
incrby
incrbyfloat
increx . byfloat- byint- saturate lbound- ubound- ex- px- exat- pxat- persist enx
info *
json.arrappend . . *
json.arrindex . . . ? ?
json.arrinsert . . . *
json.arrlen . ?
json.arrpop . ? ?
json.arrtrim
json.clear . ?
json.debug|memory . ?
json.del . ?
json.forget . ?
json.get . *
json.merge
json.mget @ .
json.mset ;key,path,value
json.numincrby
json.nummultby
json.numpowby
json.objkeys . ?
json.objlen . ?
json.resp . ?
json.set . . . nx xx fpha-
json.strappend
json.strlen . ?
json.toggle
json.type . ?
keys
lastsave
latency|doctor
latency|graph
latency|histogram *
latency|history
latency|latest
latency|reset *
lcs . . len idx minmatchlen- withmatchlen
lindex
linsert
llen
lmove
lmpop # . count-
lolwut version-
lpop . ?
lpos . . rank- count- maxlen-
lpush . *
lpushx . *
lrange
lrem
lset
ltrim
memory|doctor
memory|malloc-stats
memory|purge
memory|stats
memory|usage . samples-
mget *
migrate . . . . . *
module|list
module|load . *
module|loadex . *
module|unload
move
mset :key,value
msetex #key,value nx xx ex- px- exat- pxat- keepttl
msetnx :key,value
object|encoding
object|freq
object|idletime
object|refcount
persist
pexpire . . nx xx gt lt
pexpireat . . nx xx gt lt
pexpiretime
pfadd . *
pfcount *
pfmerge . *
ping ?
psetex
pttl
publish
pubsub|channels ?
pubsub|numpat
pubsub|numsub *
pubsub|shardchannels ?
pubsub|shardnumsub *
randomkey
readonly
readwrite
rename
renamenx
replicaof *
restore . . . replace absttl idletime- freq-
role
rpop . ?
rpoplpush
rpush . *
rpushx . *
sadd . *
scan . match- count- type- withtype
scard
script|exists *
script|flush async sync
script|kill
script|load
sdiff *
sdiffstore . *
select
set . . nx xx ifeq- ifne- ifdeq- ifdne- get ex- px- exat- pxat- keepttl
setbit
setex
setnx
setrange
sinter *
sintercard # limit-
sinterstore . *
sismember
slaveof *
slowlog|get ?
slowlog|len
slowlog|reset
smembers
smismember . *
smove
sort . by- limit* get+ asc desc alpha store-
sort_ro . by- limit* get+ asc desc alpha
spop . ?
spublish
srandmember . ?
srem . *
sscan . . match- count-
strlen
substr
sunion *
sunionstore . *
swapdb
time
touch *
ttl
type
unlink *
unwatch
watch *
xack . . *
xackdel . . keepref delref acked =IDS #
xadd . nomkstream keepref delref acked idmpauto- idmp* maxlen* minid* limit- . :field,value
xautoclaim . . . . . count- justid
xcfgset . *
xclaim . . . . @ idle- time- retrycount- force justid lastid-
xdel . *
xdelex . keepref delref acked =IDS #
xgroup|create . . . mkstream entriesread-
xgroup|createconsumer
xgroup|delconsumer
xgroup|destroy
xgroup|setid . . . entriesread-
xidmprecord
xinfo|consumers
xinfo|groups
xinfo|stream . full count-
xlen
xnack . . . =IDS # retrycount- force
xpending . . idle- ? ? ? ?
xrange . . . count-
xread count- =STREAMS %key,id
xreadgroup =GROUP . . count- claim- noack =STREAMS %key,id
xrevrange . . . count-
xsetid . . entriesadded- maxdeletedid-
xtrim . maxlen* minid* limit- keepref delref acked
zadd . nx xx gt lt ch incr ;score,member
zcard
zcount
zdiff # withscores
zdiffstore . #
zincrby
zinter # weights* aggregate- withscores
zintercard # limit-
zinterstore . # weights* aggregate-
zlexcount
zmpop # . count-
zmscore . *
zpopmax . ?
zpopmin . ?
zrandmember . ? withscores
zrange . . . byscore bylex rev limit* withscores
zrangebylex . . . limit*
zrangebyscore . . . withscores limit*
zrangestore . . . . byscore bylex rev limit*
zrank . . withscore
zrem . *
zremrangebylex
zremrangebyrank
zremrangebyscore
zrevrange . . . withscores
zrevrangebylex . . . limit*
zrevrangebyscore . . . withscores limit*
zrevrank . . withscore
zscan . . match- count- noscores
zscore
zunion # weights* aggregate- withscores
zunionstore . # weights* aggregate-`;

/** The same for the commands that may wait. */
export const WAITING = `blmove
blmpop . # . count-
blpop @ .
brpop @ .
brpoplpush
bzmpop . # . count-
bzpopmax @ .
bzpopmin @ .
save
wait
waitaof
xread count- block- =STREAMS %key,id
xreadgroup =GROUP . . count- block- claim- noack =STREAMS %key,id`;

/** @internal Commands that reply only after another server has, although they lack the `blocking` flag. */
export const TRANSFERS = "migrate";

/** @internal Commands with the `takes_over` mark. It is not in marks.ts, which in-process clients do not load. */
export const TAKES_OVER = "client|reply hello monitor psubscribe psync punsubscribe quit reset ssubscribe subscribe sunsubscribe sync unsubscribe";
