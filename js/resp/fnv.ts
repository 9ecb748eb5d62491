// A fast hash for strings. It is not safe against chosen collisions.

/** FNV-1a with 32 bits, over UTF-16 code units. Stored data depends on the result. */
export function fnv1a(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return hash >>> 0;
}
