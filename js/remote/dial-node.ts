// `#tcp` in package.json resolves to this module, except in browsers and Workers.
export { dialNode as dial } from "../database/sockets.js";
