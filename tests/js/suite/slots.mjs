// Hash slots that an application assigns itself, and migrates between its databases.
import { Slots } from "../../../node_modules/cachelet/dist/database/slots.js";

const TAGS = ["a", "b", "c", "d", "e", "f", "g", "h"];

/** Opens a connection as a server would. `heard` collects its output as a string. */
function connect(db) {
  const client = { heard: "", say: (line) => client.connection.receive(new TextEncoder().encode(`${line}\r\n`)) };
  client.connection = db.instance.connect({
    write: (bytes) => ((client.heard += new TextDecoder().decode(bytes)), true),
    close: () => {},
  });
  return client;
}

export default (test) => {
  test("slots move from database to database while clients write", async (t) => {
    const [old, next] = [await t.open(), await t.open()];
    const [here, there] = [new Slots(old.instance), new Slots(next.instance)];
    const all = [[0, 16383]];
    here.set({
      epoch: 1,
      nodes: [
        { name: "main:old", slots: all },
        { name: "main:new", slots: [] },
      ],
    });
    there.set({
      epoch: 1,
      nodes: [
        { name: "main:new", slots: [] },
        { name: "main:old", slots: all },
      ],
    });
    for (let i = 0; i < 2000; i++) old.set(`{${TAGS[i % 8]}}${i}`, `value ${i}`);
    old.set("{a}soon", "x", { px: 500_000 });
    const moved = ["a", "b", "c"].map((tag) => old.call("CLUSTER", "KEYSLOT", tag)).map((slot) => [slot, slot]);
    const kept = [];
    let from = 0;
    for (const [slot] of [...moved].sort((a, b) => a[0] - b[0])) {
      if (from < slot) kept.push([from, slot - 1]);
      from = slot + 1;
    }
    kept.push([from, 16383]);

    const out = here.export(moved);
    const into = there.import(moved);
    let arrived = 0;
    for (let round = 0; round < 1000 && out.left > 10; round++) {
      // Every fifth batch gets lost.
      const batch = out.next(arrived, 2000);
      if (round % 5 !== 4) {
        into.apply(batch);
        arrived++;
      }
      old.set(`{a}${round}`, "written meanwhile");
      old.del(`{b}${1 + 8 * round}`);
    }
    const before = old.keys("{[abc]}*").sort();
    const values = before.map((key) => old.get(key));
    const client = connect(old);
    here.hold(moved);
    client.say("SET {a}late 1");
    t.equal(client.heard, "");
    t.throws(() => old.set("{a}late", 1), { code: "TRYAGAIN" });
    do into.apply(out.next(arrived++));
    while (out.left > 0);
    t.equal(next.keys("*").sort(), before);

    there.set({
      epoch: 2,
      nodes: [
        { name: "main:new", slots: moved },
        { name: "main:old", slots: kept },
      ],
    });
    here.set({
      epoch: 2,
      nodes: [
        { name: "main:old", slots: kept },
        { name: "main:new", slots: moved },
      ],
    });
    into.end();
    out.end();
    here.drop(moved);
    here.release(moved);
    t.ok(/^-MOVED \d+ main:new\r\n$/.test(client.heard), client.heard);
    t.equal(
      before.map((key) => next.get(key)),
      values,
    );
    t.equal(next.set("{a}late", 1), "OK");
    t.ok(next.pttl("{a}soon") > 400_000);
    await t.until(() => old.keys("{[abc]}*").length === 0);
    t.equal(old.dbsize(), 1250);
  });

  test("a node with slots assigned by the application returns Redis Cluster's errors", async (t) => {
    const db = await t.open();
    const slots = new Slots(db.instance);
    slots.set({
      epoch: 3,
      nodes: [
        { name: "10.0.0.1:7000", slots: [[0, 8191]] },
        { name: "10.0.0.2:7000", slots: [[8192, 16000]] },
      ],
    });
    t.throws(() => db.get("foo"), { code: "MOVED", message: "MOVED 12182 10.0.0.2:7000" });
    t.throws(() => db.mget("foo", "bar"), { code: "CROSSSLOT" });
    t.throws(() => db.get("x"), { code: "CLUSTERDOWN" });
    t.equal(db.set("bar", 1), "OK");
    t.throws(() => slots.set({ epoch: 2, nodes: [{ name: "a", slots: [] }] }), {
      name: "ReplyError",
      message: /older/,
    });
    t.throws(() => slots.set({ epoch: 4, nodes: [{ name: "a b", slots: [] }] }), { name: "TypeError" });
    t.throws(() => slots.export([[5, 20000]]), { name: "ReplyError", message: /slot/ });
    t.throws(() => slots.drop([[0, 1]]), { name: "ReplyError", message: /this node owns it/ });
  });
};
