// Cloudflare's regions, and which of them a visitor is in.

const REGIONS = ["wnam", "enam", "sam", "weur", "eeur", "apac", "apac-ne", "apac-se", "oc", "afr", "me"] as const;

/** Where a Durable Object can be asked to live. */
export type Region = (typeof REGIONS)[number];

/** A region by its name, or that of a request's visitor. Undefined where Cloudflare does not say where that is. */
export function regionOf(place: Region | Request): Region | undefined {
  if (typeof place === "string") {
    // Each name makes objects: a misspelt one would, too.
    if (!REGIONS.includes(place))
      throw new RangeError(`readFrom must be a Request or one of ${REGIONS.join(", ")}, got ${JSON.stringify(place)}`);
    return place;
  }
  const { continent, longitude } = (place as { cf?: { continent?: string; longitude?: string } }).cf ?? {};
  const east = Number(longitude);
  switch (continent) {
    case "NA":
      return east < -100 ? "wnam" : "enam";
    case "EU":
      return east > 15 ? "eeur" : "weur";
    case "AS":
      return east < 60 ? "me" : "apac";
    case "SA":
      return "sam";
    case "OC":
      return "oc";
    case "AF":
      return "afr";
    default:
      return undefined;
  }
}
