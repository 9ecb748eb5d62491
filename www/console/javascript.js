// @ts-check
// Recognizes JavaScript that is typed or pasted at the prompt.

/**
 * Whether a line at the prompt is JavaScript. No Redis command starts like this.
 * @param {string} line
 */
export const isJavaScript = (line) =>
  /^\s*(?:(?:await|const|let|var|async)\s|for\s*\(|(?:redis|console)\.\w+\s*\()/.test(line);
