// The leader's side: the links of the other tabs, and their sessions on the engine of this one.
import type { Connection, Instance } from "../database/instance.js";
import { encodeCommand } from "../resp/codec.js";
import { openChannel } from "./channel.js";
import type { Gate } from "./gate.js";
import type { HeldOutputs } from "./held-outputs.js";
import { type Answer, type Ask, type Names, type Outcome, UNANSWERED, WINDOW } from "./protocol.js";
import type { Taken } from "./taken.js";
import { afterUnthrottled as after, ifAwake } from "../timing/unthrottled.js";

const HELLO = encodeCommand(["HELLO", 3]);

/** How long the last writes of a page that was left may still be on their way. */
const LAST_WRITES_MS = 1_000;

/** The parts of leading that depend on the store. */
export interface StoreAccess {
  readonly isLoading: boolean;
  readonly outputs: HeldOutputs;
  durable(): Promise<void>;
  wipe(generation: string): void;
}

/** What runs commands for other tabs. */
export class Host {
  readonly #guests = new Map<string, Guest>();
  /** The members whose locks are being waited for. */
  readonly #watched = new Set<string>();
  readonly #over = new AbortController();

  constructor(
    readonly instance: Instance,
    readonly term: string,
    readonly names: Names,
    readonly taken: Taken,
    readonly enter: (work: () => void) => void,
    readonly gate: Gate,
    readonly store: StoreAccess,
  ) {}

  get hasFollowers(): boolean {
    return [...this.#guests.values()].some((guest) => !guest.isLeaving && !guest.isOver);
  }

  /** Links a member, in place of any earlier link. */
  join(member: string, link: string, undecided: readonly string[]): void {
    const previous = this.#guests.get(member);
    if (previous?.link === link && !previous.isOver) return;
    previous?.end();
    const guest = new Guest(this, member, link);
    this.#guests.set(member, guest);
    if (this.taken.retain(member, undecided)) void this.#welcomeWithOutcomes(guest, undecided);
    else guest.welcome();
    if (this.#watched.has(member)) return;
    this.#watched.add(member);
    this.#watch(member).catch(() => {});
  }

  /** Which writes are stored is known only once the store is loaded, and has all writes so far. */
  async #welcomeWithOutcomes(guest: Guest, undecided: readonly string[]): Promise<void> {
    const outcomes: Record<string, Outcome> = {};
    try {
      await this.store.durable();
      for (const link of undecided) {
        const outcome = guest.isOver ? undefined : this.taken.outcome(link);
        if (outcome) outcomes[link] = outcome;
      }
    } catch {
      // The member reports its writes as interrupted.
    }
    guest.welcome(outcomes);
  }

  /** Once a member's lock can be had, it is gone, however it went. One with another set of locks can only say that it leaves. */
  async #watch(member: string): Promise<void> {
    const name = this.names.member(member);
    if (await navigator.locks.request(name, { ifAvailable: true }, (lock) => lock !== null))
      this.#watched.delete(member);
    else await navigator.locks.request(name, { signal: this.#over.signal }, () => this.#forget(member));
  }

  #forget(member: string): void {
    this.#watched.delete(member);
    this.#guests.get(member)?.beginLeaving();
  }

  /** Ends a link whose page is gone, after the requests that are waiting. */
  dismiss(member: string, guest: Guest): void {
    const end = (): void => {
      guest.end();
      if (this.#guests.get(member) !== guest || this.#over.signal.aborted) return;
      this.#guests.delete(member);
      this.taken.forget(member);
    };
    this.enter(() => this.gate.admit(false, end));
  }

  /** Tells all members that writes may be acknowledged before they are stored. */
  announceLossy(): void {
    for (const guest of this.#guests.values()) guest.say(["lossy"]);
  }

  /** Says that the leader goes. */
  bye(clean: boolean): void {
    for (const guest of this.#guests.values()) guest.say(["bye", this.store.isLoading ? 0 : guest.taken, clean]);
  }

  /** Ends all links. */
  end(): void {
    this.#over.abort();
    for (const guest of this.#guests.values()) guest.end();
  }
}

class Guest {
  readonly #host: Host;
  readonly #member: string;
  readonly #channel: BroadcastChannel;
  readonly #sessions = new Map<number, { connection: Connection; untaken: number; waits: boolean }>();
  readonly link: string;
  isOver = false;
  isLeaving = false;
  #messages = 0;
  /** How many of those the member needs in order to know the outcome of its writes. */
  #neededMessages = 0;
  /** The last command that came. */
  taken = 0;
  #isSilent = true;

  constructor(host: Host, member: string, link: string) {
    this.link = link;
    this.#host = host;
    this.#member = member;
    this.#channel = openChannel(host.names.link(host.term, link));
    this.#channel.onmessage = ({ data }: MessageEvent<Ask>) =>
      host.enter(() => !host.instance.closed && this.#hear(data));
  }

  welcome(outcomes: Record<string, Outcome> = {}): void {
    const { taken, store } = this.#host;
    if (store.outputs.isLossy) this.say(["lossy"]);
    this.say(["welcome", taken.most(this.#member), taken.generation, outcomes]);
  }

  /** A page that is gone must take no more from queues. Its lock may be released before its last writes arrive. */
  beginLeaving(): void {
    if (this.isLeaving) return;
    this.isLeaving = true;
    for (const [id, { waits }] of this.#sessions) if (waits) this.#close(id);
    after(LAST_WRITES_MS, () => this.#host.dismiss(this.#member, this));
  }

  say(answer: Answer): void {
    this.#isSilent = false;
    this.#messages++;
    if (answer[0] === "held" || answer[0] === "ended") this.#neededMessages = this.#messages;
    this.#channel.postMessage(answer);
  }

  revoke(): void {
    this.say(["revoke"]);
  }

  #hear(ask: Ask): void {
    if (this.isOver) return;
    const { gate } = this.#host;
    const kind = ask?.[0];
    if (kind === "ping") return ifAwake(() => this.say(["pong", ask[1]]));
    const mayWrite = kind === "wipe" || (kind === "send" && !ask[4]);
    if (mayWrite || kind === "release" || kind === "leaving" || kind === "leave") gate.release(this);
    this.#isSilent = true;
    gate.admit(mayWrite, () => !this.isOver && !this.#host.instance.closed && this.#run(ask));
    // Silence would make the leader a suspect.
    if (this.#isSilent && !UNANSWERED.includes(kind)) this.say(["got"]);
  }

  #run(ask: Ask): void {
    switch (ask?.[0]) {
      case "open":
        return this.#open(ask[1], ask[2]);
      case "lease":
        // The engine postpones writes while it loads, and would run them behind the gate.
        return this.#host.store.isLoading ? this.revoke() : this.#host.gate.grant(this);
      case "wipe":
        return this.#host.store.wipe(ask[1]);
      case "send":
        return this.#send(ask[1], ask[2], ask[3], !ask[4]);
      case "close":
        return this.#close(ask[1]);
      case "took": {
        const session = this.#sessions.get(ask[1]);
        if (!session) return;
        const wasFull = session.untaken > WINDOW;
        session.untaken -= ask[2];
        if (wasFull && session.untaken <= WINDOW) session.connection.drained();
        return;
      }
      case "durable":
        this.#host.store.durable().then(
          () => this.say(["durable", ask[1]]),
          (error: unknown) => this.say(["durable", ask[1], error instanceof Error ? error.message : String(error)]),
        );
        return;
      case "leaving":
        return this.beginLeaving();
      case "leave":
        return this.end();
    }
  }

  #send(id: number, number: number, bytes: Uint8Array, mayWrite: boolean): void {
    const { taken, store } = this.#host;
    this.taken = number;
    taken.note(this.#member, number);
    const run = () => this.#sessions.get(id)?.connection.receive(bytes);
    if (!mayWrite) return run();
    taken.track(this.link, this.#member, () => this.#neededMessages);
    store.outputs.write(run);
  }

  #close(id: number): void {
    this.#sessions.get(id)?.connection.close();
    this.#sessions.delete(id);
  }

  #open(id: number, waits: boolean): void {
    if (waits && this.isLeaving) return;
    const transport = {
      write: (bytes: Uint8Array) => {
        // A clone of a part takes the whole along.
        this.say(["bytes", id, bytes.slice()]);
        return (session.untaken += bytes.length) <= WINDOW;
      },
      close: () => {
        if (this.#sessions.delete(id) && !this.isOver) this.say(["ended", id]);
      },
    };
    // Within the limits of a connection: what a tab that is frozen does not take must not fill this one's memory, and where the
    // store fails under `appendfsync always` its replies are not given.
    const session = { connection: undefined as unknown as Connection, untaken: 0, waits };
    session.connection = this.#host.store.outputs.connect(transport, false, (output) => this.say(["held", id, output]));
    this.#sessions.set(id, session);
    session.connection.receive(HELLO);
  }

  end(): void {
    if (this.isOver) return;
    // Closing the sessions would drop the replies that are not reported yet.
    this.#host.store.outputs.report();
    this.isOver = true;
    this.#channel.onmessage = null;
    this.#channel.close();
    this.say = () => {};
    for (const { connection } of [...this.#sessions.values()]) connection.close();
    this.#sessions.clear();
  }
}
