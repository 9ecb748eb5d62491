import { openSync } from "cachelet";

// Each isolate has its own cache, which is lost when the isolate ends. Use it for values that can be computed again,
// not for counters. When it is full, the least recently used keys are evicted.
const cache = openSync({ memoryLimit: "32mb", config: { "maxmemory-policy": "allkeys-auto" } });

export default {
  async fetch(request: Request): Promise<Response> {
    const key = `answer:${new URL(request.url).pathname}`;
    const cached = cache.get(key);
    if (cached !== null) return new Response(cached, { headers: { "x-cache": "hit" } });
    const answer = await slow(request);
    cache.set(key, answer, { ex: 60 });
    return new Response(answer, { headers: { "x-cache": "miss" } });
  },
};

/** A stand-in for a slow operation, such as a database query or a call to another service. */
async function slow(request: Request): Promise<string> {
  await scheduler.wait(200);
  return `The answer to ${new URL(request.url).pathname}\n`;
}
