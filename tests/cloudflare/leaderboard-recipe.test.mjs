// The Worker of the leaderboard recipe, as docs/recipes.md prints it, in workerd.
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { startRecipe } from "./recipe-worker.mjs";

/** 40 MB, which exceeds the object's `memoryLimit`. Long names make the test quick. */
const PLAYERS = 8_000;
const NAME_BYTES = 5_000;
const PLAYERS_PER_REQUEST = 200;

const OBJECT = "season-1";

const prefixOf = (number) => `player:${number}:`;
const nameOf = (number) => prefixOf(number).padEnd(NAME_BYTES, "x");

const testCode = `
  export class TestedScores extends Scores {
    load(scores) {
      const entries = scores.map(([prefix, score]) => ({ member: prefix.padEnd(${NAME_BYTES}, "x"), score }));
      return this.db.zadd("leaderboard", entries);
    }
    stop() {
      this.ctx.abort("stopped by the test");
    }
  }

  const actions = {
    load: (object, scores) => object.load(scores),
    stop: (object) => object.stop().catch(() => {}),
  };`;

const { send, act } = await startRecipe("leaderboard.mjs", testCode, "TestedScores");

/** Each player starts with four points for each player behind. */
const scoreOf = (number) => 4 * (PLAYERS - number);

const standing = (place, number, points = 0) => ({
  place,
  player: nameOf(number),
  score: scoreOf(number) + points,
});

test("a board larger than memory ranks its players, also after a restart", async () => {
  assert.deepEqual(await send("/"), []);
  for (let first = 1; first <= PLAYERS; first += PLAYERS_PER_REQUEST) {
    const numbers = Array.from({ length: PLAYERS_PER_REQUEST }, (_, index) => first + index);
    const scores = numbers.map((number) => [prefixOf(number), scoreOf(number)]);
    assert.equal(await act("load", OBJECT, scores), PLAYERS_PER_REQUEST);
  }

  const middle = PLAYERS / 2;
  const path = `/?player=${nameOf(middle)}`;
  const afterOvertakingTwo = [
    standing(middle - 4, middle - 4),
    standing(middle - 3, middle - 3),
    standing(middle - 2, middle, 10),
    standing(middle - 1, middle - 2),
    standing(middle, middle - 1),
  ];
  assert.deepEqual(await send(path, { method: "POST" }), afterOvertakingTwo);

  await act("stop", OBJECT);
  assert.deepEqual(await send(path), afterOvertakingTwo);
  assert.deepEqual(await send("/?player=nobody"), []);
  assert.deepEqual(
    await send("/"),
    Array.from({ length: 100 }, (_, index) => standing(index + 1, index + 1)),
  );
});
