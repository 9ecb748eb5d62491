// The outcome of a load that stored no value, for callers that wait for it in other cache objects.
import { type CacheRecord, encode, type Stamps } from "./record.js";

export type Outcome =
  | { readonly kind: "failed"; readonly error: unknown }
  | { readonly kind: "undefined" }
  /** The loader returned a value that is not to be stored, so each caller must load its own. */
  | { readonly kind: "uncacheable" };

/** Other properties of an error are not stored, because they may be large or confidential. */
const ERROR_FIELDS = ["name", "message", "code", "status", "statusCode"];

const MAX_RECENT_ERRORS = 100;

/** Lets waiters in this process receive the original error with its class, by the ID of the load's lock. */
const recentErrors = new Map<string, unknown>();

export function encodeOutcome(outcome: Outcome, id: string, stamps: Stamps): string {
  let body: object = outcome;
  if (outcome.kind === "failed") {
    recentErrors.set(id, outcome.error);
    if (recentErrors.size > MAX_RECENT_ERRORS) recentErrors.delete(recentErrors.keys().next().value!);
    body = { ...outcome, error: fieldsOf(outcome.error) };
  }
  return encode({ kind: "outcome", body: JSON.stringify(body), stamps, id });
}

export function decodeOutcome({ body, id }: CacheRecord): Outcome {
  const outcome = JSON.parse(body) as Outcome;
  if (outcome.kind !== "failed") return outcome;
  const error = recentErrors.has(id!) ? recentErrors.get(id!) : Object.assign(new Error(), outcome.error);
  return { kind: "failed", error };
}

function fieldsOf(error: unknown): object {
  if (typeof error !== "object" || error === null) return { message: String(error) };
  const fields = ERROR_FIELDS.map((name) => [name, Reflect.get(error, name)] as const);
  return Object.fromEntries(fields.filter(([, value]) => typeof value === "string" || typeof value === "number"));
}
