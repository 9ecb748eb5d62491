// The tests of the wasm boundary, in Chromium.
// needs: chromium, chromedriver
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { locate } from "../../scripts/needs.mjs";
import { root } from "../../scripts/shell.mjs";
import { args } from "../js/chromium.mjs";
import { wasmTests } from "./cargo.mjs";

const settings = join(root, "target/webdriver.json");
const options = { binary: locate("chromium"), args: ["--headless=new", ...args] };
writeFileSync(settings, JSON.stringify({ "goog:chromeOptions": options }));
await wasmTests({
  WASM_BINDGEN_USE_BROWSER: "1",
  CHROMEDRIVER: locate("chromedriver"),
  WASM_BINDGEN_TEST_WEBDRIVER_JSON: settings,
});
