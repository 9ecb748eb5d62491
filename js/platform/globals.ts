// Restores TextDecoder and TextEncoder, which the engine's bindings need, and DOM test environments such as Jest's
// jsdom omit.
import { TextDecoder, TextEncoder } from "node:util";

const here = globalThis as { TextDecoder?: unknown; TextEncoder?: unknown };
here.TextDecoder ??= TextDecoder;
here.TextEncoder ??= TextEncoder;
