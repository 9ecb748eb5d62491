// The server of the `bullmq` benchmark, which stores its data in the directory that is its argument. It sends its port to its parent.
// `cachelet serve` has no option for `memoryLimit`.
import { open } from "../../../dist/platform/node.js";
import { serve } from "../../../dist/server/index.js";
import { files } from "../../../dist/storage/files.js";

const db = await open({ storage: files(process.argv[2]), memoryLimit: "32mb", config: { maxstorage: "5gb" } });
const server = await serve(db, { port: "any", httpPort: "none" });
process.send(server.resp[0].port);
process.on("disconnect", () => process.exit(1));
