// The narrow door from the JavaScript side: arguments written straight into the engine's memory, replies read
// straight out of it. One Door is one WebAssembly instance with a memory of its own.
import { type Size, toBytes } from "../errors/options.js";
import { isBytes } from "../resp/bytes.js";
import { chance } from "./chance.js";
import { Clock } from "./clock.js";
import { Copies, type Reader } from "./copies.js";
import { ClosedError, EngineLostError, type ReplyError } from "../errors/index.js";
import { oversizedReply } from "../errors/oversized.js";
import {
  CODE_INTEGER, CODE_NULL, CODE_OK, CODE_WAITS, REPLIES_FREE,
  STORE_APPENDS, STORE_EVENTUAL, STORE_HOLDS_OUTPUT, STORE_IN_BROWSER, STORE_LOGS, STORE_SYNCHRONOUS, TICK_END, TICK_NEVER, WORD_BASE, WORD_COPIED, WORD_DATABASE, WORD_EPOCH,
  WORD_INTEGER, WORD_LENGTH, WORD_TEXT, WORD_VERSION,
} from "../generated/numbers.js";
import type { Recovered } from "./recovered.js";
import { type Short, SMALL_REQUEST } from "./short.js";
import { Slab } from "./slab.js";
import { RequestSink, type StoreRequest } from "./store-request.js";
import { type Arg, Decoder, type Reply } from "../resp/codec.js";
import type { Store } from "../storage/adapter.js";
import { countBytes, encode, LONG, readText, roomFor, writeNumber, writeText } from "../resp/text.js";
import { createGlue, type Door as Engine, type InitOutput } from "../wasm/glue.js";

/** What an engine is made with. */
export interface EngineOptions {
  /** Two 32-bit halves of the seed of all chance and of the tables' hash; by default from the platform's randomness. */
  seed?: readonly [number, number];
  /** The clock, in milliseconds since 1970. `Date.now` by default. */
  now?: () => number;
  /** Number of databases; 16 by default. */
  databases?: number;
  /** Makes it a Redis Sentinel, which has the commands of one and keeps no data. */
  sentinel?: boolean;
  /**
   * Maximum size of the engine's memory, in bytes or as a string such as `"64mb"`. At the limit, commands that add data fail with OOM,
   * while reads and deletes still work. Default: 96 MB in Workers, and WebAssembly's limit of 4 GB elsewhere.
   */
  memoryLimit?: Size;
  /**
   * Steps that a script may take where nobody could end it, in this program and in a transaction: 500 million by default, which are
   * seconds. One that takes more ends with an error; what it wrote stays.
   */
  scriptSteps?: number;
}

const EMPTY = new Uint8Array();

/** The engine cannot start in less. */
const MIN_MEMORY_LIMIT = 1 << 20;

/** The length of a piece of a file that the engine has no memory for. */
const NO_ROOM = -1;

const tooLarge = (bytes: number) => new RangeError(`out of memory for a request of ${bytes} bytes`);

/** The bytes that {@link roomFor} counts needlessly. A string needs its extra room only while it is being written. */
function unusedRoom(args: readonly Arg[], first: number): number {
  let [total, largest] = [0, 0];
  for (const arg of args.slice(first)) {
    const extra = typeof arg === "string" && arg.length < LONG ? roomFor(arg) - countBytes(arg) : 0;
    total += extra;
    largest = Math.max(largest, extra);
  }
  return total - largest;
}

/** One engine: its instance, its memory, its buffers. Every method throws {@link EngineLostError} once it trapped. */
export class Door {
  /** The clock that commands see. */
  readonly clock: Clock;
  /** Values that were read, for clients of text. */
  readonly copies = new Copies(() => this.clock.expire());
  /** Called when the engine is lost, before the call during which it was throws. */
  onLost: (() => void) | undefined;
  /** Called once the configuration is complete, before any stored data is read. */
  beforeRecovery: (() => void) | undefined;
  /** Called after memory has grown, possibly in the middle of a command. It must not call the engine. */
  onGrowth: (() => void) | undefined;
  // Plain fields, and the two hot exports in fields of their own: this class is the hot path, and property loads from
  // the frozen exports object are slow.
  private engine: Engine | undefined;
  private exports: InitOutput | undefined;
  private panicMessage: (() => string) | undefined;
  private readonly address: number;
  private lost: EngineLostError | undefined;
  private doorCall: InitOutput["door_call"];
  private doorReply: InitOutput["door_reply"];
  private doorRun: InitOutput["door_run"];
  private doorRead: InitOutput["door_read"];
  // Views of the memory and where the buffers stand in it; memory that grows empties them.
  private bytes = new Uint8Array();
  private words = new Uint32Array();
  private request = 0;
  private requestSize = 0;
  private storeStatusAt = 0;
  private base = 0;
  private shared = 0;
  /** By a command's place in the generated table: its index in the engine's, or {@link UNKNOWN} or {@link NOT_SHORT}. */
  private readonly indices: number[] = [];
  private spans = 0;
  private spansSize = 0;
  private readonly slab = new Slab();
  private readonly decoder = new Decoder();
  /** The engine has no seed and no time yet. */
  private isToBegin = false;

  constructor(module: WebAssembly.Module, options: EngineOptions = {}) {
    const memoryLimit = toBytes("memoryLimit", options.memoryLimit ?? 0);
    if (memoryLimit >= 1 && memoryLimit < MIN_MEMORY_LIMIT) throw new RangeError(`memoryLimit must be at least 1 MB, got ${memoryLimit} bytes`);
    const glue = createGlue();
    this.clock = new Clock(options.now);
    this.clock.onReading = (now, isShared) => this.copies.see(now, isShared);
    this.exports = glue.initSync({ module });
    this.doorCall = this.exports.door_call;
    this.doorReply = this.exports.door_reply;
    this.doorRun = this.exports.door_run;
    this.doorRead = this.exports.door_read;
    this.panicMessage = glue.panicMessage;
    let seed: ArrayLike<number> | undefined = options.seed;
    try {
      seed ??= chance();
    } catch {
      // Workers have no chance at module scope: there it is drawn, as the time is, at the first command.
    }
    this.engine = new glue.Door(seed?.[0] ?? 0, seed?.[1] ?? 0, this.now(), Number(options.databases ?? 16), memoryLimit, Boolean(options.sentinel));
    if (options.scriptSteps !== undefined) this.engine.set_script_steps(options.scriptSteps);
    this.address = this.engine.address();
    this.shared = this.exports.door_words(this.address) >>> 2;
    this.reserve(0, 0);
    if (seed === undefined) {
      this.isToBegin = true;
      // The first command makes this view anew before it does anything else.
      this.bytes = EMPTY;
    }
  }

  /** Draws what was not to be had when the engine was made. */
  private begin(): void {
    const [high, low] = chance();
    this.isToBegin = false;
    this.clock.expire();
    this.engine!.begin(high!, low!, this.now());
  }

  /** Frees the instance: nothing refers to its memory any more. */
  close(): void {
    if (!this.lost) this.engine?.free();
    this.engine = undefined;
    this.exports = undefined;
    this.panicMessage = undefined;
    this.stop(() => {
      throw new ClosedError();
    });
  }

  /** Lets go of the memory; what still calls the engine gets `instead`. */
  private stop(instead: () => never): void {
    this.doorCall = this.doorReply = this.doorRun = this.doorRead = instead;
    this.bytes = this.decoder.bytes = new Uint8Array();
    this.words = new Uint32Array();
    this.copies.clear();
  }

  get closed(): boolean {
    return this.exports === undefined;
  }

  /** The exports, or the error that says why there are none. */
  private opened(): InitOutput {
    if (this.lost) throw this.lost;
    if (!this.exports) throw new ClosedError();
    return this.exports;
  }

  /** What a trap inside the engine becomes; the instance is not used again. */
  private lose(error: unknown): never {
    if (!(error instanceof WebAssembly.RuntimeError)) throw error;
    let message = error.message;
    try {
      message = this.panicMessage?.() || message;
    } catch {
      // The trap left the instance unable even to say why.
    }
    const lost = new EngineLostError(message, error);
    this.lost = lost;
    this.stop(() => {
      throw lost;
    });
    this.onLost?.();
    throw lost;
  }

  /** Runs `work` on the exports; a trap ends this engine and no other. */
  private guard<T>(work: (exports: InitOutput) => T): T {
    const exports = this.opened();
    this.copies.stop();
    try {
      return work(exports);
    } catch (error) {
      return this.lose(error);
    }
  }

  /** Makes room for `bytes` of arguments and `count` spans and refreshes the views. */
  private reserve(bytes: number, count: number): void {
    if (!this.tryReserve(bytes, count)) throw tooLarge(bytes);
  }

  /** Like {@link reserve}, but returns false if there is not enough memory. */
  private tryReserve(bytes: number, count: number): boolean {
    const exports = this.opened();
    if (this.isToBegin) this.begin();
    // A larger size would wrap around at the wasm boundary.
    const request = bytes < 2 ** 31 ? exports.door_request(this.address, bytes) >>> 0 : 0;
    const spans = request && exports.door_spans(this.address, count) >>> 0;
    if (spans === 0) {
      // The request buffer may have grown and moved. This call, which cannot fail, shrinks it and refreshes all addresses.
      this.reserve(0, 0);
      return false;
    }
    this.request = request;
    this.requestSize = Math.max(bytes, SMALL_REQUEST);
    this.spans = spans >>> 2;
    this.storeStatusAt = (exports.door_store_status(this.address) >>> 0) >>> 2;
    this.spansSize = Math.max(count, 1024);
    if (this.bytes.length === 0) this.onGrowth?.();
    const buffer = exports.memory.buffer;
    this.bytes = new Uint8Array(buffer);
    this.words = new Uint32Array(buffer);
    this.base = this.words[this.shared + WORD_BASE]!;
    this.copies.words = this.words;
    this.copies.counter = this.shared + WORD_COPIED;
    this.copies.epochAt = this.words[this.shared + WORD_EPOCH]! >>> 2;
    return true;
  }

  /** The time that the next command sees, in milliseconds since 1970. */
  now(): number {
    return this.clock.now();
  }

  /** Refreshes the views when memory grew: a detached array is empty. */
  private view(): void {
    if (this.bytes.length === 0) this.reserve(this.requestSize, this.spansSize);
  }

  /** Writes an argument to `at`, and where it stands to the words at `span`; the position behind it. */
  private put(span: number, at: number, arg: Arg): number {
    const { bytes, words } = this;
    let end: number;
    if (typeof arg === "string") end = writeText(bytes, at, arg);
    else if (typeof arg !== "object") end = writeNumber(bytes, at, arg);
    else {
      bytes.set(arg, at);
      end = at + arg.byteLength;
    }
    words[span] = at - this.base;
    words[span + 1] = end - at;
    return end;
  }

  /** Writes the arguments from `first` on into the engine's memory. If they do not fit, returns the command's reply. */
  private write(session: number, args: readonly Arg[], first: number, now?: number): ReplyError | undefined {
    const count = args.length;
    let most = 0;
    for (let i = first; i < count; i++) {
      const arg = args[i]!;
      most += typeof arg === "string" ? roomFor(arg) : typeof arg === "number" ? 24 : isBytes(arg) ? arg.byteLength : String(arg).length;
    }
    if (most > 3 * LONG) most -= unusedRoom(args, first);
    if (most > this.requestSize || count > this.spansSize || this.bytes.length === 0) {
      // Keys that have expired since the last command can make room for a large request.
      if (most > SMALL_REQUEST) this.rarely((engine) => engine.set_time(now ?? this.now()));
      if (!this.tryReserve(most, count)) {
        const isPaused = this.guard(() => this.engine!.refuse_request(session));
        return oversizedReply(tooLarge(most), isPaused);
      }
    }
    let at = this.request;
    for (let i = first; i < count; i++) at = this.put(this.spans + 2 * i, at, args[i]!);
    // Have the engine give large buffers back at the next call.
    if (most > 64 << 10 || count > 1024) this.requestSize = this.spansSize = 0;
    return undefined;
  }

  /** Runs one command for a session and decodes its reply; `undefined` when the session waits. Errors are returned. */
  call(session: number, args: readonly Arg[], binary = false, now = this.now()): Reply | undefined {
    const refusal = this.write(session, args, 0, now);
    if (refusal) return refusal;
    this.copies.stop();
    let length: number;
    try {
      const call = this.doorCall;
      length = call(this.address, session, args.length, now);
    } catch (error) {
      return this.lose(error);
    }
    if (length === 0) return undefined;
    this.view();
    return this.decode(length, binary);
  }

  /**
   * The index of a command for {@link run}, negative when it has to go the long way; `place` is the command's in the
   * generated table.
   */
  find(place: number, name: string): number {
    return (this.indices[place] ??= this.opened() && this.engine!.find(name.toLowerCase()));
  }

  /**
   * Runs the command at `index` with the first `count` of the arguments `a` to `d`. If there are four, `c` must be a keyword.
   * Returns a code or the reply's length, for {@link reply}. `reads` marks a GET whose result the caller would cache.
   */
  run(session: number, index: number, now: number, count: number, a: Short, b: Short, c: Short, reads = false, d = 0): number {
    if (this.bytes.length === 0 || this.requestSize === 0) this.reserve(0, 0);
    const span = this.spans + 2;
    if (count > 0) {
      let at = this.put(span, this.request, a);
      if (count > 1) at = this.put(span + 2, at, b);
      if (count > 2) at = this.put(span + 4, at, c);
      if (count > 3) this.put(span + 6, at, d);
    }
    try {
      const run = reads ? this.doorRead : this.doorRun;
      return run(this.address, session, index, count + 1, now);
    } catch (error) {
      return this.lose(error);
    }
  }

  /** {@link run} with all arguments of `wire`, which begins with the name. Returns the decoded reply. */
  runAll(session: number, index: number, now: number, wire: readonly Arg[], binary: boolean): Reply | undefined {
    const refusal = this.write(session, wire, 1, now);
    if (refusal) return refusal;
    let code: number;
    try {
      const run = this.doorRun;
      code = run(this.address, session, index, wire.length, now);
    } catch (error) {
      return this.lose(error);
    }
    return this.reply(code, binary);
  }

  /** Runs GET, whose index is given, for a session whose client is `reader`; where the value may be copied, it is. */
  read(session: number, index: number, now: number, key: string, reader: Reader): Reply | undefined {
    const reply = this.reply(this.run(session, index, now, 1, key, 0, 0, true), false);
    this.view();
    const version = this.words[this.shared + WORD_VERSION]!;
    if (version !== 0) this.copies.keep(reader, this.words[this.shared + WORD_DATABASE]!, key, version >>> 2, reply as string);
    return reply;
  }

  /** The reply of which {@link run} answered `code`. */
  reply(code: number, binary: boolean): Reply | undefined {
    switch (code) {
      case CODE_WAITS:
        this.copies.stop();
        return undefined;
      case CODE_OK: return "OK";
      case CODE_NULL: return null;
    }
    if (this.bytes.length === 0) this.view();
    const { words, shared } = this;
    if (code === CODE_INTEGER) return words[shared + WORD_INTEGER]! | 0;
    if (code > 0) return this.decode(code, binary);
    const start = words[shared + WORD_TEXT]!;
    const end = start + words[shared + WORD_LENGTH]!;
    if (binary) return this.bytes.slice(start, end);
    return readText(this.bytes, start, end);
  }

  /** The reply of `length` bytes that the engine has written. */
  private decode(length: number, binary: boolean): Reply {
    try {
      const reply = this.doorReply;
      const at = reply(this.address) >>> 0;
      const { bytes, decoder } = this;
      // The two commonest replies, without the decoder: +OK and null.
      if (length === 5 && bytes[at] === 0x2b && bytes[at + 1] === 0x4f) return "OK";
      if (length === 3 && bytes[at] === 0x5f) return null;
      decoder.bytes = bytes;
      decoder.at = at;
      decoder.end = at + length;
      decoder.binary = binary;
      return decoder.read();
    } catch (error) {
      return this.lose(error);
    }
  }

  /** Takes the reply of an internal session that waited, if it is there by now. */
  late(session: number, binary: boolean): Reply | undefined {
    const bytes = this.output(session, 1 << 20).slice();
    if (bytes.length === 0) return undefined;
    this.sent(session, bytes.length);
    return Object.assign(new Decoder(), { binary }).reset(bytes).read();
  }

  /**
   * Runs one command for a session and copies its reply as RESP; empty when the session waits. With `mayShare`, small replies
   * share a buffer. `replace` gets the reply's length first, and can return other bytes instead of the copy.
   */
  callRaw(session: number, args: readonly Arg[], mayShare = false, replace?: (length: number) => Uint8Array | undefined): Uint8Array {
    const refusal = this.write(session, args, 0);
    if (refusal) return encode(`-${refusal.message}\r\n`);
    return this.guard((exports) => {
      const length = exports.door_call(this.address, session, args.length, this.now());
      const replacement = replace?.(length);
      if (replacement) return replacement;
      this.view();
      const at = exports.door_reply(this.address) >>> 0;
      // V8 keeps arrays of up to 64 bytes on its heap, which is cheaper still.
      return mayShare && length > 64 ? this.slab.copy(this.bytes, at, length) : this.bytes.slice(at, at + length);
    });
  }

  /** Hands in RESP that a session's client sent. */
  receive(session: number, input: Uint8Array): void {
    // In blocks: the shared buffer stays small however much arrives at once.
    const most = 64 << 10;
    if (input.byteLength <= most) {
      if (input.byteLength > 0) this.receiveBlock(session, input);
      return;
    }
    for (let at = 0; at < input.byteLength; at += most) this.receiveBlock(session, input.subarray(at, at + most));
  }

  /** Copies at most 64 KB to the request buffer. */
  private copyIn(input: Uint8Array): void {
    if (this.bytes.length === 0 || input.length > this.requestSize) this.reserve(input.length, 0);
    this.bytes.set(input, this.request);
  }

  private receiveBlock(session: number, block: Uint8Array): void {
    this.copyIn(block);
    const exports = this.opened();
    this.copies.stop();
    try {
      exports.door_receive(this.address, session, block.byteLength, this.now());
    } catch (error) {
      this.lose(error);
    }
    this.view();
  }

  /** Runs a step of an import with `input`, 64 KB at most, or of an export with a piece of `least` bytes; its reply. */
  file(step: number, input: Uint8Array = EMPTY, least = input.length): Uint8Array {
    this.copyIn(input);
    return this.guard((exports) => {
      const length = exports.door_file(this.address, step, least, this.now());
      this.view();
      if (length === NO_ROOM) throw new RangeError("out of memory for the next chunk of the file");
      if (length === NO_ROOM - 1) throw new RangeError("a large key was written during its export, and its previous value could not be kept");
      const at = exports.door_reply(this.address) >>> 0;
      if (length < 0) throw new RangeError(new TextDecoder().decode(this.bytes.slice(at, at + NO_ROOM - 1 - length)));
      return this.bytes.slice(at, at + length);
    });
  }

  /** Opens a session; an internal one is a client in this program and need not authenticate. */
  open(internal: boolean): number {
    const session = this.guard((exports) => exports.door_open(this.address, internal ? 1 : 0, this.now()));
    if (session < 0) throw new RangeError("out of memory for another client");
    return session;
  }

  /** CLIENT ID of a session. */
  clientId(session: number): number {
    return this.guard(() => this.engine!.client_id(session));
  }

  /** Says where a session's client is, for CLIENT LIST. */
  setAddress(session: number, address: string, local: string): void {
    this.guard(() => this.engine?.set_address(session, `${address}\n${local}`));
  }

  /** Where to connect a session that the engine asked for, and whether by TLS; it says so once. */
  dial(session: number): { host: string; port: number; isSecured: boolean } | undefined {
    const [, port, secured, host] = /^(\d+)(s?) (.*)$/s.exec(this.guard(() => this.engine?.dial(session)) ?? "") ?? [];
    return host === undefined ? undefined : { host, port: Number(port), isSecured: secured === "s" };
  }

  /** Sets a parameter as an option at the start does, those included that CONFIG SET may not; throws what Redis says. */
  configure(name: string, args: readonly Arg[]): void {
    const bytes = args.map((arg) => (isBytes(arg) ? arg : encode(String(arg))));
    this.guard(() => this.engine?.configure(name, bytes));
  }

  /** Whether anybody who connects is let in without a password, as requirepass and ACL SETUSER together have it. */
  get needsNoPassword(): boolean {
    return this.guard(() => this.engine!.needs_no_password());
  }

  /** Lets a session do everything: the host has found out who it is. */
  trust(session: number): void {
    this.guard(() => this.engine!.trust(session));
  }

  /**
   * Has `files` read and write the engine's files, for ACL SAVE, ACL LOAD and CONFIG REWRITE: it answers bytes, what went wrong as a text,
   * or nothing where there is no such file. It must not call the engine.
   */
  setFiles(files: (what: string, text: Uint8Array) => Uint8Array | string | undefined): void {
    this.guard(() => this.engine?.set_files(files));
  }

  /** Shows a parameter that belongs to the host in CONFIG GET. */
  setHostParameter(name: string, value: string): void {
    this.guard(() => this.engine?.set_host_parameter(`${name}\n${value}`));
  }

  /** Reads the text of a configuration file; throws when its quotes do not fit. */
  readDirectives(text: Uint8Array): Directive[] {
    return this.guard(() => this.engine!.read_directives(text));
  }

  /** Closes a session; nothing happens when the engine is closed or lost. */
  end(session: number): void {
    if (this.exports && !this.lost) this.guard((exports) => exports.door_close(this.address, session));
  }

  /** The next session that has output or is to be closed; -1 when there is none. */
  next(): number {
    return this.guard((exports) => exports.door_next(this.address));
  }

  /** A copy of at most `limit` bytes of a session's unsent output. */
  output(session: number, limit: number): Uint8Array {
    return this.copyOutput(this.viewOutput(session, limit), 0);
  }

  /** Like {@link output}, but returns a view of the engine's memory, which is valid until the next call of the engine. */
  viewOutput(session: number, limit: number): Uint8Array {
    return this.guard((exports) => {
      const length = Math.min(exports.door_output(this.address, session) >>> 0, limit);
      if (length === 0) return EMPTY;
      this.view();
      const at = exports.door_output_at(this.address, session) >>> 0;
      return this.bytes.subarray(at, at + length);
    });
  }

  /** A copy of such a view, from the offset `first` on. Small copies share a buffer, and are never changed. */
  copyOutput(view: Uint8Array, first: number): Uint8Array {
    return first === view.length ? EMPTY : this.slab.copy(view, first, view.length - first);
  }

  /** Records that `count` bytes of a session's output were taken. Returns true if that resumed its stalled commands. */
  sent(session: number, count: number): boolean {
    return this.guard((exports) => exports.door_sent(this.address, session, count) !== 0);
  }

  /** Whether a session is to be closed now. */
  isToClose(session: number): boolean {
    return this.guard((exports) => exports.door_is_to_close(this.address, session) !== 0);
  }

  /** Does what time asks for; when that is wanted again (ms since 1970), or {@link TICK_NEVER}, or {@link TICK_END}. */
  tick(): number {
    return this.guard((exports) => exports.door_tick(this.address, this.now()));
  }

  /** When {@link tick} is wanted (ms since 1970), or {@link TICK_NEVER}, or {@link TICK_END}. */
  nextTick(): number {
    return this.guard((exports) => exports.door_next_tick(this.address));
  }

  /** Whether the last command has left anything to do or to check for the store. It makes no call. */
  get needsStore(): boolean {
    return this.words[this.storeStatusAt] !== 0;
  }

  /** {@link storeAction} as the last command left it, or undefined if memory has grown since. It makes no call. */
  get lastStoreAction(): number | undefined {
    return this.words[this.storeStatusAt + 2];
  }

  /** The next action for the store, as one of the `ACTION_` constants. */
  storeAction(isReplying: boolean): number {
    return this.guard((exports) => exports.door_store_action(this.address, isReplying ? 1 : 0));
  }

  /** Whether replies may be sent, as one of the `REPLIES_` constants. */
  replies(): number {
    return this.guard((exports) => exports.door_replies(this.address));
  }

  /** Says that there will be a store, so that what CONFIG says of persistence is taken. */
  expectStore(): void {
    this.guard(() => this.engine?.expect_store());
  }

  /** Begins to read a keyspace back from a store in which these objects are. */
  beginRecovery(store: Pick<Store, "limits" | "appends" | "logs" | "eventual" | "hold"> & { synchronous?: boolean }, listed: readonly string[], salvage: boolean, evict = false, inBrowser = false): void {
    this.beforeRecovery?.();
    const { object, operations, bytes } = store.limits;
    const flags = (store.appends ? STORE_APPENDS : 0) | (store.logs ? STORE_LOGS : 0) | (store.eventual ? STORE_EVENTUAL : 0) | (store.synchronous ? STORE_SYNCHRONOUS : 0)
      | (store.hold ? STORE_HOLDS_OUTPUT : 0) | (inBrowser ? STORE_IN_BROWSER : 0);
    this.guard(() => this.engine?.begin_recovery(object, operations, bytes, flags, listed.join("\n"), salvage, evict));
  }

  /** The object that the recovery wants next, followed with `prefetch` by those after it. Empty when it has all. */
  wanted(prefetch = false): string[] {
    const names = this.guard(() => this.engine!.wanted(prefetch));
    return names === "" ? [] : names.split("\n");
  }

  /** The offset in that object to read from. */
  wantedOffset(): number {
    return this.guard(() => this.engine!.wanted_offset());
  }

  /** Takes the wanted object's bytes from `start` on, or `undefined` if it is missing. Throws if the store cannot be loaded. */
  recover(bytes: Uint8Array | undefined, start = 0, isEnd = true): void {
    // The request buffer cannot move, so it must get its usual size before the data fills the heap.
    if (bytes && !this.isToBegin) this.tryReserve(bytes.length > 256 << 10 ? 64 << 10 : 0, 0);
    this.guard(() => this.engine?.recover(bytes, start, isEnd));
  }

  /** Ends the recovery: what happens from here on is kept. */
  endRecovery(): Recovered {
    return { ...this.guard(() => this.engine!.end_recovery(this.now())), ms: 0 };
  }

  /** The next request that need not wait for the `flushing` objects. A write without operations is a sync. */
  nextRequest(flushing: number, acceptsViews = false): StoreRequest | undefined {
    const sink = new RequestSink(acceptsViews ? this.slab : undefined);
    const durable = this.guard(() => this.engine!.next_request(this.now(), flushing, sink));
    return durable === undefined ? undefined : sink.toRequest(durable);
  }

  /** Reports the result of a write, with the store's message if it failed. */
  wrote(error: string | undefined, isOverQuota: boolean): void {
    this.guard(() => this.engine?.wrote(error, isOverQuota, this.now()));
  }

  /** Requests that every change so far becomes durable, and returns the argument for {@link isDurable}. */
  requestDurable(erasing: number): number {
    return this.guard(() => this.engine!.request_durable(this.now(), erasing));
  }

  /** Whether what was asked for is durable. Throws what the store said when it fails for now. */
  isDurable(goal: number): boolean {
    return this.guard(() => this.engine!.is_durable(goal));
  }

  /** Whether the last command of a session changed what is not durable yet, though that is promised. */
  owes(session: number): boolean {
    return this.words[this.storeStatusAt + 1] !== REPLIES_FREE && this.guard(() => this.engine!.owes(session));
  }

  /** Whether there is an append log. */
  logs(): boolean {
    return this.guard(() => this.engine!.logs());
  }

  /** Whether the end of the program is to write a snapshot first. */
  savesAtEnd(): boolean {
    return this.guard(() => this.engine!.saves_at_end());
  }

  /** Asks the engine what few hosts ask. */
  rarely<T>(ask: (engine: Engine) => T): T {
    return this.guard(() => ask(this.engine!));
  }

  /** Bytes of WebAssembly memory this engine holds. */
  get memory(): number {
    return this.exports?.memory.buffer.byteLength ?? 0;
  }

  /** Statistics of the engine. */
  figures(): Stats {
    return this.guard(() => this.engine!.figures());
  }
}

/** One line of a configuration file. */
export interface Directive {
  /** Its number, from 1. */
  line: number;
  /** The parameter, as written. */
  name: string;
  /** What follows the name. */
  args: Uint8Array[];
}

/** Statistics of an engine. */
export interface Stats {
  /** Keys in all databases. */
  keys: number;
  /** Commands run. */
  commands: number;
  /** Open sessions. */
  sessions: number;
  /** Reads that found their key, and that did not. */
  hits: number;
  misses: number;
  /** Keys that expired. */
  expired: number;
  /** Bytes in use, including an estimate for keys that have not been loaded. */
  usedMemory: number;
}

