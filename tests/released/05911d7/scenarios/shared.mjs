// The data of the three kinds of cluster, and helpers for all scenarios. Runs in every runtime.

const HANG_TIMEOUT_MS = 60_000;
const KEYS = Array.from({ length: 30 }, (_, index) => `key:${index}`);
const EXPIRES_AT = Date.UTC(9000, 0, 1);

export const LIBRARY =
  "#!lua name=released\nredis.register_function('read', function(keys) return redis.call('GET', keys[1]) end)";

/** Collects the differences from the release. */
export function comparison() {
  const problems = [];
  const same = (what, ...values) => {
    const [actual, expected] = values.map((value) => JSON.stringify(value));
    if (actual !== expected) problems.push(`${what}: ${actual}, expected ${expected}`);
  };
  return { problems, same };
}

export async function until(condition) {
  for (const deadline = Date.now() + HANG_TIMEOUT_MS; !(await condition());) {
    if (Date.now() > deadline) throw new Error(`Timed out waiting for ${condition}`);
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

/** Writes every key both before and after `save`, so that its value needs the snapshot and the log. */
export async function fillCluster(client, save) {
  for (const key of KEYS) await client.call("set", key, key, "PXAT", EXPIRES_AT);
  await client.call("rpush", "{user}:list", "a", "b");
  await client.call("set", "{user}:deleted", 1);
  await save();
  for (const key of KEYS) await client.call("append", key, " logged");
  await client.call("lmove", "{user}:list", "{user}:moved", "LEFT", "LEFT");
  await client.call("del", "{user}:deleted");
}

export async function verifyCluster(client, same) {
  for (const key of KEYS) {
    same(`FCALL read ${key}`, await client.call("fcall", "read", 1, key), `${key} logged`);
    same(`PEXPIRETIME ${key}`, await client.call("pexpiretime", key), EXPIRES_AT);
  }
  same("list", await client.call("lrange", "{user}:list", 0, -1), ["b"]);
  same("moved element", await client.call("lrange", "{user}:moved", 0, -1), ["a"]);
  same("deleted key", await client.call("exists", "{user}:deleted"), 0);
}
