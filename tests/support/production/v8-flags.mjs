// @ts-check
// Gives Workers V8's gc() and getV8Statistics(), which measure memory in the middle of a request. The inspector cannot.
// workerd takes V8 flags only from its configuration, and Miniflare's last release for Node 20 has no option for them.
import assert from "node:assert/strict";
import childProcess from "node:child_process";

const FLAGS = ["--expose-gc", "--expose-statistics"];
const WORD = 8;
/** The position of `v8Flags` among the pointers of `Config` in workerd.capnp. */
const V8_FLAGS_POINTER = 2;
const LIST_OF_BYTES = 2;
const LIST_OF_POINTERS = 6;

/**
 * Appends the flags to a Cap'n Proto message of one segment: https://capnproto.org/encoding.html
 *
 *   segment count - 1, segment size | root pointer | Config … | a pointer per flag | the flags
 *
 * @param {Buffer} config
 */
function withFlags(config) {
  assert.equal(config.readUInt32LE(0), 0, "Miniflare's configuration has more than one segment");
  assert.equal(config.readUInt32LE(WORD), 0, "Miniflare's configuration does not start with its root");
  const flagBytes = WORD * Math.ceil(Math.max(...FLAGS.map((flag) => flag.length + 1)) / WORD);
  const message = Buffer.concat([config, Buffer.alloc(FLAGS.length * (WORD + flagBytes))]);
  /** @type {(at: number, target: number, kind: number, length: number) => void} */
  const pointToList = (at, target, kind, length) => {
    message.writeUInt32LE((((target - at) / WORD - 1) << 2) | 1, at);
    message.writeUInt32LE((length << 3) | kind, at + 4);
  };
  const dataWords = config.readUInt16LE(WORD + 4);
  pointToList((2 + dataWords + V8_FLAGS_POINTER) * WORD, config.length, LIST_OF_POINTERS, FLAGS.length);
  for (const [index, flag] of FLAGS.entries()) {
    const target = config.length + FLAGS.length * WORD + index * flagBytes;
    message.write(flag, target);
    pointToList(config.length + index * WORD, target, LIST_OF_BYTES, flag.length + 1);
  }
  message.writeUInt32LE(message.length / WORD - 1, 4);
  return message;
}

/**
 * Adds the flags to each workerd that this process starts with a module of this name.
 * @param {string} moduleName
 */
export function exposeMemoryStatistics(moduleName) {
  childProcess.spawn = new Proxy(childProcess.spawn, {
    apply(spawn, self, args) {
      const child = Reflect.apply(spawn, self, args);
      if (!/workerd(\.exe)?$/.test(args[0])) return child;
      const write = child.stdin.write.bind(child.stdin);
      child.stdin.write = (/** @type {Buffer} */ config) =>
        write(config.includes(moduleName) ? withFlags(config) : config);
      return child;
    },
  });
}
