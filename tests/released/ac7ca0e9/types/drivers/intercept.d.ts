export { type LocalServer, serverAt } from "./server.js";
