// Detects passwords, which must not be saved or put in share links.
import { splitLine } from "../../dist/resp/split.js";
import { hasSecret } from "../../dist/client/marks.js";
import { isJavaScript } from "./javascript.js";

/** Whether JavaScript mentions a command or setting that takes a password. */
export const mayContainSecret = (source) =>
  /[."'`]auth2?[("'`]|\bauth2?:\s|requirepass|masterauth|setuser|-pass["'`]/i.test(source);

/** A console's name or a repeat count, as in `B> 10x INCR n`. */
const PREFIXES = /^\s*(?:\w+>\s+|\d+x\s+)+/i;

/** @param {string} command */
const commandHasSecret = (command) => hasSecret(splitLine(command) ?? command.trim().split(/\s+/));

/** Whether a typed line contains a secret. */
export const isSecret = (line) =>
  (isJavaScript(line) && mayContainSecret(line)) || commandHasSecret(line.replace(PREFIXES, ""));
