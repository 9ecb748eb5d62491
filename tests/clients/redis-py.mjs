// redis-py against the real server process: the program is _redis_py.py.
// needs: python
import { redisPy, runPython } from "./_python.mjs";

await runPython("_redis_py.py", { ...redisPy, args: ["--requirepass", "secret"] });
