// The subscriptions of a scoped client, which all share its one connection.
import type { Subscriber, SubscriptionHandle } from "../../client/backend.js";
import type { Args } from "../../client/core/endpoint.js";
import { textOf } from "../../client/subscription.js";
import type { ReplyError } from "../../errors/index.js";
import type { Reply } from "../../resp/codec.js";
import { type FollowedHost, retryIfBusy } from "./followed.js";

interface Subscription {
  readonly channels: readonly string[];
  deliver(channel: string, message: Reply, size: number): void;
  renew(): void;
  end(error: unknown): void;
}

export class Channels {
  readonly #host: FollowedHost;
  readonly #subscriptions = new Set<Subscription>();

  constructor(host: FollowedHost) {
    this.#host = host;
  }

  get size(): number {
    return this.#subscriptions.size;
  }

  listen([command, ...names]: Args, binary: boolean, subscriber: Subscriber): SubscriptionHandle {
    const host = this.#host;
    const all = this.#subscriptions;
    const channels = names.map(textOf);
    let isPending = false;
    const subscribe = async (): Promise<void> => {
      isPending = true;
      // Without names, the server reports the error.
      const commands = names.length > 0 ? channels.map((channel) => [command!, channel]) : [[command!]];
      await Promise.all(commands.map((args) => host.send(args))).finally(() => (isPending = false));
      if (all.has(subscription)) subscriber.subscribed();
    };
    const close = (): void => {
      if (!all.delete(subscription)) return;
      for (const channel of channels)
        if (![...all].some((other) => other.channels.includes(channel))) host.post(["UNSUBSCRIBE", channel]);
    };
    const failed = (error: ReplyError): void => {
      if (host.isConnected && !retryIfBusy(error, subscription.renew)) subscription.end(error);
    };
    const subscription: Subscription = {
      channels,
      deliver: (channel, message, size) =>
        subscriber.push(["message", channel, binary ? message : textOf(message)], size),
      renew() {
        if (!all.has(subscription) || !host.isConnected) return;
        // A pending attempt is resent, except for the channels that the lost connection has confirmed.
        if (isPending) for (const channel of channels) host.post([command!, channel]);
        else subscribe().catch(failed);
      },
      end: (error) => subscriber.ended(error),
    };
    all.add(subscription);
    return { confirmed: subscribe(), close };
  }

  deliver(channel: string, message: Reply, size: number): void {
    for (const one of this.#subscriptions) if (one.channels.includes(channel)) one.deliver(channel, message, size);
  }

  renew(): void {
    for (const one of this.#subscriptions) one.renew();
  }

  /** Ends all subscriptions without an error, which would be an unhandled rejection for each listener. */
  end(): void {
    for (const one of this.#subscriptions) one.end(undefined);
  }
}
