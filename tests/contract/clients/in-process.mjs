// The async client of a database in the same process.
import { open } from "cachelet";
import { memory } from "cachelet/storage/memory";

export default {
  name: "in-process",
  capabilities: ["databases", "maxstorage", "hotkeys"],
  events: {},
  async open({ requires, defer }) {
    const db = await open(
      requires === "maxstorage" ? { storage: memory(), config: { "enable-debug-command": "yes" } } : {},
    );
    defer(() => db.close());
    const peer = async (...args) => db.call(...args);
    return { client: db.asyncClient(), peer, onEachEngine: async (...args) => [await peer(...args)] };
  },
};
