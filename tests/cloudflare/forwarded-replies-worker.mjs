// The replica and the callers of forwarded-replies.test.mjs. They run in separate isolates.
/* global production */
import { cacheletClient, CacheletObject } from "cachelet/durable-object";

export class Replica extends CacheletObject {
  token = null;
  cacheletReplicaOf = this.env.MASTER;

  /** Unlike a client's command, this does not wait for a stream. */
  read(key) {
    return this.db.get(key);
  }

  liveBytes() {
    return production.liveBytes();
  }
}

/** Replaces long strings with their lengths. */
const brief = (reply) => (Array.isArray(reply) ? reply.map(brief) : reply?.length > 1000 ? reply.length : reply);

const callAll = (db, commands) =>
  Promise.all(commands.map((args) => db.call(...args).then(brief, (error) => error.name)));

async function sizeOf(body) {
  if (!(body instanceof ReadableStream)) return body.length;
  let size = 0;
  for await (const chunk of body) size += chunk.length;
  return size;
}

const callers = {
  batch: ({ db }, commands) => callAll(db, commands),
  async session({ db }, commands) {
    const client = db.client();
    return callAll(client, commands).finally(() => client.close());
  },
  pipeline: ({ db }, commands) =>
    commands
      .reduce((chain, args) => chain.call(...args), db.pipeline())
      .exec()
      .then(brief),
  sizes: ({ stub }, batches) => Promise.all(batches.map((commands) => stub.execute(commands, 0, true, 2).then(sizeOf))),
  whole: ({ stub }, commands) => stub.execute(commands).then(sizeOf, String),
  value: ({ stub }, args) => stub.call(...args).then(brief, String),
  async cancel({ stub }, commands) {
    const body = await stub.execute(commands, 0, true, 2);
    const whileUnread = { n: await stub.read("n"), liveBytes: await stub.liveBytes() };
    await body.cancel();
    return whileUnread;
  },
  async disconnect({ stub, env }, commands) {
    const body = await stub.execute(commands, 0, true, 2);
    await env.REPLICA.getByName("other").execute([
      ["PUBLISH", "forwards", "the batch"],
      ["CLIENT", "KILL", "TYPE", "normal", "USER", "replica"],
    ]);
    return sizeOf(body).catch(() => "failed");
  },
  async slow({ stub }, commands) {
    const body = await stub.execute(commands, 0, true, 2);
    await scheduler.wait(14_000);
    return sizeOf(body);
  },
};

export default {
  async fetch(request, env) {
    const stub = env.REPLICA.getByName("main");
    const caller = callers[new URL(request.url).pathname.slice("/rpc/".length)];
    if (!caller) return stub.fetch(request);
    return Response.json(await caller({ stub, env, db: cacheletClient(stub) }, await request.json()));
  },
};
