// The soak driver for files in Node and Deno, and for Deno KV. It starts, calls and kills process.mjs.
import { spawn } from "node:child_process";
import { join } from "node:path";
import process from "node:process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

const program = fileURLToPath(new URL("process.mjs", import.meta.url));
const deno = process.env.CACHELET_DENO ?? fileURLToPath(new URL("../../node_modules/.bin/deno", import.meta.url));
const commands = {
  "files-node": [process.execPath],
  "files-deno": [deno, "run", "-A", "--quiet"],
  "deno-kv": [deno, "run", "-A", "--quiet", "--unstable-kv"],
};

/** Starts the process on the store in `folder`. */
export async function start(kind, folder, seed) {
  const [command, ...before] = commands[kind];
  const child = spawn(
    command,
    [...before, program, kind, join(folder, kind === "deno-kv" ? "kv.db" : "data"), String(seed)],
    { stdio: ["pipe", "pipe", "inherit"], env: { ...process.env, NO_COLOR: "1" } },
  );
  const waiting = new Map();
  let last = 0;
  const ended = new Promise((done) => child.once("close", done)).then(() => {
    for (const { reject } of waiting.values()) reject(new Error("the program ended"));
    waiting.clear();
  });
  child.stdin.on("error", () => {});
  createInterface({ input: child.stdout }).on("line", (line) => {
    const { id, value, error } = JSON.parse(line);
    const one = waiting.get(id);
    waiting.delete(id);
    if (error === undefined) one?.resolve(value);
    else one?.reject(new Error(error));
  });
  const answer = (id) => new Promise((resolve, reject) => waiting.set(id, { resolve, reject }));
  const kill = async () => {
    child.kill("SIGKILL");
    await ended;
  };
  try {
    await answer(0);
  } catch (error) {
    await kill();
    throw error;
  }
  return {
    ask(name, ...args) {
      const id = ++last;
      const answered = answer(id);
      child.stdin.write(`${JSON.stringify({ id, name, args })}\n`);
      return answered;
    },
    kill,
  };
}
