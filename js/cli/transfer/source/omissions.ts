// Names everything that could not be copied from a source, as soon as it is known.
import { isUtf8 } from "node:buffer";
import { TransferError } from "../../../redis-files/items.js";
import { warn } from "../report.js";

/** The whole name, with `\xff` escapes if it is not text, as redis-cli prints it. */
function describe(db: number, key: Uint8Array): string {
  if (isUtf8(key)) return `key ${JSON.stringify(Buffer.from(key).toString())} of database ${db}`;
  const escape = (character: string) => `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`;
  const name = Buffer.from(key).toString("latin1");
  return `key "${name.replace(/[^ -~]|["\\]/g, escape)}" of database ${db}`;
}

export class Omissions {
  /** The omissions that make the command fail. */
  count = 0;
  /** Keys that SCAN listed, but that had expired or been deleted when they were read. */
  vanished = 0;
  readonly #skipsUnsupported: boolean;

  constructor(skipsUnsupported: boolean) {
    this.#skipsUnsupported = skipsUnsupported;
  }

  add(subject: string, reason: string): void {
    this.count++;
    warn(`not copied: ${subject}: ${reason}`);
  }

  addKey(db: number, key: Uint8Array, reason: string): void {
    this.add(describe(db, key), reason);
  }

  /** The key was copied, but not exactly. */
  addFlaw(db: number, key: Uint8Array, reason: string): void {
    this.count++;
    warn(`incomplete: ${describe(db, key)}: ${reason}`);
  }

  /** A replica that has never synchronized answers as if the data set were empty. `info` is its reply to INFO. */
  checkReplication(name: string, info: Map<string, string>, keys: number): void {
    if (info.get("master_link_status") !== "down") return;
    const problem = `${name} is a replica that is not connected to its master`;
    if (keys === 0) throw new TransferError(`${problem}, and has no data. Export from the master`);
    this.add("the master's latest writes", `${problem}. If the master is lost, send it REPLICAOF NO ONE first`);
  }

  addUnsupported(db: number, key: Uint8Array, type: string): void {
    if (this.#skipsUnsupported) warn(`skipped ${describe(db, key)} of unsupported type ${type}`);
    else this.addKey(db, key, `unsupported type ${type}`);
  }
}
