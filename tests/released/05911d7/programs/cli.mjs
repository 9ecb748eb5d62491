// Commands and flags of the `cachelet` program that were added since 653a8b7.
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { comparison, until } from "../scenarios/shared.mjs";
import { withProcesses } from "./processes.mjs";

const HOST = "127.0.0.1";
const serve = (port, ...flags) => ["serve", "-p", port, "--http-port", "none", ...flags];
const errorCode = (promise) =>
  promise.then(
    () => "no error",
    (error) => error.code,
  );

const parts = {
  async listeners({ start, connect, same, freePort, certificate, path }) {
    writeFileSync(path("cert"), certificate.cert);
    writeFileSync(path("key"), certificate.key);
    writeFileSync(path("users.acl"), "user ada on >hers ~* +@all\n");
    writeFileSync(path("redis.conf"), "hz 20\n");
    const [port, tlsPort, httpPort] = [await freePort(), await freePort(), await freePort()];
    const hasUnixSockets = process.platform !== "win32";
    same("healthcheck without a server", (await start(["healthcheck", "-p", port]))[0], 1);
    const exited = start([
      ...["serve", "redis.conf", "--port", port, "--aclfile", "users.acl", "--supervised", "no"],
      ...["--http-port", httpPort, "--http-token", "full", "--http-read-only-token", "read"],
      ...[
        "--tls-port",
        tlsPort,
        "--tls-cert-file",
        "cert",
        "--tls-key-file",
        "key",
        "--tls-ca-cert-file",
        "cert",
        "--tls-auth-clients",
        "yes",
      ],
      ...(hasUnixSockets ? ["--unixsocket", "socket", "--unixsocketperm", "640"] : []),
    ]);
    const client = await connect(port, "ada:hers@");
    const status = async (route) => (await fetch(`http://${HOST}:${httpPort}${route}?_token=read`)).status;
    await until(() => status("/ping").catch(() => false));
    same(
      "--http-read-only-token",
      [await status("/get/a"), await status("/metrics"), await status("/set/a/1")],
      [200, 200, 400],
    );
    same("healthcheck", (await start(["healthcheck", "-h", HOST, "-p", port]))[0], 0);
    const ping = ["--cert", "cert", "--key", "key", "PING"];
    same("cli --tls", await start(["cli", "-p", tlsPort, "--tls", "--cacert", "cert", ...ping]), [0, "PONG\n"]);
    same("cli --insecure", await start(["cli", "-u", `rediss://${HOST}:${tlsPort}`, "--insecure", ...ping]), [
      0,
      "PONG\n",
    ]);
    if (hasUnixSockets) {
      same("cli -s", await start(["cli", "-s", "socket", "PING"]), [0, "PONG\n"]);
      same("--unixsocketperm", statSync(path("socket")).mode & 0o777, 0o640);
    }
    await client.pipeline().call("CONFIG", "SET", "hz", 30).configRewrite().aclSetuser("grace").aclSave().exec();
    same("CONFIG REWRITE", /^hz 30$/m.test(readFileSync(path("redis.conf"), "utf8")), true);
    same("ACL SAVE", /^user grace /m.test(readFileSync(path("users.acl"), "utf8")), true);
    await errorCode(client.call("SHUTDOWN"));
    const [code, log] = await exited;
    same(
      "SHUTDOWN, and the log lines of Redis",
      [code, log.includes("Server initialized"), log.includes("Ready to accept connections")],
      [0, true, true],
    );
  },

  async daemon({ start, connect, same, freePort, path }) {
    const port = await freePort();
    same(
      "--daemonize",
      (await start(["serve", "--port", port, "--http-port", "any", "--daemonize", "yes", "--pidfile", "pid"]))[0],
      0,
    );
    const client = await connect(port);
    await errorCode(client.call("SHUTDOWN"));
    await until(() => !existsSync(path("pid")));
  },

  async replication({ start, connect, same, freePort, path }) {
    const first = await freePort(5);
    const [masterPort, replicaPort, sentinelPort, fedPort, httpPort] = [0, 1, 2, 3, 4].map((offset) => first + offset);
    start(serve(masterPort, "--requirepass", "secret"));
    const master = await connect(masterPort, ":secret@");
    await master.set("a", 1);
    start(serve(replicaPort, "--replicaof", HOST, masterPort, "--masteruser", "default", "--masterauth", "secret"));
    start(["serve", "--port", fedPort, "--http-port", httpPort, "--http-token", "token", "--replicaof", "feed", 0]);
    const [replica, fed] = [await connect(replicaPort), await connect(fedPort)];
    start(["feed", `redis://:secret@${HOST}:${masterPort}`, `ws://${HOST}:${httpPort}/`], { CACHELET_TOKEN: "token" });
    for (const client of [replica, fed]) {
      await until(async () => (await client.get("a").catch(() => null)) === "1");
      same("write to a replica", await errorCode(client.set("a", 2)), "READONLY");
    }
    await replica.replicaof("NO", "ONE");
    await master.set("b", 2);
    same("migrate", [await master.migrate(HOST, replicaPort, "b", 0, 60_000), await replica.get("b")], ["OK", "2"]);

    writeFileSync(path("sentinel.conf"), `port ${sentinelPort}\nsentinel monitor main ${HOST} ${replicaPort} 1\n`);
    start(["serve", "sentinel.conf", "--sentinel"]);
    const sentinel = await connect(sentinelPort);
    same("--sentinel", await sentinel.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main"), [HOST, String(replicaPort)]);
  },

  async workers({ start, connect, same, freePort }) {
    const port = await freePort(2);
    start(serve(port, "--workers", 2, "--cluster-replicas", 1));
    const [master, replica] = [await connect(port), await connect(port + 1)];
    for (const node of [master, replica])
      await until(async () => (await node.clusterInfo()).includes("cluster_state:ok"));
    await master.set("a", 1);
    await replica.readonly();
    await until(async () => (await replica.get("a").catch(() => null)) === "1");
    await replica.readwrite();
    same("readwrite", await errorCode(replica.get("a")), "MOVED");
    const [id, slot] = [await master.clusterMyid(), await master.clusterKeyslot("a")];
    same(
      "keys of a slot",
      [slot, await master.clusterCountkeysinslot(slot), await master.clusterGetkeysinslot(slot, 9)],
      [15495, 1, ["a"]],
    );
    same(
      "replicas",
      [
        (await replica.clusterReplicas(id)).length,
        (await replica.clusterSlaves(id)).length,
        await replica.clusterCountFailureReports(id),
      ],
      [1, 1, 0],
    );
    same(
      "clusterFailover",
      [await replica.clusterFailover({ takeover: true }), (await replica.call("ROLE"))[0]],
      ["OK", "master"],
    );
  },

  async clusterNodes({ start, connect, same, freePort, path }) {
    const port = await freePort(3);
    start(serve(port, "--cluster-enabled", "yes"));
    start(
      serve(port + 1, "--cluster-enabled", "yes", "--cluster-port", port + 2, "--cluster-config-file", "other.conf"),
    );
    const [node, other] = [await connect(port), await connect(port + 1)];
    const [id, otherId] = [await node.clusterMyid(), await other.clusterMyid()];
    const ranges = async () =>
      (await node.clusterSlots()).map(([from, to, owner]) => `${from}-${to}@${owner[1] - port}`);
    await node.clusterSetConfigEpoch(5);
    same("clusterBumpepoch", await node.clusterBumpepoch(), "STILL 5");
    await node
      .pipeline()
      .clusterAddslots(0, 1)
      .clusterAddslotsrange(2, 9)
      .clusterDelslots(0)
      .clusterDelslotsrange([{ startSlot: 8, endSlot: 9 }])
      .exec();
    same("slots", await ranges(), ["1-7@0"]);
    await node
      .pipeline()
      .clusterFlushslots()
      .clusterAddslotsrange([{ startSlot: 0, endSlot: 16383 }])
      .clusterMeet(HOST, port + 1, port + 2)
      .exec();
    await until(async () => (await node.clusterNodes()).includes(otherId) && (await other.clusterSlots()).length === 1);
    same(
      "topology",
      [
        (await node.clusterShards()).length,
        (await node.clusterLinks()).length > 0,
        (await node.clusterMyshardid()).length,
      ],
      [2, true, 40],
    );
    await node.clusterSetslot(0, { migrating: otherId });
    same("clusterSetslot", (await node.clusterNodes()).includes(`[0->-${otherId}]`), true);
    await node.clusterSetslot(0, { stable: true });
    for (const each of [node, other]) await until(async () => (await each.clusterInfo()).includes("cluster_state:ok"));
    await node.clusterMigrateslots("SLOTSRANGE", 0, 99, "NODE", otherId);
    await until(async () => String(await ranges()) === "0-99@1,100-16383@0");
    same("clusterGetslotmigrations", (await node.clusterGetslotmigrations()).length, 1);
    same("clusterReplicate with slots", await errorCode(other.clusterReplicate(id)), "ERR");
    same(
      "other methods",
      [await other.asking(), await other.clusterSaveconfig(), await other.clusterForget(id)],
      ["OK", "OK", "OK"],
    );
    same("--cluster-config-file", readFileSync(path("other.conf"), "utf8").includes(otherId), true);
    await node.clusterReset({ hard: true });
    same("clusterReset", (await node.clusterMyid()) === id, false);
  },
};

/** The parts run concurrently, because they mostly wait for the servers' timers. */
export async function commandLine(command, directory, { freePort, certificate }) {
  const { problems, same } = comparison();
  const run = async ([name, part]) => {
    const path = (file = "") => join(directory, name, file);
    mkdirSync(path());
    try {
      await withProcesses(command, path(), (processes) => part({ ...processes, same, freePort, certificate, path }));
    } catch (error) {
      problems.push(`${name}: ${error.stack}`);
    }
  };
  await Promise.all(Object.entries(parts).map(run));
  return problems;
}
