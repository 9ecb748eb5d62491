// Strings and numbers cross the wasm boundary by several paths, which depend on their length.
// Every path must agree with TextEncoder and TextDecoder.
const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Lengths around the limits of the paths: short strings, the request buffer, and strings whose bytes are counted. */
const LENGTHS = [1, 8, 9, 24, 25, 48, 49, 200, 1365, 1366, 4096, 4097, 20_000, 81_919, 81_920];

/** The first and last character of each UTF-8 length, and unpaired surrogates that become U+FFFD. */
const CHARACTERS = [
  ..."\0\x7f\x80é\xff\u0100\u07ff\u0800\u8000\ud7ff\ue000\ufeff\uffff\u{10000}😀\u{10ffff}",
  "\ud800x",
  "x\udc00",
  "x\udfff",
];

/** Overlong forms, surrogates, characters beyond U+10FFFF, stray and missing continuation bytes. */
const INVALID = [
  "80",
  "bf",
  "c080",
  "c1bf",
  "c2",
  "e080",
  "e09fbf",
  "eda080",
  "edbfbf",
  "e282",
  "f08fbfbf",
  "f4908080",
  "f09f98",
  "f5808080",
  "f8908080",
  "ff",
  "8080808080",
];

function randomNumbers(seed) {
  return (limit) => {
    seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0;
    return Math.floor((seed / 2 ** 32) * limit);
  };
}

/** About `length` code units, of which one in `rarity` is not a letter. */
function randomText(below, length, rarity) {
  let text = "";
  while (text.length < length) text += below(rarity) === 0 ? CHARACTERS[below(CHARACTERS.length)] : "abcdefg"[below(7)];
  return text;
}

const sameBytes = (a, b) => a.length === b.length && a.every((byte, at) => byte === b[at]);

export default (test) => {
  test("a string is stored as its UTF-8 and read back, at every length", async (t) => {
    const db = await t.open();
    const key = "key";
    const below = randomNumbers(1);
    const texts = LENGTHS.flatMap((length) => [
      ...[1, 3, 40, 1e9].map((rarity) => randomText(below, length, rarity)),
      // Three bytes for every unit fill the string's room.
      "語".repeat(length),
      `\ufeff${"a".repeat(length)}`,
      `${"a".repeat(length)}\ud83d`,
    ]);
    for (const [index, text] of texts.entries()) {
      const [bytes, expected] = [encoder.encode(text), decoder.decode(encoder.encode(text))];
      db.mset(key, text, "next", text);
      t.ok(sameBytes(db.binary().get(key), bytes), `MSET of text ${index}`);
      db.set(key, text);
      t.ok(sameBytes(db.binary().get(key), bytes), `SET of text ${index}`);
      const read = [db.get(key), ...db.mget(key, "next"), await db.asyncClient().get(key)];
      t.ok(
        read.every((value) => value === expected),
        `reads of text ${index}`,
      );
    }
  });

  test("invalid UTF-8 is read as TextDecoder reads it, wherever it is", async (t) => {
    const db = await t.open();
    for (const hex of INVALID) {
      const invalid = hex.match(/../g).map((byte) => parseInt(byte, 16));
      for (const before of [0, 13, 30]) {
        for (const after of ["", "a".repeat(30), "é".repeat(15)]) {
          const bytes = Uint8Array.from([...encoder.encode("a".repeat(before)), ...invalid, ...encoder.encode(after)]);
          db.set("key", bytes);
          t.ok(db.get("key") === decoder.decode(bytes), `${hex} after ${before} bytes`);
        }
      }
    }
  });

  test("inherited properties are neither options nor fields", async (t) => {
    const db = await t.open();
    db.set("key", "value", Object.create({ ex: 5 }));
    t.equal(db.ttl("key"), -1);
    db.hset("hash", Object.assign(Object.create({ inherited: 1 }), { own: 2 }));
    t.equal(db.hkeys("hash"), ["own"]);
  });

  test("field names keep their bytes, also if they are long, invalid or alike", async (t) => {
    const db = await t.open();
    const long = Uint8Array.from([...encoder.encode("é".repeat(60)), 0x80, 0xff]);
    const names = ["name", "nome", "", "é", Uint8Array.of(0xe9), "\0", long];
    for (const [index, name] of names.entries()) db.hset("hash", name, index);
    for (let round = 0; round < 2; round++) {
      const found = Object.keys(db.hgetall("hash")).map((name) => db.hget("hash", name));
      t.equal(found.sort(), ["0", "1", "2", "3", "4", "5", "6"]);
    }
  });

  test("a number is sent as String() writes it", async (t) => {
    const db = await t.open();
    for (const number of [
      0,
      -0,
      9,
      10,
      99,
      100,
      1e9,
      2 ** 31 - 1,
      2 ** 31,
      2 ** 32,
      -1,
      0.5,
      1e21,
      NaN,
      Infinity,
      12n,
    ]) {
      db.set("key", number);
      t.equal(db.get("key"), String(number));
    }
  });

  test("a single numeric option has the effect of its words", async (t) => {
    const now = 1_800_000_000_000;
    const db = await t.open({ now: () => now });
    const outcome = (write) => {
      try {
        return [write(), db.get("key"), db.pttl("key")];
      } catch (error) {
        return error.message;
      }
    };
    for (const name of ["ex", "px", "exat", "pxat", "ifeq"]) {
      for (const number of [5, 3600, 1, now + 1, 0, -1, 1.5, 9_223_372_036_854_776]) {
        for (const before of [[], ["EX", 100]]) {
          db.call("SET", "key", 5, ...before);
          const direct = outcome(() => db.set("key", "new", { [name]: number }));
          db.call("SET", "key", 5, ...before);
          // The repeated option takes the general path in the engine too.
          t.equal(
            direct,
            outcome(() => db.call("SET", "key", "new", name, number, name, number)),
            `${name} ${number}`,
          );
        }
      }
    }
    t.equal(outcome(() => db.set("key", "new", { ttl: 5 })).split(".")[0], "set has no option ttl");
  });
};
