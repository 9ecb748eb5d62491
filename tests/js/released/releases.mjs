// The fixtures to test. They are listed instead of discovered, so that a missing file fails a test.
import { replies } from "../../released/371eb1d/scenarios/data.mjs";
import { fixture, readJson } from "./workspace.mjs";

const contents = readJson(fixture("05911d7/contents.json"));
const functions = { in_snapshot: "snapshot", replaced: "new", added: "added" };

const format6 = {
  format: 6,
  hasLog: true,
  contents: readJson(fixture("371eb1d/contents.json")),
  functions,
  replies: replies("new:"),
};

/**
 * Directories with one store of each kind, or with `isSynchronous`, of each synchronous kind. `expected` is described
 * in verify-store.mjs.
 */
export const STORE_SETS = [
  {
    name: "653a8b7",
    directory: fixture("653a8b7/stores"),
    exports: ["dump.rdb", "appendonly.aof"],
    expected: { format: 1, hasLog: true, contents: readJson(fixture("653a8b7/contents.json")), functions: {} },
  },
  {
    name: "05911d7, format 2",
    directory: fixture("05911d7/stores/format-2"),
    exports: ["dump.rdb", "appendonly.aof"],
    expected: { format: 2, hasLog: true, contents, functions },
  },
  {
    name: "05911d7, format 3",
    directory: fixture("05911d7/stores/format-3"),
    exports: [],
    expected: { format: 3, hasLog: false, contents, functions, position: readJson(fixture("05911d7/position.json")) },
  },
  {
    name: "6d9d90a, format 4",
    directory: fixture("6d9d90a/stores"),
    exports: [],
    expected: { format: 4, hasLog: true, contents, functions },
  },
  // These releases wrote the same data.
  ...["371eb1d", "d66b8d7", "ac7ca0e9", "7b237e98"].flatMap((release) => [
    {
      name: release,
      directory: fixture(release, "stores/plain"),
      exports: ["dump.rdb", "appendonly.aof"],
      expected: format6,
    },
    {
      name: `${release}, on demand`,
      directory: fixture(release, "stores/on-demand"),
      exports: [],
      isSynchronous: true,
      expected: { ...format6, loadOnDemand: true },
    },
  ]),
];
