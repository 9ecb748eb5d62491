// The link between an isolate and the test process: settings come in with the bundle, and violations go out on stderr.

/** @type {{ maxSubrequests: number, maxExternal: number, regionLatencyMs: number | Record<string, number>, except: Record<string, string>, violationPrefix: string }} */
export const settings = globalThis.PRODUCTION_SETTINGS;

// Tests replace the console's methods.
const print = console.error.bind(console);

/**
 * Fails the test, even if the Worker catches every error.
 * @param {string} message
 */
export const reportViolation = (message) => print(settings.violationPrefix + message);
