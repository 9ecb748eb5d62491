// Random writes that fill a database with one shape of data. A workload has two methods:
//
//   grow()    adds data, on average. Repeating it eventually fails with OOM.
//   touch()   makes a small change to existing data, as clients do during a snapshot or a transfer.
//
// All keys of a multi-key command share a hash tag, so the writes also run during a slot migration.
import { noise, range, repetitive } from "./values.mjs";

const HOUR_MS = 3_600_000;

/** What a workload writes with. `db` changes when the database is reopened. */
export class Writer {
  db;
  /** The size of the largest value so far. */
  largest = 0;
  #lastId = 0;

  /** @param capacity about how many bytes the database may hold */
  constructor(random, capacity) {
    this.random = random;
    this.capacity = capacity;
    // The number of elements dominates the running time, so the smallest size grows with the capacity.
    this.elementBytes = random.pick([Math.ceil(capacity / 80_000), 300, 1000, 5000]);
    this.compressiblePercent = random.pick([0, 0, 50, 100]);
  }

  call(...command) {
    return this.db.call(...command);
  }

  id() {
    return ++this.#lastId;
  }

  /** An ID that was probably used before. */
  oldId() {
    return this.random.below(this.#lastId + 1);
  }

  bytes(size) {
    this.largest = Math.max(this.largest, size);
    return (this.random.percent(this.compressiblePercent) ? repetitive : noise)(this.random.next(), size);
  }

  /** A collection element or a small value: sometimes an integer, which has its own encodings. */
  element() {
    return this.random.percent(5) ? this.random.next() : this.bytes(this.random.below(2 * this.elementBytes));
  }

  /** Between 64 KB and half of the capacity. */
  largeValue() {
    return this.bytes(65_536 + this.random.below(Math.ceil(this.capacity / this.random.pick([2, 4, 16, 64]))));
  }

  /** The arguments for a random number of elements, about 8 KB on average. */
  batch(make) {
    return range(1 + this.random.below(Math.ceil(16_000 / (this.elementBytes + 50))), make).flat();
  }

  /** A time to live that outlasts the test. */
  ttl() {
    return 24 * HOUR_MS + this.random.below(HOUR_MS);
  }
}

const smallKeys = (prefix) => (w) => ({
  grow() {
    for (const id of w.batch(() => w.id())) {
      w.call("SET", prefix + id, w.element(), ...(w.random.percent(30) ? ["PX", w.ttl()] : []));
    }
  },
  touch() {
    w.call("DEL", prefix + w.oldId());
    w.call("PEXPIRE", prefix + w.oldId(), w.ttl());
    w.call("SET", prefix + w.oldId(), w.element());
  },
});

const list = (w) => ({
  grow: () => w.call(w.random.pick(["LPUSH", "RPUSH"]), "list", ...w.batch(() => [w.element()])),
  touch() {
    w.call(w.random.pick(["LPOP", "RPOP"]), "list");
    const length = w.call(w.random.pick(["LPUSH", "RPUSH"]), "list", w.element());
    w.call("LSET", "list", w.random.below(length), w.element());
  },
});

const set = (w) => ({
  grow: () => w.call("SADD", "set", ...w.batch(() => [w.element()])),
  touch() {
    w.call("SPOP", "set");
    w.call("SADD", "set", w.element());
  },
});

const sortedSet = (w) => ({
  grow: () => w.call("ZADD", "zset", ...w.batch(() => [w.random.below(100_000) / 7, w.element()])),
  touch() {
    w.call(w.random.pick(["ZPOPMIN", "ZPOPMAX"]), "zset");
    w.call("ZINCRBY", "zset", 1000.5, `member:${w.random.below(20)}`);
  },
});

const hash = (key, ttlPercent) => (w) => ({
  grow() {
    const fields = w.batch(() => `field:${w.id()}`);
    w.call("HSET", key, ...fields.flatMap((field) => [field, w.element()]));
    if (w.random.percent(ttlPercent)) w.call("HPEXPIRE", key, w.ttl(), "FIELDS", fields.length, ...fields);
  },
  touch() {
    w.call("HDEL", key, `field:${w.oldId()}`);
    w.call("HINCRBY", key, `counter:${w.random.below(20)}`, 1);
    if (ttlPercent > 0) w.call("HPEXPIRE", key, w.ttl(), "FIELDS", 1, `field:${w.oldId()}`);
  },
});

/** With `maxLength`, entries are trimmed while they are pending, so the pending lists take most of the memory. */
const stream = (key, maxLength) => (w) => {
  const groups = new Set();
  const consumer = () => `consumer:${w.random.below(4)}`;
  const add = () => {
    const entry = maxLength ? ["n", w.id()] : [w.random.pick(["a", "a", "b"]), w.element(), "n", w.id()];
    return w.call("XADD", key, ...(maxLength ? ["MAXLEN", maxLength] : []), "*", ...entry);
  };
  const read = (group, count) => {
    if (!groups.has(group)) w.call("XGROUP", "CREATE", key, group, "$", "MKSTREAM");
    groups.add(group);
    w.call("XREADGROUP", "GROUP", group, consumer(), "COUNT", count, "STREAMS", key, ">");
  };
  const oldestPending = () => w.call("XPENDING", key, "all", "-", "+", 2).map(([id]) => id);
  return {
    grow() {
      const ids = maxLength ? range(100, add) : w.batch(add);
      read("all", ids.length);
      read(`slow:${w.random.below(2)}`, Math.ceil(ids.length / 2));
      if (w.random.percent(20)) w.call("XACK", key, "all", w.random.pick(ids));
      if (w.random.percent(20)) w.call("XCLAIM", key, "all", consumer(), 0, w.random.pick(ids));
      if (w.random.percent(20)) w.call("XDEL", key, w.random.pick(ids));
      if (w.random.percent(2)) w.call("XTRIM", key, "MAXLEN", Math.max(0, w.call("XLEN", key) - 3));
      if (w.random.percent(1)) w.call("XGROUP", "CREATECONSUMER", key, "all", `idle:${w.id()}`);
    },
    touch() {
      add();
      read("all", 1);
      const [first, second] = oldestPending();
      if (first) w.call("XACK", key, "all", first);
      if (second) w.call("XDEL", key, second);
    },
  };
};

const largeStrings = (w) => {
  let count = 0;
  const key = () => `large:${w.random.below(count + 1)}`;
  return {
    grow: () => w.call("SET", w.random.percent(30) ? key() : `large:${count++}`, w.largeValue()),
    touch: () => w.call("SETRANGE", key(), w.random.below(60_000), w.bytes(20)),
  };
};

/** A string that no single request could have carried. */
const appendedString = (w) => ({
  grow: () => w.call("APPEND", "appended", w.bytes(w.random.below(100_000))),
  touch: () => w.call("SETRANGE", "appended", w.random.below(w.call("STRLEN", "appended") + 1), w.bytes(20)),
});

const largeElements = (w) => {
  const addSmallEntry = () => w.call("XADD", "elements:stream", "*", "n", w.id());
  const writes = [
    () => w.call("RPUSH", "elements:list", w.element(), w.largeValue()),
    () => w.call("SADD", "elements:set", w.element(), w.largeValue()),
    () => w.call("ZADD", "elements:zset", w.id(), w.largeValue()),
    () => w.call("HSET", "elements:hash", `field:${w.id()}`, w.largeValue()),
    () => {
      // XINFO STREAM returns the first and the last entry, which must fit in a full memory.
      addSmallEntry();
      const id = w.call("XADD", "elements:stream", "*", "large", w.largeValue());
      try {
        addSmallEntry();
      } catch (error) {
        w.call("XDEL", "elements:stream", id);
        throw error;
      }
    },
  ];
  return {
    grow: () => w.random.pick(writes)(),
    touch() {
      w.call("LPUSH", "elements:list", w.id());
      w.call("HINCRBY", "elements:hash", "counter", 1);
      w.call("ZINCRBY", "elements:zset", 1, "counter");
    },
  };
};

const PUSH_SCRIPT = `
  for i = 1, tonumber(ARGV[1]) do redis.call('RPUSH', KEYS[1], i .. ARGV[2]) end
  return redis.call('INCR', KEYS[2])`;

/** Transactions and scripts whose effects form one atomic group of up to a third of the capacity. */
const atomicWrites = (w) => {
  const script = (count, size) => w.call("EVAL", PUSH_SCRIPT, 2, "{atomic}list", "{atomic}runs", count, w.bytes(size));
  const transaction = (count) => {
    w.call("MULTI");
    try {
      for (let index = 0; index < count; index++) w.call("SET", `{atomic}${w.id()}`, w.bytes(2000));
    } catch (error) {
      w.call("DISCARD");
      throw error;
    }
    const failure = w.call("EXEC").find((reply) => reply instanceof Error);
    if (failure) throw failure;
  };
  return {
    grow() {
      const count = 1 + w.random.below(Math.ceil(w.capacity / w.random.pick([3, 10, 50]) / 2000));
      if (w.random.percent(50)) script(count, 2000);
      else transaction(count);
    },
    touch() {
      w.call("LPOP", "{atomic}list");
      script(2, 20);
    },
  };
};

/** Small collections in two databases that are overwritten, combined and deleted. The log outgrows the data. */
const churn = (w) => {
  let rounds = 0;
  const key = (type, id = w.random.below(20 + (rounds >> 2))) => `{${id % 64}}${type}:${id}`;
  const pair = (type) => {
    const id = w.random.below(20 + (rounds >> 2));
    return [key(type, id), key(type, id + 64)];
  };
  const writes = [
    () => w.call("SET", key("string"), w.bytes(w.random.below(20_000))),
    () => w.call("SET", key("string"), w.bytes(w.random.below(20_000)), "PX", w.ttl()),
    () => w.call("RPUSH", key("list"), ...w.batch(() => [w.element()])),
    () => w.call("SADD", key("set"), ...w.batch(() => [w.element()])),
    () => w.call("SADD", key("integers"), ...range(20, () => w.random.below(100_000))),
    () => w.call("ZADD", key("zset"), w.random.next(), w.random.next()),
    () => w.call("HSET", key("hash"), w.random.below(20), w.random.next()),
    () => w.call("HPEXPIRE", key("hash"), w.ttl(), "FIELDS", 3, ...range(3, () => w.random.below(20))),
    () => w.call("PEXPIRE", key(w.random.pick(["list", "set", "hash"])), w.ttl()),
    () => w.call("LMOVE", ...pair("list"), "LEFT", "RIGHT"),
    () => w.call("SUNIONSTORE", ...pair("set")),
    () => w.call("COPY", ...pair("list"), "REPLACE"),
    () => w.call(w.random.pick(["DEL", "UNLINK"]), key(w.random.pick(["string", "list", "set"]))),
    () => {
      const [from, to] = pair("string");
      if (w.call("EXISTS", from)) w.call("RENAME", from, to);
    },
    () => w.call("MOVE", key("string"), 3),
  ];
  return {
    grow() {
      rounds++;
      w.random.pick(writes)();
    },
    touch() {
      w.call("DEL", key("integers"));
      w.call("LMOVE", ...pair("list"), "LEFT", "RIGHT");
      w.call("INCR", key("counter"));
    },
  };
};

const jsonString = (w, bytes) => Buffer.from(bytes).toString(w.random.percent(20) ? "latin1" : "base64");

const jsonValue = (w) => {
  const text = jsonString(w, w.bytes(w.random.below(w.elementBytes)));
  return JSON.stringify(w.random.percent(50) ? text : { id: w.id(), text, tags: [w.random.next() / 7, null, {}] });
};

const jsonDocuments = (w) => ({
  grow: () => w.batch(() => w.call("JSON.SET", `json:${w.id()}`, "$", `{"count":0,"value":${jsonValue(w)}}`)),
  touch() {
    w.call("JSON.DEL", `json:${w.oldId()}`, "$.value");
    w.call("JSON.MERGE", `json:${w.oldId()}`, "$", `{"other":${jsonValue(w)}}`);
  },
});

/** A document with a large array, a large object and a long string. */
const jsonDocument = (w) => {
  const create = () => w.call("JSON.SET", "json", "$", '{"count":0,"list":[],"a \\"map\\"":{"in":{}},"text":""}', "NX");
  const member = (id) => `$['a "map"'].in.member${id}`;
  const writes = [
    () => w.call("JSON.ARRAPPEND", "json", "$.list", ...w.batch(() => jsonValue(w))),
    () => w.batch(() => w.call("JSON.SET", "json", member(w.id()), jsonValue(w))),
    () => w.call("JSON.STRAPPEND", "json", "$.text", JSON.stringify(jsonString(w, w.bytes(w.random.below(4000))))),
  ];
  return {
    grow() {
      create();
      w.random.pick(writes)();
    },
    touch() {
      create();
      w.call("JSON.DEL", "json", member(w.oldId()));
      w.call("JSON.NUMINCRBY", "json", "$.count", 0.1);
    },
  };
};

/** Many tiny containers, which a write to several matches creates as copies, and which loading has to parse. */
const jsonContainers = (w) => {
  const create = () => w.call("JSON.SET", "json", "$", JSON.stringify(range(100, () => [])), "NX");
  return {
    grow() {
      create();
      w.call("JSON.ARRAPPEND", "json", "$[*]", ...range(4, () => '{"a":[[1]],"b":"0123456789"}'));
    },
    touch() {
      create();
      w.call("JSON.ARRPOP", "json", `$[${w.random.below(100)}]`);
    },
  };
};

/** A stream whose memory is mostly idempotency records and released entries. */
const streamState = (w) => {
  const add = (producer) => w.call("XADD", "state", "MAXLEN", 100, "IDMP", producer, `message:${w.id()}`, "*", "n", 1);
  const create = () => {
    if (w.call("EXISTS", "state")) return;
    w.call("XGROUP", "CREATE", "state", "group", "$", "MKSTREAM");
    w.call("XCFGSET", "state", "IDMP-DURATION", 86_400, "IDMP-MAXSIZE", 10_000);
  };
  return {
    grow() {
      create();
      const ids = range(100, () => add(`producer:${w.random.below(9)}`));
      w.call("XNACK", "state", "group", "FAIL", "IDS", 20, ...ids.slice(-20), "FORCE");
    },
    touch() {
      create();
      add(`producer:${w.id()}`);
    },
  };
};

export const WORKLOADS = {
  "small keys": smallKeys("key:"),
  "keys under one hash tag": smallKeys("{tag}:"),
  "one list": list,
  "one set": set,
  "one sorted set": sortedSet,
  "one hash": hash("hash", 0),
  "one hash with field TTLs": hash("expiring-hash", 70),
  "one stream with groups": stream("stream"),
  "pending entries of a trimmed stream": stream("trimmed-stream", 300),
  "large strings": largeStrings,
  "one appended string": appendedString,
  "large elements": largeElements,
  "large transactions and scripts": atomicWrites,
  "overwrites and deletes": churn,
  "all types": (w) => {
    const parts = [smallKeys("key:"), list, set, sortedSet, hash("hash", 30), stream("stream"), churn];
    const workloads = parts.map((make) => make(w));
    return { grow: () => w.random.pick(workloads).grow(), touch: () => w.random.pick(workloads).touch() };
  },
  "JSON documents": jsonDocuments,
  "one JSON document": jsonDocument,
  "tiny JSON containers": jsonContainers,
  "idempotency records and released entries": streamState,
};
