// Runs every example of the manual.
// needs: chromium
process.env.CACHELET_ALL_CASES = "1";

await import("../packaging/docs.test.mjs");
