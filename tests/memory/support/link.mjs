// An in-memory connection from a replica to its master. Unlike js/database/network.ts it applies backpressure, so a
// full sync takes many steps, writes can happen between them, and the snapshot does not pile up in JavaScript.

const WINDOW_BYTES = 64 << 10;

/** One direction of a connection. */
class Pipe {
  #queue = [];
  #bytes = 0;
  #isClosed = false;

  write(bytes) {
    this.#queue.push(bytes);
    this.#bytes += bytes.length;
    return this.#bytes < WINDOW_BYTES;
  }

  close() {
    this.#isClosed = true;
  }

  deliver(sender, receiver) {
    const wasFull = this.#bytes >= WINDOW_BYTES;
    const isClosed = this.#isClosed;
    this.#bytes = 0;
    for (const bytes of this.#queue.splice(0)) receiver.receive(bytes);
    if (isClosed) receiver.close();
    else if (wasFull) sender.drained();
  }
}

/** Makes `replica` replicate `master`. Returns a function that delivers the bytes in transit. */
export function connectReplica(replica, master) {
  const connections = [];
  replica.instance.join = (host, port, replicaEnd, connected) => {
    const [upstream, downstream] = [new Pipe(), new Pipe()];
    const [address, local] = ["127.0.0.1:50000", `${host}:${port}`];
    let masterEnd;
    connections.push(() => {
      if (!masterEnd) {
        masterEnd = master.instance.connect(downstream, { address, local });
        connected(local, address);
      }
      upstream.deliver(replicaEnd, masterEnd);
      downstream.deliver(masterEnd, replicaEnd);
    });
    return upstream;
  };
  replica.call("REPLICAOF", "127.0.0.1", 6379);
  return () => {
    for (const deliver of connections) deliver();
  };
}
