// The pages of the live benchmark, which run in this process, and a proxy that counts their traffic.
import { once } from "node:events";
import { createConnection, createServer } from "node:net";
import { createToken } from "cachelet/http";
import { liveKey } from "cachelet/live";
import { connect } from "cachelet/remote";
import { openWebSocket } from "../../../dist/client/core/websocket.js";
import { HEARTBEAT, HEARTBEAT_REPLY } from "../../../dist/resp/scoped-protocol.js";

export const SECRET = "a-secret-of-at-least-thirty-two-characters";
export const FOLLOWED_KEY = "leaderboard";

const HEARTBEAT_INTERVAL_MS = 30_000;

/** Each function opens a page whose `value` is the current value of the followed key. */
export const openPage = {
  plain(url) {
    const page = { value: undefined, close: () => (clearInterval(heartbeats), socket.close()) };
    const heartbeats = setInterval(() => socket.send(HEARTBEAT), HEARTBEAT_INTERVAL_MS);
    let received = "";
    const socket = openWebSocket(`${url}?key=${FOLLOWED_KEY}`, ["plain"], {
      message(bytes) {
        // This socket is a byte stream, so a message may arrive in parts. Every value ends with a semicolon.
        received = (received + Buffer.from(bytes).toString()).replace(HEARTBEAT_REPLY, "");
        if (received.endsWith(";")) [page.value, received] = [received, ""];
      },
      closed: page.close,
    });
    return page;
  },

  async cachelet(url, user) {
    const token = await createToken(SECRET, { user, read: [`user:${user}:*`, FOLLOWED_KEY] });
    const db = await connect(url, { token });
    const page = { value: undefined, close: () => (unsubscribe(), db.close()) };
    const unsubscribe = liveKey(db, FOLLOWED_KEY).subscribe(({ data }) => (page.value = data));
    return page;
  },
};

/** Forwards TCP connections to a local port. A round trip is data from a client that is followed by data from the server. */
export async function startProxy(port) {
  const counts = { connections: 0, roundTrips: 0, socketsWithHeartbeat: 0 };
  const server = createServer({ noDelay: true }, (client) => {
    counts.connections++;
    const upstream = createConnection({ host: "127.0.0.1", port, noDelay: true });
    let isWaiting = false;
    let hasHeartbeat = false;
    client.on("data", () => (isWaiting = true));
    upstream.on("data", (bytes) => {
      if (isWaiting) counts.roundTrips++;
      isWaiting = false;
      if (hasHeartbeat || !bytes.includes(HEARTBEAT_REPLY)) return;
      hasHeartbeat = true;
      counts.socketsWithHeartbeat++;
    });
    client.on("error", () => upstream.destroy()).pipe(upstream);
    upstream.on("error", () => client.destroy()).pipe(client);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { counts, host: `127.0.0.1:${server.address().port}`, close: () => server.close() };
}
