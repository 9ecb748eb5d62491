// Replication chains of two and three servers, in every order that includes Cachelet. `node tests/soak/chains.test.mjs`
// takes a few minutes. Clients send random writes while links are cut and the last server is paused until its small
// backlog overflows. Afterwards all digests must be equal.
// needs: redis-server, redis70-server, valkey-server
import { test } from "node:test";
import { referenceServer } from "../../scripts/servers.mjs";
import { follow, served, settled, write, writer } from "../replication/servers.mjs";

const { redis, cachelet } = served();
/** Each server with the RDB version that it writes, and the newest that it reads. */
const ours = { name: "Cachelet", start: cachelet, writes: 10, reads: 12 };
const old = { name: "7.0", start: served(await referenceServer("redis70")).redis, writes: 10, reads: 10 };
const kinds = [
  ours,
  old,
  { name: "7.4", start: redis, writes: 12, reads: 12 },
  { name: "Valkey", start: served(await referenceServer("valkey")).redis, writes: 11, reads: 11 },
];

const longer = (chains) =>
  chains.flatMap((chain) => kinds.filter(({ reads }) => reads >= chain.at(-1).writes).map((kind) => [...chain, kind]));
const pairs = longer(kinds.map((kind) => [kind]));
let seed = Number(process.env.CACHELET_SEED ?? 1);

for (const order of [...pairs, ...longer(pairs)].filter((chain) => chain.includes(ours))) {
  test(order.map(({ name }) => name).join(" > "), async () => {
    const chain = await Promise.all(order.map(({ start }) => start("--repl-backlog-size", 16_384)));
    const plainNumbers = order.some(({ name }) => name === "Valkey");
    const writeSome = () =>
      write(
        chain[0],
        [seed++, seed++].map((from) => writer(from, { timedFields: false, plainNumbers })),
        500,
      );
    const cut = () => Promise.all(chain.slice(0, -1).map((server) => server.call("CLIENT", "KILL", "TYPE", "replica")));
    await writeSome();
    for (let at = 1; at < chain.length; at++) await follow(chain[at], chain[at - 1]);
    const pid = Number(/process_id:(\d+)/.exec(await chain.at(-1).call("INFO", "server"))[1]);
    process.kill(pid, "SIGSTOP");
    await cut();
    await writeSome();
    process.kill(pid, "SIGCONT");
    // Redis 7.0 formats scores differently in its digest, so a 7.4 replica of it is compared instead.
    const speakers = await Promise.all(
      chain.map((server, at) => (order[at] === old ? redis("--replicaof", "127.0.0.1", server.port) : server)),
    );
    await settled(...speakers);
    await writeSome();
    await settled(...speakers);
    for (const server of new Set([...chain, ...speakers])) await server.stop("SIGKILL");
  });
}
