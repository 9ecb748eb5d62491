import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { Redis, serverAt } from "cachelet/ioredis";
import { Leaderboard } from "./leaderboard.js";

// The application's usual client connects to an in-process server, so there is nothing to install or clean up.
const server = serverAt();
const redis = new Redis();
beforeEach(() => server.reset());

test("points add up", async () => {
  const board = new Leaderboard(redis);
  await board.add("ada", 3);
  assert.equal(await board.add("ada", 4), 7);
});

test("the best come first", async () => {
  const board = new Leaderboard(redis);
  await board.add("ada", 3);
  await board.add("bob", 5);
  assert.deepEqual(await board.top(2), ["bob", "ada"]);
  // The test can read the same keys synchronously.
  assert.equal(server.db.zcard("board"), 2);
});
