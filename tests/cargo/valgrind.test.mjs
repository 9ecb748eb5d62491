// Runs the native tests that exercise `unsafe` code under Valgrind's Memcheck, which reports out-of-bounds accesses,
// uses after free, uninitialized values and leaks.
// needs: valgrind
import { locate } from "../../scripts/needs.mjs";
import { cargo, rust } from "./cargo.mjs";

/** Name filters for the unit tests of the modules that manage memory by hand. */
const MODULES = ["bytes::short::", "keyspace::entry::", "structures::"];

const MEMCHECK = [
  locate("valgrind"),
  "--quiet",
  "--error-exitcode=1",
  "--leak-check=full",
  "--show-leak-kinds=definite",
  "--errors-for-leak-kinds=definite",
];

/**
 * @param {string[]} tests arguments of `cargo test`
 * @param {string[]} options additional Valgrind options
 */
function memcheck(tests, options = []) {
  const runner = JSON.stringify([...MEMCHECK, ...options]);
  return cargo(["test", "--config", `target.${rust.host}.runner=${runner}`, ...tests]);
}

await memcheck(["--lib", "--", ...MODULES]);
await memcheck(["--test", "transcripts", "--test", "restore"]);
// In the safe code of replication, LLVM branches on the payload of a `None` and then discards the result. Memcheck
// reports that as a use of an uninitialized value.
await memcheck(["--test", "hostile", "fuzzer_starts_from"], ["--undef-value-errors=no"]);
