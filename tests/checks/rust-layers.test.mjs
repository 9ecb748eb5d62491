// Rust modules import only from lower layers.
import { cargo } from "../cargo/cargo.mjs";

await cargo(["test", "--quiet", "--test", "layers"]);
