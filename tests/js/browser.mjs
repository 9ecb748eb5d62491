// The browser that CACHELET_BROWSER names: chromium, where it names none, firefox or webkit.
export const name = process.env.CACHELET_BROWSER ?? "chromium";
if (!["chromium", "firefox", "webkit"].includes(name))
  throw new Error(`CACHELET_BROWSER is ${name}; it can be chromium, firefox or webkit`);

/** What each can do is told in chromium.mjs; `freeze` and `pipedIn` are undefined where pages cannot be made to stand still. */
export const { clear, crash, freeze, launch, launchIn, pipedIn, startIn } = await import(`./${name}.mjs`);
