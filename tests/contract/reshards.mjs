// The injections that resize a cluster of Durable Objects.
import { until } from "../support/wait.mjs";
import { same } from "./registry.mjs";

const isBusy = async ({ admin }) => (await admin().status()).isBusy;

/** Resizes the cluster. Both directions move the slot of the hash tag "a", which the scenarios use. */
const reshard = (from, to, isConcurrent) => ({
  shards: from,
  isBusy,
  async run(deployment, request) {
    const finished = async () => {
      await until("the migration has finished", async () => !(await isBusy(deployment)), { intervalMs: 50 });
      const { shards, failure } = await deployment.admin().status();
      same([shards.length, failure], [to, undefined], "the number of shards and the failure");
    };
    await deployment.admin().reshard(to);
    if (isConcurrent) return request().finally(finished);
    await finished();
    return request();
  },
});

export const RESHARDS = {
  "growing between requests": reshard(1, 2, false),
  "growing during requests": reshard(2, 3, true),
  "shrinking between requests": reshard(3, 2, false),
  "shrinking during requests": reshard(2, 1, true),
};
