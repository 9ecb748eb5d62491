// Share links. The journal is compressed into the URL's fragment, which is never sent to a server.
import { fromBase64Url, toBase64Url } from "../../dist/resp/base64.js";
import { mayContainSecret } from "../console/secret.js";
import { sound, withoutSecrets } from "./kept.js";

/** The limits of a journal: in characters of the link, and in bytes after decompression. */
const MAX_LINK_LENGTH = 16_000;
const MAX_JOURNAL_BYTES = 1_000_000;

const through = async (bytes, stream) => {
  const parts = [];
  let size = 0;
  // Streams are not async iterable before Safari 27.
  const write = (part) => {
    size += part.length;
    if (size > MAX_JOURNAL_BYTES) throw new RangeError("the link contains too much data");
    parts.push(part);
  };
  await new Blob([bytes]).stream().pipeThrough(stream).pipeTo(new WritableStream({ write }));
  return new Uint8Array(await new Blob(parts).arrayBuffer());
};

/** Returns the share link for a journal and the editor's code. */
export async function writeLink(lesson, entries, code) {
  const packed = await through(
    new TextEncoder().encode(
      JSON.stringify({
        lesson,
        entries: withoutSecrets(entries),
        code: code && !mayContainSecret(code) ? code : undefined,
      }),
    ),
    new CompressionStream("deflate-raw"),
  );
  const text = toBase64Url(packed);
  if (text.length > MAX_LINK_LENGTH) throw new RangeError("the session is too large to share as a link");
  return `${location.origin}${location.pathname}#play=${text}`;
}

/** Returns the lesson, journal and code of a share link, or undefined if the fragment is not one. */
export async function readLink(hash) {
  const text = /^#play=([\w-]+)$/.exec(hash)?.[1];
  if (!text || text.length > MAX_LINK_LENGTH) return undefined;
  const packed = fromBase64Url(text);
  const { lesson, entries, code } = JSON.parse(
    new TextDecoder().decode(await through(packed, new DecompressionStream("deflate-raw"))),
  );
  return { lesson: String(lesson), entries: sound(entries), code: typeof code === "string" ? code : undefined };
}
