// Runs redis_py.py, which tests redis-py against the server process.
// needs: python
import { redisPy, runPython } from "../support/python.mjs";

await runPython("tests/clients/redis_py.py", { ...redisPy, args: ["--requirepass", "secret"] });
