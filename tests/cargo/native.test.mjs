// The engine's unit tests, integration tests and transcripts, compiled for this machine. Arguments go to `cargo test`.
import { cargo } from "./cargo.mjs";

await cargo(["test", ...process.argv.slice(2).filter((argument) => argument !== "--no-run")]);
