// Features added since 653a8b7 for Node and Deno.
import { createRequire } from "node:module";
import { readFileSync } from "node:fs";
import { loadEngine, open, Portable, ReplyError, streamTo } from "cachelet";
import { openCluster } from "cachelet/cluster";
import * as inline from "cachelet/inline";
import { connect, type RemoteOptions } from "cachelet/remote";
import { serve } from "cachelet/server";
import * as slim from "cachelet/slim";
import { Checks, until } from "./checks.js";

export async function node(directory: string): Promise<string[]> {
  const checks = new Checks();

  await checks.part("entry points", async () => {
    const require = createRequire(import.meta.url);
    const module = new WebAssembly.Module(readFileSync(require.resolve("cachelet/engine.wasm")));
    checks.same("package.json", require("cachelet/package.json").name, "cachelet");
    const small: slim.Cachelet = slim.openSync();
    await checks.fails(
      "slim has no scripts",
      () => small.call("EVAL", "return 1", 0),
      ReplyError,
      "ERR unknown command",
    );
    checks.same("Portable of slim", small.portable() instanceof slim.Portable, true);
    const databases = {
      small,
      inline: await inline.open(),
      file: await open({ module }),
      required: require("cachelet").openSync(),
    };
    for (const [name, db] of Object.entries(databases)) {
      checks.same(name, db.incr("a"), 1);
      await checks.fails(`${name} throws the same class`, () => db.lpop("a"), ReplyError, "WRONGTYPE");
      await db.close();
    }
  });

  await checks.part("cachelet/remote", async () => {
    const db = await open();
    const server = await serve(db, { port: "any", httpPort: "none", backlog: 16, requirepass: "secret" });
    checks.same('httpPort: "none"', server.http.length, 0);
    const url = `redis://default:secret@127.0.0.1:${server.resp[0]!.port}/2`;
    db.select(2);
    db.mset({ a: "a".repeat(2000), b: "b" });
    const cases: [RemoteOptions, number][] = [
      [{}, 2],
      [{ kept: 0 }, 5],
      [{ kept: 1 }, 3],
      [{ keptBytes: 1000 }, 4],
    ];
    for (const [options, expected] of cases) {
      const client: Portable = await connect(url, options);
      db.configResetstat();
      for (const key of "aabba") await client.get(key);
      const calls = /cmdstat_get:calls=(\d+)/.exec(String(db.call("INFO", "commandstats")))?.[1];
      checks.same(`reads that reach the server with ${JSON.stringify(options)}`, Number(calls), expected);
      await client.close();
    }
    await checks.fails("wrong password", () => connect(url.replace("secret", "wrong")), ReplyError, "WRONGPASS");
    await server.close();

    const client = await connect(url, { dial: () => streamTo(db.instance) });
    checks.same("dial", [client instanceof Portable, await client.get("b")], [true, "b"]);
    db.set("b", "changed");
    await until(async () => (await client.get("b")) === "changed");
    await client.close();
    await db.close();
  });

  await checks.part("cachelet/cluster", async () => {
    const cluster: Portable = await openCluster({
      workers: 2,
      storage: directory,
      config: { hz: 20 },
      module: await loadEngine(),
    });
    await cluster.mset({ a: 1, b: 2 });
    await cluster.durable();
    checks.same("split commands", [await cluster.mget("a", "b"), await cluster.dbsize()], [["1", "2"], 2]);
    checks.same("config", await cluster.configGet("hz"), { hz: "20" });
    checks.same("hash tags", await cluster.multi().incr("{u}a").incr("{u}b").exec(), [1, 1]);
    await checks.fails("keys of two slots", () => cluster.rename("a", "b"), ReplyError, "CROSSSLOT");
    await cluster.close();
  });
  return checks.told;
}
