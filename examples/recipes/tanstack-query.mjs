// Persists TanStack Query's cache in a browser session, so that it survives reloads and is erased with the session.
// Each session has its own QueryClient. In a shared one, a request that finishes after a sign-out could store its
// result for the next user.
// Needs cachelet/session.
import { QueryClient } from "@tanstack/query-core";
import { persistQueryClient } from "@tanstack/query-persist-client-core";
import { typed } from "cachelet/typed";

/** @typedef {import("cachelet/session").Session} Session */
/** @typedef {import("@tanstack/query-persist-client-core").PersistedClient} PersistedClient */

/**
 * @typedef {object} Options
 * @property {import("@tanstack/query-core").QueryClientConfig} [config] Options of the QueryClient.
 * @property {string} [key] Where the cache is stored.
 * @property {string} [buster] A stored cache with another value is discarded. Change it with the shape of your data.
 * @property {number} [maxAge] A stored cache that is older is discarded, in milliseconds.
 * @property {number} [throttle] Minimum time between writes, in milliseconds.
 * @property {(error: unknown) => void} [onError] Called if the cache cannot be stored or restored.
 */

/** @type {WeakMap<Session, Promise<QueryClient>>} */
const clients = new WeakMap();

/**
 * Returns the session's QueryClient, once its cache is restored. Later calls return the same promise, as React's
 * `use()` requires, and ignore their options.
 * @param {Session} session
 * @param {Options} [options]
 */
export function queryClientOf(session, options = {}) {
  const client = clients.get(session) ?? restore(session, options);
  clients.set(session, client);
  return client;
}

/**
 * @param {Session} session
 * @param {Options} options
 */
async function restore(session, options) {
  const {
    config,
    key = "tanstack-query",
    buster,
    maxAge = 86_400_000,
    throttle = 1000,
    onError = console.error,
  } = options;
  const { signal } = session;
  const values = typed(session.db);
  const report = (/** @type {unknown} */ error) => void (signal.aborted || onError(error));

  // Queries that are garbage collected leave the stored cache too. A timer cannot wait longer than 24 days.
  const queries = { gcTime: maxAge < 2 ** 31 ? maxAge : Infinity, ...config?.defaultOptions?.queries };
  const queryClient = new QueryClient({ ...config, defaultOptions: { ...config?.defaultOptions, queries } });
  if (signal.aborted) return queryClient;

  /** @type {PersistedClient | undefined} */
  let unsaved;
  const save = () => {
    // After the session has ended, its client rejects this write.
    if (unsaved) values.set(key, unsaved).catch(report);
    unsaved = undefined;
  };
  const [unsubscribe, restored] = persistQueryClient({
    queryClient,
    buster,
    maxAge,
    // Every tab would restore a paused mutation, and send it again.
    dehydrateOptions: { shouldDehydrateMutation: () => false },
    persister: {
      persistClient(client) {
        if (!unsaved) setTimeout(save, throttle);
        unsaved = client;
      },
      restoreClient: () => /** @type {Promise<PersistedClient | undefined>} */ (values.get(key)),
      removeClient: async () => void (await values.del(key)),
    },
  });

  document.addEventListener("visibilitychange", save, { signal });
  addEventListener("pagehide", save, { signal });
  signal.addEventListener("abort", () => {
    unsubscribe();
    unsaved = undefined;
    queryClient.clear();
  });
  await restored.catch(report);
  return queryClient;
}
