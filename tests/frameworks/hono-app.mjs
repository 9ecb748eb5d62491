// A typical Hono application, which hono.test.mjs runs in Node, in Deno and in a Worker.

/** Creates the application. `db` is a database, or a function that returns one for a request. */
export function appOf({ Hono, stream, cache, session, createCache }, db) {
  const app = new Hono();
  const database = (c) => (typeof db === "function" ? db(c) : db);
  const timeout = "1m";
  let made = 0;
  /** Responds with different text on every call, so that tests can detect cache hits. */
  const page = (c, headers) => c.text(`${c.req.path} ${++made}`, 200, headers);

  app.use(
    "/kept/*",
    cache(db, {
      ttl: "1h",
      timeout,
      vary: "Accept-Language",
      tags: (c) => [c.req.query("tag") ?? "none"],
      maxBytes: 10_000,
    }),
  );
  app.all("/kept/plain", (c) => page(c));
  app.get("/kept/headers", (c) => page(c, { "Cache-Control": "max-age=100", ETag: '"a"' }));
  for (const control of ["private", "no-store", "max-age=0", "no-cache"])
    app.get(`/kept/${control}`, (c) => page(c, { "Cache-Control": control }));
  app.get("/kept/cookie", (c) => page(c, { "Set-Cookie": "a=1" }));
  app.get("/kept/vary", (c) => page(c, { Vary: "Accept-Language, User-Agent" }));
  app.get("/kept/encoded", (c) => page(c, { "Content-Encoding": "identity" }));
  app.get("/kept/events", (c) => page(c, { "Content-Type": "text/event-stream" }));
  app.get("/kept/missing", (c) => c.text(String(++made), 404));
  app.get("/kept/long", () => new Response(`${++made}${"-".repeat(10_000)}`));
  app.get(
    "/kept/bytes",
    () => new Response(Uint8Array.of(0, 255, 254, ++made % 256), { headers: { "Content-Type": "image/png" } }),
  );
  app.get("/kept/for-me", session(db, { timeout }), (c) => page(c, { "X-Name": String(c.var.session.get("name")) }));
  app.get("/kept/for-all", session(db, { timeout }), (c) => page(c));
  app.get("/kept/stream", session(db, { timeout }), (c) =>
    stream(c, async (body) => {
      await body.write("hello ");
      await body.sleep(30);
      const name = c.var.session.get("name");
      if (name) c.var.session.set("views", 1);
      await body.write(name ?? "guest");
    }),
  );
  app.get("/kept/half", (c) =>
    stream(
      c,
      async (body) => {
        await body.write(String(++made));
        throw new Error("halfway");
      },
      async () => {},
    ),
  );
  app.get("/kept/public", (c) => page(c, { "Cache-Control": "public" }));
  // Server-side rendering passes the visitor's cookie to an API.
  const FORWARDERS = {
    cookie: (c) => ({ cookie: c.req.header("Cookie") ?? "" }),
    record: (c) => c.req.header(),
    headers: (c) => c.req.raw.headers,
    copy: (c) => new Headers(c.req.raw.headers),
  };
  app.get("/kept/rendered/:how", async (c) => {
    const response = await app.request("/me/all", { headers: FORWARDERS[c.req.param("how")](c) }, c.env);
    return c.text((await response.json()).name ?? "guest");
  });
  app.get("/kept/forwarded", async (c) => {
    const response = await app.fetch(new Request("http://localhost/me/all", c.req.raw), c.env);
    return c.text((await response.json()).name ?? "guest");
  });
  app.get("/kept/copied", (c) => {
    const copies = [new Request(c.req.raw), c.req.raw.clone(), new Request("http://other.test", c.req.raw)];
    return c.json([...copies, new Response(null, { headers: c.req.raw.headers })].map((one) => one.headers.get("dnt")));
  });
  app.post("/purge/:tag", async (c) => {
    await createCache(database(c), { prefix: "hono:cache:" }).deleteByTag(c.req.param("tag"));
    return c.text("done");
  });

  app.use("/me/*", session(db, { ttl: "1h", timeout }));
  app.get("/me/all", (c) =>
    c.json(Object.fromEntries(["name", "cart", "views"].map((name) => [name, c.var.session.get(name)]))),
  );
  app.get("/me/unused", (c) => c.text("nothing"));
  app.post("/me/sign-in/:name", (c) => {
    c.var.session.regenerate();
    c.var.session.set("name", c.req.param("name"));
    return c.text("hello");
  });
  app.post("/me/buy/:what", (c) => {
    const { session } = c.var;
    if (!session.get("cart")) session.set("cart", []);
    session.get("cart").push(c.req.param("what"));
    return c.text("bought");
  });
  app.post("/me/view", async (c) => {
    c.var.session.set("views", (c.var.session.get("views") ?? 0) + 1);
    // Simulate a concurrent request that changes the same session.
    const path = c.req.query("then");
    if (path) await app.request(path, { method: "POST", headers: { Cookie: c.req.header("Cookie") } }, c.env);
    return c.text("viewed");
  });
  app.post("/me/types", (c) => {
    const before = c.var.session.get("seen");
    c.var.session.set("seen", new Map([[1n, new Date(0)]]));
    return c.text(before?.get(1n).toISOString() ?? "unset");
  });
  app.post("/me/sign-out", (c) => {
    c.var.session.destroy();
    return c.text("bye");
  });
  return app;
}
