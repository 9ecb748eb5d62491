// A program that is soaked, in Node or Deno: a database in a directory or in Deno KV, which does what lines on its input ask for.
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
  // Whoever soaks has ended the last owner itself; a start would wait for a sign of it.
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
