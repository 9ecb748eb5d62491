// `cachelet/next` in the Edge runtime. Next.js loads a site's cache handlers into `middleware.js` and edge routes too, where
// neither sockets nor the build output exist. These handlers let that code run, without a cache.
import { warnOnce } from "../../errors/options.js";

const ADVICE = 'Use proxy.js instead of middleware.js, or remove runtime = "edge"';

async function skip(): Promise<undefined> {
  warnOnce(`nothing is cached in the Edge runtime of Next.js. ${ADVICE}`);
}

async function revalidate(tags: string | string[]): Promise<void> {
  if (tags.length > 0) throw new Error(`The shared cache cannot be revalidated from the Edge runtime. ${ADVICE}`);
}

export const cacheHandler = (): new () => object =>
  class CacheHandler {
    get = async (): Promise<null> => (await skip()) ?? null;
    set = skip;
    revalidateTag = revalidate;
    resetRequestCache(): void {}
  };

export const directiveHandler = (): object => ({
  get: skip,
  set: skip,
  refreshTags: async (): Promise<void> => {},
  getExpiration: async (): Promise<number> => Infinity,
  updateTags: revalidate,
});
