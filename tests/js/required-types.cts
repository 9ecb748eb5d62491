// The types that a CommonJS program sees. Compiled, not run: see tests/packaging/types.mjs.
import { type Cachelet, open, openSync, ReplyError } from "cachelet";
import inline = require("cachelet/inline");
import { restHandler } from "cachelet/http";
import { exportRdb } from "cachelet/rdb";
import { serve } from "cachelet/server";
import { files } from "cachelet/storage/files";

export async function program(): Promise<void> {
  const db: Cachelet = await open({ storage: files("data") });
  const value: string | null = db.get("a");
  const handler = restHandler(db, { token: "t" });
  const server = await serve(openSync(), { port: 0 });
  for (const piece of exportRdb(db)) piece.byteLength.toFixed();
  const other: inline.Cachelet = inline.openSync();
  if (new Error(value ?? "") instanceof ReplyError || !handler || !other) await server.close();
}
