// Serves the application of hono-app.mjs in Deno, and prints the port.
import { open } from "cachelet";
import { createCache } from "cachelet/cache";
import { cache, session } from "cachelet/hono";
import { Hono } from "hono";
import { stream } from "hono/streaming";
import { appOf } from "./hono-app.mjs";

const app = appOf({ Hono, stream, cache, session, createCache }, await open());

Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: ({ port }) => console.log(String(port)) }, async (request) => {
  // The response waits for the background work, so that the next request finds the entry.
  const works = [];
  const response = await app.fetch(request, {}, { waitUntil: (work) => works.push(work) });
  const whole = new Response(await response.arrayBuffer(), response);
  await Promise.all(works);
  return whole;
});
