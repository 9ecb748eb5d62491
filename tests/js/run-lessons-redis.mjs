// Every lesson of the playground, played on redis-server, whose clock libfaketime moves: what a lesson says is true of Redis.
// Arguments are parts of lessons' names.
// needs: redis-server, libfaketime
import { Play } from "../../www/learn/play.js";
import { playAll } from "./lessons/play.mjs";
import { Redis, Servers } from "./lessons/redis.mjs";

const servers = new Servers();
const cannot = (lines, { group }) => {
  if (lines.includes("unplug"))
    return "what redis-server has handed to the system outlives it, and no test cuts the machine's power";
  return group && "it needs several servers with one clock";
};
try {
  playAll((lesson) => new Play(servers, lesson, Redis), process.argv.slice(2), cannot);
} finally {
  await servers.end();
}
