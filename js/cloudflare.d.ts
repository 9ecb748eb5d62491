// What is used of Cloudflare's own module; programs for Workers have its types from elsewhere.
declare module "cloudflare:workers" {
  export class DurableObject<Env = unknown> {
    protected ctx: import("./cloudflare/object/context.js").ObjectContext;
    protected env: Env;
    constructor(ctx: import("./cloudflare/object/context.js").ObjectContext, env: Env);
  }
  export class RpcTarget {}
  export function waitUntil(work: Promise<unknown>): void;
}
declare module "cloudflare:sockets" {
  export function connect(address: { hostname: string; port: number }, options: { secureTransport: "on" | "off" }): import("./database/links.js").ByteStream;
}
