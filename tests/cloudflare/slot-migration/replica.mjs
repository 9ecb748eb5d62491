// Read replicas on real engines, with batches that end in the middle of a key or fail.
import assert from "node:assert/strict";
import { openSync } from "cachelet";
import { ReadReplica } from "../../../dist/cloudflare/cluster/replica.js";
import { initialTable } from "../../../dist/cloudflare/cluster/table.js";
import { encodeCommand } from "../../../dist/resp/codec.js";
import { sleep } from "../../support/wait.mjs";

const table = initialTable(1);
const turn = () => new Promise(setImmediate);

/** Runs `check` on a replica whose pulls wait in `pulls` until the test answers them. */
async function withReplica(check) {
  const [db, scratch] = [openSync(), openSync()];
  const pulls = [];
  const replica = new ReadReplica(
    db.instance,
    "test",
    0,
    (position) => new Promise((answer) => pulls.push({ position, answer })),
  );
  const length = () => {
    const found = replica.read([["LLEN", "list"]], 0, false, 3_600_000);
    return found && Number(new TextDecoder().decode(found.replies[0]).slice(1));
  };
  /** A batch that leaves the list one element longer than the previous one. */
  const grown = () => {
    scratch.rpush("list", "x");
    return encodeCommand(["RESTORE", "list", 0, scratch.binary().dump("list"), "REPLACE", "ABSTTL"]);
  };
  const send = async (bytes, left) => {
    const { position, answer } = pulls.shift();
    answer({ source: "export", batches: position.batches + 1, bytes, left, isWhole: left === 0, table });
    await turn();
  };
  try {
    await check({ pulls, length, grown, send });
  } finally {
    await Promise.all([db.close(), scratch.close()]);
  }
}

export const replicaScenarios = {
  "a replica serves no key until all of it has arrived": () =>
    withReplica(async ({ length, grown, send }) => {
      for (let left = 99; left >= 0; left--) {
        assert.equal(length(), undefined);
        await send(grown(), left);
      }
      assert.equal(length(), 100);
    }),

  "a replica starts a new copy after a batch fails partway": () =>
    withReplica(async ({ pulls, length, grown, send }) => {
      length();
      await send(grown(), 1);
      await send(Buffer.concat([grown(), encodeCommand(["RESTORE", "list", 0, "corrupt", "REPLACE"])]), 0);
      while (pulls.length === 0) {
        assert.equal(length(), undefined);
        await sleep(10);
      }
      assert.deepEqual(pulls[0].position, { source: "", batches: 0 });
    }),

  "a replica stops pulling a key that is rewritten faster than it is sent": () =>
    withReplica(async ({ pulls, length, grown, send }) => {
      length();
      let batches = 0;
      for (; pulls.length > 0; batches++) await send(grown(), 27);
      assert.ok(batches < 20, `${batches} batches`);
      assert.equal(length(), undefined);
    }),
};
