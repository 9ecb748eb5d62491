// The command lines of `cachelet proxy`, `import`, `export` and `healthcheck`.
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseArguments } from "../../../dist/cli/transfer/arguments.js";

const parse = (line) => parseArguments("import", line.split(" "));

test("a value may start with a dash, or follow an equals sign", () => {
  const { path, password, match, port } = parse("- -a -secret --match --help --port=7000");
  assert.deepEqual([path, password, match, port], ["-", "-secret", "--help", 7000]);
});

test("the later of a URL and an option decides", () => {
  assert.equal(parse("file -u redis://127.0.0.1:1 -p 2").port, 2);
  assert.equal(parse("file -p 2 -u redis://127.0.0.1:1").port, 1);
});

test("--help needs no other argument to be valid", () => {
  assert.equal(parse("--nonsense --help"), "help");
});

for (const [line, message] of [
  ["file --replce", "unknown option --replce; did you mean --replace?\nSee cachelet import --help"],
  ["file -host name", "unknown option -host; did you mean --host?\nSee cachelet import --help"],
  ["file --u redis://127.0.0.1", /^unknown option --u/],
  ["file --constructor", /^unknown option --constructor/],
  ["file --passwd=secret", /^unknown option --passwd(?!.*secret)/s],
  ["file -aS3cret", "unknown option in argument 2\nSee cachelet import --help"],
  ["file --replace=no", "--replace does not take a value"],
  ["file --storage data -u ws://127.0.0.1:1", /^-u names a server.*Pass only one of them/],
  ["file -p 1 --storage data", /^-p names a server/],
  ["file -p", "-p requires a value"],
])
  test(`import ${line} is refused`, () => assert.throws(() => parse(line), { message }));
