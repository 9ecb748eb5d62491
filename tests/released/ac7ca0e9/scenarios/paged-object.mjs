// A Worker with a CacheletObject that holds more sessions than fit in its memory, and has stored a setting.
import { Cache as Dumping } from "../../05911d7/scenarios/object-cluster.mjs";
import { SESSIONS } from "./pages-data.mjs";
import { change, CONFIG, fill, SESSIONS_CONFIG, verifyContents } from "./pages.mjs";

export class Cache extends Dumping {
  memoryLimit = "32mb";
  config = { ...CONFIG, maxstorage: "500mb" };

  async create() {
    for (const [name, value] of Object.entries(SESSIONS_CONFIG)) await this.call("CONFIG", "SET", name, value);
    await fill(this.db, { loadOnDemand: true, commands: SESSIONS });
    return this.dump();
  }

  /** Returns the problems, and the contents that the next start must find. */
  async verify(contents) {
    const problems = await verifyContents(this.db, contents);
    if (this.db.configGet("maxmemory").maxmemory !== String(384 << 10)) problems.push("the stored maxmemory was lost");
    await change(this.db, contents);
    await this.db.durable();
    return { problems, contents };
  }
}

export default {
  async fetch(request, env) {
    const object = env.CACHE.getByName("app");
    const contents = await request.json();
    return Response.json(
      await (new URL(request.url).pathname === "/create" ? object.create() : object.verify(contents)),
    );
  },
};
