import type { Arg, Double, ExactlyOne, Int, Integer, Many, OneOf, Trim, WaitOptions, Word } from "../engine/types.js";
import type { Reply } from "../resp/codec.js";
export interface Commands<B = string> {
    aclCat: (category?: Arg) => B[];
    aclDeluser: (...usernames: Many[]) => number;
    aclDryrun: (username: Arg, command: Arg, ...args: Many[]) => "OK" | B;
    aclGenpass: (bits?: Integer) => B;
    aclGetuser: (username: Arg) => Record<string, Reply> | null;
    aclList: () => B[];
    aclLoad: () => "OK";
    aclLog: (operation?: Arg) => "OK" | Reply[];
    aclSave: () => "OK";
    aclSetuser: (username: Arg, ...rules: Many[]) => "OK";
    aclUsers: () => B[];
    aclWhoami: () => B | null;
    append: (key: Arg, value: Arg) => number;
    asking: () => Reply;
    bgrewriteaof: () => string;
    bgsave: (options?: BgsaveOptions) => string;
    bitcount: (key: Arg, start?: Integer, end?: Integer, options?: BitcountOptions) => number;
    bitfield: (key: Arg, ...operations: Many[]) => (number | null)[];
    bitfieldRo: (key: Arg, ...operations: Many[]) => number[];
    bitfield_ro: Commands<B>["bitfieldRo"];
    bitop: (operation: Word<"AND" | "OR" | "XOR" | "NOT" | "DIFF" | "DIFF1" | "ANDOR" | "ONE">, destkey: Arg, ...keys: Many[]) => number;
    bitpos: (key: Arg, bit: Integer, start?: Integer, end?: Integer, options?: BitposOptions) => number;
    clientGetname: () => B | null;
    clientGetredir: () => number;
    clientId: () => number;
    clientInfo: () => B;
    clientKill: [
        (address: Arg) => "OK",
        (filters: ClientKillOptions) => number
    ];
    clientList: (options?: ClientListOptions) => B;
    clientNoEvict: (enabled: Word<"ON" | "OFF">) => "OK";
    clientNoTouch: (enabled: Word<"ON" | "OFF">) => "OK";
    clientPause: (timeout: Integer, options?: ClientPauseOptions) => "OK";
    clientSetinfo: (attribute: Word<"LIB-NAME" | "LIB-VER">, value: Arg) => "OK";
    clientSetname: (connectionName: Arg) => "OK";
    clientTrackinginfo: () => Record<string, Reply>;
    clientUnblock: (clientId: Integer, options?: ClientUnblockOptions) => number;
    clientUnpause: () => "OK";
    clusterAddslots: (...slots: Many[]) => Reply;
    clusterAddslotsrange: [
        (data: {
            startSlot: Integer;
            endSlot: Integer;
        } | readonly {
            startSlot: Integer;
            endSlot: Integer;
        }[]) => Reply,
        (startSlot: Integer, endSlot: Integer, ...more: Arg[]) => Reply
    ];
    clusterBumpepoch: () => Reply;
    clusterCancelslotmigrations: () => Reply;
    clusterCountFailureReports: (nodeId: Arg) => Reply;
    clusterCountkeysinslot: (slot: Integer) => Reply;
    clusterDelslots: (...slots: Many[]) => Reply;
    clusterDelslotsrange: [
        (data: {
            startSlot: Integer;
            endSlot: Integer;
        } | readonly {
            startSlot: Integer;
            endSlot: Integer;
        }[]) => Reply,
        (startSlot: Integer, endSlot: Integer, ...more: Arg[]) => Reply
    ];
    clusterFailover: (options?: ClusterFailoverOptions) => Reply;
    clusterFlushslots: () => Reply;
    clusterForget: (nodeId: Arg) => Reply;
    clusterGetkeysinslot: (slot: Integer, count: Integer) => Reply;
    clusterGetslotmigrations: () => Reply;
    clusterInfo: () => Reply;
    clusterKeyslot: (key: Arg) => Reply;
    clusterLinks: () => Reply;
    clusterMeet: (ip: Arg, port: Integer, clusterBusPort?: Integer) => Reply;
    clusterMigrateslots: (...args: Many[]) => Reply;
    clusterMyid: () => Reply;
    clusterMyshardid: () => Reply;
    clusterNodes: () => Reply;
    clusterReplicas: (nodeId: Arg) => Reply;
    clusterReplicate: (nodeId: Arg) => Reply;
    clusterReset: (options?: ClusterResetOptions) => Reply;
    clusterSaveconfig: () => Reply;
    clusterSetConfigEpoch: (configEpoch: Integer) => Reply;
    clusterSetslot: (slot: Integer, options: ClusterSetslotOptions) => Reply;
    clusterShards: () => Reply;
    clusterSlaves: (nodeId: Arg) => Reply;
    clusterSlots: () => Reply;
    clusterSyncslots: (subcommand: Arg, name: Arg, ...args: Many[]) => Reply;
    command: () => Reply[];
    commandCount: () => number;
    commandDocs: (...commandNames: Many[]) => Record<string, Reply>;
    commandGetkeys: (command: Arg, ...args: Many[]) => B[];
    commandGetkeysandflags: (command: Arg, ...args: Many[]) => Reply[];
    commandInfo: (...commandNames: Many[]) => Reply[];
    commandList: (options?: CommandListOptions) => B[];
    configGet: (...parameters: Many[]) => Record<string, B>;
    configResetstat: () => "OK";
    configRewrite: () => "OK";
    configSet: [
        (data: Readonly<Record<string, Arg>> | readonly {
            parameter: Arg;
            value: Arg;
        }[]) => "OK",
        (parameter: Arg, value: Arg, ...more: Arg[]) => "OK"
    ];
    copy: (source: Arg, destination: Arg, options?: CopyOptions) => number;
    dbsize: () => number;
    decr: (key: Arg) => Int;
    decrby: (key: Arg, decrement: Integer) => Int;
    del: (...keys: Many[]) => number;
    delex: (key: Arg, options?: DelexOptions) => number;
    delifeq: (key: Arg, value: Arg) => number;
    digest: (key: Arg) => B | null;
    dump: (key: Arg) => Uint8Array | null;
    echo: (message: Arg) => B;
    eval: (script: Arg, keys: Many, ...args: Many[]) => Reply;
    evalRo: (script: Arg, keys: Many, ...args: Many[]) => Reply;
    eval_ro: Commands<B>["evalRo"];
    evalsha: (sha1: Arg, keys: Many, ...args: Many[]) => Reply;
    evalshaRo: (sha1: Arg, keys: Many, ...args: Many[]) => Reply;
    evalsha_ro: Commands<B>["evalshaRo"];
    exists: (...keys: Many[]) => number;
    expire: (key: Arg, seconds: Integer, options?: ExpireOptions) => number;
    expireat: (key: Arg, unixTimeSeconds: Integer, options?: ExpireatOptions) => number;
    expiretime: (key: Arg) => number;
    failover: (...args: Many[]) => "OK";
    fcall: (function_: Arg, keys: Many, ...args: Many[]) => Reply;
    fcallRo: (function_: Arg, keys: Many, ...args: Many[]) => Reply;
    fcall_ro: Commands<B>["fcallRo"];
    flushall: (options?: FlushallOptions) => "OK";
    flushdb: (options?: FlushdbOptions) => "OK";
    functionDelete: (libraryName: Arg) => "OK";
    functionDump: () => Uint8Array;
    functionFlush: (options?: FunctionFlushOptions) => "OK";
    functionKill: () => "OK";
    functionList: (options?: FunctionListOptions) => Reply;
    functionLoad: (functionCode: Arg, options?: FunctionLoadOptions) => B;
    functionRestore: (serializedValue: Arg, options?: FunctionRestoreOptions) => "OK";
    functionStats: () => Reply;
    geoadd: [
        (key: Arg, data: {
            longitude: Double;
            latitude: Double;
            member: Arg;
        } | readonly {
            longitude: Double;
            latitude: Double;
            member: Arg;
        }[], options?: GeoaddOptions) => number,
        (key: Arg, longitude: Double, latitude: Double, member: Arg, ...more: Arg[]) => number
    ];
    geodist: (key: Arg, member1: Arg, member2: Arg, options?: GeodistOptions) => B | null;
    geohash: (key: Arg, ...members: Many[]) => (B | null)[];
    geopos: (key: Arg, ...members: Many[]) => ([number, number] | null)[];
    georadius: (key: Arg, longitude: Double, latitude: Double, radius: Double, unit: Word<"M" | "KM" | "FT" | "MI">, options?: GeoradiusOptions) => Reply[] | number;
    georadiusRo: (key: Arg, longitude: Double, latitude: Double, radius: Double, unit: Word<"M" | "KM" | "FT" | "MI">, options?: GeoradiusRoOptions) => Reply[];
    georadius_ro: Commands<B>["georadiusRo"];
    georadiusbymember: (key: Arg, member: Arg, radius: Double, unit: Word<"M" | "KM" | "FT" | "MI">, options?: GeoradiusbymemberOptions) => Reply[] | number;
    georadiusbymemberRo: (key: Arg, member: Arg, radius: Double, unit: Word<"M" | "KM" | "FT" | "MI">, options?: GeoradiusbymemberRoOptions) => Reply[];
    georadiusbymember_ro: Commands<B>["georadiusbymemberRo"];
    geosearch: (key: Arg, options: GeosearchOptions) => Reply[];
    geosearchstore: (destination: Arg, source: Arg, options: GeosearchstoreOptions) => number;
    get: (key: Arg) => B | null;
    getbit: (key: Arg, offset: Integer) => number;
    getdel: (key: Arg) => B | null;
    getex: (key: Arg, options?: GetexOptions) => B | null;
    getrange: (key: Arg, start: Integer, end: Integer) => B;
    getset: (key: Arg, value: Arg) => B | null;
    hdel: (key: Arg, ...fields: Many[]) => number;
    hexists: (key: Arg, field: Arg) => number;
    hexpire: (key: Arg, seconds: Integer, fields: Many, options?: HexpireOptions) => number[];
    hexpireat: (key: Arg, unixTimeSeconds: Integer, fields: Many, options?: HexpireatOptions) => number[];
    hexpiretime: (key: Arg, fields: Many) => number[];
    hget: (key: Arg, field: Arg) => B | null;
    hgetall: (key: Arg) => Record<string, B>;
    hgetdel: (key: Arg, fields: Many) => (B | null)[];
    hgetex: (key: Arg, fields: Many, options?: HgetexOptions) => (B | null)[];
    hincrby: (key: Arg, field: Arg, increment: Integer) => Int;
    hincrbyfloat: (key: Arg, field: Arg, increment: Double) => B;
    hkeys: (key: Arg) => B[];
    hlen: (key: Arg) => number;
    hmget: (key: Arg, ...fields: Many[]) => (B | null)[];
    hmset: [
        (key: Arg, data: Readonly<Record<string, Arg>> | readonly {
            field: Arg;
            value: Arg;
        }[]) => "OK",
        (key: Arg, field: Arg, value: Arg, ...more: Arg[]) => "OK"
    ];
    hpersist: (key: Arg, fields: Many) => number[];
    hpexpire: (key: Arg, milliseconds: Integer, fields: Many, options?: HpexpireOptions) => number[];
    hpexpireat: (key: Arg, unixTimeMilliseconds: Integer, fields: Many, options?: HpexpireatOptions) => number[];
    hpexpiretime: (key: Arg, fields: Many) => number[];
    hpttl: (key: Arg, fields: Many) => number[];
    hrandfield: [
        (key: Arg) => B | null,
        (key: Arg, count: Integer, options: HrandfieldOptions & {
            withvalues: true;
        }) => [B, B][],
        (key: Arg, count: Integer, options?: HrandfieldOptions & {
            withvalues?: false;
        }) => B[],
        (key: Arg, count: Integer, options: HrandfieldOptions) => B[] | [B, B][]
    ];
    hscan: (key: Arg, cursor: Arg, options?: HscanOptions) => [B, B[]];
    hset: [
        (key: Arg, data: Readonly<Record<string, Arg>> | readonly {
            field: Arg;
            value: Arg;
        }[]) => number,
        (key: Arg, field: Arg, value: Arg, ...more: Arg[]) => number
    ];
    hsetex: (key: Arg, data: Readonly<Record<string, Arg>> | readonly {
        field: Arg;
        value: Arg;
    }[], options?: HsetexOptions) => number;
    hsetnx: (key: Arg, field: Arg, value: Arg) => number;
    hstrlen: (key: Arg, field: Arg) => number;
    httl: (key: Arg, fields: Many) => number[];
    hvals: (key: Arg) => B[];
    incr: (key: Arg) => Int;
    incrby: (key: Arg, increment: Integer) => Int;
    incrbyfloat: (key: Arg, increment: Double) => B;
    increx: [
        (key: Arg, options: IncrexOptions & {
            byfloat: Double;
        }) => [number, number],
        (key: Arg, options?: IncrexOptions & {
            byfloat?: undefined;
        }) => [Int, Int],
        (key: Arg, options: IncrexOptions) => [Int, Int] | [number, number]
    ];
    info: (...sections: Many[]) => B;
    jsonArrappend: (key: Arg, path: Arg, ...values: Many[]) => Reply;
    jsonArrindex: (key: Arg, path: Arg, value: Arg, start?: Integer, stop?: Integer) => Reply;
    jsonArrinsert: (key: Arg, path: Arg, index: Integer, ...values: Many[]) => Reply;
    jsonArrlen: (key: Arg, path?: Arg) => Reply;
    jsonArrpop: (key: Arg, path?: Arg, index?: Integer) => Reply;
    jsonArrtrim: (key: Arg, path: Arg, start: Integer, stop: Integer) => Reply;
    jsonClear: (key: Arg, path?: Arg) => number;
    jsonDebugMemory: (key: Arg, path?: Arg) => Reply;
    jsonDel: (key: Arg, path?: Arg) => number;
    jsonForget: (key: Arg, path?: Arg) => number;
    jsonGet: (key: Arg, ...args: Many[]) => B | null;
    jsonMerge: (key: Arg, path: Arg, value: Arg) => "OK" | null;
    jsonMget: (keys: Many, path: Arg) => (B | null)[];
    jsonMset: [
        (data: {
            key: Arg;
            path: Arg;
            value: Arg;
        } | readonly {
            key: Arg;
            path: Arg;
            value: Arg;
        }[]) => "OK",
        (key: Arg, path: Arg, value: Arg, ...more: Arg[]) => "OK"
    ];
    jsonNumincrby: (key: Arg, path: Arg, value: Arg) => Reply;
    jsonNummultby: (key: Arg, path: Arg, value: Arg) => Reply;
    jsonNumpowby: (key: Arg, path: Arg, value: Arg) => Reply;
    jsonObjkeys: (key: Arg, path?: Arg) => Reply;
    jsonObjlen: (key: Arg, path?: Arg) => Reply;
    jsonResp: (key: Arg, path?: Arg) => Reply;
    jsonSet: (key: Arg, path: Arg, value: Arg, options?: JsonSetOptions) => "OK" | null;
    jsonStrappend: [
        (key: Arg, path: Arg, value: Arg) => Reply,
        (key: Arg, value: Arg) => Reply
    ];
    jsonStrlen: (key: Arg, path?: Arg) => Reply;
    jsonToggle: (key: Arg, path: Arg) => Reply;
    jsonType: (key: Arg, path?: Arg) => Reply;
    keys: (pattern: Arg) => B[];
    lastsave: () => number;
    latencyDoctor: () => B;
    latencyGraph: (event: Arg) => B;
    latencyHistogram: (...commands: Many[]) => Record<string, Reply>;
    latencyHistory: (event: Arg) => [number, number][];
    latencyLatest: () => Reply[];
    latencyReset: (...events: Many[]) => number;
    lcs: [
        (key1: Arg, key2: Arg, options: LcsOptions & {
            len: true;
        }) => number,
        (key1: Arg, key2: Arg, options: LcsOptions & {
            idx: true;
        }) => Record<string, Reply>,
        (key1: Arg, key2: Arg, options?: LcsOptions & {
            len?: false;
            idx?: false;
        }) => B,
        (key1: Arg, key2: Arg, options: LcsOptions) => B | number | Record<string, Reply>
    ];
    lindex: (key: Arg, index: Integer) => B | null;
    linsert: (key: Arg, where: Word<"BEFORE" | "AFTER">, pivot: Arg, element: Arg) => number;
    llen: (key: Arg) => number;
    lmove: (source: Arg, destination: Arg, wherefrom: Word<"LEFT" | "RIGHT">, whereto: Word<"LEFT" | "RIGHT">) => B | null;
    lmpop: (keys: Many, where: Word<"LEFT" | "RIGHT">, options?: LmpopOptions) => [B, B[]] | null;
    lolwut: (options?: LolwutOptions) => B;
    lpop: [
        (key: Arg) => B | null,
        (key: Arg, count: Integer) => B[] | null
    ];
    lpos: [
        (key: Arg, element: Arg, options: LposOptions & {
            count: Integer;
        }) => number[],
        (key: Arg, element: Arg, options?: LposOptions & {
            count?: undefined;
        }) => number | null,
        (key: Arg, element: Arg, options: LposOptions) => number | null | number[]
    ];
    lpush: (key: Arg, ...elements: Many[]) => number;
    lpushx: (key: Arg, ...elements: Many[]) => number;
    lrange: (key: Arg, start: Integer, stop: Integer) => B[];
    lrem: (key: Arg, count: Integer, element: Arg) => number;
    lset: (key: Arg, index: Integer, element: Arg) => "OK";
    ltrim: (key: Arg, start: Integer, stop: Integer) => "OK";
    memoryDoctor: () => B;
    memoryMallocStats: () => B;
    memoryPurge: () => "OK";
    memoryStats: () => Record<string, Reply>;
    memoryUsage: (key: Arg, options?: MemoryUsageOptions) => number | null;
    mget: (...keys: Many[]) => (B | null)[];
    migrate: (host: Arg, port: Integer, key: Arg, destinationDb: Integer, timeout: Integer, ...args: Many[]) => string;
    moduleList: () => Reply;
    moduleLoad: (path: Arg, ...args: Many[]) => Reply;
    moduleLoadex: (path: Arg, ...args: Many[]) => Reply;
    moduleUnload: (name: Arg) => Reply;
    move: (key: Arg, db: Integer) => number;
    mset: [
        (data: Readonly<Record<string, Arg>> | readonly {
            key: Arg;
            value: Arg;
        }[]) => "OK",
        (key: Arg, value: Arg, ...more: Arg[]) => "OK"
    ];
    msetex: (data: Readonly<Record<string, Arg>> | readonly {
        key: Arg;
        value: Arg;
    }[], options?: MsetexOptions) => number;
    msetnx: [
        (data: Readonly<Record<string, Arg>> | readonly {
            key: Arg;
            value: Arg;
        }[]) => number,
        (key: Arg, value: Arg, ...more: Arg[]) => number
    ];
    objectEncoding: (key: Arg) => B | null;
    objectFreq: (key: Arg) => number | null;
    objectIdletime: (key: Arg) => number | null;
    objectRefcount: (key: Arg) => number | null;
    persist: (key: Arg) => number;
    pexpire: (key: Arg, milliseconds: Integer, options?: PexpireOptions) => number;
    pexpireat: (key: Arg, unixTimeMilliseconds: Integer, options?: PexpireatOptions) => number;
    pexpiretime: (key: Arg) => number;
    pfadd: (key: Arg, ...elements: Many[]) => number;
    pfcount: (...keys: Many[]) => number;
    pfmerge: (destkey: Arg, ...sourcekeys: Many[]) => "OK";
    ping: (message?: Arg) => string | B;
    psetex: (key: Arg, milliseconds: Integer, value: Arg) => "OK";
    pttl: (key: Arg) => number;
    publish: (channel: Arg, message: Arg) => number;
    pubsubChannels: (pattern?: Arg) => B[];
    pubsubNumpat: () => number;
    pubsubNumsub: (...channels: Many[]) => Reply[];
    pubsubShardchannels: (pattern?: Arg) => B[];
    pubsubShardnumsub: (...shardchannels: Many[]) => Reply[];
    randomkey: () => B | null;
    readonly: () => Reply;
    readwrite: () => Reply;
    rename: (key: Arg, newkey: Arg) => "OK";
    renamenx: (key: Arg, newkey: Arg) => number;
    replicaof: (...args: Many[]) => string;
    restore: (key: Arg, ttl: Integer, serializedValue: Arg, options?: RestoreOptions) => "OK";
    role: () => Reply[];
    rpop: [
        (key: Arg) => B | null,
        (key: Arg, count: Integer) => B[] | null
    ];
    rpoplpush: (source: Arg, destination: Arg) => B | null;
    rpush: (key: Arg, ...elements: Many[]) => number;
    rpushx: (key: Arg, ...elements: Many[]) => number;
    sadd: (key: Arg, ...members: Many[]) => number;
    scan: (cursor: Arg, options?: ScanOptions) => [B, B[]];
    scard: (key: Arg) => number;
    scriptExists: (...sha1s: Many[]) => number[];
    scriptFlush: (options?: ScriptFlushOptions) => "OK";
    scriptKill: () => "OK";
    scriptLoad: (script: Arg) => B;
    sdiff: (...keys: Many[]) => B[];
    sdiffstore: (destination: Arg, ...keys: Many[]) => number;
    select: (index: Integer) => "OK";
    set: [
        (key: Arg, value: Arg, options: SetOptions & {
            get: true;
        }) => B | null,
        (key: Arg, value: Arg, options?: SetOptions & {
            get?: false;
        }) => "OK" | null,
        (key: Arg, value: Arg, options: SetOptions) => "OK" | null | B
    ];
    setbit: (key: Arg, offset: Integer, value: Integer) => number;
    setex: (key: Arg, seconds: Integer, value: Arg) => "OK";
    setnx: (key: Arg, value: Arg) => number;
    setrange: (key: Arg, offset: Integer, value: Arg) => number;
    sinter: (...keys: Many[]) => B[];
    sintercard: (keys: Many, options?: SintercardOptions) => number;
    sinterstore: (destination: Arg, ...keys: Many[]) => number;
    sismember: (key: Arg, member: Arg) => number;
    slaveof: (...args: Many[]) => string;
    slowlogGet: (count?: Integer) => Reply[];
    slowlogLen: () => number;
    slowlogReset: () => "OK";
    smembers: (key: Arg) => B[];
    smismember: (key: Arg, ...members: Many[]) => number[];
    smove: (source: Arg, destination: Arg, member: Arg) => number;
    sort: [
        (key: Arg, options: SortOptions & {
            store: Arg;
        }) => number,
        (key: Arg, options?: SortOptions & {
            store?: undefined;
        }) => (B | null)[],
        (key: Arg, options: SortOptions) => (B | null)[] | number
    ];
    sortRo: (key: Arg, options?: SortRoOptions) => (B | null)[];
    sort_ro: Commands<B>["sortRo"];
    spop: [
        (key: Arg) => B | null,
        (key: Arg, count: Integer) => B[]
    ];
    spublish: (shardchannel: Arg, message: Arg) => number;
    srandmember: [
        (key: Arg) => B | null,
        (key: Arg, count: Integer) => B[]
    ];
    srem: (key: Arg, ...members: Many[]) => number;
    sscan: (key: Arg, cursor: Arg, options?: SscanOptions) => [B, B[]];
    strlen: (key: Arg) => number;
    substr: (key: Arg, start: Integer, end: Integer) => B;
    sunion: (...keys: Many[]) => B[];
    sunionstore: (destination: Arg, ...keys: Many[]) => number;
    swapdb: (index1: Integer, index2: Integer) => "OK";
    time: () => [B, B];
    touch: (...keys: Many[]) => number;
    ttl: (key: Arg) => number;
    type: (key: Arg) => string;
    unlink: (...keys: Many[]) => number;
    unwatch: () => "OK";
    watch: (...keys: Many[]) => "OK";
    xack: (key: Arg, group: Arg, ...ids: Many[]) => number;
    xackdel: (key: Arg, group: Arg, ids: Many, options?: XackdelOptions) => number[];
    xadd: [
        (key: Arg, id: Arg, data: Readonly<Record<string, Arg>> | readonly {
            field: Arg;
            value: Arg;
        }[], options: XaddOptions & {
            nomkstream: boolean;
        }) => B | null,
        (key: Arg, id: Arg, data: Readonly<Record<string, Arg>> | readonly {
            field: Arg;
            value: Arg;
        }[], options?: XaddOptions) => B,
        (key: Arg, id: Arg, field: Arg, value: Arg, ...more: Arg[]) => B
    ];
    xautoclaim: (key: Arg, group: Arg, consumer: Arg, minIdleTime: Arg, start: Arg, options?: XautoclaimOptions) => [B, ([B, B[]] | B)[], B[]];
    xcfgset: (key: Arg, ...args: Many[]) => "OK";
    xclaim: (key: Arg, group: Arg, consumer: Arg, minIdleTime: Arg, ids: Many, options?: XclaimOptions) => ([B, B[]] | B)[];
    xdel: (key: Arg, ...ids: Many[]) => number;
    xdelex: (key: Arg, ids: Many, options?: XdelexOptions) => number[];
    xgroupCreate: (key: Arg, group: Arg, idSelector: Arg, options?: XgroupCreateOptions) => "OK";
    xgroupCreateconsumer: (key: Arg, group: Arg, consumer: Arg) => number;
    xgroupDelconsumer: (key: Arg, group: Arg, consumer: Arg) => number;
    xgroupDestroy: (key: Arg, group: Arg) => number;
    xgroupSetid: (key: Arg, group: Arg, idSelector: Arg, options?: XgroupSetidOptions) => "OK";
    xidmprecord: (key: Arg, pid: Arg, iid: Arg, streamId: Arg) => "OK";
    xinfoConsumers: (key: Arg, group: Arg) => Record<string, Reply>[];
    xinfoGroups: (key: Arg) => Record<string, Reply>[];
    xinfoStream: (key: Arg, options?: XinfoStreamOptions) => Record<string, Reply>;
    xlen: (key: Arg) => number;
    xnack: (key: Arg, group: Arg, mode: Word<"SILENT" | "FAIL" | "FATAL">, ids: Many, options?: XnackOptions) => number;
    xpending: [
        (key: Arg, group: Arg) => [number, B | null, B | null, [B, B][] | null],
        (key: Arg, group: Arg, start: Arg, end: Arg, count: Integer, consumer?: Arg, options?: XpendingOptions) => [B, B, number, number][]
    ];
    xrange: (key: Arg, start: Arg, end: Arg, options?: XrangeOptions) => [B, B[]][] | null;
    xread: (streams: Readonly<Record<string, Arg>> | readonly {
        key: Arg;
        id: Arg;
    }[], options?: XreadOptions) => Record<string, [B, B[]][]> | null;
    xreadgroup: (group: Arg, consumer: Arg, streams: Readonly<Record<string, Arg>> | readonly {
        key: Arg;
        id: Arg;
    }[], options?: XreadgroupOptions) => Record<string, [B, B[] | null][]> | null;
    xrevrange: (key: Arg, end: Arg, start: Arg, options?: XrevrangeOptions) => [B, B[]][] | null;
    xsetid: (key: Arg, lastId: Arg, options?: XsetidOptions) => "OK";
    xtrim: (key: Arg, options: XtrimOptions) => number;
    zadd: [
        (key: Arg, data: {
            score: Double;
            member: Arg;
        } | readonly {
            score: Double;
            member: Arg;
        }[], options: ZaddOptions & {
            incr: true;
        }) => number | null,
        (key: Arg, data: {
            score: Double;
            member: Arg;
        } | readonly {
            score: Double;
            member: Arg;
        }[], options?: ZaddOptions & {
            incr?: false;
        }) => number,
        (key: Arg, data: {
            score: Double;
            member: Arg;
        } | readonly {
            score: Double;
            member: Arg;
        }[], options: ZaddOptions) => number | null,
        (key: Arg, score: Double, member: Arg, ...more: Arg[]) => number
    ];
    zcard: (key: Arg) => number;
    zcount: (key: Arg, min: Double, max: Double) => number;
    zdiff: [
        (keys: Many, options: ZdiffOptions & {
            withscores: true;
        }) => [B, number][],
        (keys: Many, options?: ZdiffOptions & {
            withscores?: false;
        }) => B[],
        (keys: Many, options: ZdiffOptions) => B[] | [B, number][]
    ];
    zdiffstore: (destination: Arg, keys: Many) => number;
    zincrby: (key: Arg, increment: Integer, member: Arg) => number;
    zinter: [
        (keys: Many, options: ZinterOptions & {
            withscores: true;
        }) => [B, number][],
        (keys: Many, options?: ZinterOptions & {
            withscores?: false;
        }) => B[],
        (keys: Many, options: ZinterOptions) => B[] | [B, number][]
    ];
    zintercard: (keys: Many, options?: ZintercardOptions) => number;
    zinterstore: (destination: Arg, keys: Many, options?: ZinterstoreOptions) => number;
    zlexcount: (key: Arg, min: Arg, max: Arg) => number;
    zmpop: (keys: Many, where: Word<"MIN" | "MAX">, options?: ZmpopOptions) => [B, [B, number][]] | null;
    zmscore: (key: Arg, ...members: Many[]) => (number | null)[];
    zpopmax: [
        (key: Arg) => [B, number] | [],
        (key: Arg, count: Integer) => [B, number][]
    ];
    zpopmin: [
        (key: Arg) => [B, number] | [],
        (key: Arg, count: Integer) => [B, number][]
    ];
    zrandmember: [
        (key: Arg) => B | null,
        (key: Arg, count: Integer, options: ZrandmemberOptions & {
            withscores: true;
        }) => [B, number][],
        (key: Arg, count: Integer, options?: ZrandmemberOptions & {
            withscores?: false;
        }) => B[],
        (key: Arg, count: Integer, options: ZrandmemberOptions) => B[] | [B, number][]
    ];
    zrange: [
        (key: Arg, start: Arg, stop: Arg, options: ZrangeOptions & {
            withscores: true;
        }) => [B, number][],
        (key: Arg, start: Arg, stop: Arg, options?: ZrangeOptions & {
            withscores?: false;
        }) => B[],
        (key: Arg, start: Arg, stop: Arg, options: ZrangeOptions) => B[] | [B, number][]
    ];
    zrangebylex: (key: Arg, min: Arg, max: Arg, options?: ZrangebylexOptions) => B[];
    zrangebyscore: [
        (key: Arg, min: Double, max: Double, options: ZrangebyscoreOptions & {
            withscores: true;
        }) => [B, number][],
        (key: Arg, min: Double, max: Double, options?: ZrangebyscoreOptions & {
            withscores?: false;
        }) => B[],
        (key: Arg, min: Double, max: Double, options: ZrangebyscoreOptions) => B[] | [B, number][]
    ];
    zrangestore: (dst: Arg, src: Arg, min: Arg, max: Arg, options?: ZrangestoreOptions) => number;
    zrank: [
        (key: Arg, member: Arg, options: ZrankOptions & {
            withscore: true;
        }) => [number, number] | null,
        (key: Arg, member: Arg, options?: ZrankOptions & {
            withscore?: false;
        }) => number | null,
        (key: Arg, member: Arg, options: ZrankOptions) => number | null | [number, number]
    ];
    zrem: (key: Arg, ...members: Many[]) => number;
    zremrangebylex: (key: Arg, min: Arg, max: Arg) => number;
    zremrangebyrank: (key: Arg, start: Integer, stop: Integer) => number;
    zremrangebyscore: (key: Arg, min: Double, max: Double) => number;
    zrevrange: [
        (key: Arg, start: Integer, stop: Integer, options: ZrevrangeOptions & {
            withscores: true;
        }) => [B, number][],
        (key: Arg, start: Integer, stop: Integer, options?: ZrevrangeOptions & {
            withscores?: false;
        }) => B[],
        (key: Arg, start: Integer, stop: Integer, options: ZrevrangeOptions) => B[] | [B, number][]
    ];
    zrevrangebylex: (key: Arg, max: Arg, min: Arg, options?: ZrevrangebylexOptions) => B[];
    zrevrangebyscore: [
        (key: Arg, max: Double, min: Double, options: ZrevrangebyscoreOptions & {
            withscores: true;
        }) => [B, number][],
        (key: Arg, max: Double, min: Double, options?: ZrevrangebyscoreOptions & {
            withscores?: false;
        }) => B[],
        (key: Arg, max: Double, min: Double, options: ZrevrangebyscoreOptions) => B[] | [B, number][]
    ];
    zrevrank: [
        (key: Arg, member: Arg, options: ZrevrankOptions & {
            withscore: true;
        }) => [number, number] | null,
        (key: Arg, member: Arg, options?: ZrevrankOptions & {
            withscore?: false;
        }) => number | null,
        (key: Arg, member: Arg, options: ZrevrankOptions) => number | null | [number, number]
    ];
    zscan: (key: Arg, cursor: Arg, options?: ZscanOptions) => [B, B[]];
    zscore: (key: Arg, member: Arg) => number | null;
    zunion: [
        (keys: Many, options: ZunionOptions & {
            withscores: true;
        }) => [B, number][],
        (keys: Many, options?: ZunionOptions & {
            withscores?: false;
        }) => B[],
        (keys: Many, options: ZunionOptions) => B[] | [B, number][]
    ];
    zunionstore: (destination: Arg, keys: Many, options?: ZunionstoreOptions) => number;
}
export interface Waiting<B = string> {
    blmove: (source: Arg, destination: Arg, wherefrom: Word<"LEFT" | "RIGHT">, whereto: Word<"LEFT" | "RIGHT">, timeout: Double, options?: WaitOptions) => B | null;
    blmpop: (timeout: Double, keys: Many, where: Word<"LEFT" | "RIGHT">, options?: BlmpopOptions & WaitOptions) => [B, B[]] | null;
    blpop: (keys: Many, timeout: Double, options?: WaitOptions) => [B, B] | null;
    brpop: (keys: Many, timeout: Double, options?: WaitOptions) => [B, B] | null;
    brpoplpush: (source: Arg, destination: Arg, timeout: Double, options?: WaitOptions) => B | null;
    bzmpop: (timeout: Double, keys: Many, where: Word<"MIN" | "MAX">, options?: BzmpopOptions & WaitOptions) => [B, [B, number][]] | null;
    bzpopmax: (keys: Many, timeout: Double, options?: WaitOptions) => [B, B, number] | null;
    bzpopmin: (keys: Many, timeout: Double, options?: WaitOptions) => [B, B, number] | null;
    save: (options?: WaitOptions) => "OK";
    wait: (numreplicas: Integer, timeout: Integer, options?: WaitOptions) => number;
    waitaof: (numlocal: Integer, numreplicas: Integer, timeout: Integer, options?: WaitOptions) => [number, number];
    xread: (streams: Readonly<Record<string, Arg>> | readonly {
        key: Arg;
        id: Arg;
    }[], options?: XreadOptions & {
        block?: Integer;
    } & WaitOptions) => Record<string, [B, B[]][]> | null;
    xreadgroup: (group: Arg, consumer: Arg, streams: Readonly<Record<string, Arg>> | readonly {
        key: Arg;
        id: Arg;
    }[], options?: XreadgroupOptions & {
        block?: Integer;
    } & WaitOptions) => Record<string, [B, B[] | null][]> | null;
}
export type ScriptMethod = "eval" | "evalRo" | "eval_ro" | "evalsha" | "evalshaRo" | "evalsha_ro" | "fcall" | "fcallRo" | "fcall_ro";
export type BgsaveOptions = {
    schedule?: boolean;
};
export type BitcountOptions = OneOf<{
    byte: boolean;
    bit: boolean;
}>;
export type BitposOptions = OneOf<{
    byte: boolean;
    bit: boolean;
}>;
export type BlmpopOptions = {
    count?: Integer;
};
export type BzmpopOptions = {
    count?: Integer;
};
export type ClientKillOptions = {
    id?: Integer;
    type?: Arg;
    user?: Arg;
    addr?: Arg;
    laddr?: Arg;
    skipme?: Word<"YES" | "NO">;
    maxage?: Integer;
};
export type ClientListOptions = {
    type?: Word<"NORMAL" | "MASTER" | "REPLICA" | "PUBSUB">;
    id?: Integer | readonly Integer[];
};
export type ClientPauseOptions = OneOf<{
    write: boolean;
    all: boolean;
}>;
export type ClientUnblockOptions = OneOf<{
    timeout: boolean;
    error: boolean;
}>;
export type ClusterFailoverOptions = OneOf<{
    force: boolean;
    takeover: boolean;
}>;
export type ClusterResetOptions = OneOf<{
    hard: boolean;
    soft: boolean;
}>;
export type ClusterSetslotOptions = ExactlyOne<{
    importing: Arg;
    migrating: Arg;
    node: Arg;
    stable: boolean;
}>;
export type CommandListOptions = {
    filterby?: readonly [Word<"MODULE">, Arg] | readonly [Word<"ACLCAT">, Arg] | readonly [Word<"PATTERN">, Arg];
};
export type CopyOptions = {
    db?: Integer;
    replace?: boolean;
};
export type DelexOptions = OneOf<{
    ifeq: Arg;
    ifne: Arg;
    ifdeq: Arg;
    ifdne: Arg;
}>;
export type ExpireOptions = OneOf<{
    nx: boolean;
    xx: boolean;
    gt: boolean;
    lt: boolean;
}>;
export type ExpireatOptions = OneOf<{
    nx: boolean;
    xx: boolean;
    gt: boolean;
    lt: boolean;
}>;
export type FlushallOptions = OneOf<{
    async: boolean;
    sync: boolean;
}>;
export type FlushdbOptions = OneOf<{
    async: boolean;
    sync: boolean;
}>;
export type FunctionFlushOptions = OneOf<{
    async: boolean;
    sync: boolean;
}>;
export type FunctionListOptions = {
    libraryname?: Arg;
    withcode?: boolean;
};
export type FunctionLoadOptions = {
    replace?: boolean;
};
export type FunctionRestoreOptions = OneOf<{
    flush: boolean;
    append: boolean;
    replace: boolean;
}>;
export type GeoaddOptions = {
    ch?: boolean;
} & OneOf<{
    nx: boolean;
    xx: boolean;
}>;
export type GeodistOptions = OneOf<{
    m: boolean;
    km: boolean;
    ft: boolean;
    mi: boolean;
}>;
export type GeoradiusOptions = {
    withcoord?: boolean;
    withdist?: boolean;
    withhash?: boolean;
    count?: Integer;
    any?: boolean;
} & OneOf<{
    asc: boolean;
    desc: boolean;
}> & OneOf<{
    store: Arg;
    storedist: Arg;
}>;
export type GeoradiusRoOptions = {
    withcoord?: boolean;
    withdist?: boolean;
    withhash?: boolean;
    count?: Integer;
    any?: boolean;
} & OneOf<{
    asc: boolean;
    desc: boolean;
}>;
export type Georadius_roOptions = GeoradiusRoOptions;
export type GeoradiusbymemberOptions = {
    withcoord?: boolean;
    withdist?: boolean;
    withhash?: boolean;
    count?: Integer;
    any?: boolean;
} & OneOf<{
    asc: boolean;
    desc: boolean;
}> & OneOf<{
    store: Arg;
    storedist: Arg;
}>;
export type GeoradiusbymemberRoOptions = {
    withcoord?: boolean;
    withdist?: boolean;
    withhash?: boolean;
    count?: Integer;
    any?: boolean;
} & OneOf<{
    asc: boolean;
    desc: boolean;
}>;
export type Georadiusbymember_roOptions = GeoradiusbymemberRoOptions;
export type GeosearchOptions = {
    count?: Integer;
    any?: boolean;
    withcoord?: boolean;
    withdist?: boolean;
    withhash?: boolean;
} & ((ExactlyOne<{
    frommember: Arg;
    fromlonlat: readonly [longitude: Double, latitude: Double];
}> & ExactlyOne<{
    byradius: readonly [radius: Double, unit: Word<"M" | "KM" | "FT" | "MI">];
    bybox: readonly [width: Double, height: Double, unit: Word<"M" | "KM" | "FT" | "MI">];
}> & {
    bypolygon?: never;
}) | {
    bypolygon: readonly [vertices: Integer, ...coordinates: Double[]];
    frommember?: never;
    fromlonlat?: never;
    byradius?: never;
    bybox?: never;
}) & OneOf<{
    asc: boolean;
    desc: boolean;
}>;
export type GeosearchstoreOptions = {
    count?: Integer;
    any?: boolean;
    storedist?: boolean;
} & ((ExactlyOne<{
    frommember: Arg;
    fromlonlat: readonly [longitude: Double, latitude: Double];
}> & ExactlyOne<{
    byradius: readonly [radius: Double, unit: Word<"M" | "KM" | "FT" | "MI">];
    bybox: readonly [width: Double, height: Double, unit: Word<"M" | "KM" | "FT" | "MI">];
}> & {
    bypolygon?: never;
}) | {
    bypolygon: readonly [vertices: Integer, ...coordinates: Double[]];
    frommember?: never;
    fromlonlat?: never;
    byradius?: never;
    bybox?: never;
}) & OneOf<{
    asc: boolean;
    desc: boolean;
}>;
export type GetexOptions = OneOf<{
    ex: Integer;
    px: Integer;
    exat: Integer;
    pxat: Integer;
    persist: boolean;
}>;
export type HexpireOptions = OneOf<{
    nx: boolean;
    xx: boolean;
    gt: boolean;
    lt: boolean;
}>;
export type HexpireatOptions = OneOf<{
    nx: boolean;
    xx: boolean;
    gt: boolean;
    lt: boolean;
}>;
export type HgetexOptions = OneOf<{
    ex: Integer;
    px: Integer;
    exat: Integer;
    pxat: Integer;
    persist: boolean;
}>;
export type HpexpireOptions = OneOf<{
    nx: boolean;
    xx: boolean;
    gt: boolean;
    lt: boolean;
}>;
export type HpexpireatOptions = OneOf<{
    nx: boolean;
    xx: boolean;
    gt: boolean;
    lt: boolean;
}>;
export type HrandfieldOptions = {
    withvalues?: boolean;
};
export type HscanOptions = {
    match?: Arg;
    count?: Integer;
    novalues?: boolean;
};
export type HsetexOptions = OneOf<{
    nx: boolean;
    xx: boolean;
}> & OneOf<{
    fnx: boolean;
    fxx: boolean;
}> & OneOf<{
    ex: Integer;
    px: Integer;
    exat: Integer;
    pxat: Integer;
    keepttl: boolean;
}>;
export type IncrexOptions = {
    saturate?: boolean;
    lbound?: Arg;
    ubound?: Arg;
    enx?: boolean;
} & OneOf<{
    byfloat: Double;
    byint: Integer;
}> & OneOf<{
    ex: Integer;
    px: Integer;
    exat: Integer;
    pxat: Integer;
    persist: boolean;
}>;
export type JsonSetOptions = {
    fpha?: Word<"BF16" | "FP16" | "FP32" | "FP64">;
} & OneOf<{
    nx: boolean;
    xx: boolean;
}>;
export type LcsOptions = {
    len?: boolean;
    idx?: boolean;
    minmatchlen?: Integer;
    withmatchlen?: boolean;
};
export type LmpopOptions = {
    count?: Integer;
};
export type LolwutOptions = {
    version?: Integer;
};
export type LposOptions = {
    rank?: Integer;
    count?: Integer;
    maxlen?: Integer;
};
export type MemoryUsageOptions = {
    samples?: Integer;
};
export type MsetexOptions = OneOf<{
    nx: boolean;
    xx: boolean;
}> & OneOf<{
    ex: Integer;
    px: Integer;
    exat: Integer;
    pxat: Integer;
    keepttl: boolean;
}>;
export type PexpireOptions = OneOf<{
    nx: boolean;
    xx: boolean;
    gt: boolean;
    lt: boolean;
}>;
export type PexpireatOptions = OneOf<{
    nx: boolean;
    xx: boolean;
    gt: boolean;
    lt: boolean;
}>;
export type RestoreOptions = {
    replace?: boolean;
    absttl?: boolean;
    idletime?: Integer;
    freq?: Integer;
};
export type ScanOptions = {
    match?: Arg;
    count?: Integer;
    type?: Arg;
    withtype?: boolean;
};
export type ScriptFlushOptions = OneOf<{
    async: boolean;
    sync: boolean;
}>;
export type SetOptions = {
    get?: boolean;
} & OneOf<{
    nx: boolean;
    xx: boolean;
    ifeq: Arg;
    ifne: Arg;
    ifdeq: Arg;
    ifdne: Arg;
}> & OneOf<{
    ex: Integer;
    px: Integer;
    exat: Integer;
    pxat: Integer;
    keepttl: boolean;
}>;
export type SintercardOptions = {
    limit?: Integer;
};
export type SortOptions = {
    by?: Arg;
    limit?: readonly [offset: Integer, count: Integer];
    get?: Arg | readonly Arg[];
    alpha?: boolean;
    store?: Arg;
} & OneOf<{
    asc: boolean;
    desc: boolean;
}>;
export type SortRoOptions = {
    by?: Arg;
    limit?: readonly [offset: Integer, count: Integer];
    get?: Arg | readonly Arg[];
    alpha?: boolean;
} & OneOf<{
    asc: boolean;
    desc: boolean;
}>;
export type Sort_roOptions = SortRoOptions;
export type SscanOptions = {
    match?: Arg;
    count?: Integer;
};
export type XackdelOptions = OneOf<{
    keepref: boolean;
    delref: boolean;
    acked: boolean;
}>;
export type XaddOptions = {
    nomkstream?: boolean;
    limit?: Integer;
} & OneOf<{
    maxlen: Trim<Integer>;
    minid: Trim<Arg>;
}> & OneOf<{
    keepref: boolean;
    delref: boolean;
    acked: boolean;
}> & OneOf<{
    idmpauto: Arg;
    idmp: readonly [producer: Arg, id: Arg];
}>;
export type XautoclaimOptions = {
    count?: Integer;
    justid?: boolean;
};
export type XclaimOptions = {
    idle?: Integer;
    time?: Integer;
    retrycount?: Integer;
    force?: boolean;
    justid?: boolean;
    lastid?: Arg;
};
export type XdelexOptions = OneOf<{
    keepref: boolean;
    delref: boolean;
    acked: boolean;
}>;
export type XgroupCreateOptions = {
    mkstream?: boolean;
    entriesread?: Integer;
};
export type XgroupSetidOptions = {
    entriesread?: Integer;
};
export type XinfoStreamOptions = {
    full?: boolean;
    count?: Integer;
};
export type XnackOptions = {
    retrycount?: Integer;
    force?: boolean;
};
export type XpendingOptions = {
    idle?: Integer;
};
export type XrangeOptions = {
    count?: Integer;
};
export type XreadOptions = {
    count?: Integer;
};
export type XreadgroupOptions = {
    count?: Integer;
    claim?: Integer;
    noack?: boolean;
};
export type XrevrangeOptions = {
    count?: Integer;
};
export type XsetidOptions = {
    entriesadded?: Integer;
    maxdeletedid?: Arg;
};
export type XtrimOptions = {
    limit?: Integer;
} & ExactlyOne<{
    maxlen: Trim<Integer>;
    minid: Trim<Arg>;
}> & OneOf<{
    keepref: boolean;
    delref: boolean;
    acked: boolean;
}>;
export type ZaddOptions = {
    ch?: boolean;
    incr?: boolean;
} & OneOf<{
    nx: boolean;
    xx: boolean;
}> & OneOf<{
    gt: boolean;
    lt: boolean;
}>;
export type ZdiffOptions = {
    withscores?: boolean;
};
export type ZinterOptions = {
    weights?: Double | readonly Double[];
    aggregate?: Word<"SUM" | "MIN" | "MAX" | "COUNT">;
    withscores?: boolean;
};
export type ZintercardOptions = {
    limit?: Integer;
};
export type ZinterstoreOptions = {
    weights?: Double | readonly Double[];
    aggregate?: Word<"SUM" | "MIN" | "MAX" | "COUNT">;
};
export type ZmpopOptions = {
    count?: Integer;
};
export type ZrandmemberOptions = {
    withscores?: boolean;
};
export type ZrangeOptions = {
    rev?: boolean;
    limit?: readonly [offset: Integer, count: Integer];
    withscores?: boolean;
} & OneOf<{
    byscore: boolean;
    bylex: boolean;
}>;
export type ZrangebylexOptions = {
    limit?: readonly [offset: Integer, count: Integer];
};
export type ZrangebyscoreOptions = {
    withscores?: boolean;
    limit?: readonly [offset: Integer, count: Integer];
};
export type ZrangestoreOptions = {
    rev?: boolean;
    limit?: readonly [offset: Integer, count: Integer];
} & OneOf<{
    byscore: boolean;
    bylex: boolean;
}>;
export type ZrankOptions = {
    withscore?: boolean;
};
export type ZrevrangeOptions = {
    withscores?: boolean;
};
export type ZrevrangebylexOptions = {
    limit?: readonly [offset: Integer, count: Integer];
};
export type ZrevrangebyscoreOptions = {
    withscores?: boolean;
    limit?: readonly [offset: Integer, count: Integer];
};
export type ZrevrankOptions = {
    withscore?: boolean;
};
export type ZscanOptions = {
    match?: Arg;
    count?: Integer;
    noscores?: boolean;
};
export type ZunionOptions = {
    weights?: Double | readonly Double[];
    aggregate?: Word<"SUM" | "MIN" | "MAX" | "COUNT">;
    withscores?: boolean;
};
export type ZunionstoreOptions = {
    weights?: Double | readonly Double[];
    aggregate?: Word<"SUM" | "MIN" | "MAX" | "COUNT">;
};
export declare const COMMANDS: string;
export declare const WAITING: string;
