// Calls the Worker, and connects the signed-in user to the database.
import type { AsyncClient } from "cachelet";
import { connect, signOut } from "cachelet/remote";

export interface Session {
  user: string;
  db: AsyncClient;
}

/** The name is in localStorage, so that the next visit knows its keys without the server. It grants no access. */
const USER_ITEM = "user";

type Query = { user: string; product?: string };

const post = (action: string, query: Query) =>
  fetch(`/api/${action}?${new URLSearchParams(query)}`, { method: "POST" });

export async function callWorker(action: string, query: Query): Promise<void> {
  const response = await post(action, query).catch(() => undefined);
  if (!response) throw new Error("The server is unreachable.");
  if (!response.ok) throw new Error(await response.text());
}

/** Null signs the client out. After an error, it keeps its values and retries. */
async function fetchToken(user: string): Promise<string | null> {
  const response = await post("token", { user });
  if (response.status === 401) return null;
  if (!response.ok) throw new Error(`The token request failed with status ${response.status}.`);
  return response.text();
}

async function openSession(user: string): Promise<Session> {
  const url = `${location.origin.replace(/^http/, "ws")}/cache`;
  return { user, db: await connect(url, { token: () => fetchToken(user), offline: true }) };
}

export async function resumeSession(): Promise<Session | undefined> {
  const user = localStorage.getItem(USER_ITEM);
  return user === null ? undefined : openSession(user);
}

export async function startSession(user: string): Promise<Session> {
  await callWorker("sign-in", { user });
  localStorage.setItem(USER_ITEM, user);
  return openSession(user);
}

export function forgetUser(user: string): void {
  if (localStorage.getItem(USER_ITEM) === user) localStorage.removeItem(USER_ITEM);
}

/** Erases the saved values even if the server is unreachable. */
export async function endSession({ user, db }: Session): Promise<void> {
  const [response] = await Promise.all([post("sign-out", { user }).catch(() => undefined), signOut(db)]);
  if (!response?.ok && response?.status !== 401)
    throw new Error("Your saved values are erased, but the server could not end your session.");
}
