// The JavaScript that runs commands: the client's sessions, and the leader's code. openSharedLazy() downloads it later, so
// other modules of a tab import only its types. Nothing that signing in or out needs belongs here.
import { openExecutor } from "./executor.js";
import { leaderCode } from "./leader-code.js";

export const deferredCode = { ...leaderCode, openExecutor };

export type Code = typeof deferredCode;
