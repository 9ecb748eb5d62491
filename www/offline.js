// The service worker, which caches the site for offline use. scripts/site.mjs prepends VERSION and FILES. Files with a
// hash in their name never change, and come from the cache. For the others the network comes first, so that they are
// current.
const NAME = `cachelet-${VERSION}`;

addEventListener("install", (event) => event.waitUntil(caches.open(NAME).then((cache) => cache.addAll(FILES))));

addEventListener("activate", (event) =>
  event.waitUntil(
    caches
      .keys()
      .then((names) =>
        Promise.all(
          names.filter((name) => name.startsWith("cachelet-") && name !== NAME).map((name) => caches.delete(name)),
        ),
      ),
  ),
);

addEventListener("fetch", (event) => {
  const { request } = event;
  if (request.method !== "GET" || !request.url.startsWith(registration.scope)) return;
  const isFixed = /-\w{8}\.\w+$/.test(new URL(request.url).pathname);
  const kept = () => caches.match(request, { ignoreSearch: true });
  event.respondWith(
    isFixed
      ? kept().then((found) => found ?? fetch(request))
      : fetch(request).catch(async () => (await kept()) ?? Response.error()),
  );
});
