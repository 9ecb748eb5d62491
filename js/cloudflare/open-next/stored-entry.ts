// The form in which a NextCacheObject stores an entry. The object never parses the body.
//
//   {"lastModified":…,"tags":[…],"position":…,"versions":[[tag,version],…]} \n BODY
import type { Codec, Stamp } from "../../frameworks/next/entries.js";
import { encode, readText } from "../../resp/text.js";

export interface StoredEntry extends Stamp {
  lastModified: number;
  dueAt?: number | undefined;
  tags: string[];
  /** Missing if the entry stands for the build output. */
  body?: Uint8Array | undefined;
}

const LINE_FEED = 10;

export const codec: Codec = {
  serialize({ body = new Uint8Array(), versions, ...fields }: StoredEntry): Uint8Array {
    const header = encode(`${JSON.stringify({ ...fields, versions: [...(versions ?? [])] })}\n`);
    const bytes = new Uint8Array(header.length + body.length);
    bytes.set(header);
    bytes.set(body, header.length);
    return bytes;
  },

  deserialize(bytes: Uint8Array): StoredEntry {
    const start = bytes.indexOf(LINE_FEED) + 1;
    const fields = JSON.parse(readText(bytes, 0, start));
    return {
      ...fields,
      versions: new Map(fields.versions),
      body: start < bytes.length ? bytes.subarray(start) : undefined,
    };
  },
};
