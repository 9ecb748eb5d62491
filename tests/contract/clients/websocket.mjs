// cachelet/remote over WebSocket with the full token, connected to a server, a Durable Object or a cluster.
import { open } from "cachelet";
import { connect } from "cachelet/remote";
import { serve } from "cachelet/server";
import { TOKEN } from "../../support/deployment.mjs";
import { Proxy } from "../proxy.mjs";
import { between, inFlight, REDIS_EVENTS, timeoutsFor } from "../redis.mjs";
import { RESHARDS } from "../reshards.mjs";

const { disconnect, silence } = REDIS_EVENTS;

async function connectThroughProxy({ port, path = "/" }, { event, defer }) {
  const proxy = await Proxy.start(port);
  defer(() => proxy.close());
  const timeouts = event === "silence" ? { connectTimeout: 3_000, commandTimeout: 3_000 } : timeoutsFor(event);
  const client = await connect(`ws://127.0.0.1:${proxy.port}${path}`, { token: TOKEN, cacheSize: 10_000, ...timeouts });
  defer(() => client.close());
  return { proxy, client, countSent: (command) => proxy.count(command) };
}

export const server = {
  name: "websocket-server",
  capabilities: ["databases", "hotkeys"],
  events: { disconnect, silence },
  async open(context) {
    const db = await open();
    context.defer(() => db.close());
    const listener = await serve(db, { port: false, httpPort: 0, httpToken: TOKEN });
    context.defer(() => listener.close());
    return { ...(await connectThroughProxy(listener.http[0], context)), peer: async (...args) => db.call(...args) };
  },
};

const restartObjects = ({ ask }) => ask("each", "restart");

/** An object's sockets close with it. A write that is sent before the client notices that is rightly interrupted. */
const restartAndDisconnect = (database) => Promise.all([database.proxy.closed(), restartObjects(database)]);

const restartsOf = (kind) => ({
  "abort() between requests": between(kind === "object" ? restartAndDisconnect : restartObjects),
  "a deploy before the reply arrives": inFlight("reply", async (database) => {
    await restartObjects(database);
    await database.proxy.cut();
  }),
});

/** The fixture for an "object" or a "cluster" of `startDeployment()`. */
export const deployed = (deployment, kind) => ({
  name: `websocket-${kind}`,
  capabilities: kind === "object" ? ["databases", "hotkeys"] : ["hotkeys"],
  events: { disconnect, silence, restart: restartsOf(kind), ...(kind === "cluster" && { reshard: RESHARDS }) },
  async open(context) {
    const database = deployment.database(kind, context.injection.shards);
    // A restart frees the engine's memory.
    context.defer(() => restartObjects(database));
    await database.peer("DBSIZE");
    await context.together("the objects have started", () => {});
    const admin = () => ({ status: () => database.ask("status"), reshard: (to) => database.ask("reshard", to) });
    return { ...database, ...(await connectThroughProxy(database, context)), admin };
  },
});
