// @ts-check
// Decodes and encodes a WebAssembly module, as far as the passes in this folder need. An instruction or a section that is
// not known stops the build.

/**
 * @typedef {object} Instruction
 * @property {number} op the first byte
 * @property {number} [start] where it began in the decoded code section
 * @property {number} [end] where it ended
 * @property {Func} [callee] of `call` and `ref.func`
 * @property {number} [local] of `local.get`, `local.set` and `local.tee`
 * @property {number} [value] of `i32.const`
 * @property {number[]} [depths] the targets of a branch
 * @property {number[]} [bytes] the whole encoding of any other instruction
 *
 * @typedef {object} Func
 * @property {string} name
 * @property {number} index
 * @property {Signature} type
 * @property {number[]} locals the types of the locals that follow the parameters
 * @property {Instruction[]} code
 *
 * @typedef {{ params: number[], results: number[] }} Signature
 *
 * @typedef {object} Module
 * @property {{ id: number, name?: string, bytes: Buffer }[]} sections only custom sections have a name
 * @property {Signature[]} types
 * @property {Func[]} imports
 * @property {Func[]} functions
 * @property {{ head: number[], index: number, func?: Func }[]} exports
 * @property {{ head: number[], functions: Func[] }[]} elements
 * @property {Buffer[]} data views into the data section, which can be changed in place
 */

export const OP = {
  unreachable: 0x00,
  block: 0x02,
  loop: 0x03,
  if: 0x04,
  else: 0x05,
  end: 0x0b,
  br: 0x0c,
  brIf: 0x0d,
  brTable: 0x0e,
  return: 0x0f,
  call: 0x10,
  drop: 0x1a,
  get: 0x20,
  set: 0x21,
  tee: 0x22,
  globalGet: 0x23,
  const: 0x41,
};
export const I32 = 0x7f;
export const I64 = 0x7e;
export const SECTION = {
  custom: 0,
  type: 1,
  import: 2,
  function: 3,
  export: 7,
  start: 8,
  element: 9,
  code: 10,
  data: 11,
};
const HEADER_BYTES = 8;

/**
 * An instruction without immediates.
 * @param {number} op
 * @returns {Instruction}
 */
export const plain = (op) => ({ op, bytes: [op] });

export class Reader {
  at = 0;

  /** @param {Buffer} bytes */
  constructor(bytes) {
    this.bytes = bytes;
  }

  get isDone() {
    return this.at >= this.bytes.length;
  }

  byte() {
    return this.bytes[this.at++];
  }

  /** Reads a LEB128 number. Only its low 32 bits are meaningful. */
  number(isSigned = false) {
    let [value, shift, byte] = [0, 0, 0x80];
    for (; byte & 0x80; shift += 7) value |= ((byte = this.byte()) & 0x7f) << shift;
    return isSigned && shift < 32 && byte & 0x40 ? value | (-1 << shift) : value;
  }

  /** Reads bytes that are preceded by their length. */
  sized() {
    const length = this.number();
    return this.bytes.subarray(this.at, (this.at += length));
  }

  /**
   * @template T
   * @param {(index: number) => T} read
   */
  list(read) {
    return Array.from({ length: this.number() }, (_, index) => read(index));
  }

  /** @param {number} start */
  since(start) {
    return [...this.bytes.subarray(start, this.at)];
  }

  /** Reads the constant expression that places a segment. */
  offset() {
    const [op, value, end] = [this.byte(), this.number(true), this.byte()];
    if (op !== OP.const || end !== OP.end) throw new Error("unsupported segment offset");
    return value;
  }
}

/**
 * The immediates of an instruction: `n` is a number, `b` a byte and `l` a list of numbers.
 * @param {number} op
 * @param {number} sub the second opcode, after a prefix
 */
function immediates(op, sub) {
  if (op === 0xfc && sub <= 17) return sub <= 7 ? "" : sub <= 14 && sub % 2 === 0 ? "nn" : "n";
  if (op === 0xfd) {
    if (sub <= 11 || sub === 92 || sub === 93) return "nn";
    if (sub <= 13) return "b".repeat(16);
    return sub >= 84 && sub <= 91 ? "nnb" : sub >= 21 && sub <= 34 ? "b" : "";
  }
  if (op >= 0x28 && op <= 0x3e) return "nn";
  if (op >= 0x45 && op <= 0xc4) return "";
  return IMMEDIATES.get(op);
}

const IMMEDIATES = new Map(
  Object.entries({
    "": [0x00, 0x01, 0x05, 0x0b, 0x0f, 0x1a, 0x1b, 0xd1],
    n: [0x02, 0x03, 0x04, 0x23, 0x24, 0x25, 0x26, 0x3f, 0x40, 0x42, 0xd0],
    nn: [0x11],
    l: [0x1c],
    bbbb: [0x43],
    bbbbbbbb: [0x44],
  }).flatMap(([kinds, ops]) => ops.map((op) => /** @type {const} */ ([op, kinds]))),
);

/**
 * @param {Reader} reader
 * @param {Func[]} functions
 * @returns {Instruction}
 */
function readInstruction(reader, functions) {
  const start = reader.at;
  const op = reader.byte();
  if (op === OP.call || op === 0xd2) return { op, callee: functions[reader.number()] };
  if (op >= OP.get && op <= OP.tee) return { op, local: reader.number() };
  if (op === OP.const) return { op, value: reader.number(true) };
  if (op === OP.br || op === OP.brIf) return { op, depths: [reader.number()] };
  if (op === OP.brTable) return { op, depths: [...reader.list(() => reader.number()), reader.number()] };
  const kinds = immediates(op, op >= 0xfc ? reader.number() : 0);
  if (kinds === undefined) throw new Error(`unsupported instruction 0x${op.toString(16)}`);
  for (const kind of kinds) {
    if (kind === "b") reader.byte();
    else if (kind === "l") reader.list(() => reader.number());
    else reader.number();
  }
  return { op, bytes: reader.since(start) };
}

/**
 * @param {Buffer} wasm
 * @returns {Module}
 */
export function decode(wasm) {
  /** @type {Module} */
  const module = { sections: [], types: [], imports: [], functions: [], exports: [], elements: [], data: [] };
  /** @type {Func[]} */
  const all = [];
  const declare = (/** @type {number} */ type) =>
    (all[all.length] = { name: "", index: all.length, type: module.types[type], locals: [], code: [] });

  /** @type {Record<number, (reader: Reader, index: number) => void>} */
  const readItem = {
    [SECTION.type](reader) {
      reader.byte();
      module.types.push({ params: [...reader.sized()], results: [...reader.sized()] });
    },
    [SECTION.import](reader) {
      const name = `${reader.sized()}.${reader.sized()}`;
      if (reader.byte() !== 0) throw new Error(`unsupported import ${name}`);
      module.imports.push(declare(reader.number()));
    },
    [SECTION.function]: (reader) => module.functions.push(declare(reader.number())),
    [SECTION.export](reader) {
      const start = reader.at;
      reader.sized();
      const [kind, head, index] = [reader.byte(), reader.since(start), reader.number()];
      module.exports.push({ head, index, func: kind === 0 ? all[index] : undefined });
    },
    [SECTION.element](reader) {
      const start = reader.at;
      if (reader.number() !== 0) throw new Error("unsupported element segment");
      reader.offset();
      module.elements.push({ head: reader.since(start), functions: reader.list(() => all[reader.number()]) });
    },
    [SECTION.code](reader, index) {
      const [func, body] = [module.functions[index], new Reader(reader.sized())];
      func.locals = body.list(() => Array(body.number()).fill(body.byte())).flat();
      const base = reader.at - body.bytes.length;
      while (!body.isDone) {
        const start = base + body.at;
        func.code.push(Object.assign(readInstruction(body, all), { start, end: base + body.at }));
      }
    },
    [SECTION.data](reader) {
      if (reader.number() !== 0) throw new Error("unsupported data segment");
      reader.offset();
      module.data.push(reader.sized());
    },
  };

  for (const file = new Reader(Buffer.from(wasm.subarray(HEADER_BYTES))); !file.isDone;) {
    const [id, reader] = [file.byte(), new Reader(file.sized())];
    if (id === SECTION.start) throw new Error("unsupported start section");
    const name = id === SECTION.custom ? String(reader.sized()) : undefined;
    module.sections.push({ id, name, bytes: reader.bytes });
    if (name === "name") readNames(reader, all);
    if (readItem[id]) reader.list((index) => readItem[id](reader, index));
  }
  return module;
}

/**
 * @param {Reader} reader
 * @param {Func[]} functions
 */
function readNames(reader, functions) {
  while (!reader.isDone) {
    const [kind, names] = [reader.byte(), new Reader(reader.sized())];
    if (kind === 1) names.list(() => (functions[names.number()].name = String(names.sized())));
  }
}

/** @param {number} value */
function leb(value, isSigned = false) {
  const bytes = [];
  for (;;) {
    const byte = value & 0x7f;
    value >>= 7;
    if (value === (isSigned && byte & 0x40 ? -1 : 0)) return [...bytes, byte];
    bytes.push(byte | 0x80);
  }
}

const sized = (/** @type {Uint8Array | number[]} */ bytes) =>
  Buffer.concat([Buffer.from(leb(bytes.length)), Buffer.from(bytes)]);
const list = (/** @type {(Uint8Array | number[])[]} */ items) =>
  Buffer.concat([leb(items.length), ...items].map((item) => Buffer.from(item)));

/** @param {Func} func */
export function encodeBody({ locals, code }) {
  /** @type {{ count: number, type: number }[]} */
  const runs = [];
  for (const type of locals) {
    if (runs.at(-1)?.type !== type) runs.push({ count: 0, type });
    runs[runs.length - 1].count += 1;
  }
  const out = [...list(runs.map(({ count, type }) => [...leb(count), type]))];
  for (const { op, bytes, callee, local, value, depths } of code) {
    if (bytes) out.push(...bytes);
    else if (depths && op === OP.brTable) out.push(op, ...[depths.length - 1, ...depths].flatMap((n) => leb(n)));
    else out.push(op, ...leb(callee?.index ?? local ?? value ?? depths?.[0] ?? 0, op === OP.const));
  }
  return Buffer.from(out);
}

/**
 * Numbers the functions in their current order, and encodes the module. Custom sections are copied unchanged.
 * @param {Module} module
 */
export function encode({ sections, types, imports, functions, exports, elements }) {
  functions.forEach((func, at) => (func.index = imports.length + at));
  /** @type {Record<number, Buffer>} */
  const changed = {
    [SECTION.function]: list(functions.map(({ type }) => leb(types.indexOf(type)))),
    [SECTION.export]: list(exports.map(({ head, index, func }) => [...head, ...leb(func?.index ?? index)])),
    [SECTION.element]: list(
      elements.map(({ head, functions }) => [...head, ...list(functions.map(({ index }) => leb(index)))]),
    ),
    [SECTION.code]: list(functions.map((func) => sized(encodeBody(func)))),
  };
  const header = Buffer.from("\0asm\x01\0\0\0", "latin1");
  return Buffer.concat([header, ...sections.flatMap(({ id, bytes }) => [Buffer.of(id), sized(changed[id] ?? bytes)])]);
}
