// The part that all measured pages share.
export const load = async () => (await fetch("/api/products")).json();

/** Shows the value. `whenStored` resolves once the next visit would find it. */
export function show(products, whenStored) {
  document.body.textContent = products.join();
  const shownAt = performance.now();
  void whenStored().then(() => console.log(`shown at ${shownAt}`));
}

export async function showFromSession(sessions) {
  const { cache, db } = sessions.get().session ?? (await sessions.signIn("ada"));
  show(await cache.wrap("products", load, "1h"), async () => {
    while (!(await cache.get("products"))) await new Promise((resolve) => setTimeout(resolve, 20));
    await db.durable();
  });
}
