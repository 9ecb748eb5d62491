// The types of cachelet/typed and cachelet/live. Compiled, not run, by tests/packaging/types.mjs.
import { type AsyncClient, type Cachelet } from "cachelet";
import { createCache } from "cachelet/cache";
import { liveKey, type LiveStore, liveWrap } from "cachelet/live";
import type * as slim from "cachelet/slim";
import type { Shared } from "cachelet/tabs";
import { type AsyncTyped, type Typed, typed, typedJson } from "cachelet/typed";

type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;

/** Compiles if the value's type is exactly T. */
declare function is<T>(): <V>(value: V, ...same: Same<V, T> extends true ? [] : [expected: T, got: V]) => void;

interface User {
  name: string;
  seen: Date;
}

declare const user: User;
declare const db: Cachelet;
declare const client: AsyncClient;
declare const others: [Shared, slim.Cachelet, slim.AsyncClient];

is<Typed>()(typed(db));
is<AsyncTyped>()(typed(client));
is<AsyncTyped>()(typed(others[0]));
is<Typed>()(typed(others[1]));
is<AsyncTyped>()(typed(others[2]));

is<unknown>()(typed(db).get("user"));
is<User | undefined>()(typed(db).get<User>("user"));
is<Promise<User | undefined>>()(typed(client).get<User>("user"));
is<(User | undefined)[]>()(typed(db).mget<User>("a", ["b"]));
is<Partial<User>>()(typed(db).hgetall<User>("user"));
is<"OK" | null>()(typed(db).set("user", user, { ex: 60, nx: true }));
is<User | undefined>()(typed(db).set("user", user, { get: true, ifeq: user }));
is<"OK">()(typed(db).mset({ user, flag: false, none: null }));
is<number>()(typed(db).hset("user", user));
is<number>()(typed(db).hset("user", "seen", new Date()));
// @ts-expect-error undefined stands for a missing key
typed(db).set("user", undefined);
// @ts-expect-error also as one of several values
typed(db).mset({ user: undefined });
// @ts-expect-error the value does not match the type argument
typed(db).set<User>("user", { name: "Ada" });
// @ts-expect-error two kinds of expiry
typed(db).set("user", user, { ex: 1, px: 1 });
// @ts-expect-error a missing await
typed(Promise.resolve(db));

is<LiveStore<string | null>>()(liveKey(client, "name"));
is<LiveStore<number>>()(liveKey(db, "list", { read: (db, key) => db.llen(key), initial: 0 }));
is<LiveStore<User | undefined>>()(liveKey(client, "user", { read: (db, key) => typed(db).get<User>(key) }));
is<LiveStore<User>>()(liveWrap(createCache(db), "user", async () => user, { ttl: ({ name }) => name.length }));
is<User | undefined>()(liveWrap(createCache(db), "user", () => user, "5m").get().data);
// @ts-expect-error an unknown option
liveWrap(createCache(db), "user", () => user, { tag: "users" });

is<User | undefined>()(typedJson(db).get<User>("user"));
is<string[] | undefined>()(typedJson(db).get<string>("user", "$.name"));
is<Promise<(number | null)[]>>()(typedJson(client).numincrby("user", "$.visits", 1));
is<"OK" | null>()(typedJson(db).set("user", "$", user, { nx: true }));
// @ts-expect-error: a legacy path has other result types.
typedJson(db).get("user", ".name");
