// Converts replies to plain text, for lesson conditions and views. Nested replies are flattened into one line.
const decoder = new TextDecoder();

/** @param {import("../../dist/resp/nodes.js").Node} node */
export function textOf(node) {
  if (node === undefined) return "";
  if (node.type === "null") return "(nil)";
  if ("text" in node) return decoder.decode(node.text);
  if ("value" in node) return node.value;
  return ("pairs" in node ? node.pairs.flat() : node.items).map(textOf).join(" ");
}

/**
 * Returns the elements of an array or set, and none for any other reply.
 * @param {import("../../dist/resp/nodes.js").Node | undefined} node
 */
export const itemsOf = (node) => (node && "items" in node ? node.items : []);
