// Runs in Deno. Restores sample.rdb of the given directory into a shared database, and exports that to dump.rdb.
import { openShared } from "cachelet/deno";
import { exportRdb, importRdb } from "cachelet/rdb";

const [directory] = Deno.args;
const kv = await Deno.openKv(`${directory}/kv.db`);
const writer = await openShared("app", { kv });
await importRdb(writer, (await Deno.open(`${directory}/sample.rdb`)).readable);
await writer.close();

const db = await openShared("app", { kv });
await Deno.writeFile(`${directory}/dump.rdb`, ReadableStream.from(exportRdb(db)));
await db.close();
kv.close();
