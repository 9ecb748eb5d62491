// Rust modules import only from lower layers.
import { cargo } from "../cargo/_cargo.mjs";

await cargo(["test", "--quiet", "--test", "layers"]);
