// Runs in workerd: the objects that the scenarios of object-safety.test.mjs change, restart and fill.
import { DurableObject } from "cloudflare:workers";
import { openSync } from "cachelet";
import { durableObject } from "cachelet/storage/durable-object";
import { cacheletClient, CacheletObject, NextCacheObject } from "cachelet/durable-object";
import { meterStorage, takeCounts } from "../../bench/cloudflare/meter.mjs";
import { check, range, same } from "../../contract/registry.mjs";

export const MB = 1 << 20;
const SQLITE_PAGE_BYTES = 4096;

/** The fields of the class in docs/maxstorage.md. */
export const docs = (config) => ({
  memoryLimit: "32mb",
  config: { maxstorage: "5gb", "maxmemory-policy": "allkeys-auto", ...config },
});

/** The object of the running scenario. It shares the Worker's isolate, so a scenario can change its class and run code in it. */
export let subject;

const testable = (Base) =>
  class extends Base {
    constructor(ctx, env) {
      meterStorage(ctx.storage);
      if (subject.capacity) ctx.storage.sql.setMaxPageCountForTest(subject.capacity / SQLITE_PAGE_BYTES);
      super(ctx, env);
      Object.assign(this, subject.fields);
      // An alarm may wake the object of an earlier scenario.
      if (String(ctx.id) === String(subject.namespace.idFromName(subject.name))) subject.starts++;
    }

    run() {
      return subject.work(this.db, this.ctx.storage, this.ctx);
    }
  };

/** Opens the database by itself, without `onRollback`. */
class PlainObject extends DurableObject {
  #db;

  get db() {
    return (this.#db ??= openSync({ storage: durableObject(this.ctx.storage), config: this.config }));
  }
}

/** The Hono application of getting-started.md. */
let site;

export function createClasses(app, Documented) {
  site = app;
  return {
    Cache: testable(CacheletObject),
    Docs: testable(Documented),
    Next: testable(NextCacheObject),
    Plain: testable(PlainObject),
  };
}

export class Subject {
  starts = 0;
  name = crypto.randomUUID();

  constructor(namespace, fields, capacity) {
    subject = Object.assign(this, { namespace, fields, capacity });
  }

  get client() {
    return cacheletClient(this.namespace, this.name);
  }

  inside(work) {
    this.work = work;
    return this.namespace.getByName(this.name).run();
  }

  async restart(fields = this.fields) {
    await this.inside((db, storage, ctx) => ctx.abort("restart")).catch(() => {});
    this.fields = fields;
  }

  /** Sends a request to the site, with this object as its database. */
  #request(path, init) {
    const { namespace, name } = this;
    const CACHE = { idFromName: () => namespace.idFromName(name), get: (...args) => namespace.get(...args) };
    return site.request(path, init, { CACHE });
  }

  /** Adds two keys: the session and the rate limit. */
  async signIn() {
    const response = await this.#request("/sign-in/ada", { method: "POST" });
    [this.cookie] = response.headers.get("Set-Cookie").split(";");
  }

  async checkSignedIn() {
    const response = await this.#request("/", { headers: { Cookie: this.cookie } });
    same(await response.text(), "Hello, ada\n", "the site's greeting");
  }

  /** Calls `work` for each index, in requests of `batch` calls. */
  async each(count, work, batch = 100) {
    for (let first = 0; first < count; first += batch)
      await this.inside((db) => range(Math.min(batch, count - first)).forEach((at) => work(db, first + at)));
  }

  fill(prefix, count, bytes, options = {}) {
    return this.each(count, (db, index) => db.set(prefix + index, text(index, bytes), options));
  }

  /** The number of these keys that exist. Each must be intact. */
  async count(prefix, count, bytes) {
    let found = 0;
    await this.each(count, (db, index) => {
      const value = db.get(prefix + index);
      check(value === null || value === text(index, bytes), `${prefix}${index} is intact`);
      found += Number(value !== null);
    });
    return found;
  }

  /** Takes all free space with a table of the application, which must be created earlier. */
  async takeFreeSpace() {
    const insert = (size) => this.inside((db, { sql }) => void sql.exec("INSERT INTO own SELECT zeroblob(?)", size));
    for (let size = MB; size >= 1024; size /= 4) while (await isAcknowledged(insert(size), /is full/));
  }

  createOwnTable() {
    return this.inside((db, { sql }) => void sql.exec("CREATE TABLE own (bytes)"));
  }

  /** The mean bytes that a wake-up reads in order to get one of the first keys. */
  async bytesPerWake(prefix, wakes = 10) {
    let bytes = 0;
    for (const index of range(wakes)) {
      await this.restart();
      takeCounts();
      await this.inside((db) => void db.get(prefix + index));
      bytes += takeCounts().bytesRead;
    }
    return Math.round(bytes / wakes);
  }
}

let state = 1;
export const below = (limit) => (state = (state * 48_271) % 0x7fffffff) % limit;
const NOISE = range(1 << 18)
  .map(() => String.fromCharCode(48 + below(75)))
  .join("");
export const text = (index, bytes) => `${index}:`.padEnd(bytes, NOISE.slice((index * 7919) % 100_000));

const UNDO = new Error("undo");

/** Runs `work` in a transaction of this method, which then throws. */
export async function rollBack(storage, method, work) {
  const fail = () => {
    work();
    throw UNDO;
  };
  try {
    await storage[method](method === "transaction" ? async () => fail() : fail);
  } catch (error) {
    if (error.message !== UNDO.message) throw error;
  }
}

/** Resolves to whether a request was acknowledged. It may fail only because of a restart with this reason. */
export const isAcknowledged = (request, reason) =>
  request.then(
    () => true,
    (error) => (check(reason.test(error.message), error.message), false),
  );
