// Checks a released store in any runtime. Every function returns a list of problems. `expected` has:
//
//   format     the version in the manifest
//   hasLog     whether a log follows the snapshot
//   contents   the keys, as read.mjs returns them
//   functions  the reply of each Redis function, by name
//   position   the replication ID and offset, in format 3
//   replies    optional pairs of a command and its reply, for state that `contents` does not show
//   loadOnDemand  whether the store was written with that option. It then has patches, and is opened with it too
import { open } from "cachelet";
import { step, STEPS } from "../../released/steps.mjs";

/** A frame starts with its length (4 bytes), checksum (8), kind (1) and format version (1). */
const VERSION_OFFSET = 13;

const compare = (what, actual, expected) => (actual === expected ? [] : [`${what}: ${actual}, expected ${expected}`]);

/** Checks that the fixture has the format it claims. Call it before a database opens the store. */
export async function verifyFormat(storage, { format, hasLog, loadOnDemand = false }) {
  const store = await storage.open();
  try {
    return [
      ...compare("format", (await store.get("manifest"))?.[VERSION_OFFSET], format),
      ...compare("has a snapshot", (await store.list("chunk/")).length > 0, true),
      ...compare("has a log", (await store.list("log/")).length > 0, hasLog && store.logs),
      ...compare(
        "has a patch",
        (await store.list("chunk/")).some((name) => name.includes(".patch.")),
        loadOnDemand,
      ),
    ];
  } finally {
    await store.close();
  }
}

export const verifyFunctions = (db, functions) => [
  ...compare("function libraries", db.functionList().length, Object.keys(functions).length),
  ...Object.entries(functions).flatMap(([name, reply]) => compare(`FCALL ${name}`, db.fcall(name, []), reply)),
];

export const verifyReplies = (db, replies = []) =>
  replies.flatMap(([command, reply]) =>
    compare(command.join(" "), JSON.stringify(db.call(...command)), JSON.stringify(reply)),
  );

/** Checks that replicas could resume from the stored position. */
export function verifyPosition(db, { master_replid, master_repl_offset }) {
  const lines = db.call("INFO", "replication").split("\r\n");
  return [`master_replid2:${master_replid}`, `second_repl_offset:${Number(master_repl_offset) + 1}`]
    .filter((line) => !lines.includes(line))
    .map((line) => `INFO lacks ${line}`);
}

/** Checks a database that was just opened, then makes the writes of step `number` in steps.mjs. */
export const verifyStep = async (db, expected, number, options) => [
  ...(number === 0 && expected.position ? verifyPosition(db, expected.position) : []),
  ...verifyFunctions(db, expected.functions),
  ...verifyReplies(db, expected.replies),
  ...(await step(db, expected.contents, number, options)),
];

export async function withDatabase(options, use) {
  const db = await open(options);
  try {
    return await use(db);
  } finally {
    await db.close();
  }
}

/** Runs all checks, reopening the store for each step. */
export async function verifyStore(makeStorage, expected, options) {
  const problems = await verifyFormat(makeStorage(), expected);
  // Earlier releases do not know the option.
  const loading = expected.loadOnDemand && { loadOnDemand: true };
  for (let number = 0; number < STEPS; number++) {
    problems.push(
      ...(await withDatabase({ ...options, ...loading, storage: makeStorage() }, (db) =>
        verifyStep(db, expected, number),
      )),
    );
  }
  return problems;
}
