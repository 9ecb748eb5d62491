// Runs in workerd: the scenarios of object-safety.test.mjs in which a full store refuses writes instead of restarting.
import { cluster } from "cachelet/durable-object";
import { isolate } from "../../../dist/storage/internal/space-limit.js";
import { takeCounts } from "../../bench/cloudflare/meter.mjs";
import { check, range, same } from "../../contract/registry.mjs";
import { sleep, until } from "../../support/wait.mjs";
import { untilIdle } from "./full-store.mjs";
import { isAcknowledged, MB, Subject, text } from "./subject.mjs";

const REFUSAL = /OOM command not allowed when storage is full/;
const CAPACITY = 6 * MB;

/** The fields of the class in docs/getting-started.md. */
const gettingStarted = (config) => ({ memoryLimit: "32mb", config: { maxstorage: "500mb", ...config } });

const isAccepted = (request) => isAcknowledged(request, REFUSAL);

/** Writes `key:0`, `key:1` and so on until one is refused, and returns their number. The object may restart once. */
async function fillUp(object, bytes, options = {}) {
  const { starts } = object;
  let count = 0;
  for (const batch of [Math.ceil(50_000 / bytes), 1]) {
    for (let isRefused = false; !isRefused;) {
      const add = (db) => {
        for (const at of range(batch)) {
          try {
            db.set(`key:${count + at}`, text(count + at, bytes), options);
          } catch (error) {
            if (!REFUSAL.test(error.message)) throw error;
            return at;
          }
        }
        return batch;
      };
      const request = object.inside(add);
      if (!(await isAcknowledged(request, /must restart/))) {
        check(object.starts <= starts + 1, "the object restarts at most once");
        continue;
      }
      count += await request;
      isRefused = (await request) < batch;
    }
  }
  return count;
}

/** Returns the number of 100 small writes that were accepted. */
async function writeSmallKeys(object, prefix) {
  let accepted = 0;
  for (const index of range(100))
    accepted += Number(await isAccepted(object.client.set(prefix + index, text(index, 300))));
  return accepted;
}

/** The next instance has only what is stored, as after hibernation. */
async function moveToNewIsolate(object) {
  await object.restart();
  isolate.limit = undefined;
  await object.client.ping();
}

const deleteKeys = (object, count) => object.each(count, (db, index) => db.del(`key:${index}`));

export const SPACE_CHECK_SCENARIOS = {
  async refuseAndResume(env, config, bytes) {
    const object = new Subject(env.Cache, gettingStarted(config), CAPACITY);
    const { client } = object;
    await client.rpush("jobs", ...range(20).map((index) => text(index, 20)));
    await client.rpush("large jobs", ...range(20).map((index) => text(index, 2000)));
    await client.call("XADD", "stream", "1-1", "field", "value");
    await client.call("XGROUP", "CREATE", "stream", "group", "0");
    await client.call("XREADGROUP", "GROUP", "group", "consumer", "STREAMS", "stream", ">");
    const count = await fillUp(object, bytes);
    await moveToNewIsolate(object);
    const { starts } = object;
    const accepted = await writeSmallKeys(object, "small:");

    const value = text(0, 200_000);
    const set = "return redis.call('SET', KEYS[1], ARGV[1])";
    for (const [what, write] of Object.entries({
      "a large value": () => client.set("refused", value),
      "a pipeline": () => client.pipeline().set("refused", value).get("refused").exec(),
      "a script": () => client.call("EVAL", set, 1, "refused", value),
      "a script with flags": () => client.call("EVAL", `#!lua\n${set}`, 1, "refused", value),
    }))
      same(await isAccepted(write()), false, what);
    const transaction = client.multi();
    for (const index of range(200)) transaction.set("refused", text(index, 1000));
    same(await isAcknowledged(transaction.exec(), /storage is full|EXECABORT/), false, "a transaction");
    same(await client.exists("refused"), 0, "the refused key");

    same(await client.lpop("jobs"), text(0, 20), "LPOP");
    same(await client.lpop("large jobs"), text(0, 2000), "LPOP of a large list");
    same(await client.call("XACK", "stream", "group", "1-1"), 1, "XACK");
    same(await client.call("EXPIRE", "key:1", 5000), 1, "EXPIRE");
    same(await client.call("EVAL", "return redis.call('DEL', KEYS[1])", 1, "key:0"), 1, "DEL in a script");
    const deleted = Math.ceil(count / 2);
    await deleteKeys(object, deleted);
    await until("a write fits", () => isAccepted(client.set("page", value)));
    same(object.starts, starts, "the number of starts");

    await object.restart();
    same(await object.count("key:", count, bytes), count - deleted, "the keys");
    same(await object.count("small:", 100, 300), accepted, "the small keys");
    same([await client.llen("jobs"), await client.get("page")], [19, value], "the other keys");
    return { share: (count * bytes) / CAPACITY, accepted, starts };
  },

  async applicationFillsStore(env, config) {
    const object = new Subject(env.Cache, gettingStarted(config), CAPACITY);
    await object.createOwnTable();
    await object.fill("key:", 2000, 300);
    await object.client.call("SAVE");
    await untilIdle(object);
    await object.takeFreeSpace();
    const { starts } = object;
    const write = (index) => object.client.set(`small:${index}`, text(index, 300), { ex: 5000 });
    let accepted = 0;
    for (const index of range(100)) accepted += Number(await isAcknowledged(write(index), /storage is full/));
    check(accepted < 100 && object.starts <= starts + 1, `${accepted} writes, ${object.starts - starts} restarts`);
    await moveToNewIsolate(object);
    const startsWhenKnown = object.starts;
    same(await writeSmallKeys(object, "refused:"), 0, "the accepted writes");
    for (const index of range(100)) same(await object.client.del(`key:${index}`), 1, "DEL");
    await object.inside((db, { sql }) => void sql.exec("DELETE FROM own"));
    same(await writeSmallKeys(object, "resumed:"), 100, "the accepted writes");
    same(object.starts, startsWhenKnown, "the number of starts");
    await object.restart();
    same([await object.count("key:", 2000, 300), await object.count("small:", 100, 300)], [1900, accepted], "the keys");
    return { accepted, restarts: startsWhenKnown - starts - 1 };
  },

  async resumeAfterExpiry(env, config, bytes) {
    const object = new Subject(env.Cache, gettingStarted(config), CAPACITY);
    const count = await fillUp(object, bytes, { ex: 5000 });
    const { starts } = object;
    // A store that is full for the first time has kept no reserve, so it may lack the room to log the new TTLs.
    await object.client.del("key:1", "key:3");
    await object.each(count, (db, index) => index % 2 === 0 || db.pexpire(`key:${index}`, 1000));
    await sleep(1000);
    await until("a write fits", () => isAccepted(object.client.set("page", text(0, 500_000))));
    same(await object.count("key:", count, bytes), Math.ceil(count / 2), "the keys");
    await object.client.flushall();
    await object.fill("key:", Math.floor(count / 2), bytes);
    same(object.starts, starts, "the number of starts");
  },

  async writeLargerThanFreeSpace(env, config) {
    const object = new Subject(env.Cache, gettingStarted(config), 2 * MB);
    await object.client.set("session", "ada");
    const write = () =>
      object.inside((db) =>
        db.set(
          "page",
          range(30)
            .map((at) => text(at, 100_000))
            .join(""),
        ),
      );
    same(await isAcknowledged(write(), /storage is full/), false, "the first attempt");
    for (const attempt of range(5)) same(await isAccepted(write()), false, `attempt ${attempt}`);
    await object.fill("page:", 10, 100_000);
    same([object.starts, await object.client.get("session")], [2, "ada"], "the starts and the session");
  },

  async raiseLimitOfFullStore(env) {
    const object = new Subject(env.Cache, gettingStarted(), 2 * MB);
    await fillUp(object, 20_000);
    await object.inside((db, storage) => production.limitSqlite(storage, 64 * MB));
    await object.fill("page:", 50, 20_000);
    takeCounts();
    await object.each(100, (db, index) => db.set(`more:${index}`, text(index, 20_000)));
    const { rowsWritten } = takeCounts();
    check(rowsWritten < 150, `100 values take ${rowsWritten} rows`);
  },

  async keepSocketOfFullStore(env) {
    const object = new Subject(env.Cache, { ...gettingStarted(), token: null }, 2 * MB);
    await fillUp(object, 300);
    const { starts } = object;
    const stub = env.Cache.getByName(object.name);
    const { webSocket } = await stub.fetch("http://object/", { headers: { Upgrade: "websocket" } });
    let output = "";
    webSocket.binaryType = "arraybuffer";
    webSocket.accept();
    webSocket.addEventListener("message", ({ data }) => (output += new TextDecoder().decode(data)));
    for (const index of range(100)) webSocket.send(`SET small:${index} ${"x".repeat(1000)}\r\n`);
    webSocket.send("DEL key:0\r\nPING\r\n");
    await until("the replies", () => output.endsWith("+PONG\r\n"));
    same(output, `${"-OOM command not allowed when storage is full.\r\n".repeat(100)}:1\r\n+PONG\r\n`, "the replies");
    same(object.starts, starts, "the number of starts");
    webSocket.close();
  },

  async refuseOnFullShards(env) {
    const object = new Subject(env.Cache, gettingStarted(), 2 * MB);
    const db = cluster(env.Cache, { name: object.name, shards: 2 });
    const stored = [];
    let restarts = 0;
    for (const index of range(300)) {
      await db.set(`page:${index}`, text(index, 20_000)).then(
        () => stored.push(index),
        (error) => (restarts += Number(!REFUSAL.test(error.message))),
      );
    }
    check(stored.length < 250 && restarts <= 2, `${stored.length} writes and ${restarts} restarts`);
    for (const index of stored) check((await db.get(`page:${index}`)) === text(index, 20_000), `page ${index}`);
    for (const index of stored) same(await db.del(`page:${index}`), 1, "DEL");
    for (const index of range(50)) await db.set(`page:${index}`, text(index, 20_000));
  },
};
