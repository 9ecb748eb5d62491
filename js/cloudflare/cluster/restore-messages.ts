// The messages that tell an operator which objects of a cluster a restore has left out.

const named = (shards: readonly number[]) =>
  `shard${shards.length > 1 ? "s" : ""} ${[...shards].sort((a, b) => a - b).join(", ")}`;

export const incompleteRestore = (shards: readonly number[]): string =>
  `this cluster's map object was restored without ${named(shards)}. Restore the shards that existed at that time, and empty and restart the others, or undo the restore`;

export const aheadOfMap = (shards: readonly number[]): string =>
  `the cluster's map does not know the layout of ${named(shards)}. Restore the map and all shards to the same time`;

export const restoredWithoutMap = (shards: readonly number[]): string =>
  `a restore of ${named(shards)} has left out the map object. Restore it within an hour, or the keys of slots that have moved since are deleted`;

export const awaitingShards = (shards: readonly number[]): string =>
  `the cluster's map was restored or has lost its witness, and cannot choose a layout until it reaches ${named(shards)}`;
