// Collects the operations that `next_request` in src/wasm/storage.rs passes to the host.
import { OPERATION_APPEND, OPERATION_CLEAR, OPERATION_GET, OPERATION_PUT } from "../generated/numbers.js";
import { readName } from "../resp/text.js";
import type { Operation } from "../storage/adapter.js";
import type { Slab } from "./slab.js";

/** A request of the engine to its store. */
export type StoreRequest =
  { kind: "write"; operations: Operation[]; durable: boolean } | { kind: "read"; names: string[] } | { kind: "clear" };

export class RequestSink {
  readonly #slab: Slab | undefined;
  readonly #operations: Operation[] = [];
  #firstKind: number | undefined;

  /** Without a slab, the bytes of each operation get their own buffer. */
  constructor(slab: Slab | undefined) {
    this.#slab = slab;
  }

  /** Called by the engine, with views of its memory. */
  addOperation(kind: number, name: Uint8Array, bytes: Uint8Array): void {
    this.#firstKind ??= kind;
    this.#operations.push({
      kind: kind === OPERATION_APPEND ? "append" : kind === OPERATION_PUT ? "put" : "delete",
      name: readName(name, 0, name.length),
      bytes: this.#slab?.copy(bytes, 0, bytes.length) ?? bytes.slice(),
    });
  }

  toRequest(durable: boolean): StoreRequest {
    const operations = this.#operations;
    if (this.#firstKind === OPERATION_CLEAR) return { kind: "clear" };
    if (this.#firstKind === OPERATION_GET) return { kind: "read", names: operations.map(({ name }) => name) };
    return { kind: "write", operations, durable };
  }
}
