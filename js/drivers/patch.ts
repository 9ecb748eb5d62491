// Helpers for replacing parts of a client library.

export type Callable = (...args: unknown[]) => unknown;

/** Replaces a method with `wrapper`, which receives `this`, the original method bound to it, and the arguments. */
export function wrapMethod<This, Args extends unknown[]>(
  owner: object,
  name: string,
  wrapper: (self: This, original: Callable, args: Args) => unknown,
): void {
  const methods = owner as Record<string, Callable>;
  const original = methods[name]!;
  Object.defineProperty(owner, name, {
    configurable: true,
    writable: true,
    value(this: This, ...args: Args) {
      return wrapper(this, original.bind(this), args);
    },
  });
}

/** Returns a replacement for a function or class that would open real connections. It throws, as do its static factories. */
export function unsupported(name: string, advice: string): () => never {
  function refuse(): never {
    throw new TypeError(`In-process servers do not support ${name}. ${advice}`);
  }
  return Object.assign(refuse, { create: refuse, factory: refuse });
}
