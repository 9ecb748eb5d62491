// Projects that follow docs/testing.md under Jest and Vitest. Every client gets the address of a decoy, which must receive no
// connection. BullMQ 5 and @keyv/redis 5 install their own copies of ioredis and node-redis.
import assert from "node:assert/strict";
import { startDecoy } from "../../support/decoy.mjs";

const packages = {
  ioredis: "6.2.0",
  redis: "6.4.0",
  bullmq: "6.7.12",
  bullmq5: "npm:bullmq@5.58.0",
};

const address = `const url = process.env.DECOY_URL;
const connection = { host: "127.0.0.1", port: Number(new URL(url).port) };
`;

const application = `import Redis, { Cluster } from "ioredis";
import redis, { createClient } from "redis";
import { serverAt } from "cachelet/ioredis";
${address}
test("the application's clients share an in-process server", async () => {
  expect(await new Redis(url).incr("n")).toBe(1);
  expect(await new Cluster([url]).incr("n")).toBe(2);
  expect(await new Redis.Cluster([url]).incr("n")).toBe(3);
  for (const client of [createClient({ url }), redis.createClient({ url }).duplicate({ socket: connection })]) {
    await client.connect();
    await client.incr("n");
    await client.close();
  }
  expect(serverAt(url).db.get("n")).toBe("5");
});
`;

/** Under Babel, the real node-redis has no default export. */
const withoutDefaultImport = application.replace("import redis,", 'import * as redis from "redis";\nimport');

const bullmq = (name) => `import { Queue, Worker } from "${name}";
import { serverAt } from "cachelet/ioredis";
${address}
test("${name} processes a job in process", async () => {
  const queue = new Queue("${name}", { connection });
  const worker = new Worker("${name}", async (job) => job.data * 2, { connection });
  const completed = new Promise((resolve) => worker.once("completed", (_, result) => resolve(result)));
  await queue.add("double", 21);
  expect(await completed).toBe(42);
  await Promise.all([worker.close(), queue.close()]);
  expect(serverAt(url).db.zcard("bull:${name}:completed")).toBe(1);
});
`;

const keyv = `import KeyvRedis from "@keyv/redis";
import { serverAt } from "cachelet/node-redis";
${address}
test("@keyv/redis stores its keys in process", async () => {
  const store = new KeyvRedis(url);
  await store.set("keyv", "1");
  await store.disconnect();
  expect(serverAt(url).db.get("keyv")).toBe("1");
});
`;

const reloaded = `${address}
test("clients stay in process after jest.resetModules()", async () => {
  for (const expected of [1, 2]) {
    jest.resetModules();
    expect(await new (require("ioredis"))(url).incr("reloaded")).toBe(expected);
  }
}, 60_000);
`;

const realClients = `import { createServer } from "node:net";
import "cachelet/ioredis";
import "cachelet/node-redis";
test("clients from vi.importActual() stay real", async () => {
  const { Redis } = await vi.importActual("ioredis");
  const { createClient } = await vi.importActual("redis");
  let connections = 0;
  const server = createServer((socket) => (connections++, socket.destroy()));
  await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
  const socket = { host: "127.0.0.1", port: server.address().port, reconnectStrategy: false };
  for (const client of [new Redis({ ...socket, lazyConnect: true, retryStrategy: null }), createClient({ socket })])
    await expect(client.on("error", () => {}).connect()).rejects.toThrow();
  server.close();
  expect(connections).toBe(2);
});
`;

const viMock = `import { vi } from "vitest";
vi.mock("ioredis", () => import("cachelet/ioredis"));
vi.mock("redis", () => import("cachelet/node-redis"));
`;

const jestMock = `jest.mock("ioredis", () => require("cachelet/ioredis"));
jest.mock("redis", () => require("cachelet/node-redis"));
`;

const setupFiles = ["cachelet/intercept"];
const moduleNameMapper = { "^ioredis$": "cachelet/ioredis", "^redis$": "cachelet/node-redis" };
const alias = { ioredis: "cachelet/ioredis", redis: "cachelet/node-redis" };
const babel = { "\\.js$": ["babel-jest", { plugins: ["@babel/plugin-transform-modules-commonjs"] }] };

const tests = { application, bullmq: bullmq("bullmq"), bullmq5: bullmq("bullmq5") };

/** The files of one set-up, in a directory of its own. Each test file starts with `prefix`. */
const directory = (name, config, sources, prefix = "") => ({
  ...Object.fromEntries(Object.entries(config).map(([file, content]) => [`${name}/${file}`, content])),
  ...Object.fromEntries(Object.entries(sources).map(([file, source]) => [`${name}/${file}.test.js`, prefix + source])),
});

const jestConfig = (config, type = "commonjs") => ({
  "package.json": { type, jest: { testTimeout: 60_000, ...config } },
});

const vitestConfig = (test) => ({
  "vitest.config.js": `export default ${JSON.stringify({ test: { globals: true, testTimeout: 60_000, ...test } })};\n`,
});

/** Runs the commands. The command `refused`, if given, must fail with the advice of cachelet/intercept. */
const check =
  (commands, refused) =>
  async (folder, { shell }) => {
    const decoy = await startDecoy();
    const run = (command) => shell(folder, `DECOY_URL=${decoy.url} ${command}`);
    try {
      for (const command of commands) await run(command);
      if (refused) await assert.rejects(run(refused), /cachelet\/intercept needs Node's module loader/);
      return decoy.connections === 0 ? "PONG 1" : `the decoy received ${decoy.connections} connections`;
    } finally {
      decoy.close();
    }
  };

const JEST = "npx --no-install jest --runInBand --projects";
const VITEST = "npx --no-install vitest run --maxWorkers 1 --root";

export const jest = (version, keyvRedis) => ({
  packages: {
    ...packages,
    "@keyv/redis": keyvRedis,
    jest: version,
    "@babel/plugin-transform-modules-commonjs": "7.27.1",
  },
  files: {
    ...directory("mapper", jestConfig({ moduleNameMapper, transform: babel }), tests),
    ...directory("esm", jestConfig({ moduleNameMapper, transform: {} }, "module"), tests),
    ...directory("mock", jestConfig({ transform: babel }), { application, bullmq: tests.bullmq }, jestMock),
    ...directory("intercept", jestConfig({ setupFiles, transform: babel }), {
      ...tests,
      application: withoutDefaultImport,
      keyv,
      reloaded,
    }),
    ...directory("intercept-esm", jestConfig({ setupFiles, transform: {} }, "module"), { ...tests, keyv }),
    ...directory("both", jestConfig({ setupFiles, moduleNameMapper, transform: babel }), { application, keyv }),
  },
  check: check([
    `${JEST} intercept both mapper mock`,
    `NODE_OPTIONS=--experimental-vm-modules ${JEST} intercept-esm esm`,
  ]),
});

export const vitest = (version, vite, keyvRedis) => ({
  packages: { ...packages, "@keyv/redis": keyvRedis, vitest: version, vite },
  files: {
    ...directory("intercept", vitestConfig({ setupFiles }), { ...tests, keyv }),
    ...directory("mock", vitestConfig({}), { ...tests, keyv, realClients }, viMock),
    ...directory("alias", vitestConfig({ alias }), { application }),
  },
  check: check(
    [`${VITEST} intercept`, `${VITEST} intercept --pool threads`, `${VITEST} mock`, `${VITEST} alias`],
    `${VITEST} intercept --pool vmForks application`,
  ),
});
