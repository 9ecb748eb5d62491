// The driver for the browser that CACHELET_BROWSER names: chromium (the default), firefox or webkit.
export const name = process.env.CACHELET_BROWSER ?? "chromium";
if (!["chromium", "firefox", "webkit"].includes(name))
  throw new Error(`CACHELET_BROWSER is ${name}; it can be chromium, firefox or webkit`);

/** chromium.mjs documents these. `freeze` and `pipedIn` are undefined in browsers that cannot freeze pages. */
export const { clear, crash, freeze, launch, launchIn, pipedIn, startIn } = await import(`./${name}.mjs`);
