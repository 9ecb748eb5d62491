// Stands in for servers that cannot be installed, by giving DUMP payloads their RDB version.
import { Sum } from "../../../dist/redis-files/writer.js";

/** A copy of a payload with another version, and the checksum to match. */
export function relabelled(payload, version) {
  const copy = Buffer.from(payload);
  copy.writeUInt16LE(version, copy.length - 10);
  const sum = new Sum();
  sum.add(copy.subarray(0, -8));
  copy.set(sum.bytes(), copy.length - 8);
  return copy;
}
