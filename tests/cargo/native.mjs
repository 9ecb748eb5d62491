// The engine's unit tests, integration tests and transcripts, compiled for this machine.
import { cargo } from "./_cargo.mjs";

await cargo(["test"]);
