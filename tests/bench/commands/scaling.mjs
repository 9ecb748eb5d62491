// @ts-check
// Work on many libraries, channels or clients, at two sizes. It runs in process, where a client needs no socket.
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { isSelected, median, processorTime, ratio, table } from "../measure.mjs";
import { encode, scatter, times } from "./workload.mjs";

/** @typedef {[client: number, command: import("./workload.mjs").Command]} Step */
/** @typedef {(size: number) => Step[]} Steps */

/** @type {(make: (number: number) => Step) => Steps} */
const each = (make) => (size) => times(size, (i) => make(scatter(i, size)));

/** @type {(name: string) => Steps} */
const oneCall = (name) => (size) => [[0, [name, ...times(size, (i) => `name:${scatter(i, size)}`)]]];

const load = each((i) => [
  0,
  ["FUNCTION", "LOAD", "REPLACE", `#!lua name=l${i}\nredis.register_function('f${i}', function() end)`],
]);
const watch = each((i) => [i, ["WATCH", "key"]]);
const subscribe = each((i) => [i, ["SUBSCRIBE", "channel"]]);
const block = each((i) => [i, ["BLPOP", "key", 0]]);

/** @type {[title: string, size: number, measured: Steps, before?: Steps][]} */
const ROWS = [
  ["FUNCTION LOAD of N libraries", 5000, load],
  ["FUNCTION LOAD REPLACE of N libraries", 5000, load, load],
  ["FUNCTION DELETE of N libraries", 5000, each((i) => [0, ["FUNCTION", "DELETE", `l${i}`]]), load],
  ["SCRIPT LOAD of N scripts", 50_000, each((i) => [0, ["SCRIPT", "LOAD", `return ${i}`]])],
  ["SUBSCRIBE to N channels in one call", 100_000, oneCall("SUBSCRIBE")],
  ["UNSUBSCRIBE from N channels in one call", 100_000, () => [[0, ["UNSUBSCRIBE"]]], oneCall("SUBSCRIBE")],
  ["SUBSCRIBE to one channel by N clients", 100_000, subscribe],
  ["PUBLISH to N clients", 100_000, (size) => [[size, ["PUBLISH", "channel", "message"]]], subscribe],
  ["WATCH of N keys in one call", 100_000, oneCall("WATCH")],
  ["WATCH of one key by N clients", 100_000, watch],
  ["UNWATCH of one key by N clients", 100_000, each((i) => [i, ["UNWATCH"]]), watch],
  ["SET of a key that N clients watch", 100_000, (size) => [[size, ["SET", "key", "value"]]], watch],
  ["BLPOP of one key by N clients", 100_000, block],
  ["RPUSH that serves N clients", 100_000, (size) => [[size, ["RPUSH", "key", ...times(size, (i) => i)]]], block],
];

/** @param {Uint8Array} reply */
function write(reply) {
  if (reply[0] === "-".charCodeAt(0)) throw new Error(Buffer.from(reply).toString());
  return true;
}

/**
 * Milliseconds of CPU time for the measured steps, in a new database.
 * @param {string} dist
 * @param {Step[]} before
 * @param {Step[]} measured
 */
async function measure(dist, before, measured) {
  const { openSync } = await import(pathToFileURL(resolve(dist, "platform/node.js")).href);
  const db = openSync({ config: { maxclients: 1e6 } });
  const last = [...before, ...measured].reduce((highest, [client]) => Math.max(highest, client), 0);
  const clients = times(last + 1, () => db.instance.connect({ write, close() {} }));
  for (const [client, command] of before) clients[client].receive(encode([command]));
  const requests = measured.map(([client, command]) => [clients[client], encode([command])]);
  const start = processorTime();
  for (const [client, request] of requests) client.receive(request);
  const time = processorTime() - start;
  await db.close();
  return time;
}

/** @param {Record<string, string>} builds The dist directory of each build, by name. */
export async function runScaling(builds) {
  const rows = [["ms of CPU time", "N", ...Object.keys(builds).flatMap((name) => [`${name}, N / 10`, "N", "growth"])]];
  /** @type {Record<string, Record<string, number[]>>} */
  const results = {};
  for (const [title, size, measured, before] of ROWS.filter(([name]) => isSelected(name))) {
    const row = [title, String(size)];
    for (const [name, dist] of Object.entries(builds)) {
      const medians = [];
      // The larger size comes first, and warms up the code.
      for (const count of [size, size / 10]) {
        const rounds = [];
        while (rounds.length < 3) rounds.push(await measure(dist, before?.(count) ?? [], measured(count)));
        medians.unshift(median(rounds));
      }
      (results[title] ??= {})[name] = medians;
      row.push(...medians.map((time) => time.toFixed(1)), ratio(medians[1], medians[0]));
    }
    rows.push(row);
  }
  if (rows.length > 1) table(rows);
  return results;
}
