// The running server that an import or export addresses: a single one, or every master of a cluster.
import { infoOf } from "../../redis-files/dump.js";
import { ask, type Item, type Target, textOf, TransferError } from "../../redis-files/items.js";
import type { Reply } from "../../resp/codec.js";
import { Cluster } from "./cluster.js";
import { Connection, type ConnectionOptions } from "./connection.js";
import { scanSpilling } from "./temporary-values.js";

export interface Server extends Target {
  readonly name: string;
  masters(): Promise<Connection[]>;
  keys(): AsyncGenerator<Item[]>;
  close(): void;
}

export const connectServer = async (options: ConnectionOptions, waitMs: number): Promise<Server> =>
  serverAt(await Connection.open(options), options, waitMs);

/** Takes over a connection. A Durable Object cluster counts as a single server, because its Worker routes the commands. */
export async function serverAt(connection: Connection, options: ConnectionOptions, waitMs: number): Promise<Server> {
  try {
    if ((await infoOf(connection, "cluster")).get("cluster_enabled") === "1") {
      if (!options.webSocket) return new Cluster(connection, options, waitMs);
      // The INFO of a Durable Object cluster comes from one shard, but its Worker answers HELLO.
      const hello = ((await ask(connection, 0, "HELLO", 2)) as Reply[]).map(textOf);
      if (hello[hello.indexOf("mode") + 1] !== "standalone")
        throw new TransferError(`${connection.name} is one node of a cluster. Connect to its RESP port with -h and -p`);
    }
  } catch (error) {
    connection.close();
    throw error;
  }
  return {
    name: connection.name,
    masters: () => Promise.resolve([connection]),
    keys: () => scanSpilling(connection),
    run: (db, commands) => connection.run(db, commands),
    close: () => connection.close(),
  };
}
