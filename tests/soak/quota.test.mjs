// All variants of the storage quota tests.
// needs: chromium
process.env.CACHELET_ALL_CASES = "1";

await import("../browser/quota.test.mjs");
