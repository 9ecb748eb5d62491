// `#tcp` and `#websocket` in package.json resolve to this module on platforms without Node's sockets.

export function dial(): never {
  throw new Error("this platform has no TCP sockets. Use a ws:// or wss:// URL, or the dial option");
}

export const openInNode = undefined;
