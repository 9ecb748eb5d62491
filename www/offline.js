// Keeps the page for visits without a network. VERSION and FILES stand above this when the site is built. The network comes first, so
// that whoever has one sees the newest page; its parts carry hashes and never change.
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
