// Wrote store.json.br. See README.md.
import { writeFileSync } from "node:fs";
import { brotliCompressSync } from "node:zlib";
import { Place } from "../../persistence/maxstorage/place.mjs";
import { COMMANDS } from "./data.mjs";

const place = new Place({ memoryLimit: 32 << 20 });
const db = place.wake();
for (const command of COMMANDS.snapshot) {
  db.call(...command);
  place.pass(10);
}
db.call("SAVE");
place.pass();
for (const command of COMMANDS.log) db.call(...command);
place.sleep();

const latin1 = (bytes) => Buffer.from(bytes).toString("latin1");
const objects = [...place.objects].map(([name, bytes]) => [name, latin1(bytes)]);
const rows = [...place.rows].map(([id, parts]) => [id, parts.map(latin1)]);
writeFileSync(new URL("store.json.br", import.meta.url), brotliCompressSync(JSON.stringify({ objects, rows })));
