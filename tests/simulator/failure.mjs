// The error that a check throws.

export class Failure extends Error {
  /**
   * @param {string} kind Groups failures, and must stay the same while one is shrunk, so it contains no sizes or keys.
   * @param {string} message
   */
  constructor(kind, message) {
    super(message);
    this.kind = kind;
  }
}

/** Shortens a string of bytes for a message. */
export const excerpt = (text = "(missing)", length = 300) =>
  JSON.stringify(text.slice(0, length)) + (text.length > length ? `… (${text.length} bytes)` : "");

export const kilobytes = (bytes) => `${Math.round(bytes / 1024)} KB`;
