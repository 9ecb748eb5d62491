// Wrote types/, exports.json, programs/replies.json and programs/declared-*. See ../README.md.
import { reuse } from "./reuse.mjs";

const TYPE_ARGUMENTS = {
  SignInOptions: "<number>",
  UseKeyOptions: "<string, number>",
  UseWritableKeyOptions: "<string, number>",
  WritableKeyOptions: "<string, number>",
};

await reuse("api.mjs", [
  ["371eb1d/programs/calls", "ac7ca0e9/programs/calls"],
  ["TYPE_ARGUMENTS = {", `TYPE_ARGUMENTS = { ...${JSON.stringify(TYPE_ARGUMENTS)},`],
]);
