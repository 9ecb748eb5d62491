import { get, set } from "idb-keyval";
import { load, show } from "./page.mjs";

void get("products").then(async (cached) => {
  const products = cached ?? (await load());
  show(products, () => set("products", products));
});
