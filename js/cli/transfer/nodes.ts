// Parses the reply of CLUSTER NODES, which is also the format of nodes.conf.

export const SLOTS = 16384;

/** One line. */
export interface NodeInfo {
  id: string;
  /** Empty if the node does not know its own address yet. */
  ip: string;
  port: number;
  /** The announced hostname, or an empty string. */
  hostname: string;
  flags: string[];
  /** The ID of a replica's master. */
  master: string;
  epoch: number;
  /** Whether the bus connection to the node is up. */
  isLinked: boolean;
  slots: [first: number, last: number][];
  /** Slots whose keys are moving one by one. Only the line of the node itself has them. */
  migrating: number[];
  importing: number[];
}

export function parseNodes(text: string): NodeInfo[] {
  const lines = text.split(/\r?\n/).filter((line) => /^[\da-f]{40} /.test(line));
  return lines.map((line) => {
    const [id = "", address = "", flags = "", master = "", , , epoch, link, ...slots] = line.split(" ");
    const [, ip = "", port, hostname = ""] = /^([^@]*):(\d+)(?:@\d+)?(?:,([^,]*))?/.exec(address) ?? [];
    const open = (arrow: string) => slots.filter((slot) => slot.includes(arrow)).map((slot) => parseInt(slot.slice(1)));
    return {
      id,
      ip,
      port: Number(port),
      hostname,
      flags: flags.split(","),
      master,
      epoch: Number(epoch),
      isLinked: link === "connected",
      slots: slots
        .filter((range) => /^\d/.test(range))
        .map((range) => [parseInt(range), parseInt(range.slice(range.indexOf("-") + 1))]),
      migrating: open("->-"),
      importing: open("-<-"),
    };
  });
}

export const isMyself = ({ flags }: NodeInfo): boolean => flags.includes("myself");

/** The owner of each slot. Of two claims, the one with the higher epoch wins, as it does in a running cluster. */
export function slotOwners<T extends { node: NodeInfo }>(claimants: readonly T[]): (T | undefined)[] {
  const owners = Array.from<T | undefined>({ length: SLOTS });
  for (const claimant of [...claimants].sort((a, b) => a.node.epoch - b.node.epoch))
    for (const [first, last] of claimant.node.slots) owners.fill(claimant, first, last + 1);
  return owners;
}
