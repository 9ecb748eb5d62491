// Keeps the credentials of URLs out of messages. A malformed or misplaced URL is taken for a path or a host name, which
// the errors of the operating system quote.

/** Also matches a URL with quotes or spaces around it, with missing slashes, or without its scheme. */
export const looksLikeUrl = (text: string): boolean =>
  /:\/\/|\b(?:redis|http|ws)s?:|:[^\\/]*@|[?&]_?token=/i.test(text);

/** The parts of arguments that may hold a credential, and their replacements. */
const replacements = new Map<string, string>();

/** Makes {@link redact} remove the login and the query of each argument that looks like a URL. */
export function registerSecrets(args: readonly string[]): void {
  for (const text of args.filter(looksLikeUrl)) {
    const login = /^(?:[^:]*(?:redis|http|ws)s?:\/*)?(.+@)/is.exec(text)?.[1];
    const query = /\?.+/s.exec(text)?.[0];
    if (login) replacements.set(login, "…@");
    if (query) replacements.set(query, "?…");
  }
}

export function redact(message: string): string {
  for (const [secret, replacement] of replacements) message = message.replaceAll(secret, replacement);
  return message;
}
