// What the types of CacheletObject say, beside Cloudflare's own. Compiled, not run, against the installed package: see
// tests/packaging/types.mjs. A line below @ts-expect-error that compiles is a failure.
import type { AsyncClient, Reply } from "cachelet";
import { CacheletObject, cacheletClient, type RpcReply } from "cachelet/durable-object";
import { durableObject } from "cachelet/storage/durable-object";
import { workersKV } from "cachelet/storage/workers-kv";

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;

/** Compiles when the value's type is exactly T. */
function is<T>() {
  return <V>(_value: V, ..._same: Same<V, T> extends true ? [] : [expected: T, got: V]): void => {};
}

interface Env {
  TOKEN: string;
  CACHE: DurableObjectNamespace<Cache>;
  KV: KVNamespace;
}

export class Cache extends CacheletObject<Env> {
  override config = { maxmemory: "32mb", databases: 4 };
  override token = this.env.TOKEN;
  override recover = "salvage" as const;
  size(): number {
    return this.db.dbsize();
  }
  own() {
    return [durableObject(this.ctx.storage), workersKV(this.env.KV)];
  }
  override memoryLimit = 64 << 20;
}

/** Fields without annotations, and handlers with the signatures of Cloudflare's documentation. */
export class Documented extends CacheletObject<Env> {
  recover = "salvage";
  memoryLimit = "64mb";
  token = null;
  readOnlyToken = "read";
  cacheletEvictOnLoad = true;
  cacheletReplicaOf = "feed";
  cacheletCatchUp = 1;
  constructor(ctx: DurableObjectState, env: Env) {
    super(ctx, env);
    this.ctx.setWebSocketAutoResponse(new WebSocketRequestResponsePair("ping", "pong"));
  }
  async fetch(request: Request): Promise<Response> {
    return super.fetch(request);
  }
  async alarm(info?: AlarmInvocationInfo) {
    await super.alarm(info);
  }
  async webSocketMessage(ws: WebSocket, message: ArrayBuffer | string) {
    await super.webSocketMessage(ws, message);
  }
  async webSocketClose(ws: WebSocket, code: number, reason: string, wasClean: boolean) {
    await super.webSocketClose(ws, code, reason, wasClean);
  }
  async webSocketError(ws: WebSocket, error: unknown) {
    await super.webSocketError(ws, error);
  }
}

export class Invalid extends CacheletObject {
  // @ts-expect-error a size is a number or a string
  memoryLimit = true;
  // @ts-expect-error a mode is a string
  recover = 1;
}

/** Inherited fields can be read with the types of earlier releases. */
export class Inheriting extends CacheletObject {
  constructor(ctx: DurableObjectState, env: unknown) {
    super(ctx, env);
    this.memoryLimit = 32 << 20;
    this.recover = "salvage";
  }
  async alarm(info: AlarmInvocationInfo) {
    await super.alarm(info);
  }
  settings(): [number, "refuse" | "salvage"] {
    return [this.memoryLimit / 2, this.recover];
  }
}

export function instances(values: [Cache, Inheriting], value: unknown): CacheletObject[] {
  if (value instanceof CacheletObject) value.db.ping();
  return values;
}

export async function stubs(stub: DurableObjectStub<Documented>, base: DurableObjectStub<CacheletObject>): Promise<void> {
  const replies: Reply[] = [await stub.call("GET", "a"), await base.call("SET", "a", new Uint8Array(), "EX", 1)];
  const reply = await stub.call("LRANGE", "list", 0, -1);
  if (typeof reply === "string") is<string>()(reply);
  if (Array.isArray(reply)) replies.push(...reply);
  // @ts-expect-error a reply is not always a string
  const text: string = reply;
  // @ts-expect-error an object is not an argument
  await stub.call("SET", "a", { text });
  const bytes: Uint8Array = await stub.execute([["GET", "a"]]);
  await stub.durable();
  await stub.fetch("https://cache.example/set/a", { method: "POST", body: bytes });
}

export async function objects(object: Cache, env: Env): Promise<void> {
  is<RpcReply>()(await object.call("GET", "k"));
  is<Uint8Array>()(await object.execute([["GET", "k"]], 1));
  is<string | null>()(object.db.get("k"));
  is<Response>()(await object.fetch(new Request("https://cache.example/get/k")));
  const stub = env.CACHE.getByName("one");
  is<number>()(await stub.size());
  const client = cacheletClient(stub);
  is<AsyncClient>()(client);
  is<["OK" | null, number] | null>()(await client.multi().set("k", 1).incr("k").exec());
  // @ts-expect-error a command is a list of words
  await object.execute(["GET", "k"]);
}
