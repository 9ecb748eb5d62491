// All cases of the memory limit tests, and enough seeds to combine every workload with every store.
process.env.CACHELET_ALL_CASES = "1";
process.env.CACHELET_SEEDS ??= "120";

await import("../memory/memory-rule.test.mjs");
await import("../memory/default-limits.test.mjs");
await import("../compatibility/format-1-stores.test.mjs");
await import("../persistence/recover-evict.test.mjs");
await import("../memory/wide-commands.test.mjs");
await import("../memory/reply-memory.test.mjs");
await import("../memory/large-keys.test.mjs");
