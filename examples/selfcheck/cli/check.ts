// Runs checks on a deployed Worker, one per request, and prints a report. The exit code is 1 if any check fails.
//
//   SELFCHECK_TOKEN=... node cli/check.ts URL [CHECK...]
import { CHECK_NAMES, type CheckName, CLEANUP_DELAY_MS, isCheckName, type Result } from "../src/protocol.ts";

const LOOPBACK_HOSTS = ["localhost", "127.0.0.1", "[::1]"];
const STATUS_WIDTH = 12;
const NAME_WIDTH = 17;

export interface Deployment {
  readonly url: URL;
  readonly token: string;
}

/** Returns the named checks, or all if there are no names. */
export function selectChecks(names: string[]): readonly CheckName[] {
  const unknown = names.find((name) => !isCheckName(name));
  if (unknown !== undefined) throw new Error(`Unknown check "${unknown}". Choose from: ${CHECK_NAMES.join(", ")}`);
  return names.length > 0 ? CHECK_NAMES.filter((name) => names.includes(name)) : CHECK_NAMES;
}

async function send({ url, token }: Deployment, method: string, path: string): Promise<string> {
  const isPrivate = url.protocol === "https:" || LOOPBACK_HOSTS.includes(url.hostname);
  if (!isPrivate) throw new Error(`${url} would expose the token. Use https`);
  // fetch() would quote an invalid header in its error.
  if (/[^\x20-\x7e]/.test(token)) throw new Error("SELFCHECK_TOKEN must be one line of ASCII characters");
  const response = await fetch(new URL(path, url), {
    method,
    headers: { authorization: `Bearer ${token}` },
    redirect: "error",
    signal: AbortSignal.timeout(CLEANUP_DELAY_MS),
  }).catch((error: Error) => {
    throw new Error(`No response from ${url}: ${error.cause ?? error}`);
  });
  const body = await response.text();
  if (!response.ok) throw new Error(`${url} returned status ${response.status}: ${body.slice(0, 200)}`);
  return body;
}

/** Throws unless the Worker accepts the token. */
export async function ping(deployment: Deployment): Promise<void> {
  if ((await send(deployment, "GET", "/")) !== "Ready") throw new Error(`${deployment.url} is not a selfcheck Worker`);
}

async function runCheck(deployment: Deployment, name: CheckName): Promise<Result> {
  try {
    return JSON.parse(await send(deployment, "POST", `/${name}`));
  } catch (error) {
    return { status: "fail", detail: (error as Error).message };
  }
}

/** Prints each result as it arrives, and sets the exit code. */
export async function report(deployment: Deployment, names: readonly CheckName[]): Promise<void> {
  console.log(`Cachelet selfcheck of ${deployment.url.origin}, ${new Date().toISOString()}\n`);
  const counts = { pass: 0, fail: 0, unobserved: 0, measured: 0 };
  for (const name of names) {
    const { status, detail } = await runCheck(deployment, name);
    counts[status]++;
    const indented = detail.replaceAll("\n", `\n${" ".repeat(STATUS_WIDTH + NAME_WIDTH)}`);
    console.log(status.toUpperCase().padEnd(STATUS_WIDTH) + name.padEnd(NAME_WIDTH) + indented);
  }
  console.log(`\n${counts.pass} passed, ${counts.fail} failed, ${counts.unobserved} observed nothing`);
  if (counts.fail > 0) process.exitCode = 1;
}

/** Prints an error that prevented the checks from running. */
export function reportError(error: Error): void {
  console.error(error.message);
  process.exitCode = 2;
}

async function main([address = "", ...names]: string[]): Promise<void> {
  const token = process.env.SELFCHECK_TOKEN;
  if (!address || !token) throw new Error("Usage: SELFCHECK_TOKEN=... npm run check -- URL [CHECK...]");
  const url = URL.parse(address);
  if (!url || !/^https?:$/.test(url.protocol)) throw new Error(`"${address}" is not an https:// or http:// URL`);
  const checks = selectChecks(names);
  await ping({ url, token });
  await report({ url, token }, checks);
}

if (import.meta.main) await main(process.argv.slice(2)).catch(reportError);
