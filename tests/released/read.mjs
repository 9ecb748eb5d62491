// All that a database holds, as data that can be compared: of every key its type, encoding, expiry and value. Runs wherever the
// engine does. Bytes stand as texts of one character for each.

const MAX_ARGUMENTS = 8192;

const latin = (bytes) => {
  let text = "";
  for (let at = 0; at < bytes.length; at += MAX_ARGUMENTS) text += String.fromCharCode.apply(null, bytes.subarray(at, at + MAX_ARGUMENTS));
  return text;
};
/** A text of bytes as bytes. */
export const bytesOf = (text) => Uint8Array.from(text, (character) => character.charCodeAt(0));

/** One RESP2 reply of `text` from `at` on, with where it ends; undefined where it is not whole. */
function reply(text, at) {
  const end = text.indexOf("\r\n", at);
  if (end < 0) return undefined;
  const line = text.slice(at + 1, end);
  const next = end + 2;
  switch (text[at]) {
    case "+":
      return [line, next];
    case ":":
      return [Number(line), next];
    case "-":
      return [new Error(line), next];
    case "$": {
      const length = Number(line);
      if (length < 0) return [null, next];
      return text.length < next + length + 2 ? undefined : [text.slice(next, next + length), next + length + 2];
    }
    case "*": {
      if (Number(line) < 0) return [null, next];
      const items = [];
      let from = next;
      for (let index = 0; index < Number(line); index++) {
        const item = reply(text, from);
        if (!item) return undefined;
        items.push(item[0]);
        from = item[1];
      }
      return [items, from];
    }
  }
  throw new Error(`no reply: ${text.slice(at, at + 40)}`);
}

/** A connection that speaks RESP2 with a database in this program: `call` promises a reply, and rejects where that is an error. */
export function connect(db) {
  let held = "";
  const waiting = [];
  const connection = db.instance.connect(
    {
      write(bytes) {
        held += latin(bytes);
        for (let found; (found = held && reply(held, 0)); held = held.slice(found[1])) waiting.shift()(found[0]);
        return true;
      },
      close() {},
    },
    { internal: true },
  );
  const call = async (...args) => {
    const words = args.map(String);
    const answer = new Promise((done) => waiting.push(done));
    connection.receive(bytesOf(`*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`));
    const value = await answer;
    if (value instanceof Error) throw new Error(`${words.slice(0, 3).join(" ")}: ${value.message}`);
    return value;
  };
  // Else maps and doubles would come, as the clients of this program get them.
  void call("HELLO", 2);
  return { call, close: () => connection.close() };
}

const pairs = (flat) => Array.from({ length: flat.length / 2 }, (_, index) => [flat[2 * index], flat[2 * index + 1]]);
const byName = ([a], [b]) => (a < b ? -1 : a > b ? 1 : 0);

/** What of a stream is not data: how it is laid out, and when a consumer last got something, which DUMP does not carry. */
const ASIDE = new Set(["radix-tree-keys", "radix-tree-nodes", "active-time"]);
const object = (flat) => Object.fromEntries(pairs(flat).filter(([name]) => !ASIDE.has(name)));

const readers = {
  string: (call, key) => call("GET", key),
  "ReJSON-RL": (call, key) => call("JSON.GET", key),
  list: (call, key) => call("LRANGE", key, 0, -1),
  set: async (call, key) => (await call("SMEMBERS", key)).sort(),
  zset: async (call, key) => pairs(await call("ZRANGE", key, 0, -1, "WITHSCORES")),
  async hash(call, key) {
    const fields = pairs(await call("HGETALL", key));
    if (fields.length === 0) return [];
    const expiries = await call("HPEXPIRETIME", key, "FIELDS", fields.length, ...fields.map(([field]) => field));
    return fields.map(([field, value], index) => (expiries[index] < 0 ? [field, value] : [field, value, expiries[index]])).sort(byName);
  },
  async stream(call, key) {
    const stream = object(await call("XINFO", "STREAM", key, "FULL", "COUNT", 0));
    stream.groups = stream.groups.map((group) => {
      const read = object(group);
      return { ...read, consumers: read.consumers.map(object) };
    });
    return stream;
  },
};

/** All databases of `db` that hold something, each an object of its keys. */
export async function contentsOf(db, databases = 16) {
  const { call, close } = connect(db);
  const contents = {};
  for (let number = 0; number < databases; number++) {
    await call("SELECT", number);
    const keys = [];
    for (const key of (await call("KEYS", "*")).sort()) {
      const type = await call("TYPE", key);
      // A hash whose last fields have expired is listed until somebody looks at it.
      if (type === "none") continue;
      const expires = await call("PEXPIRETIME", key);
      const value = await readers[type](call, key);
      const encoding = await call("OBJECT", "ENCODING", key);
      // A short string that was changed where it stands is raw until it is loaded again.
      const isShort = type === "string" && encoding === "raw" && value.length <= 44;
      keys.push([key, { type, encoding: isShort ? "embstr" : encoding, ...(expires < 0 ? {} : { expires }), value }]);
    }
    if (keys.length > 0) contents[number] = Object.fromEntries(keys);
  }
  close();
  return contents;
}

/** What is left of contents at `now`. */
export function leftAt(contents, now) {
  const left = {};
  for (const [number, keys] of Object.entries(contents)) {
    const kept = Object.entries(keys).flatMap(([name, key]) => {
      if (key.expires <= now) return [];
      if (key.type !== "hash") return [[name, key]];
      const value = key.value.filter(([, , expires]) => !(expires <= now));
      return value.length === 0 ? [] : [[name, { ...key, value }]];
    });
    if (kept.length > 0) left[number] = Object.fromEntries(kept);
  }
  return left;
}
