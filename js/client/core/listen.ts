// A subscription that is renewed on every new connection.
import { ReplyError } from "../../errors/index.js";
import type { Subscriber, SubscriptionHandle } from "../backend.js";
import type { Args, Endpoint } from "./endpoint.js";
import { Session } from "./session.js";
import { SessionState } from "./state.js";

/** Runs the subscription command `args` on a session of its own, as the user that `auth` logs in. */
export function listen(
  endpoint: Endpoint,
  args: Args,
  binary: boolean,
  subscriber: Subscriber,
  auth?: Args,
): SubscriptionHandle {
  let isConfirmed = false;
  const { promise: confirmed, resolve, reject } = Promise.withResolvers<void>();
  const session: Session = new Session(endpoint, "subscription", new SessionState(0, auth), {
    setup: args,
    staysConnected: true,
    binary,
    acceptSetup(reply) {
      if (reply instanceof ReplyError) return false;
      isConfirmed = true;
      subscriber.subscribed();
      resolve();
      return true;
    },
    unreachable(error, isPermanent) {
      if (isConfirmed && !isPermanent) return;
      session.close();
      if (isConfirmed) subscriber.ended(error);
      else reject(error);
    },
    push: (items, size) => subscriber.push(items, size),
  });
  session.connect();
  return {
    confirmed,
    close() {
      session.close();
      resolve();
    },
  };
}
