// The Worker of the live benchmark: a CacheletObject, and the object that one would write by hand instead.
import { DurableObject } from "cloudflare:workers";
import unsafe from "workerd:unsafe";
import { cacheletClient, CacheletObject } from "cachelet/durable-object";
import { HEARTBEAT, HEARTBEAT_REPLY } from "../../../dist/resp/scoped-protocol.js";

const wakes = { plain: 0, cachelet: 0 };

export class Cache extends CacheletObject {
  wake = ++wakes.cachelet;
}

/** Stores values in SQLite, and broadcasts each to the sockets that are tagged with its key. It checks no tokens. */
export class Plain extends DurableObject {
  wake = ++wakes.plain;

  constructor(ctx, env) {
    super(ctx, env);
    ctx.storage.sql.exec("CREATE TABLE IF NOT EXISTS entries (key TEXT PRIMARY KEY, value TEXT) WITHOUT ROWID");
    ctx.setWebSocketAutoResponse(new WebSocketRequestResponsePair(HEARTBEAT, HEARTBEAT_REPLY));
  }

  fetch(request) {
    const key = new URL(request.url).searchParams.get("key");
    const { 0: client, 1: server } = new WebSocketPair();
    this.ctx.acceptWebSocket(server, [key]);
    server.send(this.ctx.storage.sql.exec("SELECT value FROM entries WHERE key = ?", key).one().value);
    return new Response(null, { status: 101, webSocket: client, headers: { "sec-websocket-protocol": "plain" } });
  }

  set(key, value) {
    this.ctx.storage.sql.exec("INSERT OR REPLACE INTO entries VALUES (?, ?)", key, value);
    for (const socket of this.ctx.getWebSockets(key)) socket.send(value);
  }

  webSocketClose() {}
}

const actions = {
  nothing() {},
  wakes: () => wakes,
  hibernate: () => unsafe.evictAllDurableObjects(),
  async write({ kind, name, key, values }, env) {
    const database = kind === "plain" ? env.PLAIN.getByName(name) : cacheletClient(env.CACHE, name);
    for (const value of values) await database.set(key, value);
  },
};

export default {
  async fetch(request, env) {
    if (request.method === "POST") {
      const { action, argument } = await request.json();
      return Response.json((await actions[action](argument, env)) ?? null);
    }
    const [, kind, name] = new URL(request.url).pathname.split("/");
    return (kind === "plain" ? env.PLAIN : env.CACHE).getByName(name).fetch(request);
  },
};
