// Session IDs, and the cookies that hold them.

/**
 * The third group of a new ID. Its first digit is the UUID version for custom layouts, which tells the ID from an
 * application's own random UUID. So `cache()` recognizes a session cookie on routes where `session()` has not run.
 */
const MARK = "8cac";

const OWN_ID = new RegExp(`^[\\da-f]{8}-[\\da-f]{4}-${MARK}-[\\da-f]{4}-[\\da-f]{12}$`);

/** Returns a UUID with 110 random bits. */
export const createId = (): string => crypto.randomUUID().replace(/(?<=^.{14}).{4}/, MARK);

export const isOwnId = (value: string): boolean => OWN_ID.test(value);

/** Whether a value can be a session ID. A stored session's ID need not have the mark. */
export const hasIdForm = (value: string): boolean => /^[\da-f-]{36}$/.test(value);

/** Splits a `Cookie` header. A cookie without `=` has an empty value. */
export function cookiesIn(header: string): [name: string, value: string][] {
  const pairs = header.split(";").filter((pair) => pair.trim() !== "");
  return pairs.map((pair) => {
    const [name, ...value] = pair.trim().split("=");
    return [name!, value.join("=")];
  });
}

/** Returns the distinct values of the cookie that have the form of a session ID. */
export function sessionIdsIn(header: string, cookie: string): string[] {
  const values = cookiesIn(header).flatMap(([name, value]) => (name === cookie && hasIdForm(value) ? [value] : []));
  return [...new Set(values)];
}
