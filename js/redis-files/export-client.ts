// Exports the database of an async client, whose engines are elsewhere.
import { traitsOf } from "../client/backend.js";
import type { AsyncClient } from "../client/portable.js";
import { ReplyError } from "../errors/index.js";
import { addLibraries, LIST_LIBRARIES, scanKeys } from "./dump.js";
import { ask, type Runner } from "./items.js";
import { toRdb } from "./writer.js";

/** The caller may be a Worker with 128 MB, so a value beyond this size is passed on as it arrives. */
const BUFFER_BYTES = 8 << 20;

export async function* exportClient(db: AsyncClient<unknown>): AsyncGenerator<Uint8Array, void, undefined> {
  // Such a client reaches only one node of a cluster, and its SCAN could continue on another server after a failover.
  if (traitsOf(db).isServer) throw new TypeError("exportRdb() does not support remote servers. Use cachelet export");
  const client = db.client().binary();
  let selected: number | undefined;
  const runner: Runner = {
    async run(database, commands) {
      if (database !== selected) await client.call("SELECT", (selected = database));
      return Promise.all(commands.map((args) => client.call(...args).catch(asReply)));
    },
  };
  try {
    // The slim build has no functions.
    const listed = await ask(runner, 0, ...LIST_LIBRARIES).catch((error: Error) => {
      if (!error.message.includes("ERR unknown command")) throw error;
      return [];
    });
    yield* toRdb(scanKeys(runner, { bufferBytes: BUFFER_BYTES }), addLibraries(new Map(), listed));
  } finally {
    await client.close();
  }
}

function asReply(error: unknown): ReplyError {
  if (error instanceof ReplyError) return error;
  throw error;
}
