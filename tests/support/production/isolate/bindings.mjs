// Intercepts the runtime's APIs that make subrequests. It changes their prototypes, so bindings keep their identity.
import { addRoute, admitExternal, admitSubrequest, currentInvocation, invocations, runEvent } from "./invocation.mjs";
import { wrapStub } from "./stubs.mjs";

const interceptors = new WeakSet();

/**
 * Replaces methods where they are defined, once.
 * @param {object} object
 * @param {string[]} methods
 * @param {(original: Function, args: any[], method: string, receiver: any) => unknown} around
 */
export function intercept(object, methods, around) {
  for (const method of methods) {
    let owner = object;
    while (!Object.hasOwn(owner, method)) owner = Object.getPrototypeOf(owner);
    const original = owner[method];
    if (interceptors.has(original)) continue;
    owner[method] = function (...args) {
      return around(original.bind(this), args, method, this);
    };
    interceptors.add(owner[method]);
  }
}

async function counted(original, args, method) {
  admitSubrequest(method);
  return original(...args);
}

async function countedAsExternal(original, args, method) {
  admitExternal(method);
  return original(...args);
}

async function fetchService(original, args, method, receiver) {
  // Stubs may inherit this method, and have been counted.
  if (receiver.constructor.name !== "Fetcher") return original(...args);
  const { depth, region } = currentInvocation();
  admitSubrequest(method, depth + 1);
  return original(addRoute({ depth: depth + 1, region }, ...args));
}

/** @param {object} [bindings] `env` or `ctx.exports`. */
export function interceptBindings(bindings = {}) {
  for (const binding of Object.values(bindings)) {
    const type = String(binding?.constructor?.name);
    const prototype = Object.getPrototypeOf(binding ?? {});
    if (type.endsWith("DurableObjectNamespace"))
      intercept(prototype, ["get", "getByName"], (original, args) => wrapStub(original(...args), args[1]));
    if (type === "KvNamespace") intercept(prototype, ["get", "getWithMetadata", "put", "list", "delete"], counted);
    if (type === "R2Bucket") intercept(prototype, ["head", "get", "put", "list", "delete"], counted);
    if (type === "Fetcher") intercept(prototype, ["fetch"], fetchService);
  }
}

export function interceptGlobals() {
  intercept(globalThis, ["fetch"], countedAsExternal);
  intercept(Cache.prototype, ["match", "put", "delete"], countedAsExternal);

  // The messages of a WebSocket belong to the invocation that listens to it, which AsyncLocalStorage does not track.
  const { addEventListener, removeEventListener } = WebSocket.prototype;
  const wrappers = new WeakMap();
  WebSocket.prototype.addEventListener = function (type, listener, options) {
    const invocation = invocations.getStore();
    if (!wrappers.has(this)) wrappers.set(this, new WeakMap());
    const own = wrappers.get(this);
    if (invocation && typeof listener === "function" && !own.has(listener))
      own.set(listener, (event) => runEvent(invocation, () => listener.call(this, event)));
    addEventListener.call(this, type, own.get(listener) ?? listener, options);
  };
  WebSocket.prototype.removeEventListener = function (type, listener, options) {
    removeEventListener.call(this, type, wrappers.get(this)?.get(listener) ?? listener, options);
  };
}
