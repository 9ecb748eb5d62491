// Decides whether a request may say who the visitor is. An application can authenticate by any header, so every name
// counts as personal unless it is listed here. The names are exact, because credentials share their prefixes with
// harmless headers: `CF-Access-Jwt-Assertion` with `CF-Ray`, and `X-Forwarded-User` with `X-Forwarded-For`.
import type { Context } from "hono";
import { stateOf } from "./context.js";
import { isSessionTaken, mayKnowCookies, rawRequest } from "./request-watch.js";
import { cookiesIn, hasIdForm, isOwnId } from "./session-id.js";

/** The headers that clients and proxies add to the requests of every visitor, by their source. */
const SENT_FOR_EVERYONE = {
  http: `accept accept-charset accept-encoding accept-language cache-control connection content-length content-type date
    early-data host http2-settings if-match if-modified-since if-none-match if-range if-unmodified-since keep-alive
    max-forwards origin pragma priority proxy-connection range referer te upgrade user-agent`,
  browsers: `alt-used available-dictionary device-memory dictionary-id dnt downlink dpr ect purpose rtt save-data
    sec-ch-device-memory sec-ch-dpr sec-ch-prefers-color-scheme sec-ch-prefers-reduced-motion sec-ch-ua sec-ch-ua-arch
    sec-ch-ua-bitness sec-ch-ua-form-factors sec-ch-ua-full-version sec-ch-ua-full-version-list sec-ch-ua-mobile
    sec-ch-ua-model sec-ch-ua-platform sec-ch-ua-platform-version sec-ch-ua-wow64 sec-ch-viewport-height
    sec-ch-viewport-width sec-ch-width sec-fetch-dest sec-fetch-mode sec-fetch-site sec-fetch-storage-access
    sec-fetch-user sec-gpc sec-purpose sec-speculation-tags service-worker service-worker-navigation-preload
    upgrade-insecure-requests viewport-width width x-moz x-purpose x-requested-with`,
  proxies: `cdn-loop forwarded surrogate-capability true-client-ip via x-envoy-attempt-count
    x-envoy-expected-rq-timeout-ms x-envoy-external-address x-forwarded-for x-forwarded-host x-forwarded-port
    x-forwarded-proto x-forwarded-scheme x-forwarded-server x-forwarded-ssl x-original-forwarded-for x-real-ip
    x-request-start x-scheme x-varnish`,
  tracing: `b3 sentry-trace traceparent tracestate x-b3-parentspanid x-b3-sampled x-b3-spanid x-b3-traceid
    x-cloud-trace-context x-correlation-id x-deno-ray x-request-id`,
  cloudflare: `cf-connecting-ip cf-connecting-ipv6 cf-connecting-o2o cf-device-type cf-ew-via cf-ipcity cf-ipcontinent
    cf-ipcountry cf-iplatitude cf-iplongitude cf-metro-code cf-postal-code cf-pseudo-ipv4 cf-ray cf-region
    cf-region-code cf-timezone cf-visitor cf-warp-tag-id cf-worker mf-original-hostname`,
  aws: `cloudfront-forwarded-proto cloudfront-is-android-viewer cloudfront-is-desktop-viewer cloudfront-is-ios-viewer
    cloudfront-is-mobile-viewer cloudfront-is-smarttv-viewer cloudfront-is-tablet-viewer cloudfront-viewer-address
    cloudfront-viewer-asn cloudfront-viewer-city cloudfront-viewer-country cloudfront-viewer-country-name
    cloudfront-viewer-country-region cloudfront-viewer-country-region-name cloudfront-viewer-http-version
    cloudfront-viewer-latitude cloudfront-viewer-longitude cloudfront-viewer-metro-code cloudfront-viewer-postal-code
    cloudfront-viewer-time-zone cloudfront-viewer-tls x-amz-cf-id x-amzn-tls-cipher-suite x-amzn-tls-version
    x-amzn-trace-id`,
  fastly: `fastly-client fastly-client-ip fastly-ff fastly-orig-accept-encoding fastly-ssl fastly-temp-xff x-timer`,
  akamai: `akamai-origin-hop x-akamai-config-log-detail x-akamai-edgescape`,
  azure: `x-azure-clientip x-azure-fdid x-azure-ja4-fingerprint x-azure-ref x-azure-requestchain x-azure-requestchainv2
    x-azure-socketip`,
  fly: `fly-client-ip fly-forwarded-port fly-forwarded-proto fly-forwarded-ssl fly-region fly-request-id fly-traceparent
    fly-tracestate`,
  netlify: `netlify-agent-category netlify-invocation-source x-country x-language x-nf-account-id x-nf-account-tier
    x-nf-client-connection-ip x-nf-deploy-context x-nf-deploy-id x-nf-deploy-published x-nf-geo x-nf-request-id
    x-nf-site-id`,
  // The token and the signature identify the deployment, not the visitor.
  vercel: `x-matched-path x-vercel-deployment-url x-vercel-forwarded-for x-vercel-function-path x-vercel-id
    x-vercel-internal-bot-check x-vercel-internal-ingress-bucket x-vercel-internal-ingress-port x-vercel-ip-as-number
    x-vercel-ip-city x-vercel-ip-continent x-vercel-ip-country x-vercel-ip-country-region x-vercel-ip-latitude
    x-vercel-ip-longitude x-vercel-ip-postal-code x-vercel-ip-timezone x-vercel-ja3-digest x-vercel-ja4-digest
    x-vercel-oidc-token x-vercel-proxied-for x-vercel-proxy-signature x-vercel-proxy-signature-ts x-vercel-sc-basepath
    x-vercel-sc-headers x-vercel-sc-host`,
};

const IMPERSONAL = new Set(Object.values(SENT_FOR_EVERYONE).flatMap((names) => names.split(/\s+/)));

/** Cachelet's sessions report their use, so a request with only their cookies may receive the response of a guest. */
function hasOnlySessions(c: Context, header: string): boolean {
  const isOpen = (name: string) => stateOf(c).sessions.some(({ cookie }) => cookie === name);
  const isSession = (name: string, value: string) => isOwnId(value) || (isOpen(name) && hasIdForm(value));
  return cookiesIn(header).every(([name, value]) => isSession(name, value) && !isSessionTaken(value));
}

/** Returns the name of a request header that may identify the visitor, and that `vary` does not put in the key. */
export function personalHeader(c: Context, vary: readonly string[]): string | undefined {
  for (const [name, value] of rawRequest(c).headers) {
    if (IMPERSONAL.has(name) || vary.includes(name)) continue;
    if (name !== "cookie" || mayKnowCookies(c) || !hasOnlySessions(c, value)) return name;
  }
  return undefined;
}
