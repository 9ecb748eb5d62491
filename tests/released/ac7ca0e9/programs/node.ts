// Features added since d66b8d7 for Node and Deno.
import { Redis } from "@upstash/redis";
import { open } from "cachelet";
import { upstashRequester } from "cachelet/http";
import { type AsyncClient, connect } from "cachelet/remote";
import { serve } from "cachelet/server";
import { Checks } from "../../371eb1d/programs/checks.js";

export async function node(): Promise<string[]> {
  const checks = new Checks();
  const db = await open();
  const server = await serve(db, { port: 0, httpPort: false });
  const remote: AsyncClient = await connect(`redis://127.0.0.1:${server.resp[0].port}`);

  for (const [name, client] of Object.entries({ "in process": db, remote })) {
    await checks.part(`upstashRequester, ${name}`, async () => {
      const redis = new Redis(upstashRequester(client));
      await redis.set("user", { name: "Ada" });
      checks.same("get", [await redis.get("user"), db.get("user")], [{ name: "Ada" }, '{"name":"Ada"}']);
      checks.same("pipeline", await redis.pipeline().incr("n").hset("hash", { a: 1 }).exec(), [1, 1]);
      checks.same("multi", await redis.multi().incr("n").hgetall("hash").exec(), [2, { a: 1 }]);
      await checks.fails("an error", () => redis.lpop("n"), Error, "WRONGTYPE");
      await redis.flushall();
    });
  }
  await remote.close();
  await server.close();
  await db.close();
  return checks.told;
}
