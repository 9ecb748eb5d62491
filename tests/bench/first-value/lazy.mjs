import { openSessions } from "cachelet/session";
import { openSharedLazy } from "cachelet/slim/tabs";
import { indexedDB } from "cachelet/storage/indexeddb";
import { showFromSession } from "./page.mjs";

void openSessions(openSharedLazy("app", { storage: indexedDB("app") }), { idleTimeout: "30m" }).then(showFromSession);
