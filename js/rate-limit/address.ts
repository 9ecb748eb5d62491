// Finds a visitor's IP address on Cloudflare, and turns addresses into identifiers.
import { isVitest } from "./refusals.js";

/** Some proxies append the port, which differs for each connection. */
const IPV4 = /^(\d{1,3}(?:\.\d{1,3}){3})(?::\d+)?$/;
const IPV6 = /^\[?([\da-f:.]+)(?:%[^\]]+)?(?:\](?::\d+)?)?$/i;

/** IPv4 addresses as a dual-stack socket and NAT64 report them. Grouping these would merge all IPv4 visitors. */
const EMBEDS_IPV4 = ["0:0:0:0:0:ffff", "64:ff9b:0:0:0:0"];

const format = (groups: readonly number[]): string => groups.map((group) => group.toString(16)).join(":");

/** Returns the shortest spelling of an IPv6 address, or throws if it is invalid. */
const normalize = (address: string): string => new URL(`http://[${address}]`).hostname.slice(1, -1);

/** Returns the eight groups of an IPv6 address, or undefined if it is invalid. */
function parseIpv6(address: string): number[] | undefined {
  try {
    const halves = normalize(IPV6.exec(address)?.[1] ?? "").split("::");
    const [head = [], tail = []] = halves.map((half) => (half === "" ? [] : half.split(":")));
    const zeros = Array<string>(8 - head.length - tail.length).fill("0");
    return [...head, ...zeros, ...tail].map((group) => Number.parseInt(group, 16));
  } catch {
    return undefined;
  }
}

/** 240.0.0.0/4, which no visitor has. */
const PSEUDO_IPV4 = /^2(?:4\d|5[0-5])\./;

/**
 * Returns the visitor's address from Cloudflare's headers, also if Pseudo IPv4 overwrites them. Use it only for
 * requests that came through Cloudflare, because any other visitor can choose these headers.
 *
 * @example
 * await limiter.limit(ipKey(connectingIp(request)));
 */
export function connectingIp({ headers }: { headers: { get(name: string): string | null } }): string | null {
  const address = headers.get("CF-Connecting-IP");
  // Beside a real address, CF-Connecting-IPv6 may come from the visitor.
  if (address === null || !PSEUDO_IPV4.test(address)) return address;
  return headers.get("CF-Connecting-IPv6") || address;
}

/**
 * Returns the identifier for an IP address. IPv6 addresses are grouped by their first `ipv6Prefix` bits, because one
 * subscriber has a whole network. A missing or invalid address throws, because all such visitors would share one limit.
 * Under Vitest, whose requests have no address, it gives `"unknown"`.
 *
 * @example
 * ipKey("2001:db8:1:2ff::9"); // "2001:db8:1:200::/56"
 */
export function ipKey(address: string | null | undefined, ipv6Prefix = 56): string {
  if (!Number.isInteger(ipv6Prefix) || ipv6Prefix < 1 || ipv6Prefix > 128)
    throw new RangeError(`ipv6Prefix must be an integer from 1 to 128, got ${ipv6Prefix}`);
  const text = address?.trim() ?? "";
  const octets = IPV4.exec(text)?.[1]!.split(".").map(Number);
  if (octets?.every((octet) => octet <= 255)) return octets.join(".");
  const groups = parseIpv6(text);
  if (!groups) {
    if (isVitest()) return "unknown";
    throw new TypeError(
      "the request has no valid IP address. Pass one address to ipKey(), or give rateLimit() a keyGenerator that identifies the visitor",
    );
  }
  if (EMBEDS_IPV4.includes(format(groups.slice(0, 6))))
    return groups
      .slice(6)
      .map((group) => `${group >> 8}.${group & 0xff}`)
      .join(".");
  const network = groups.map((group, at) => {
    const bits = Math.min(Math.max(ipv6Prefix - 16 * at, 0), 16);
    return group & ~(0xffff >> bits);
  });
  return `${normalize(format(network))}/${ipv6Prefix}`;
}
