// Passwords do not belong into storage or links.
import { splitLine } from "../../dist/resp/split.js";
import { hasSecret } from "../../dist/client/marks.js";

/** Whether a line that was typed carries a secret. */
export const isSecret = (line) => hasSecret(splitLine(line) ?? line.trim().split(/\s+/));
