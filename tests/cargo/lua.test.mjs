// Generated Lua programs, compared with Lua 5.1 and with Redis.
// needs: lua, redis-server
import { cargo } from "./cargo.mjs";

await cargo(["test", "--test", "lua", "--", "--nocapture"]);
