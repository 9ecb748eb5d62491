// Runs redis_py_cluster.py, which tests redis-py's cluster client, against one node that owns all slots and against
// three workers.
// needs: python
import { runPython } from "../support/python.mjs";
import { folder } from "./_redis.mjs";
import { freePort } from "./_server.mjs";

const wheels = "redis==8.2.1 --hash=sha256:950fa56fe0e16d12f82ab793875f7516dcb3d0d42151accbdfed5a8775c971b1";
const args = ["--cluster-enabled", "yes", "--cluster-port", await freePort(), "--dir", folder()].map(String);
await runPython("tests/clients/redis_py_cluster.py", { name: "redis-py-8.2.1", wheels, args });
await runPython("tests/clients/redis_py_cluster.py", {
  name: "redis-py-8.2.1",
  wheels,
  args: ["--dir", folder()],
  workers: 3,
});
