// Checks the fields with which a subclass configures its CacheletObject. A subclass also has members of its own, so only
// names that are clearly meant as settings are refused.
import { checkChoice, type Size, toBytes } from "../../errors/options.js";
import { type BackupOptions, checkBackupOptions } from "../backup/options.js";

const RESERVED_PREFIX = "cachelet";

const PREFIXED_FIELDS = [
  "cacheletBackup",
  "cacheletCatchUp",
  "cacheletEvictOnLoad",
  "cacheletHistory",
  "cacheletLoadOnDemand",
  "cacheletReplicaOf",
];

const FIELDS = ["config", "token", "readOnlyToken", "memoryLimit", "recover", ...PREFIXED_FIELDS];

/** Redis parameters that are easily mistaken for fields, because `memoryLimit` is one. */
const PARAMETERS = ["maxmemory", "maxstorage"];

interface Fields {
  readonly memoryLimit?: Size;
  readonly recover?: string;
  readonly cacheletBackup?: BackupOptions | undefined;
}

/** The names of the fields and getters that `object` has, up to the prototype `base`. Methods are omitted. */
function* fieldNames(object: object, base: object): Generator<string> {
  for (let owner = object; owner && owner !== base; owner = Object.getPrototypeOf(owner)) {
    for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(owner)))
      if (typeof value !== "function") yield name;
  }
}

/** Removes the defaults that would hide a getter of a subclass. Call it before the subclass's fields are initialized. */
export function revealGetters(object: object, base: object): void {
  for (const name of fieldNames(Object.getPrototypeOf(object), base))
    if (FIELDS.includes(name)) Reflect.deleteProperty(object, name);
}

/** Throws if a field is misspelled, misplaced or invalid. `base` is the prototype of CacheletObject. */
export function checkFields(object: Fields, base: object): void {
  for (const name of fieldNames(object, base)) {
    if (PARAMETERS.includes(name))
      throw new TypeError(`${name} is a Redis parameter, not a class field. Use config = { ${name}: … }`);
    if (name.startsWith(RESERVED_PREFIX) && !FIELDS.includes(name)) {
      throw new TypeError(
        `unknown class field "${name}". Names that start with "${RESERVED_PREFIX}" are reserved. Rename it, or use one of: ${PREFIXED_FIELDS.join(", ")}`,
      );
    }
  }
  toBytes("memoryLimit", object.memoryLimit ?? 0);
  checkChoice("recover", object.recover, ["refuse", "salvage", "evict"]);
  if (object.cacheletBackup) checkBackupOptions(object.cacheletBackup);
}
