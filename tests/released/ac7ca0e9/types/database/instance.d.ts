export type { Connection, Peer, Transport } from "./connection.js";
export { Instance } from "cachelet";
