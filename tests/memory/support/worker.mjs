// The Worker that objects.mjs runs in workerd. `POST /ACTION` calls an action with the JSON array in the body.
import { CacheletObject, cacheletClient, cluster } from "cachelet/durable-object";

const VALUES_PER_REQUEST = 200;
const ROW_BYTES = 1_900_000;

/** Has the default limits and persistence settings, unless the bindings say otherwise. */
export class Cache extends CacheletObject {
  config = { "enable-debug-command": "yes" };
  memoryLimit = this.env.MEMORY_LIMIT ?? this.memoryLimit;
  cacheletEvictOnLoad = this.env.EVICT ?? false;

  /** Writes a row as js/storage/durable-object.ts does, bypassing the engine. */
  insertRow(name, part, bytes) {
    const { sql } = this.ctx.storage;
    sql.exec(
      "CREATE TABLE IF NOT EXISTS cachelet (name TEXT, part INTEGER, bytes BLOB, PRIMARY KEY (name, part)) WITHOUT ROWID",
    );
    sql.exec("INSERT INTO cachelet VALUES (?, ?, ?)", name, part, bytes);
  }
}

/** Random printable characters, which LZF cannot compress. */
const POOL = (() => {
  let state = 1;
  const character = () => 33 + (((state = (Math.imul(state, 1664525) + 1013904223) >>> 0) >>> 16) % 94);
  return new TextDecoder().decode(Uint8Array.from({ length: 1 << 18 }, character));
})();

function value(index, size = 1000) {
  const start = (index * 50_021) % (POOL.length - size);
  return `${index}:${POOL.slice(start, start + size)}`.slice(0, size);
}

function* pages(count) {
  for (let first = 0; first < count; first += VALUES_PER_REQUEST) {
    yield Array.from({ length: Math.min(VALUES_PER_REQUEST, count - first) }, (_, offset) => first + offset);
  }
}

function actions(env) {
  const single = env.CACHE.getByName("single");
  const clients = { single: cacheletClient(single), cluster: cluster(env.CACHE, { name: "cluster", shards: 1 }) };
  return {
    call: (...command) => single.call(...command),
    callShard: (shard, ...command) => env.CACHE.getByName(`cluster:${shard}`).call(...command),
    status: () => clients.cluster.status(),
    reshard: (shards) => clients.cluster.reshard(shards),

    async overwrite(writes, keys, size) {
      for (let index = 0; index < writes; index++) await clients.single.set(`key:${index % keys}`, value(index, size));
    },

    async setKeys(count) {
      for (const page of pages(count)) {
        const pipeline = clients.single.pipeline();
        for (const index of page) pipeline.set(`key:${index}`, value(index));
        const failure = (await pipeline.exec()).find((reply) => reply !== "OK");
        if (failure) throw failure;
      }
    },

    /** Appends the elements `first` to `first + count - 1`. Returns the length of the list. */
    async push(client, key, first, count) {
      let length;
      for (const page of pages(count)) {
        length = await clients[client].call("RPUSH", key, ...page.map((index) => value(first + index)));
      }
      return length;
    },

    /** The length of a list, and how many of its elements are the ones that `push` wrote at their positions. */
    async checkList(client, key) {
      const length = await clients[client].llen(key);
      let intact = 0;
      for (const page of pages(length)) {
        const elements = await clients[client].lrange(key, page[0], page.at(-1));
        intact += page.filter((index, offset) => elements[offset] === value(index)).length;
      }
      return { length, intact };
    },
  };
}

async function storeObject(env, name, bytes) {
  for (let part = 0; part * ROW_BYTES < bytes.byteLength; part++) {
    await env.CACHE.getByName("single").insertRow(name, part, bytes.slice(part * ROW_BYTES, (part + 1) * ROW_BYTES));
  }
}

export default {
  async fetch(request, env) {
    const path = new URL(request.url).pathname.slice(1);
    try {
      const result =
        request.method === "PUT"
          ? await storeObject(env, path, await request.arrayBuffer())
          : await actions(env)[path](...(await request.json()));
      return Response.json(result ?? null);
    } catch (error) {
      return new Response(String(error), { status: 500 });
    }
  },
};
