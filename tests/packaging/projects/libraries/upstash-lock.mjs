// A Worker that uses @upstash/lock through upstashRequester(). libraries.test.mjs checks the outcomes that it returns.
import { Lock } from "@upstash/lock";
import { Redis } from "@upstash/redis";
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";
import { upstashRequester } from "cachelet/http";

const LEASE_MS = 600_000;

export class Cache extends CacheletObject {}

export default {
  async fetch(request, env) {
    const isCluster = request.url.endsWith("/cluster");
    const client = isCluster ? cluster(env.CACHE, { shards: 3 }) : cacheletClient(env.CACHE, "app");
    const redis = new Redis(upstashRequester(client));
    const newLock = () => new Lock({ id: "job", redis, lease: LEASE_MS, retry: { attempts: 1, delay: 1 } });
    const locks = Array.from({ length: 5 }, newLock);
    const acquired = await Promise.all(locks.map((lock) => lock.acquire()));
    const holder = locks[acquired.indexOf(true)];
    return Response.json({
      holders: acquired.filter(Boolean).length,
      status: await holder.getStatus(),
      isExtended: await holder.extend(LEASE_MS),
      hasLongerLease: (await client.pttl("job")) > LEASE_MS,
      isReleasedByOther: await locks[acquired.indexOf(false)].release(),
      isReleased: await holder.release(),
      isAcquiredAgain: await newLock().acquire(),
    });
  },
};
