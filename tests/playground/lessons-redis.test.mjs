// Every lesson of the playground, played on redis-server with a clock that libfaketime controls. This verifies that the
// lessons are true of Redis. Arguments select lessons by parts of their IDs.
// needs: redis-server, redis-json, libfaketime
import { after, test } from "node:test";
import { Play } from "../../www/learn/play.js";
import { assertFacts } from "./lessons/facts.mjs";
import { runCase, selected, serverCases } from "./lessons/play.mjs";
import { Redis, Servers } from "./lessons/redis.mjs";

const servers = new Servers();
after(() => servers.end());

for (const lesson of selected) {
  if (lesson.group || lesson.isDesign) {
    test(lesson.id, { skip: "it needs several servers with one clock" }, () => {});
    continue;
  }
  const open = (entries) => Play.replay(servers, lesson, entries, Redis);
  for (const [at, step] of lesson.steps.entries()) {
    if (step.solutions[0].includes("unplug")) {
      test(lesson.id, { skip: "a test cannot cut the machine's power" }, () => {});
      break;
    }
    for (const one of serverCases(step))
      test(`${lesson.id}, step ${at + 1}: ${one.name}`, () => runCase(open, at, one));
  }
}

test("the facts that lessons state are true of Redis", () => assertFacts((lesson) => new Play(servers, lesson, Redis)));
