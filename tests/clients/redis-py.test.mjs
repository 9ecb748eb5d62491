// redis-py against the real server process: the program is redis_py.py.
// needs: python
import { redisPy, runPython } from "../support/python.mjs";

await runPython("tests/clients/redis_py.py", { ...redisPy, args: ["--requirepass", "secret"] });
