// A server's revoked scoped tokens. The file has one line for each revocation: `["user",time]`.
import * as fs from "node:fs";
import { dirname } from "node:path";
import { StorageError } from "../errors/index.js";
import { obsoleteBefore, type Revocation, type RevocationStore } from "../http/scoped/revocation.js";
import { encode } from "../resp/text.js";
import { replaceFile } from "./replace-file.js";

/** Bytes that are not UTF-8 are read as this character, so the file has it only as an escape. */
const INVALID = "\ufffd";

const lineOf = (revocation: Revocation): string => `${JSON.stringify(revocation).replaceAll(INVALID, "\\ufffd")}\n`;

export class ServerRevocations implements RevocationStore {
  readonly #path: string | undefined;
  readonly #users = new Map<string, number>();
  /** Without a file, the revocations of an earlier process are unknown, so all its tokens count as revoked. */
  readonly #minimum: number;
  /** The revocations that can be appended before obsolete ones are removed. */
  #appendsLeft = 0;

  constructor(path: string | undefined) {
    this.#path = path;
    this.#minimum = path === undefined ? Date.now() - 1 : 0;
    if (path === undefined || !fs.existsSync(path)) return;
    const lines = fs.readFileSync(path, "utf8").split(/\r\n?|\n/);
    for (const [at, line] of lines.entries()) {
      const revocation = parse(line);
      if (revocation) this.#remember(revocation);
      // A crash can leave the last line incomplete.
      else if (line.trim() !== "" && at < lines.length - 1)
        throw new StorageError(
          `line ${at + 1} of ${path} is not a revocation in UTF-8 JSON. Repair the file, or delete it and change the HTTP token`,
        );
    }
  }

  revokedUntil(user: string): number {
    return this.#users.get(user) ?? this.#minimum;
  }

  add(revocation: Revocation): void {
    this.#remember(revocation);
    const appendsLeft = this.#appendsLeft;
    // A failed write may leave half a line, so the next one replaces the file.
    this.#appendsLeft = 0;
    if (appendsLeft > 0) this.#append(revocation);
    else this.#rewrite();
    this.#appendsLeft = appendsLeft > 0 ? appendsLeft - 1 : this.#users.size;
  }

  #remember([user, until]: Revocation): void {
    this.#users.set(user, Math.max(until, this.revokedUntil(user)));
  }

  #append(revocation: Revocation): void {
    if (this.#path === undefined) return;
    const file = fs.openSync(this.#path, "a");
    try {
      fs.writeFileSync(file, lineOf(revocation));
      fs.fsyncSync(file);
    } finally {
      fs.closeSync(file);
    }
  }

  #rewrite(): void {
    for (const [user, until] of this.#users) if (until < obsoleteBefore()) this.#users.delete(user);
    if (this.#path === undefined) return;
    fs.mkdirSync(dirname(this.#path), { recursive: true });
    replaceFile(this.#path, encode(Array.from(this.#users, lineOf).join("")));
  }
}

function parse(line: string): Revocation | undefined {
  try {
    const [user, until] = JSON.parse(line.trim()) as Revocation;
    return typeof user === "string" && Number.isFinite(until) && !line.includes(INVALID) ? [user, until] : undefined;
  } catch {
    return undefined;
  }
}
