// A member's side of its link to the leader: sessions over one channel, and the watch over whether the leader answers.
import { StorageError } from "../errors/index.js";
import type { ConnectionEvents, Role } from "../client/core/endpoint.js";
import { RespConnection } from "../client/core/resp-connection.js";
import { mayWrite } from "../client/core/traits.js";
import { afterFirstFrame } from "../resp/frames.js";
import { openChannel } from "./channel.js";
import { SessionOutput } from "./held-replies.js";
import { Lease } from "./lease.js";
import { type Place, type PlaceConnection, recoverable, sessionEnded, waits } from "./place.js";
import { afterUnthrottled as after, areSlow } from "../timing/unthrottled.js";
import {
  type Answer,
  type Ask,
  CALM,
  type Generation,
  type Loss,
  type Names,
  newId,
  type Outcome,
  QUIET,
  UNANSWERED,
  UNRESPONSIVE_MS,
  WINDOW,
} from "./protocol.js";

/** What a link tells its member. */
export interface LinkOwner {
  readonly names: Names;
  readonly id: string;
  /** The number of the next sending. */
  count(): number;
  /** The leader has answered for the first time. */
  linked(link: Link): void;
  /** It says that it goes. */
  left(link: Link, loss: Loss): void;
  /** It does not answer. */
  silent(link: Link): void;
  /** It said something. */
  heard(): void;
}

interface Ends {
  /** Bytes that were taken and not yet said to be. */
  took: number;
  readonly output: SessionOutput;
  ended(): void;
}

/** How long the messages of a lost leader may still be on their way. */
const LAST_MESSAGES_MS = 1_000;

/** The way to the leader of one term. */
export class Link implements Place {
  readonly term: string;
  readonly id = newId();
  readonly lease = new Lease(() => this.#say(["lease"]));
  generation: Generation | undefined;
  /** A wipe is answered by the end of the link. */
  #isWiping = false;
  readonly #owner: LinkOwner;
  readonly #channel: BroadcastChannel;
  readonly #lines = new Map<number, Ends>();
  readonly #questions = new Map<number, { resolve(): void; reject(error: unknown): void }>();
  #last = 0;
  isReady = false;
  most = 0;
  /** Since when an answer is due; 0 for none. */
  #asked: number;
  #heard: number;
  readonly #connections = new Map<RespConnection, Role>();
  #isWatching = false;
  #watched = 0;
  #isOver = false;
  isLossy = false;
  #outcomes: Record<string, Outcome> = {};
  #messages = 0;
  readonly #onMessage = new Set<() => void>();

  constructor(owner: LinkOwner, term: string) {
    this.#owner = owner;
    this.term = term;
    this.#asked = this.#heard = performance.now();
    this.#channel = openChannel(owner.names.link(term, this.id));
    this.#channel.onmessage = ({ data }: MessageEvent<Answer>) => {
      this.#messages++;
      // Replies of a lost leader still count if they waited for the store.
      if (!this.#isOver || (!this.isLossy && ["bytes", "held", "ended", "lossy"].includes(data?.[0]))) this.#hear(data);
      for (const listener of this.#onMessage) listener();
    };
    this.#attend();
  }

  #hear(answer: Answer): void {
    this.#heard = performance.now();
    this.#asked = 0;
    if (!this.#isOver) this.#owner.heard();
    switch (answer?.[0]) {
      case "welcome":
        this.isReady = true;
        this.most = answer[1];
        this.generation = answer[2];
        this.#outcomes = answer[3];
        return this.#owner.linked(this);
      case "bytes":
        return this.#take(answer[1], answer[2]);
      case "held":
        return this.#lines.get(answer[1])?.output.hold(answer[2]);
      case "lossy":
        this.isLossy = true;
        return;
      case "ended": {
        const ends = this.#lines.get(answer[1]);
        this.#lines.delete(answer[1]);
        return ends?.ended();
      }
      case "pong":
      case "durable": {
        const [, id, error] = answer;
        const question = this.#questions.get(id);
        this.#questions.delete(id);
        return error === undefined ? question?.resolve() : question?.reject(new StorageError(error));
      }
      case "revoke":
        this.lease.end();
        return this.#say(["release"]);
      case "bye":
        return this.#owner.left(this, { taken: answer[1], clean: answer[2] });
    }
  }

  #take(session: number, bytes: Uint8Array): void {
    const ends = this.#lines.get(session);
    if (!ends) return;
    ends.took += bytes.length;
    if (ends.took > WINDOW / 4) {
      this.#say(["took", session, ends.took]);
      ends.took = 0;
    }
    ends.output.receive(bytes);
  }

  #say(ask: Ask): void {
    // Sessions on it may be used until their owners have heard of its end.
    if (this.#isOver) return;
    this.#channel.postMessage(ask);
    if (this.#asked === 0 && !UNANSWERED.includes(ask[0])) this.#asked = performance.now();
    this.#attend();
  }

  /** Watches the leader while something is expected of it. */
  #attend(): void {
    if (this.#isWatching || this.#isOver) return;
    this.#isWatching = true;
    this.#watched = performance.now();
    this.#lookLater();
  }

  #lookLater(): void {
    after(50, () => {
      if (this.#isOver) return;
      this.#look();
      if (this.#isWatching) this.#lookLater();
    });
  }

  #look(): void {
    const now = performance.now();
    const late = now - this.#watched > (areSlow() ? 1150 : 150);
    const gap = now - this.#watched;
    this.#watched = now;
    let isUrgent = this.#questions.size > 0 || !this.isReady || this.#isWiping;
    let isWaiting = false;
    for (const [{ isBusy }, role] of this.#connections) {
      isUrgent ||= isBusy && role !== "blocking";
      isWaiting ||= isBusy || role === "subscription";
    }
    // This tab was held up itself: what was said meanwhile still has to be heard.
    if (late && this.#asked > 0) this.#asked = Math.min(this.#asked + gap, now);
    else if (this.#asked > 0 && now - this.#asked > UNRESPONSIVE_MS) this.#owner.silent(this);
    else if (this.#asked === 0 && now - this.#heard > (isUrgent ? QUIET : CALM)) {
      if (!isUrgent && !isWaiting) this.#isWatching = false;
      else this.#say(["ping", ++this.#last]);
    }
  }

  connect(events: ConnectionEvents, role: Role): PlaceConnection {
    const id = ++this.#last;
    let output!: SessionOutput;
    const connection: RespConnection = new RespConnection(events, (onData) => {
      // The leader begins each session with HELLO.
      output = new SessionOutput(afterFirstFrame(onData));
      this.#lines.set(id, { took: 0, output, ended: () => sessionEnded(events) });
      this.#say(["open", id, waits(role)]);
      return {
        send: (bytes, batch) => {
          const writes = mayWrite(batch!);
          if (writes) this.lease.end();
          this.#say(["send", id, this.#owner.count(), bytes, !writes]);
        },
        close: () => {
          this.#connections.delete(connection);
          if (this.#lines.delete(id)) this.#say(["close", id]);
          this.#closeIfUnused();
        },
      };
    });
    this.#connections.set(connection, role);
    return recoverable(connection, output);
  }

  outcome(place: string): Outcome | undefined {
    return this.#outcomes[place];
  }

  whenHeard(messages: number, callback: (hasAll: boolean) => void): void {
    if (this.#messages >= messages) return callback(true);
    const finish = (hasAll: boolean): void => void (this.#onMessage.delete(check) && callback(hasAll));
    const check = (): void => void (this.#messages >= messages && finish(true));
    this.#onMessage.add(check);
    after(LAST_MESSAGES_MS, () => finish(false));
  }

  wipe(generation: string): void {
    this.#isWiping = true;
    this.lease.end();
    this.#say(["wipe", generation]);
  }

  /** Tells the leader that this page is being left. */
  beginLeaving(): void {
    this.lease.end();
    this.#say(["leaving"]);
  }

  durable(): Promise<void> {
    const id = ++this.#last;
    const done = new Promise<void>((resolve, reject) => this.#questions.set(id, { resolve, reject }));
    this.#say(["durable", id]);
    return done;
  }

  /** Ends it. Replies still arrive for the connections that stay open. */
  drop(leave: boolean): void {
    this.lease.end();
    if (leave) this.#say(["leave"]);
    this.#isOver = true;
    this.#closeIfUnused();
    for (const { reject } of this.#questions.values()) reject(new EndedError());
    this.#questions.clear();
  }

  #closeIfUnused(): void {
    if (!this.#isOver || this.#connections.size > 0) return;
    this.#channel.onmessage = null;
    this.#channel.close();
  }
}

/** The link ended while something was asked for on it. */
class EndedError extends Error {}
