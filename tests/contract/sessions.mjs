// Building blocks for fixtures whose server is Cachelet's own engine.

/** Runs one command on `client`, and closes it. */
export const callOnce = (client, args) => client.call(...args).finally(() => client.close());

/** An injection that ends every session. */
export const KILL_SESSIONS = {
  async run({ peer }, request) {
    for (const type of ["normal", "pubsub"]) await peer("CLIENT", "KILL", "TYPE", type);
    // One round trip, in which the client learns that its sessions have ended.
    await peer("DBSIZE");
    return request();
  },
};
