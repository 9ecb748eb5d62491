// The Node or Deno process of a soak test. It opens a database in a directory or in Deno KV, and runs the requests on
// its standard input, one per line.
//
//   process.mjs KIND PATH SEED
import process from "node:process";
import { createInterface } from "node:readline";
import { services } from "./operations.mjs";

const [kind, path, seed] = process.argv.slice(2);
const { open } = await import("Deno" in globalThis ? "../../dist/platform/deno.js" : "../../dist/platform/node.js");
const storage =
  kind === "deno-kv"
    ? (await import("../../dist/storage/deno-kv.js")).denoKV(path)
    : (await import("../../dist/storage/files.js")).files(path);
const tell = (message) => process.stdout.write(`${JSON.stringify(message)}\n`);
try {
  // The test has killed the previous owner. Without `takeOver`, opening Deno KV would wait for that owner's heartbeat.
  const db = await open({ storage, config: { appendfsync: "always", save: "2 100" }, takeOver: kind === "deno-kv" });
  const asked = services(db, Number(seed));
  tell({ id: 0 });
  for await (const line of createInterface({ input: process.stdin })) {
    const { id, name, args } = JSON.parse(line);
    asked[name](...args).then(
      (value) => tell({ id, value }),
      (error) => tell({ id, error: String(error) }),
    );
  }
} catch (error) {
  tell({ id: 0, error: String(error) });
}
