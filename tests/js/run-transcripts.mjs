// needs: redis-server, redis8-server, valkey-server, libfaketime
// Every transcript against a real redis-server: what we are held to is what it says, save for rows with a reason.

import { basename } from "node:path";
import { referenceServer } from "../../scripts/servers.mjs";
import { factsOf, keptFacts } from "./oracle/facts.mjs";
import { check, print, transcripts } from "./oracle/oracle.mjs";
import { startRedis } from "./oracle/server.mjs";

const server = await startRedis(process.env.CACHELET_REDIS_SERVER, { frozen: true });
const redis8 = await startRedis(await referenceServer("redis8"), { frozen: true });
const valkey = await startRedis(await referenceServer("valkey"));
const reasons = new Map([[redis8, "newer"], [valkey, "valkey"]]);
const counts = { passed: 0, failed: 0 };
try {
  const files = await transcripts();
  for (const [file, reference] of [server, redis8, valkey].flatMap((one) => files.map((file) => [file, one]))) {
    const { sections, steps, differences } = await check(file, { ...reference, oracle: true, reason: reasons.get(reference) });
    if (sections === 0) continue;
    const failed = new Set(differences.map(({ section }) => section)).size;
    counts.passed += sections - failed;
    counts.failed += failed;
    print(differences);
    console.log(`${basename(file)} on ${reference.version}: ${sections} sections, ${steps} steps, ${differences.length} differences`);
  }
  const fresh = (await factsOf(server.port)) === keptFacts();
  counts[fresh ? "passed" : "failed"]++;
  if (!fresh) console.log("tests/facts/commands.json is not what this server tells of its commands: node tests/js/oracle/facts.mjs");
} finally {
  await Promise.all([server.stop(), redis8.stop(), valkey.stop()]);
}
console.log(`${counts.passed} passed, ${counts.failed} failed, 0 skipped`);
process.exitCode = counts.failed > 0 ? 1 : 0;
