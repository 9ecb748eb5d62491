// A Worker with the stores of pages.mjs in the SQLite tables of a Durable Object, one at a time.
import { durableObject } from "cachelet/storage/durable-object";
import { Cache as Restoring } from "../../../js/released/restore-worker.mjs";
import { Cache as Dumping } from "../../05911d7/scenarios/object-cluster.mjs";
import { createStores, verifyStores } from "./pages.mjs";

export class Cache extends Restoring {
  #name;

  #host = {
    storage: (name) => {
      this.#select(name);
      return durableObject(this.ctx.storage);
    },
    dump: () => Dumping.prototype.dump.call(this),
    restore: (name, tables) => {
      this.#select(name);
      this.restore(tables);
    },
  };

  /** Drops the tables of any other store. */
  #select(name) {
    if (name === this.#name) return;
    this.#name = name;
    const { sql } = this.ctx.storage;
    const tables = sql.exec("SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT GLOB '_*'").toArray();
    for (const table of tables) sql.exec(`DROP TABLE ${table.name}`);
  }

  async fetch(request) {
    const { dumps, contents } = await request.json();
    if (new URL(request.url).pathname === "/create") return Response.json(await createStores(this.#host));
    return Response.json(await verifyStores(this.#host, dumps, contents));
  }
}

export default { fetch: (request, env) => env.CACHE.getByName("pages").fetch(request) };
