// Passes session properties that only the server knows to the engine: read-only access, visibility and buffered output.
import type { Cachelet } from "../client/client.js";
import type { Connection, Instance } from "../database/instance.js";

/** Limits a session to reading the keys that it names. src/engine/acl/read_only.rs has the rule. */
export function makeReadOnly(instance: Instance, session: number): void {
  instance.door.rarely((engine) => engine.make_read_only(session));
}

/** Leaves the client that a server runs on out of `connected_clients` and CLIENT LIST. */
export function hideHostClient(db: Cachelet): void {
  const session = db["session"];
  if (session >= 0) db.instance.door.rarely((engine) => engine.hide(session));
}

/** Reports the output that a transport holds for a slow client, so that it counts towards the client's limits. */
export function reportBuffered(instance: Instance, connection: Connection | undefined, bytes: number): void {
  const session = connection?.id;
  if (session === undefined || instance.closed) return;
  const { door } = instance;
  door.rarely((engine) => engine.set_host_buffer(session, bytes, door.now()));
}
