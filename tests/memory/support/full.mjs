// A database that has reached its memory limit.
import { EngineConnection } from "../../simulator/wire.mjs";
import { Simulation } from "./simulation.mjs";
import { MB } from "./values.mjs";

export const nameOf = (index) => `session:${String(index).padStart(24, "0")}`;

/** Opens a database, awaits `prepare(db)`, and writes until a write is refused or keys are evicted. */
export async function openFull(t, { policy = "allkeys-lru", valueBytes = 1000, ttl, prepare, ...rest } = {}) {
  const simulation = new Simulation(t);
  const options = { memoryLimit: 8 * MB, ...rest, config: { "maxmemory-policy": policy, ...rest.config } };
  const db = await simulation.open(options);
  await prepare?.(db);
  const connect = () => new EngineConnection(db, (isAnswered) => simulation.until("a reply", isAnswered));
  const writer = connect();
  const value = ["v".repeat(valueBytes), ...(ttl ? ["PX", String(ttl)] : [])];
  for (let index = 0; index % 200 > 0 || db.dbsize() >= index - 200; index++) {
    const [reply] = await writer.send([["SET", nameOf(index), ...value]]);
    if (reply.isError) break;
    if (index % 2000 === 0) await simulation.step();
  }
  return { db, simulation, options, connect, size: db.dbsize() };
}

/** Connects as a socket would, and sends `request`. The result collects the output, and says when it was closed. */
export function sendRaw(db, request) {
  const client = { output: "", isClosed: false };
  client.session = db.instance.connect({
    write: (bytes) => ((client.output += Buffer.from(bytes).toString("latin1")), true),
    close: () => (client.isClosed = true),
  });
  if (!client.isClosed) client.session.receive(Buffer.from(request, "latin1"));
  return client;
}
