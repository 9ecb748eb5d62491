// Run by Deno: closes every client of a shared database and opens it again at once.
import { memory } from "cachelet/storage/memory";
import { openShared } from "cachelet/tabs";

const storage = memory();
let count;
for (let round = 0; round < 4; round++) {
  const [leader, follower] = [await openShared("app", { storage }), await openShared("app", { storage })];
  await follower.incr("n");
  await leader.close();
  count = await follower.incr("n");
  await follower.close();
}
console.log(count);
