// Caching middleware for the AI SDK on @upstash/redis. The SDK has the hooks, and the application writes the middleware.
import assert from "node:assert/strict";
import { Redis } from "@upstash/redis";
import { generateText, simulateReadableStream, streamText, wrapLanguageModel } from "ai";
import { MockLanguageModelV3 } from "ai/test";
import { rest } from "./server.mjs";

const redis = new Redis(rest);

async function cached(kind, { prompt }, load) {
  const key = `${kind}:${JSON.stringify(prompt)}`;
  const hit = await redis.get(key);
  if (hit) return hit;
  const value = await load();
  await redis.set(key, value, { ex: 3600 });
  return value;
}

let calls = 0;
const answer = () => `réponse ${++calls}`;
const finish = { finishReason: { unified: "stop" }, usage: { inputTokens: { total: 1 }, outputTokens: { total: 2 } } };
const model = wrapLanguageModel({
  model: new MockLanguageModelV3({
    doGenerate: async () => ({ content: [{ type: "text", text: answer() }], warnings: [], ...finish }),
    doStream: async () => ({
      stream: ReadableStream.from([
        { type: "text-start", id: "1" },
        { type: "text-delta", id: "1", delta: answer() },
        { type: "text-end", id: "1" },
        { type: "finish", ...finish },
      ]),
    }),
  }),
  middleware: {
    wrapGenerate: ({ doGenerate, params }) => cached("generate", params, doGenerate),
    async wrapStream({ doStream, params }) {
      const chunks = await cached("stream", params, async () => Array.fromAsync((await doStream()).stream));
      return { stream: simulateReadableStream({ chunks }) };
    },
  },
});

const texts = [];
for (const run of [generateText, streamText])
  for (const prompt of ["one", "two", "one"]) texts.push(await (await run({ model, prompt })).text);
assert.deepEqual(
  texts,
  [1, 2, 1, 3, 4, 3].map((call) => `réponse ${call}`),
);
