// Internals of the built-in stores that earlier releases exported.
export {
  /** @deprecated Internal. A custom store only needs to implement `Store` from `cachelet/storage/adapter`. */
  after,
  /** @deprecated Internal. A custom store only needs to implement `Store` from `cachelet/storage/adapter`. */
  check,
  /** @deprecated Internal. A custom store only needs to implement `Store` from `cachelet/storage/adapter`. */
  closed,
  /** @deprecated Internal. A custom store only needs to implement `Store` from `cachelet/storage/adapter`. */
  isName,
  /** @deprecated Internal. A custom store only needs to implement `Store` from `cachelet/storage/adapter`. */
  Owners,
} from "./internal/contract.js";
