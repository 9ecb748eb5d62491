// A Durable Object class that fails on request, and the events that its clients can meet. This file runs in workerd.
import { DurableObject } from "cloudflare:workers";
import { CacheletObject } from "cachelet/durable-object";
import { until } from "../support/wait.mjs";
import { started } from "./scenario.mjs";

/**
 * The current fault of each object, by ID. A blocked object accepts no calls, so the test uses this map instead.
 * A local workerd runs the Worker and its objects in one isolate.
 */
const faults = new Map();

/** Waits on behalf of a blocked object, whose own timers do not fire. */
export class Waiter extends DurableObject {
  async nextStep(id) {
    return until(() => faults.get(id).next);
  }
}

export class Cache extends CacheletObject {
  config = { "enable-debug-command": "yes" };

  get #fault() {
    return faults.get(String(this.ctx.id));
  }

  /** Runs a command on this object's own engine, even in a cluster. */
  admin(...args) {
    return this.db.call(...args);
  }

  async restart() {
    await this.ctx.storage.sync();
    this.ctx.abort("restarted by the test");
  }

  /** Accepts no calls until the fault is cleared, or restarts when the fault asks for that. */
  async block() {
    const fault = this.#fault;
    await this.ctx.blockConcurrencyWhile(async () => {
      fault.blocked++;
      const id = String(this.ctx.id);
      const next = await this.env.WAITER.getByName(id).nextStep(id);
      if (next === "restart") this.ctx.abort("restarted by the test");
    });
  }

  async execute(...args) {
    return this.#reply(args, await super.execute(...args));
  }

  async cacheletCluster(...args) {
    return this.#reply(args, await super.cacheletCluster(...args));
  }

  /** Withholds the reply to the command that the fault names. */
  async #reply(args, reply) {
    const fault = this.#fault;
    if (!fault?.command || !JSON.stringify(args, withoutBigInts).toUpperCase().includes(`["${fault.command}`))
      return reply;
    fault.isWithheld = true;
    await until(() => fault.next);
    return reply;
  }
}

const withoutBigInts = (_, value) => (typeof value === "bigint" ? String(value) : value);

/** Timeouts are short only where they are meant to expire. */
export const timeoutsFor = (event) => ({ commandTimeout: event === "silence" ? 1_500 : 60_000 });

/** Controls the objects of one database. Every call uses new stubs. */
export function controlObjects(namespace, names) {
  const each = (action) => Promise.all(names.map((name) => action(namespace.getByName(name))));
  return {
    each,
    onEachEngine: (...args) => each((stub) => stub.admin(...args)),
    setFault(fault) {
      for (const name of names) faults.set(String(namespace.idFromName(name)), fault);
      return fault;
    },
    restart: () => each((stub) => stub.restart().catch(() => {})),
    info: async () => (await each((stub) => stub.admin("INFO", "clients"))).join("\n"),
  };
}

/** Blocks every object, and returns a function that lets them "continue" or "restart". */
async function block({ each, setFault }) {
  const fault = setFault({ blocked: 0 });
  let count = 0;
  const done = each((stub) => (count++, stub.block().catch(() => {})));
  await until("every object is blocked", () => fault.blocked === count);
  return (next) => {
    fault.next = next;
    return done;
  };
}

export const OBJECT_EVENTS = {
  silence: {
    "the object is blocked": {
      inFlight: true,
      timesOut: true,
      keepsSessions: true,
      async run(deployment, request) {
        const release = await block(deployment);
        return request().finally(() => release("continue"));
      },
    },
  },
  restart: {
    "abort() between requests": {
      async run({ restart, peer }, request) {
        await restart();
        await peer("DBSIZE");
        return request();
      },
    },
    "abort() before the request runs": {
      inFlight: true,
      async run(deployment, request) {
        const release = await block(deployment);
        const result = started(request());
        await release("restart");
        await deployment.peer("DBSIZE");
        return result;
      },
    },
    "abort() before the reply is sent": {
      inFlight: true,
      async run({ restart, setFault, peer }, request, command) {
        const fault = setFault({ command });
        let hasSettled = false;
        const result = started(request().finally(() => (hasSettled = true)));
        await until("the command has run", () => fault.isWithheld || hasSettled);
        setFault(undefined);
        await restart();
        fault.next = "continue";
        await peer("DBSIZE");
        return result;
      },
    },
  },
};
