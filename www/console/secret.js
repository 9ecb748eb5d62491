// Detects passwords, which must not be saved or put in share links.
import { splitLine } from "../../dist/resp/split.js";
import { hasSecret } from "../../dist/client/marks.js";
import { isJavaScript } from "./javascript.js";

/** Whether JavaScript mentions a command or setting that takes a password. */
export const mayContainSecret = (source) =>
  /[."'`]auth2?[("'`]|\bauth2?:\s|requirepass|masterauth|setuser|-pass["'`]/i.test(source);

/** Whether a typed line contains a secret. */
export const isSecret = (line) =>
  (isJavaScript(line) && mayContainSecret(line)) || hasSecret(splitLine(line) ?? line.trim().split(/\s+/));
