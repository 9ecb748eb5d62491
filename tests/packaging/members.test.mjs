// CacheletObject shares its member names with users' subclasses. To avoid collisions, every member added after the
// first release must start with `cachelet`.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../../scripts/shell.mjs";

const FIRST = [
  "config",
  "token",
  "readOnlyToken",
  "memoryLimit",
  "recover",
  "db",
  "alarm",
  "call",
  "execute",
  "attach",
  "durable",
  "fetch",
  "webSocketMessage",
  "webSocketClose",
  "webSocketError",
];

const types = readFileSync(join(root, "dist/cloudflare/object/cachelet-object.d.ts"), "utf8");
const body = /export declare class CacheletObject<[^{]*\{\n(.*?)\n\}/s.exec(types)[1];
const members = new Set(
  [...body.matchAll(/^ {4}(?:(?:readonly|get|set|private|protected|static) )*([\w$]+)[?(:<]/gm)].map(
    ([, name]) => name,
  ),
);
members.delete("constructor");
const taken = [...members].filter((name) => !FIRST.includes(name) && !name.startsWith("cachelet"));
const gone = FIRST.filter((name) => !members.has(name));
for (const name of taken)
  console.log(
    `FAIL ${name} may be the name of a user's own member: call it cachelet${name[0].toUpperCase()}${name.slice(1)}`,
  );
for (const name of gone) console.log(`FAIL ${name} is gone, which programs use`);
console.log(
  `${taken.length + gone.length === 0 ? "1 passed, 0" : `0 passed, ${taken.length + gone.length}`} failed, 0 skipped`,
);
process.exitCode = taken.length + gone.length > 0 ? 1 : 0;
