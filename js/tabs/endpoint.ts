// The transport between tabs: connections to the engine of whichever tab is the leader.
import type {
  Clears,
  Connection,
  ConnectionEvents,
  Endpoint,
  EndpointTraits,
  Exchange,
  Role,
  Visits,
} from "../client/core/endpoint.js";
import { isWrite, mayWrite, publishes } from "../client/core/traits.js";
import { InterruptedError } from "../errors/index.js";
import type { Invalidations } from "./invalidations.js";
import type { Member, User } from "./member.js";
import type { Place, PlaceConnection } from "./place.js";
import type { Loss } from "./protocol.js";

const causeOf = (loss: Loss | undefined): Error =>
  new Error(loss?.away ? "the page was left" : "the leader tab became unavailable");

export class TabEndpoint implements Endpoint, User {
  readonly name = "the leader tab";
  /** Only leaders that are lost without a goodbye count, because the request may be what brings them down. */
  readonly maxRetries = 8;
  readonly member: Member;
  readonly traits: EndpointTraits & { readonly clears: Clears; readonly invalidations: Invalidations };
  readonly visits: Visits;
  readonly connections = new Set<TabConnection>();
  #place: Place | undefined;
  /** How many leaders may have taken acknowledged writes with them. */
  #lossyLeaders = 0;

  constructor(member: Member, traits: TabEndpoint["traits"], visits: Visits) {
    this.traits = traits;
    this.visits = visits;
    this.member = member;
    member.users.add(this);
    if (member.place) this.moved(member.place);
  }

  /** The place that takes commands. */
  get place(): Place | undefined {
    return this.#place === this.member.place ? this.#place : undefined;
  }

  open(events: ConnectionEvents, role: Role): Connection {
    return new TabConnection(this, events, role);
  }

  async durable(answered?: () => Promise<void>): Promise<void> {
    const [lossyLeaders, visit] = [this.#lossyLeaders, this.visits.count];
    await answered?.();
    for (;;) {
      const place = await this.member.reached();
      if (this.#lossyLeaders !== lossyLeaders || this.visits.count !== visit)
        throw new InterruptedError("durable", causeOf(undefined));
      try {
        return await place.durable();
      } catch (error) {
        if (this.member.place === place) throw error;
      }
    }
  }

  undecided(): string[] {
    return Array.from(this.connections).flatMap((connection) => connection.undecidedPlace ?? []);
  }

  moved(place: Place): void {
    const { running } = this.traits.invalidations;
    if (running) return void running.then(() => this.member.place === place && this.moved(place));
    this.#place = place;
    for (const connection of Array.from(this.connections)) connection.attach(place);
  }

  lost(loss: Loss | undefined): void {
    if (this.#place?.isLossy) this.#lossyLeaders++;
    this.#place = undefined;
    for (const connection of Array.from(this.connections)) connection.lose(loss);
  }

  failed(error: unknown): void {
    for (const connection of Array.from(this.connections)) connection.fail(error);
  }
}

/**
 * If its leader is lost while writes are unanswered, a connection stays open until the next leader says which of them
 * are stored. It answers those, and only then reports the loss.
 */
class TabConnection implements Connection {
  readonly #endpoint: TabEndpoint;
  readonly #events: ConnectionEvents;
  readonly #role: Role;
  /** The member numbers everything that it sends, and leaders record how far they got. */
  readonly #numbers = new WeakMap<Exchange, number>();
  #place: Place | undefined;
  #inner: PlaceConnection | undefined;
  readonly #ready: PromiseWithResolvers<void> | undefined;
  #undecided: { loss: Loss | undefined; isDeciding?: boolean } | undefined;

  constructor(endpoint: TabEndpoint, events: ConnectionEvents, role: Role) {
    this.#endpoint = endpoint;
    this.#events = events;
    this.#role = role;
    const { place } = endpoint;
    if (place) this.#connect(place);
    else this.#ready = Promise.withResolvers();
    endpoint.connections.add(this);
  }

  get ready(): Promise<void> | undefined {
    return this.#ready?.promise;
  }

  get undecidedPlace(): string | undefined {
    return this.#undecided && this.#place!.id;
  }

  #connect(place: Place): void {
    this.#inner = place.connect(this.#events, this.#role);
    this.#place = place;
  }

  attach(place: Place): void {
    if (this.#undecided) return this.#decide(place);
    try {
      if (!this.#inner) this.#connect(place);
      this.#ready?.resolve();
    } catch (error) {
      this.fail(error);
    }
  }

  fail(error: unknown): void {
    if (!this.#inner || this.#undecided) this.#events.lost({ error, cause: error });
  }

  lose(loss: Loss | undefined): void {
    if (!this.#inner || (this.#undecided && !loss?.away)) return;
    if (loss?.away || loss?.taken === 0 || !mayWrite(this.#events.unanswered())) this.#report(loss, () => false);
    else this.#undecided = { loss };
  }

  #decide(next: Place): void {
    const undecided = this.#undecided!;
    if (undecided.isDeciding) return;
    undecided.isDeciding = true;
    const { clears } = this.#endpoint.traits;
    const { count } = clears;
    const outcome = next.outcome(this.#place!.id);
    const finish = (hasAllMessages: boolean): void => {
      if (this.#undecided !== undecided) return;
      const isExact = hasAllMessages && clears.count === count && this.#inner!.recover(outcome!.effect);
      this.#report(undecided.loss, (number) => isExact || number > next.most);
    };
    if (outcome) this.#place!.whenHeard(outcome.messages, finish);
    else finish(false);
  }

  /** `isNotStored` says whether the next leader is known to have loaded data without the effects of a request. */
  #report(loss: Loss | undefined, isNotStored: (number: number) => boolean): void {
    // What an earlier leader said of its requests still holds when this tab leaves.
    const goodbye = this.#undecided ? this.#undecided.loss : loss;
    const hadNoEffect = (exchange: Exchange): boolean => {
      const number = this.#numbers.get(exchange);
      // The request was never sent or never received, or was still blocked.
      if (number === undefined || (goodbye && (number > goodbye.taken || (goodbye.clean && this.#role === "blocking"))))
        return true;
      // A message is delivered without any trace in the store, unless it waits for a write.
      const { commands } = exchange;
      return isNotStored(number) && (!commands.some(publishes) || commands.some(isWrite));
    };
    this.#events.lost({
      cause: causeOf(loss),
      failover: loss ? "orderly" : "abrupt",
      changedNothing: loss?.taken === 0,
      hadNoEffect,
    });
  }

  get isLocal(): boolean | undefined {
    return this.#inner?.isLocal;
  }

  send(batch: readonly Exchange[]): void {
    if (this.#undecided) return;
    for (const exchange of batch) this.#numbers.set(exchange, this.#endpoint.member.nextNumber);
    this.#inner!.send(batch);
  }

  close(abort: boolean): void {
    this.#undecided = undefined;
    this.#endpoint.connections.delete(this);
    this.#inner?.close(abort);
  }
}
