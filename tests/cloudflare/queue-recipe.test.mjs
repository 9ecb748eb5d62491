// The Durable Object of the work queue recipe, as docs/recipes.md prints it, in workerd.
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { until } from "../support/wait.mjs";
import { startRecipe } from "./recipe-worker.mjs";

/** 40 MB, which exceeds the object's `memoryLimit`. Large jobs make the test quick. */
const BACKLOG = 500;
const JOB_BYTES = 80_000;
const JOBS_PER_REQUEST = 100;

const testCode = `
  const finished = [];
  let isPaused = false;

  export class TestedJobs extends Jobs {
    async run({ number }) {
      while (isPaused) await scheduler.wait(50);
      finished.push(number);
    }
    length() {
      return this.db.xlen("jobs");
    }
  }

  const actions = {
    async add(object, first, count, bytes) {
      const padding = btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array((bytes * 3) / 4))));
      for (let number = first; number < first + count; number++) await object.add({ number, padding });
    },
    pause: (_object, value) => void (isPaused = value),
    length: (object) => object.length(),
    takeFinished: () => finished.splice(0),
  };`;

const { act } = await startRecipe("work-queue.mjs", testCode, "TestedJobs");

async function assertFinishes(name, first, count) {
  await until(async () => (await act("length", name)) === 0);
  assert.deepEqual(
    await act("takeFinished", name),
    Array.from({ length: count }, (_, index) => first + index),
  );
}

test("the alarm runs jobs, also those that arrive after the queue was empty", async () => {
  for (const first of [0, 3]) {
    await act("add", "short", first, 3, 100);
    await assertFinishes("short", first, 3);
  }
});

test("a backlog larger than memory is accepted, and runs in order", async () => {
  await act("pause", "long", true);
  for (let first = 0; first < BACKLOG; first += JOBS_PER_REQUEST)
    await act("add", "long", first, JOBS_PER_REQUEST, JOB_BYTES);
  assert.equal(await act("length", "long"), BACKLOG);
  await act("pause", "long", false);
  await assertFinishes("long", 0, BACKLOG);
});
