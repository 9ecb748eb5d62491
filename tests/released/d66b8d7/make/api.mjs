// Wrote types/, exports.json, programs/replies.json and programs/declared-*. See ../README.md.
import { reuse } from "./reuse.mjs";

await reuse("api.mjs", [
  ["371eb1d/programs/calls", "d66b8d7/programs/calls"],
  ["TYPE_ARGUMENTS = {", 'TYPE_ARGUMENTS = { SignInOptions: "<number>", UseKeyOptions: "<string, number>",'],
]);
