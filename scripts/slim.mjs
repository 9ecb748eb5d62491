// The entries of cachelet/slim: those of cachelet, on the other engine and with the types of slim.ts.
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** Writes dist/slim from dist/platform; returns its files. */
export function slim(dist) {
  mkdirSync(join(dist, "slim"), { recursive: true });
  return ["browser", "bundled", "deno", "node", "workerd"].flatMap((platform) =>
    [".js", ".d.ts"]
      .filter((end) => platform !== "bundled" || end === ".d.ts")
      .map((end) => {
        const text = readFileSync(join(dist, "platform", platform + end), "utf8");
        const to = join(dist, "slim", platform + end);
        const own = platform === "bundled" ? text : text.replaceAll('"./', '"../platform/');
        writeFileSync(to, own.replaceAll("../index.js", "../slim.js").replaceAll("cachelet.wasm", "slim.wasm"));
        return to;
      }),
  );
}
