// An internal class of the built-in stores that earlier releases exported.
export {
  /** @deprecated Internal. A custom store only needs to implement `Store` from `cachelet/storage/adapter`. */
  Lock,
} from "./internal/lock.js";
