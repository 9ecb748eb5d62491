// Connects the real map and shard code to simulated objects and engines.
import { ClusterMap } from "../../../dist/cloudflare/cluster/map.js";
import { Shard } from "../../../dist/cloudflare/cluster/shard.js";
import { TableCheck } from "../../../dist/cloudflare/cluster/table-check.js";
import { updatedRecord } from "../../../dist/cloudflare/cluster/witness.js";
import { Engine, Model } from "./engine.mjs";
import { call, never, Place } from "./world.mjs";

/** Creates a cluster of `born` shards. `shapes` has the slot and the number of parts of each key. */
export function simulatedCluster(world, born, shapes) {
  const model = new Model(shapes);
  const shards = [];
  const counts = { mapCalls: 0, reports: 0 };
  /**
   * `beforeCommit` is awaited when a target has reported a complete import, before the map hears of it. `beforeLearn` is
   * awaited before the map sends a table.
   */
  const hooks = { beforeCommit: undefined, beforeLearn: undefined };

  const hostOf = (object) => ({
    load: () => object.state,
    save(state) {
      object.state = state;
      object.write((disk) => (disk.state = JSON.parse(JSON.stringify(state))));
    },
    async pause(ms) {
      object.busyUntil = Math.max(object.busyUntil ?? 0, world.now + ms);
      await world.sleep(ms);
      if (!object.isAlive) await never;
    },
    random: () => String(world.random()),
    now: () => world.now,
  });

  const witness = new Place(world, (object) => (update) => {
    if (update) hostOf(object).save(updatedRecord(object.state, update));
    return object.state;
  });

  const map = new Place(world, (object) => {
    const host = hostOf(object);
    let isAwake = false;
    const ask = (index, table, work) => {
      counts.mapCalls++;
      return call(world, object, shard(index), (works) => work(works.shard(table, index)));
    };
    async function wake() {
      if (isAwake) return;
      isAwake = true;
      do await host.pause(Math.max(50, works.nextRoundAt - world.now));
      while (await works.round());
      isAwake = false;
    }
    const works = new ClusterMap({
      ...host,
      wake,
      reportOf(index, sealBelow) {
        counts.reports++;
        return call(world, object, shard(index), (works) => works.report(sealBelow));
      },
      recheck: (index) => call(world, object, shard(index), (works) => works.recheck()),
      witness: (update) => call(world, object, witness, (works) => works(update)),
      promptly: (report) => report,
      shard: (index) => ({
        take: (table, move) =>
          ask(index, table, async (shard) => {
            const attempt = await shard.take(table, move);
            if (attempt !== undefined) await hooks.beforeCommit?.(() => shard.take(table, move));
            return attempt;
          }),
        async learn(table) {
          await hooks.beforeLearn?.(index, table);
          return ask(index, table, (shard) => shard.learn(table));
        },
      }),
    });
    if (works.isBusy) void wake();
    return works;
  });
  // The alarm restarts the map.
  const ring = () => {
    if (map.disk.state) map.get();
    world.after(500, ring);
  };
  ring();

  const askMap = (from, work) => call(world, from, map, async (works) => (await works.open(born), work(works)));

  const shard = (index) =>
    (shards[index] ??= new Place(world, (object) => {
      const slots = new Engine(object, model);
      const host = {
        ...hostOf(object),
        slots,
        map: {
          table: (wake) => askMap(object, (works) => works.currentTable(wake)),
          fence: (move, attempt) => askMap(object, (works) => works.fence(move, attempt)),
        },
        pull: (other, table, pull) => call(world, object, shard(other), (works) => works.give(table, pull)),
      };
      let works = object.state && new Shard(host);
      let check;
      const tableCheck = () => (check ??= new TableCheck(works, host, false));
      return {
        async give(table, pull) {
          works ??= new Shard(host, { index, table });
          await tableCheck().beforeExporting(table.epoch);
          return works.give(table, pull);
        },
        shard: (table, index) => (works ??= new Shard(host, { index, table })),
        report: (sealBelow) => works?.report(sealBelow),
        recheck: () => works && tableCheck().invalidate(),
        async request(epoch, key, value) {
          if (!works) {
            const table = await host.map.table({ shard: index, firstAttempt: world.now });
            works ??= new Shard(host, { index, table });
          }
          await tableCheck().beforeServing(epoch);
          await works.meet(epoch);
          let reply = world.chance(0.3) ? await slots.runInSession(key, value) : slots.run(key, value);
          while (reply === "HELD") {
            await works.settled;
            reply = slots.run(key, value);
          }
          return { reply, table: works.table };
        },
      };
    }));

  return { map, witness, askMap, shard, shards, model, counts, hooks };
}
