import { openSessions } from "cachelet/session";
import { openShared } from "cachelet/slim/tabs";
import { indexedDB } from "cachelet/storage/indexeddb";
import { showFromSession } from "./page.mjs";

void openSessions(openShared("app", { storage: indexedDB("app") }), { idleTimeout: "30m" }).then(showFromSession);
