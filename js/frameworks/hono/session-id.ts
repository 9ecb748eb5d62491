// Session IDs, and the cookies that hold them.

/**
 * The third group of a new ID. Its first digit is the UUID version for custom layouts, which tells the ID from an
 * application's own random UUID. So `cache()` recognizes a session cookie on routes where `session()` has not run.
 */
const MARK = "8cac";

const OWN_ID = new RegExp(`^[\\da-f]{8}-[\\da-f]{4}-${MARK}-[\\da-f]{4}-[\\da-f]{12}$`);

/**
 * The second group of a new ID, which is a hash of its cookie's name. Sessions with the same prefix share their keys, so a
 * visitor could otherwise copy the ID of a shop's session into the cookie of an administrator's.
 */
function groupOf(cookie: string): string {
  const hash = [...cookie].reduce((sum, character) => (sum * 251 + character.charCodeAt(0)) % 65_521, 0);
  return hash.toString(16).padStart(4, "0");
}

/** Returns a UUID with 94 random bits. */
export const createId = (cookie: string): string =>
  crypto.randomUUID().replace(/(?<=^.{9}).{9}/, `${groupOf(cookie)}-${MARK}`);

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

/** An ID without the mark names no cookie. */
const isIdFor = (cookie: string, value: string): boolean =>
  isOwnId(value) ? value.split("-")[1] === groupOf(cookie) : hasIdForm(value);

/** Returns the distinct values of the cookie that can be the IDs of its sessions. */
export function sessionIdsIn(header: string, cookie: string): string[] {
  const values = cookiesIn(header).flatMap(([name, value]) =>
    name === cookie && isIdFor(cookie, value) ? [value] : [],
  );
  return [...new Set(values)];
}
