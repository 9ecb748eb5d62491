// All fixed seeds and saved plans of the simulator, including the slow ones.
//
// needs: redis-server, redis8-server, libfaketime
process.env.CACHELET_ALL_CASES = "1";

await import("../simulator/simulator.test.mjs");
