// The pass of scripts/shrink that allocates locals must keep the result of random programs.
import assert from "node:assert/strict";
import { test } from "node:test";
import { allocateLocals } from "../../scripts/shrink/locals.mjs";
import { decode, encode, I32, I64, OP, plain, SECTION } from "../../scripts/shrink/module.mjs";

const PROGRAMS = 150;
const [ADD, MULTIPLY, AND, FIRST_I32_COMPARISON, FIRST_I64_COMPARISON] = [0x6a, 0x6c, 0x71, 0x46, 0x51];
const [EQZ, WRAP, EXTEND] = [0x45, 0xa7, 0xac];
/** Locals 0 and 1 are the parameters, and locals below `WIDE` are `i32`. */
const [WIDE, DATA_LOCALS, HASH, ITERATIONS] = [5, 7, 7, 8];

const access = (op, local) => ({ op, local });
const constant = (value) => ({ op: OP.const, value });
const branch = (op, ...depths) => ({ op, depths });
const block = (op, ...body) => [{ op, bytes: [op, 0x40] }, ...body.flat(), plain(OP.end)];

/** A function that returns a hash of the values that it read. `random(n)` returns an integer below `n`. */
function randomFunction(type, random) {
  const read = (local = random(DATA_LOCALS)) => [access(OP.get, local), ...(local < WIDE ? [] : [plain(WRAP)])];
  const wide = () => [...read(), plain(EXTEND)];
  const condition = () =>
    [
      () => [...read(), constant(1), plain(AND)],
      () => [...read(), access(OP.tee, random(WIDE)), plain(EQZ)],
      () => [...read(), ...read(), plain(FIRST_I32_COMPARISON + random(10))],
      () => [...wide(), ...wide(), plain(FIRST_I64_COMPARISON + random(10))],
    ][random(4)]();
  const sum = () => [...read(), constant(random(7) - 3), plain(ADD)];
  const assign = (local = random(DATA_LOCALS)) => [
    ...sum(),
    ...(local < WIDE ? [] : [plain(EXTEND)]),
    access(OP.set, local),
  ];
  const observe = () => [
    access(OP.get, HASH),
    constant(31),
    plain(MULTIPLY),
    ...read(),
    plain(ADD),
    access(OP.set, HASH),
  ];
  const count = () => [access(OP.get, ITERATIONS), constant(1), plain(ADD), access(OP.tee, ITERATIONS)];
  // Only this branch repeats a loop, so every program ends.
  const repeat = () => [...count(), constant(3), plain(AND), branch(OP.brIf, 0)];

  /** @param {number[]} open the opcodes of the enclosing blocks, innermost first */
  function statements(open) {
    const exits = open.flatMap((op, depth) => (op === OP.loop ? [] : [depth]));
    const exit = () => exits[random(exits.length)];
    const inside = (...ops) => statements([...ops, ...open]);
    const guarded = (...ops) => [...condition(), branch(OP.brIf, 0), ...inside(OP.block, ...ops)];
    const kinds = [
      assign,
      assign,
      observe,
      observe,
      () => [...condition(), branch(OP.brIf, exit())],
      () => block(OP.block, inside(OP.block), read(), branch(OP.brTable, 0, exit() + 1, 0)),
      () => block(OP.block, guarded()),
      () => block(OP.block, block(OP.block, guarded(OP.block), branch(OP.br, 1)), inside(OP.block)),
      () => [...condition(), ...block(OP.if, inside(OP.if))],
      () => [...condition(), ...block(OP.if, inside(OP.if), plain(OP.else), inside(OP.if))],
      () => (open.includes(OP.loop) ? observe() : block(OP.loop, inside(OP.loop), repeat())),
    ];
    return Array.from({ length: 2 + random(3) }, () => kinds[random(open.length > 3 ? 5 : kinds.length)]()).flat();
  }
  const body = Array.from({ length: 2 }, () => block(OP.block, statements([OP.block]))).flat();
  return { type, locals: [I32, I32, I32, I64, I64, I32, I32], code: [...body, access(OP.get, HASH), plain(OP.end)] };
}

function randomModule() {
  let seed = 1;
  const random = (below) => (seed = (seed * 48271) % 0x7fffffff) % below;
  const type = { params: [I32, I32], results: [I32] };
  const functions = Array.from({ length: PROGRAMS }, () => randomFunction(type, random));
  const exports = functions.map((func, at) => ({ head: [`${at}`.length, ...Buffer.from(`${at}`), 0], func }));
  const sections = [
    { id: SECTION.type, bytes: [1, 0x60, 2, I32, I32, 1, I32] },
    ...[SECTION.function, SECTION.export, SECTION.code].map((id) => ({ id })),
  ];
  return encode({ sections, types: [type], imports: [], functions, exports, elements: [] });
}

function results(wasm) {
  const { exports } = new WebAssembly.Instance(new WebAssembly.Module(wasm));
  return Object.values(exports).map((run) => [run(0, 0), run(1, -2), run(3, 2), run(-1, -1)]);
}

test("allocating locals changes no result", () => {
  const original = randomModule();
  const module = decode(original);
  allocateLocals(module);
  const allocated = encode(module);
  assert.ok(!allocated.equals(original), "the pass changed nothing");
  assert.deepEqual(results(allocated), results(original));
});
