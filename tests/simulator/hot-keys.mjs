// Tracks hot keys throughout a run, so that its memory and its slower path meet every other check.
import assert from "node:assert/strict";
import { batches } from "./data.mjs";

export class HotKeys {
  #connection;

  /** Returns undefined if the database has no memory for it. CPU would make a seed depend on real time. */
  static async start(connection) {
    const [reply] = await connection.send([["HOTKEYS", "START", "METRICS", "1", "NET", "COUNT", "64"]]);
    if (reply.text.startsWith("-OOM")) return undefined;
    assert.equal(reply.value, "OK");
    const hotKeys = new HotKeys();
    hotKeys.#connection = connection;
    return hotKeys;
  }

  /** Returns false if there is no memory for the reply. */
  async check() {
    const [reply] = await this.#connection.send([["HOTKEYS", "GET"]]);
    if (reply.text.startsWith("-OOM")) return false;
    const fields = Object.fromEntries(batches(reply.value[0], 2));
    assert.equal(fields["tracking-active"], "1");
    const sums = Array.from(batches(fields["by-net-bytes"], 2), ([, bytes]) => Number(bytes));
    assert.deepEqual(
      sums,
      sums.toSorted((one, other) => other - one),
    );
    const listed = sums.reduce((sum, bytes) => sum + bytes, 0);
    const total = Number(fields["total-net-bytes"]);
    assert.ok(listed <= total && total <= Number(fields["net-bytes-all-commands-all-slots"]), reply.text);
    assert.equal(listed > 0, total > 0);
    return true;
  }
}
