// Library adapters and their options that were added since d66b8d7.
import { Hono } from "hono";
import { open } from "cachelet";
import { rateLimit } from "cachelet/hono";
import { Checks } from "../../371eb1d/programs/checks.js";

export async function libraries(): Promise<string[]> {
  const checks = new Checks();
  const db = await open({ now: () => Date.UTC(2025, 0, 1) });

  await checks.part("rateLimit", async () => {
    const app = new Hono();
    app.use(
      rateLimit(() => db, {
        limit: 3,
        window: "1m",
        timeout: 0,
        keyGenerator: (c) => c.req.header("X-API-Key") ?? "anonymous",
        cost: () => 2,
        onRefused: (c, { remaining }) => c.json({ remaining }),
      }),
    );
    app.get("/", (c) => c.text("Hello"));
    const request = async (key: string) => {
      const response = await app.request("/", { headers: { "X-API-Key": key } });
      const headers = ["RateLimit-Policy", "RateLimit", "Retry-After"].map((name) => response.headers.get(name));
      return [response.status, await response.text(), ...headers];
    };
    const quota = ['"3-in-60s";q=3;w=60', '"3-in-60s";r=1;t=60'];
    checks.same("allowed", await request("a"), [200, "Hello", ...quota, null]);
    checks.same("refused", await request("a"), [429, '{"remaining":1}', ...quota, "60"]);
    checks.same("another key", await request("b"), [200, "Hello", ...quota, null]);
  });
  await db.close();
  return checks.told;
}
