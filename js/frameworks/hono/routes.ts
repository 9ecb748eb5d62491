// The routes that match a request.
import type { Context } from "hono";
import { fnv1a } from "../../resp/fnv.js";

interface Route {
  readonly method: string;
  readonly path: string;
  readonly handler: object;
}

const fingerprints = new WeakMap<object, number>();

/** Hono is not imported at run time, so this reads the property that `hono/route` reads, whose key is a symbol. */
function matchedRoutes({ req }: Context): Route[] {
  const [key] = Object.getOwnPropertySymbols(Object.getPrototypeOf(req));
  const matches = key && (Reflect.get(req, key) as [[[unknown, Route]][]] | undefined)?.[0];
  return matches?.map(([[, route]]) => route) ?? [];
}

/** The pattern on which the running middleware was mounted. */
export function currentRoute(c: Context): string {
  const route = matchedRoutes(c)[c.req.routeIndex];
  return route ? `${route.method} ${route.path}` : "";
}

/**
 * Identifies the code that follows the running middleware, in the same way in every process. Applications that are
 * mounted side by side see the same URLs, so nothing in the request tells them apart.
 */
export function fingerprintOfHandlers(c: Context): string {
  return matchedRoutes(c)
    .slice(c.req.routeIndex + 1)
    .map(({ handler }) => {
      if (!fingerprints.has(handler)) fingerprints.set(handler, fnv1a(String(handler)));
      return fingerprints.get(handler);
    })
    .join();
}

/**
 * After `next()`, `c.req.param()` reads the parameters of the last handler's route. The returned function runs the
 * synchronous part of an action with those of the running middleware again.
 */
export function rememberRoute({ req }: Context): <T>(action: () => T) => T {
  const own = req.routeIndex;
  return (action) => {
    const last = req.routeIndex;
    req.routeIndex = own;
    try {
      return action();
    } finally {
      req.routeIndex = last;
    }
  };
}
