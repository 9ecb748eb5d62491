// All cases of the memory limit tests, and enough seeds to combine every workload with every store.
process.env.CACHELET_ALL_CASES = "1";
process.env.CACHELET_SEEDS ??= "120";

for (const name of ["memory-rule", "default-limits", "old-stores", "recover-evict", "wide-commands", "reply-memory"])
  await import(`../js/run-${name}.mjs`);
