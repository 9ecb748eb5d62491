import { useWrap } from "cachelet/react";
import { useState, useTransition } from "react";
import { addToCart } from "./Cart.tsx";
import { fetchAsUser, type ShopSession } from "./session.ts";

interface Product {
  name: string;
  price: number;
}

const CATEGORIES = ["Tea", "Coffee", "Offers"];
const euros = new Intl.NumberFormat("en", { style: "currency", currency: "EUR" });

export function Products({ session }: { session: ShopSession }) {
  const [category, setCategory] = useState("Tea");
  return (
    <section aria-labelledby="products">
      <div className="row">
        <h2 id="products">Products</h2>
        <select aria-label="Category" value={category} onChange={(event) => setCategory(event.target.value)}>
          {CATEGORIES.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </div>
      <ProductList key={category} session={session} category={category} />
    </section>
  );
}

function ProductList({ session, category }: { session: ShopSession; category: string }) {
  const [, startTransition] = useTransition();
  // The loader runs only on a miss, and in only one tab. Its timestamp tells a miss from a hit.
  const [ownFetch, setOwnFetch] = useState<Date>();
  const { data, error, loading, refresh } = useWrap(session.cache, `products:${category}`, async () => {
    const products = await fetchAsUser<Product[]>(session, `/products?${new URLSearchParams({ category })}`);
    const fetchedAt = new Date();
    setOwnFetch(fetchedAt);
    return { products, fetchedAt };
  });
  const outcome = data?.fetchedAt.getTime() === ownFetch?.getTime() ? "miss" : "hit";

  return (
    <>
      <div className="row">
        <small role="status">
          {loading ? "Loading…" : data && `Cache ${outcome}, fetched at ${data.fetchedAt.toLocaleTimeString()}`}
        </small>
        <button onClick={refresh}>Refresh</button>
      </div>
      {error instanceof Error && <p role="alert">Could not load the products: {error.message}</p>}
      <ul aria-busy={loading}>
        {data?.products.map(({ name, price }) => (
          <li key={name} className="row">
            <span>{name}</span>
            {euros.format(price)}
            <button aria-label={`Add ${name}`} onClick={() => startTransition(() => addToCart(session, name))}>
              Add
            </button>
          </li>
        ))}
      </ul>
    </>
  );
}
