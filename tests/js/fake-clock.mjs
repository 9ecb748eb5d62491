// A wall clock for redis-server that stands still until the test advances it. It uses libfaketime.
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { locate } from "../../scripts/needs.mjs";

export class FakeClock {
  #file;

  /** `now` is the initial Unix time in milliseconds. The clock is a file in `directory`. */
  constructor(directory, now) {
    const library = locate("libfaketime");
    if (!library) throw new Error("libfaketime is not installed. Set CACHELET_LIBFAKETIME to the library's path.");
    this.#file = join(directory, "clock");
    this.now = now;
    /** The environment of a process that uses this clock. */
    this.env = {
      ...process.env,
      TZ: "UTC",
      [process.platform === "darwin" ? "DYLD_INSERT_LIBRARIES" : "LD_PRELOAD"]: library,
      FAKETIME_TIMESTAMP_FILE: this.#file,
      FAKETIME_NO_CACHE: "1",
      FAKETIME_DONT_FAKE_MONOTONIC: "1",
    };
    this.advance(0);
  }

  advance(ms) {
    this.now += ms;
    // The extra half millisecond keeps libfaketime's floating-point parser from rounding down.
    const time = new Date(this.now).toISOString().replace("T", " ").replace("Z", "5\n");
    // Replaced atomically, because the server can read it at any time.
    writeFileSync(`${this.#file}~`, time);
    renameSync(`${this.#file}~`, this.#file);
  }
}
