// Fills a database with the data of 05911d7's format 2 and of scenarios/data.mjs. Runs in every runtime.
import { formats } from "../../05911d7/make/fill.mjs";
import { changes, creates, runAll } from "../scenarios/data.mjs";

const base = formats[2];

async function fill(db, { logs = true } = {}) {
  await runAll(db, creates("new:"));
  await base.fill(db, { logs });
  await runAll(db, changes("new:"));
  if (!logs) await db.portable().save();
}

/** With save points, closing a store in a browser would replace its log with a snapshot. */
const plain = { ...base.options, config: { save: "" } };

/** A low threshold makes checkpoints frequent, so that the stores have patches. */
const onDemand = { ...plain, config: { save: "", "auto-aof-rewrite-min-size": 2000 }, loadOnDemand: true };

export const variants = {
  plain: { ...base, fill, options: plain },
  "on-demand": { ...base, fill, options: onDemand },
};
