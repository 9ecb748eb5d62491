// The soak test of one store. It repeatedly starts a process, writes to it, injects faults and ends it, at times chosen
// by the seed. Each such run is called a life. The next one must find every acknowledged write.
//
//   store.mjs KIND SECONDS SEED    prints the result as JSON on the last line
import { spawnSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { openSync as openDatabase } from "../../dist/platform/node.js";
import { contentsOf } from "../released/read.mjs";
import { differences } from "../released/steps.mjs";
import { kinds } from "./kinds.mjs";
import { chances, commandsOf, LANES } from "./operations.mjs";
import { sleep } from "../support/wait.mjs";

/** How long a process may take to start, or to accept writes again after a fault. */
const TIMEOUT_MS = 20_000;

/** Rejects if the promise does not settle in time. */
function inTime(promised) {
  let timer;
  const late = new Promise((_, reject) => (timer = setTimeout(() => reject(new Error("no answer")), TIMEOUT_MS / 2)));
  return Promise.race([promised, late]).finally(() => clearTimeout(timer));
}

/** Creates a directory, on a small tmpfs if mounting is permitted. */
function disk(megabytes) {
  const path = mkdtempSync(join(tmpdir(), "cachelet-soak-"));
  const isSmall = spawnSync("mount", ["-t", "tmpfs", "-o", `size=${megabytes}m`, "none", path]).status === 0;
  const ballast = join(path, "ballast");
  return {
    path,
    isSmall,
    fill() {
      const file = openSync(ballast, "w");
      for (const piece of [new Uint8Array(1 << 20), new Uint8Array(4096)]) {
        try {
          for (;;) if (writeSync(file, piece) < piece.length) break;
        } catch (error) {
          if (error.code !== "ENOSPC") throw error;
        }
      }
      closeSync(file);
    },
    free: () => rmSync(ballast, { force: true }),
    remove() {
      if (isSmall) spawnSync("umount", [path]);
      rmSync(path, { recursive: true, force: true, maxRetries: 5 });
    },
  };
}

/** An in-memory model of the store, which has run the steps of each lane up to `at`. */
class Expected {
  #db = openDatabase();

  constructor(at) {
    this.at = { ...at };
  }

  /** Advances the model to the steps in `found`, and returns its differences from `contents`. */
  async differences(contents, found, seed) {
    for (const [lane, last] of Object.entries(found)) {
      for (; this.at[lane] < last;) {
        const multi = this.#db.multi();
        for (const command of commandsOf(lane, ++this.at[lane], seed)) multi.call(...command);
        multi.exec();
      }
    }
    // Loading a value can change its encoding.
    const plain = ({ 0: keys = {} }) => ({
      0: Object.fromEntries(Object.entries(keys).map(([name, { encoding, ...key }]) => [name, key])),
    });
    return differences(plain(contents), plain(await contentsOf(this.#db, 1)));
  }

  close() {
    void this.#db.close();
  }
}

async function soak(kind, seconds, seed) {
  const { drive, size, clears = false, lanes: count = LANES.length, fills = true, heals = true } = kinds[kind];
  const { start } = await drive();
  const lanes = LANES.slice(0, count);
  const random = chances(seed);
  const result = {
    kind,
    seed,
    lives: 0,
    kills: 0,
    closes: 0,
    full: 0,
    cleared: 0,
    deleted: 0,
    snapshots: 0,
    acknowledged: 0,
    refused: 0,
    lost: 0,
    found: [],
  };
  const refusals = new Map();
  const all = (value) => Object.fromEntries(lanes.map((lane) => [lane, value]));
  let place;
  /** For each lane, the last acknowledged step and the last step sent. */
  let acknowledged, sent;
  /** The models that the store may match. After a clearing, the model starts empty. */
  let expected;
  const renew = () => {
    place?.remove();
    place = disk(size);
    [acknowledged, sent] = [all(-1), all(-1)];
    expected?.forEach((one) => one.close());
    expected = [new Expected(all(-1))];
  };
  renew();
  /** The faults and events of the current life, or of the previous one during startup. */
  let past = [];
  const report = (what) => {
    const line = `life ${result.lives} (${past.join(", ")}): ${what}`;
    result.found.push(line);
    console.log(`${kind}, ${line}`);
  };

  /** Returns whether the contents match the acknowledged writes. */
  async function check(contents) {
    const found = Object.fromEntries(lanes.map((lane) => [lane, Number(contents[0]?.[`${lane}:at`]?.value ?? -1)]));
    const told = [];
    for (const one of expected) {
      // A lane that has not written since the clearing has no keys.
      const isThere = Object.fromEntries(
        lanes.map((lane) => [
          lane,
          found[lane] < 0 && one.isCleared && acknowledged[lane] <= one.from[lane] ? one.at[lane] : found[lane],
        ]),
      );
      const missing = lanes.filter((lane) => isThere[lane] < Math.max(acknowledged[lane], one.at[lane]));
      const more = lanes.filter((lane) => isThere[lane] > sent[lane]);
      const how =
        missing.length > 0 || more.length > 0
          ? missing
              .concat(more)
              .map(
                (lane) =>
                  `lane ${lane} is at ${found[lane]}, where ${acknowledged[lane]} was acknowledged and ${sent[lane]} sent`,
              )
          : await one.differences(contents, isThere, seed);
      if (how.length === 0) {
        for (const other of expected) if (other !== one) other.close();
        expected = [one];
        Object.assign(acknowledged, isThere);
        Object.assign(sent, isThere);
        return true;
      }
      told.push(how.slice(0, 4).join("; "));
    }
    result.lost += lanes.reduce((sum, lane) => sum + Math.max(0, acknowledged[lane] - found[lane]), 0);
    report(`what is there is not what was acknowledged: ${told.join(" | ")}`);
    return false;
  }

  const until = Date.now() + seconds * 1000;
  while (Date.now() < until) {
    result.lives++;
    let life;
    for (const late = Date.now() + TIMEOUT_MS; !life;) {
      try {
        life = await start(kind, place.path, seed);
      } catch (error) {
        if (/deleted the database because it was corrupt/.test(error.message)) {
          // The browser deleted the store, and reports that to the first open.
          result.deleted++;
          renew();
        } else if (Date.now() < late) await sleep(200);
        else {
          report(`it does not start any more: ${error.message}`);
          renew();
        }
      }
    }
    try {
      if (!(await check(await life.ask("contents")))) {
        await life.kill();
        renew();
        continue;
      }
    } catch (error) {
      report(`what it holds cannot be read: ${error.message}`);
      await life.kill();
      renew();
      continue;
    }

    past = [];
    let isOver = false;
    let isPaused = false;
    /** Lanes whose last step is not settled. */
    const busy = new Set();
    /** Acknowledgements since the last fault. */
    let fresh = all(0);
    const writing = lanes.map(async (lane, number) => {
      const own = chances(seed + result.lives * 31 + number);
      let at = acknowledged[lane];
      while (!isOver) {
        busy.delete(lane);
        if (isPaused) {
          await sleep(5);
          continue;
        }
        busy.add(lane);
        const to = at + 1 + own(20);
        sent[lane] = to;
        let why;
        try {
          const { done, error } = await inTime(life.ask("advance", lane, at + 1, to));
          // An earlier step may be stored although it was never acknowledged.
          if (done > at) {
            result.acknowledged += done - at;
            fresh[lane] += done - at;
            acknowledged[lane] = at = done;
          }
          why = error;
        } catch (error) {
          why = error.message;
        }
        if (why === undefined || isOver) continue;
        result.refused++;
        const kindOf = why.replace(/\d+/g, "N").slice(0, 160);
        refusals.set(kindOf, (refusals.get(kindOf) ?? 0) + 1);
        // Only the database knows whether the failed step took effect.
        for (let known = false; !known && !isOver;) {
          await sleep(50);
          const there = await inTime(life.ask("at", lane)).catch(() => undefined);
          if (there === undefined || isOver) continue;
          known = true;
          if (there < at && !(there < 0 && expected.length > 1))
            report(`lane ${lane} went back to ${there}, where ${at} was acknowledged`);
          else at = Math.max(at, there);
          sent[lane] = at;
        }
      }
    });
    const idle = async () => {
      isPaused = true;
      for (const late = Date.now() + TIMEOUT_MS; busy.size > 0 && Date.now() < late;) await sleep(5);
    };
    /** Waits until every lane gets a write acknowledged again, and reports a timeout. */
    const goesOn = async (after) => {
      fresh = all(0);
      for (const late = Date.now() + TIMEOUT_MS; !lanes.every((lane) => fresh[lane] > 0); await sleep(20)) {
        if (Date.now() < late) continue;
        report(`${after} no write is acknowledged for ${TIMEOUT_MS / 1000} s: ${[...refusals.keys()].at(-1)}`);
        return;
      }
    };

    await sleep(100 + random(2500));
    if (random(2) === 0) {
      result.snapshots++;
      past.push("snapshot");
      await Promise.race([life.ask("snapshot").catch(() => {}), sleep(random(300))]);
    }
    const chance = random(10);
    if (chance < 2 && fills && place.isSmall) {
      result.full++;
      past.push("disk full");
      place.fill();
      await sleep(300 + random(1500));
      // The process is killed either while the disk is full or after space was freed.
      if (random(2) === 0 && heals) {
        place.free();
        past.push("room again");
        await goesOn("after the disk was full");
      }
    } else if (chance < 4 && clears) {
      result.cleared++;
      past.push("cleared");
      await idle();
      await life.ask("clear").catch((error) => report(`it cannot be cleared: ${error.message}`));
      const empty = new Expected(acknowledged);
      Object.assign(empty, { isCleared: true, from: { ...acknowledged } });
      for (const old of expected) old.close();
      expected = [empty];
      isPaused = false;
      await goesOn("after its data was cleared");
      await sleep(random(1000));
    }
    if (chance === 9) {
      await idle();
      isOver = true;
      result.closes++;
      past.push("closed");
      await Promise.race([
        life.ask("close").catch((error) => report(`it cannot be closed: ${error.message}`)),
        sleep(TIMEOUT_MS),
      ]);
    } else {
      result.kills++;
      past.push("killed");
    }
    isOver = true;
    await life.kill();
    await Promise.all(writing);
    place.free();
  }
  place.remove();
  expected.forEach((one) => one.close());
  result.refusals = Object.fromEntries(refusals);
  return result;
}

const [kind, seconds, seed] = process.argv.slice(2);
console.log(JSON.stringify(await soak(kind, Number(seconds), Number(seed))));
// Drivers leave servers open, which would keep this process alive.
process.exit(0);
