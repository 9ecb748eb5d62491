// DEMO ONLY: this sign-in checks no password, so anyone can use any name. Replace it with your own authentication.
import type { AsyncClient } from "cachelet";
import { MAX_NAME_LENGTH } from "../shared.ts";

const SESSION_SECONDS = 24 * 60 * 60;

/** No scoped token covers these keys. */
const sessionKey = (id: string) => `session:${id}`;

const sessionId = (request: Request) => /(?:^|; )session=([\w-]+)/.exec(request.headers.get("cookie") ?? "")?.[1] ?? "";

export async function startSession(db: AsyncClient, request: Request, user: string): Promise<Response> {
  if (user === "" || user.length > MAX_NAME_LENGTH || /\p{Control}/u.test(user))
    return new Response(`A name must have 1 to ${MAX_NAME_LENGTH} printable characters.`, { status: 400 });
  const id = crypto.randomUUID();
  await db.set(sessionKey(id), user, { ex: SESSION_SECONDS });
  const secure = request.url.startsWith("https:") ? "; Secure" : "";
  const cookie = `session=${id}; Path=/api; Max-Age=${SESSION_SECONDS}; HttpOnly; SameSite=Strict${secure}`;
  return new Response(null, { status: 204, headers: { "set-cookie": cookie } });
}

export const signedInUser = (db: AsyncClient, request: Request) => db.get(sessionKey(sessionId(request)));

export const endSession = (db: AsyncClient, request: Request) => db.del(sessionKey(sessionId(request)));
