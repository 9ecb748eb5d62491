// Cloudflare's location hints, and the mapping from a visitor's location to one of them.

const REGIONS = ["wnam", "enam", "sam", "weur", "eeur", "apac", "apac-ne", "apac-se", "oc", "afr", "me"] as const;

/** A region in which a Durable Object can be created. */
export type Region = (typeof REGIONS)[number];

/**
 * Validates a region's name, or returns the region of a request's visitor. Returns undefined if the request has no
 * known location.
 */
export function regionOf(place: Region | Request): Region | undefined {
  if (typeof place === "string") {
    // The name becomes part of object names, so a typo would create new objects.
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
