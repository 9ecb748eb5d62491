// Redirects the clients of every copy of ioredis and node-redis in the process, whichever package loads it. Both libraries
// are CommonJS, so their files pass through the CommonJS loader of Node or Jest even when they are imported.
import Module, { createRequire } from "node:module";
import type { Redis } from "ioredis";
import { clusterClass } from "./ioredis-cluster.js";
import { redirectArguments } from "./ioredis-connector.js";
import { canMockFiles, onJestLoad } from "./jest.js";
import {
  type ClientOptions,
  forClient,
  forCluster,
  guardDuplicates,
  type Redirect,
  redirectClient,
  refuseSentinel,
} from "./node-redis-options.js";
import { type Callable, wrapMethod } from "./patch.js";
import { isOurs } from "./socket.js";

export type Library = "ioredis" | "redis";

/** Decides whether the client that is being created is redirected. */
type Condition = () => boolean;

/** A class of a client library. */
type Class = Callable & Record<string, unknown>;

interface LoadedFile {
  filename?: string;
  exports?: { default?: Class };
}

type Patch = (Class: Class, applies: Condition) => void;

const patchIoredis: Patch = (Class, applies) => {
  if (!Class.prototype.parseOptions) return;
  wrapMethod(Class.prototype, "parseOptions", (_, parse, args) =>
    parse(...(applies() ? redirectArguments(args) : args)),
  );
};

/** The real class cannot be redirected: it resolves host names, and creates its nodes after `applies` has lost the caller. */
const patchIoredisCluster: Patch = (Class, applies) => {
  if (!Class.prototype.refreshSlotsCache) return;
  wrapMethod(Class.prototype, "connect", (_, connect, args) => {
    if (!applies()) return connect(...args);
    throw new Error('This ioredis Cluster would connect to real servers. Load "cachelet/intercept" before ioredis');
  });
};

/** Since version 5, node-redis creates every client through `factory`. Version 4 uses `extend`. */
const patchNodeRedis: Patch = (Class, applies) => {
  guardDuplicates(Class.prototype);
  wrapFactory(Class, applies, forClient);
  if (!Class.extend) return;
  wrapMethod(Class, "extend", (_, extend, args) => {
    const Client = extend(...args) as new (options: ClientOptions) => object;
    return applies() ? new Proxy(Client, { construct: (_, [options]) => new Client(redirectClient(options)) }) : Client;
  });
};

function wrapFactory(Class: Class, applies: Condition, redirect: Redirect): void {
  if (!Class.factory) return;
  wrapMethod(Class, "factory", (_, factory, args) => {
    const create = factory(...args) as Callable;
    return applies() ? redirect(create) : create;
  });
}

const IOREDIS_CLIENT = /\/built\/(?:Redis|redis\/index)\.js$/;
const NODE_REDIS_CLIENT = /redis\/client\/dist\/lib\/client\/index\.js$/;

/** The files to patch. The ioredis patterns omit the package name, which differs if it is installed under an alias. */
const PATCHES: Record<Library, [file: RegExp, patch: Patch][]> = {
  ioredis: [
    [IOREDIS_CLIENT, patchIoredis],
    [/\/built\/cluster\/index\.js$/, patchIoredisCluster],
  ],
  redis: [
    [NODE_REDIS_CLIENT, patchNodeRedis],
    [/redis\/client\/dist\/lib\/cluster\/index\.js$/, (Class, applies) => wrapFactory(Class, applies, forCluster)],
    [
      /redis\/client\/dist\/lib\/sentinel\/index\.js$/,
      (Class, applies) => wrapFactory(Class, applies, () => refuseSentinel),
    ],
  ],
};

const require = createRequire(import.meta.url);

/** Calls `visit` with the default export of each matching CommonJS file that is already loaded, or is loaded later. */
function forEachClass(pattern: RegExp, visit: (Class: Class, path: string) => void): void {
  // Under Jest, a file that is already loaded passes through its mock as well.
  const visited = new WeakSet<object>();
  const report = (file?: LoadedFile) => {
    const path = file?.filename?.replaceAll("\\", "/") ?? "";
    const Class = pattern.test(path) ? file?.exports?.default : undefined;
    if (typeof Class !== "function" || visited.has(Class)) return;
    visited.add(Class);
    visit(Class, path);
  };
  for (const file of Object.values(require.cache)) report(file);
  // A project that has left Jest may still define a global of that name.
  if (canMockFiles() && !usesNodeLoader())
    return onJestLoad((filename, exports) => report({ filename, exports } as LoadedFile));
  if (!Object.hasOwn(Module.prototype, "load")) return;
  wrapMethod(Module.prototype, "load", (file: LoadedFile, load, args) => {
    const result = load(...args);
    report(file);
    return result;
  });
}

/** Whether files pass through Node's loader. Jest, the `vm` pools of Vitest and Bun have loaders of their own. */
export function usesNodeLoader(): boolean {
  if (!Object.hasOwn(Module.prototype, "load")) return false;
  const prototype = Module.prototype as unknown as { load: Callable };
  const { load } = prototype;
  let isCalled = false;
  wrapMethod(prototype, "load", (_, original, args) => ((isCalled = true), original(...args)));
  try {
    const probe = require.resolve("../../package.json");
    delete require.cache[probe];
    require(probe);
  } finally {
    prototype.load = load;
  }
  return isCalled;
}

/** Redirects the clients that any copy of `library` creates while `applies` returns true. */
export function redirectCopies(library: Library, applies: Condition): void {
  for (const [pattern, patch] of PATCHES[library]) forEachClass(pattern, (Class) => patch(Class, applies));
}

/** Replaces the `Cluster` export of every copy of ioredis. */
export function replaceIoredisClusters(): void {
  forEachClass(IOREDIS_CLIENT, (Client, path) => {
    if (!Client.prototype?.parseOptions) return;
    const Cluster = clusterClass(Client as unknown as typeof Redis);
    // The package's export comes from this file. Version 4 copies it to the class, and later versions use a getter.
    require(path.replace(IOREDIS_CLIENT, "/built/cluster/index.js")).default = Cluster;
    if (Object.hasOwn(Client, "Cluster")) Reflect.set(Client, "Cluster", Cluster);
  });
}

/** Stops the node-redis clients that no factory redirected: those that already exist, and those created with `new`. */
export function refuseOtherNodeRedisClients(): void {
  forEachClass(NODE_REDIS_CLIENT, (Class) => {
    wrapMethod(Class.prototype, "connect", async (client: { options?: ClientOptions }, connect, args) => {
      if (isOurs(client.options?.socket?.path)) return connect(...args);
      throw new Error(
        'This node-redis client would connect to a real server. Call createClient() after loading "cachelet/intercept"',
      );
    });
  });
}
