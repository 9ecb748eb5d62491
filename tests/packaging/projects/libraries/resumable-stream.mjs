// A second resumable-stream context joins a stream that is in progress, from its start and from an offset.
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { createClient } from "redis";
import { createResumableStreamContext } from "resumable-stream";
import { url } from "./server.mjs";

const clients = await Promise.all(Array.from({ length: 4 }, () => createClient({ url }).connect()));
const background = [];
const [producer, consumer] = [clients.slice(0, 2), clients.slice(2)].map(([publisher, subscriber]) =>
  createResumableStreamContext({ publisher, subscriber, waitUntil: (work) => background.push(work) }),
);

let source;
const original = await producer.createNewResumableStream(
  "chat",
  () => new ReadableStream({ start: (controller) => void (source = controller) }),
);
source.enqueue("one ");
assert.equal((await original.getReader().read()).value, "one ");
const resumed = [await consumer.resumeExistingStream("chat"), await consumer.resumeExistingStream("chat", 2)];
source.enqueue("two");
source.close();
assert.deepEqual(await Promise.all(resumed.map(text)), ["one two", "e two"]);
await Promise.all(background);
assert.equal(await consumer.resumeExistingStream("chat"), null);
await Promise.all(clients.map((client) => client.close()));
