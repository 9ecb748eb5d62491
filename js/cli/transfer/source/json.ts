// Reads a JSON document: whole if the source allows its size, and otherwise path by path.
//
// The pieces are joined as text. Parsing them would round large integers and turn 1.0 into 1.
import { ReplyError } from "../../../errors/index.js";
import { textOf } from "../../../redis-files/items.js";
import { concat, type Reply } from "../../../resp/codec.js";
import { encode } from "../../../resp/text.js";
import { isTooLarge } from "./limits.js";
import { attempt, call, CHANGED, checked, type Copy, Pager, SMALL_BYTES, type Steps } from "./steps.js";

/** The members of an object that are requested together. */
const MEMBERS_PER_REQUEST = 64;

/** A document's size is unknown until it arrives, so few are requested together. */
const DOCUMENT_BYTES = 4 * SMALL_BYTES;

export function* readJson(copy: Copy): Steps {
  const reply = yield* attempt(["JSON.GET", copy.key, "$"], DOCUMENT_BYTES);
  if (reply === null) return;
  const document = new DocumentText(copy.key);
  yield* document.add("$", reply);
  copy.write(["JSON.SET", copy.key, "$", concat(document.parts)]);
}

/** The reply to a path is an array of its matches. */
function matchesIn(reply: Reply): Uint8Array {
  const text = checked<Uint8Array | null>(reply);
  if (text === null || text.length <= "[]".length) throw new ReplyError(CHANGED);
  return text.subarray(1, -1);
}

class DocumentText {
  readonly parts: Uint8Array[] = [];

  constructor(readonly key: Uint8Array) {}

  /** Adds the value at `path`, given the reply to its JSON.GET. */
  *add(path: string, reply: Reply): Steps {
    if (!isTooLarge(reply)) return void this.parts.push(matchesIn(reply));
    const type = textOf([yield* call("JSON.TYPE", this.key, path)].flat(2)[0]);
    if (type === "object") yield* this.#addObject(path);
    else if (type === "array") yield* this.#addArray(path);
    else throw reply;
  }

  #put(text: string): void {
    this.parts.push(encode(text));
  }

  *#first<T>(command: string, path: string): Steps<T> {
    const match = (yield* call<(T | null)[] | null>(command, this.key, path))?.[0];
    if (match === null || match === undefined) throw new ReplyError(CHANGED);
    return match;
  }

  *#addObject(path: string): Steps {
    const names = (yield* this.#first<Reply[]>("JSON.OBJKEYS", path)).map((name) => JSON.stringify(textOf(name)));
    this.#put("{");
    for (let start = 0; start < names.length; start += MEMBERS_PER_REQUEST) {
      const batch = names.slice(start, start + MEMBERS_PER_REQUEST);
      const commands = batch.map((name) => ["JSON.GET", this.key, `${path}[${name}]`]);
      const replies = yield { commands, bytes: batch.length * SMALL_BYTES };
      for (const [at, name] of batch.entries()) {
        this.#put(`${start + at > 0 ? "," : ""}${name}:`);
        yield* this.add(`${path}[${name}]`, replies[at]!);
      }
    }
    this.#put("}");
  }

  *#addArray(path: string): Steps {
    const length = yield* this.#first<number>("JSON.ARRLEN", path);
    const pager = new Pager();
    this.#put("[");
    for (let at = 0; at < length; at += pager.asked) {
      if (at > 0) this.#put(",");
      try {
        const slice = yield* pager.next((count) => [
          "JSON.GET",
          this.key,
          `${path}[${at}:${Math.min(at + count, length)}]`,
        ]);
        this.parts.push(matchesIn(slice));
      } catch (error) {
        if (!isTooLarge(error as Reply)) throw error;
        // The pager has gone down to one element.
        yield* this.add(`${path}[${at}]`, error as ReplyError);
      }
    }
    this.#put("]");
    if ((yield* this.#first<number>("JSON.ARRLEN", path)) < length) throw new ReplyError(CHANGED);
  }
}
