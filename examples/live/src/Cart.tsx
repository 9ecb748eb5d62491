import { PRODUCTS } from "../shared.ts";

interface Props {
  counts: Record<string, string> | undefined;
  isLive: boolean;
  /** Asks the Worker to write. The new value arrives over the WebSocket. */
  write: (action: string, query?: { product: string }) => void;
}

export function Cart({ counts, isLive, write }: Props) {
  const canOrder = isLive && PRODUCTS.some((product) => counts?.[product]);
  return (
    <section className="card">
      <h2>Your cart</h2>
      <p>Shared by your tabs and devices.</p>
      <ul>
        {PRODUCTS.map((product) => (
          <li key={product}>
            <span>{product}</span> <b>{counts ? (counts[product] ?? 0) : "–"}</b>
            <button aria-label={`Add ${product}`} disabled={!isLive} onClick={() => write("add", { product })}>
              Add
            </button>
          </li>
        ))}
      </ul>
      <footer>
        <button disabled={!canOrder} onClick={() => write("empty")}>
          Empty
        </button>
        <button className="primary" disabled={!canOrder} onClick={() => write("order")}>
          Order
        </button>
      </footer>
    </section>
  );
}
