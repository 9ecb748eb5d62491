// `cachelet/intercept`: importing it connects all later ioredis and node-redis clients of the process to in-process servers,
// including those that other packages create from their own copy of the library.
import { redirectCopies, refuseOtherNodeRedisClients, replaceIoredisClusters, usesNodeLoader } from "./copies.js";
import { canMockFiles } from "./jest.js";

export { type LocalServer, serverAt } from "./server.js";

if (!canMockFiles() && !usesNodeLoader())
  throw new Error(
    "cachelet/intercept needs Node's module loader. In Jest, list it in setupFiles and install packages in node_modules. In Vitest, use the forks or threads pool",
  );

redirectCopies("ioredis", () => true);
redirectCopies("redis", () => true);
replaceIoredisClusters();
refuseOtherNodeRedisClients();
