// Backs a database up as a Durable Object does, into a bucket in memory.
import { built } from "../memory/support/build.mjs";

const { BackupFolder } = await built("cloudflare/backup/folder.js");
const { BackupJob, firstCheckpoint } = await built("cloudflare/backup/job.js");
const { ownSource } = await built("cloudflare/backup/source.js");
const { TransferError } = await built("redis-files/items.js");

/** The last slots of the nodes that the database stands in for. None ends with a round of the segments. */
const LAST_SLOTS = [700, 701, 9_000, 16_383];

/** Returns the chunks of the file. */
export async function backUpToBucket({ instance }) {
  const { door } = instance;
  const chunks = [];
  const complete = async () => ({});
  const bucket = {
    put: async (key, bytes) => (key.endsWith(".rdb") && chunks.push(bytes.slice()), {}),
    createMultipartUpload: async () => ({ uploadPart: async (_, bytes) => (chunks.push(bytes.slice()), {}), complete }),
  };
  const session = door.open(true);
  const call = (args) => {
    let reply;
    instance.work(() => (reply = door.callRaw(session, args)));
    return reply;
  };
  const own = ownSource(undefined, instance, async (commands, db) => {
    call(["SELECT", db]);
    return Buffer.concat(commands.map(call));
  });
  const nodeOf = async (slot) => ({ ...(await own.nodeOf(slot)), lastSlot: LAST_SLOTS.find((last) => slot <= last) });
  const folder = new BackupFolder(bucket, "");
  const job = new BackupJob({ nodeOf }, folder, firstCheckpoint(folder.keyAt(0)));
  try {
    while (!(await job.step()));
  } catch (error) {
    throw error.message.startsWith("OOM") ? new TransferError(error.message) : error;
  } finally {
    door.end(session);
  }
  return chunks;
}
