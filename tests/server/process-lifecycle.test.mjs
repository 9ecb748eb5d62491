// `cachelet serve` as a process: in a pipeline, in a terminal that is closed, under a parent that does not reap it, and
// stopped during startup. Its data must be there at the next start.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { after, describe } from "node:test";
import { cli, freePort, Raw, startServer } from "../clients/_server.mjs";
import { isRunning, isZombie, startTime } from "../js/ps.mjs";
import { sleep, until } from "../support/wait.mjs";
import { sampledTest } from "../memory/support/selection.mjs";

const test = sampledTest(/^Ctrl-C/, /arrives twice/, /does not reap/, /shutdown-on-sigterm/);

const deno = process.env.CACHELET_DENO ?? "node_modules/.bin/deno";
const root = mkdtempSync(join(tmpdir(), "cachelet-processes-"));
/** Processes that a failed test may leave behind, with their start times, because process IDs are reused. */
const started = new Map();
after(() => {
  for (const [pid, start] of started) if (isRunning(pid) && startTime(pid) === start) process.kill(pid, "SIGKILL");
  rmSync(root, { recursive: true, force: true });
});
const fresh = () => mkdtempSync(join(root, "db-"));

/** Reads a pidfile once it is complete. A process ID of 0 would signal this process's whole group. */
const pidIn = async (path) => {
  let pid = 0;
  await until(
    "the pidfile is written",
    () => existsSync(path) && (pid = Number(/^(\d+)\n/.exec(readFileSync(path, "utf8"))?.[1] ?? 0)) > 1,
  );
  started.set(pid, startTime(pid));
  return pid;
};
/** Starts a new server on the store, and returns the value of a key. */
const found = async (storage, key) => {
  const server = await startServer({ args: ["--storage", storage] });
  const raw = await Raw.open(server.port);
  const value = await raw.call("GET", key);
  await raw.close();
  assert.equal(await server.stop(), 0);
  return value;
};

for (const [name, runner] of [
  ["Node", [process.execPath]],
  ["Deno", [deno, "run", "-A"]],
]) {
  describe(`a server in ${name}`, () => {
    /**
     * Starts a server from a shell command, in which `"$@"` is the server. It has no log, so it must save on shutdown.
     */
    const inShell = async (line, storage) => {
      const port = await freePort();
      const server = [
        ...runner,
        cli,
        "serve",
        "--port",
        String(port),
        "--http-port",
        "0",
        "--storage",
        storage,
        "--appendonly",
        "no",
        "--save",
        "3600",
        "1",
        "--pidfile",
        `${storage}.pid`,
      ];
      const shell = spawn("sh", ["-c", line, "sh", ...server], {
        stdio: ["ignore", "ignore", "ignore"],
        detached: true,
        env: { ...process.env, LOG: `${storage}.log` },
      });
      // A server writes its pidfile once it listens.
      const pid = await pidIn(`${storage}.pid`);
      const raw = await Raw.open(port);
      assert.equal(await raw.call("SET", "a", "1"), "OK");
      started.set(shell.pid, startTime(shell.pid));
      return { shell, pid, port, raw };
    };
    const gone = (pid) => until("the process exits", () => !isRunning(pid));

    test("Ctrl-C in `serve | tee log`: the reader of the output ends first, and the last snapshot is written", async () => {
      const storage = fresh();
      const { pid } = await inShell(`"$@" 2>&1 | sh -c 'echo $$ >"$LOG.pid"; exec tee "$LOG"'`, storage);
      const reader = await pidIn(`${storage}.log.pid`);
      process.kill(reader, "SIGINT");
      await gone(reader);
      process.kill(pid, "SIGINT");
      await gone(pid);
      assert.equal(await found(storage, "a"), "1");
    });

    test("a signal that arrives twice, as Ctrl-C does through npm, does not interrupt the last snapshot", async () => {
      const storage = fresh();
      const { pid, raw } = await inShell('"$@"', storage);
      // The snapshot then takes several turns of the event loop.
      await raw.call("EVAL", "for at = 1, 50000 do redis.call('SET', at, at) end", 0);
      for (const signal of ["SIGINT", "SIGTERM"]) process.kill(pid, signal);
      await gone(pid);
      assert.equal(await found(storage, "a"), "1");
    });

    test("`serve | head -1`: the server keeps running without a reader, and saves on shutdown", async () => {
      const storage = fresh();
      const { pid, raw } = await inShell('"$@" 2>&1 | head -1', storage);
      assert.equal(await raw.call("SET", "a", "2"), "OK");
      process.kill(pid, "SIGTERM");
      await gone(pid);
      assert.equal(await found(storage, "a"), "2");
    });

    test("SIGHUP, as from a terminal that is closed, is ignored", async () => {
      const storage = fresh();
      const { shell, pid, raw } = await inShell('"$@"', storage);
      process.kill(-shell.pid, "SIGHUP");
      await sleep(200);
      assert.equal(await raw.call("INCR", "a"), 2);
      process.kill(pid, "SIGTERM");
      await gone(pid);
      assert.equal(await found(storage, "a"), "2");
    });

    test(
      "a killed server that its parent does not reap leaves its directory unlocked",
      { skip: process.platform !== "linux" && "the lock detects zombies through /proc" },
      async () => {
        const storage = fresh();
        const { shell, pid, raw } = await inShell('"$@" & exec sleep 60', storage);
        assert.equal(await raw.call("SAVE"), "OK");
        process.kill(pid, "SIGKILL");
        await until("it is a zombie", () => isZombie(pid));
        assert.equal(await found(storage, "a"), "1");
        shell.kill("SIGKILL");
      },
    );

    test("`daemonize yes`: the command exits, and the server keeps running", async () => {
      const [storage, port] = [fresh(), await freePort()];
      const args = [
        "--port",
        String(port),
        "--http-port",
        "0",
        "--daemonize",
        "yes",
        "--dir",
        storage,
        "--logfile",
        "log",
        "--pidfile",
        "pid",
      ];
      const command = spawn(runner[0], [...runner.slice(1), cli, "serve", ...args], { stdio: "ignore" });
      assert.deepEqual(await once(command, "exit"), [0, null]);
      const pid = await pidIn(join(storage, "pid"));
      const raw = await Raw.open(port);
      assert.deepEqual((await raw.call("CONFIG", "GET", "daemonize")).map(String), ["daemonize", "yes"]);
      process.kill(pid, "SIGTERM");
      await gone(pid);
      assert.match(
        readFileSync(join(storage, "log"), "utf8"),
        /Ready to accept connections\n[^]*ready to exit, bye bye/,
      );
      assert.ok(!existsSync(join(storage, "pid")));
    });

    test(
      "`tcp-keepalive` sets the delay before the first keepalive probe",
      { skip: !existsSync("/proc/net/tcp") && "this system does not tell" },
      async () => {
        const server = await startServer({ runner });
        const first = await Raw.open(server.port);
        assert.equal(await first.call("CONFIG", "SET", "tcp-keepalive", "60"), "OK");
        const second = await Raw.open(server.port);
        await second.call("PING");
        /** Seconds until a connection's next keepalive probe, from /proc/net/tcp, which counts in 1/100 s. */
        const left = (raw) => {
          const hex = (port) => port.toString(16).toUpperCase().padStart(4, "0");
          const line = readFileSync("/proc/net/tcp", "utf8")
            .split("\n")
            .find((line) => line.includes(`:${hex(server.port)} 0100007F:${hex(raw.socket.localPort)} 01`));
          const [timer, ticks] = line.trim().split(/\s+/)[5].split(":");
          return timer === "02" ? parseInt(ticks, 16) / 100 : Infinity;
        };
        // The kernel shows the retransmission timer instead until the last reply is acknowledged.
        await until("both keepalive timers run", () => left(first) < Infinity && left(second) < Infinity);
        assert.ok(left(second) <= 60 && left(first) > 60, `${left(first)} and ${left(second)} seconds`);
        await first.close();
        await second.close();
        await server.stop();
      },
    );

    test("SHUTDOWN during startup stops the server", async () => {
      for (let time = 0; time < 3; time++) {
        const [port, httpPort] = [await freePort(), await freePort()];
        const child = spawn(
          resolve(runner[0]),
          [...runner.slice(1), cli, "serve", "--port", String(port), "--http-port", String(httpPort)],
          { cwd: fresh(), stdio: "ignore" },
        );
        started.set(child.pid, startTime(child.pid));
        const ended = once(child, "exit");
        // Sends SHUTDOWN as soon as the port accepts connections.
        for (let isSent = false; !isSent;) {
          const socket = connect(port, "127.0.0.1").on("error", () => {});
          isSent = await new Promise((done) =>
            socket
              .once("connect", () => socket.write("SHUTDOWN\r\n", () => done(true)))
              .once("close", () => done(false)),
          );
        }
        const late = setTimeout(() => child.kill("SIGKILL"), 60_000);
        assert.deepEqual(await ended, [0, null]);
        clearTimeout(late);
      }
    });
  });
}

test("`supervised systemd`: readiness is reported through systemd-notify", async () => {
  const folder = fresh();
  writeFileSync(
    join(folder, "systemd-notify"),
    `#!/bin/sh\necho "$NOTIFY_SOCKET $*" >"${folder}/told.part" && mv "${folder}/told.part" "${folder}/told"\n`,
    { mode: 0o755 },
  );
  const server = await startServer({
    args: ["--supervised", "auto"],
    env: { PATH: `${folder}:${process.env.PATH}`, NOTIFY_SOCKET: "/run/nobody" },
  });
  await until("systemd-notify is called", () => existsSync(join(folder, "told")));
  assert.match(readFileSync(join(folder, "told"), "utf8"), /^\/run\/nobody --ready /);
  const raw = await Raw.open(server.port);
  assert.match(String(await raw.call("INFO", "server")), /process_supervised:systemd/);
  await raw.close();
  assert.equal(await server.stop(), 0);
});

test("`shutdown-on-sigterm` controls whether a snapshot is written", async () => {
  const storage = fresh();
  for (const [how, expected] of [
    ["nosave", null],
    ["save now", "1"],
  ]) {
    const server = await startServer({
      args: ["--storage", storage, "--appendonly", "no", "--save", "3600 1", "--shutdown-on-sigterm", how],
    });
    const raw = await Raw.open(server.port);
    assert.equal(await raw.call("SET", "a", "1"), "OK");
    assert.equal(await server.stop(), 0);
    await raw.close();
    assert.equal(await found(storage, "a"), expected);
  }
});
