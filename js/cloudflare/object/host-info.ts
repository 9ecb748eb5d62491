// Collects the lines that the parts of an object add to INFO.
import type { Door } from "../../engine/door.js";
import { encode } from "../../resp/text.js";

/** Returns `name:value` lines. It runs inside INFO, so it must not call the engine, which passes `details` instead. */
export type InfoSource = (details: string) => readonly string[];

const decoder = new TextDecoder();

export class HostInfo {
  readonly #sources: (readonly [section: string, source: InfoSource])[] = [];

  /** Adds lines to a section, which must be one that the engine asks its host for. */
  add(section: string, source: InfoSource): void {
    this.#sources.push([section, source]);
  }

  attach(door: Door): void {
    door.setFiles((job, input) => (job === "info" ? encode(this.#lines(decoder.decode(input)).join("\n")) : undefined));
  }

  #lines(request: string): string[] {
    const [name = ""] = request.split(" ");
    const details = request.slice(name.length + 1);
    return this.#sources.flatMap(([section, source]) => (section === name ? source(details) : []));
  }
}
