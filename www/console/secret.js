// Detects passwords, which must not be saved or put in share links.
import { splitLine } from "../../dist/resp/split.js";
import { hasSecret } from "../../dist/client/marks.js";

/** Whether a typed line contains a secret. */
export const isSecret = (line) => hasSecret(splitLine(line) ?? line.trim().split(/\s+/));
