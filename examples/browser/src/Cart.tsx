// The cart is a hash of quantities. HINCRBY is atomic, so tabs never overwrite each other's changes.
import { useKey } from "cachelet/react";
import { useTransition } from "react";
import type { ShopSession } from "./session.ts";

export async function addToCart({ db }: ShopSession, name: string) {
  await db.hincrby("cart", name, 1);
}

async function removeFromCart({ db }: ShopSession, name: string) {
  await db.hdel("cart", name);
}

export function Cart({ session }: { session: ShopSession }) {
  const cart = useKey(session.db, "cart", { read: (db, key) => db.hgetall(key) });
  const [, startTransition] = useTransition();
  const items = Object.entries(cart ?? {});
  return (
    <section aria-labelledby="cart" aria-live="polite">
      <h2 id="cart">Cart</h2>
      {cart && items.length === 0 && <p>Your cart is empty.</p>}
      <ul>
        {items.map(([name, quantity]) => (
          <li key={name} className="row">
            <span>
              {quantity} × {name}
            </span>
            <button aria-label={`Remove ${name}`} onClick={() => startTransition(() => removeFromCart(session, name))}>
              Remove
            </button>
          </li>
        ))}
      </ul>
    </section>
  );
}
