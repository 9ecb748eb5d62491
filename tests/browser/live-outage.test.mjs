// React hooks in Chromium, while a shared database cannot download its engine.
// needs: chromium
/* global db, join, lib */
import assert from "node:assert/strict";
import { test } from "node:test";
import { becomes, startSite } from "./faulty-site.mjs";

/** Runs in a page. */
async function render() {
  window.warnings = [];
  console.warn = (message) => window.warnings.push(message);
  await join();
  function Note() {
    const { error } = lib.useKeyState(db, "note");
    return `${lib.useKey(db, "note")} ${lib.useWritableKey(db, "note")[0]} ${error ? "failed" : "ok"}`;
  }
  lib.createRoot(document.querySelector("main")).render(lib.createElement(Note));
}

const text = () => document.querySelector("main").textContent;

for (const file of ["engine", "deferredCode"])
  test(`hooks stay mounted while ${file} is missing, and recover`, async (t) => {
    const site = await startSite(t);
    site[file] = "missing";
    const tab = await site.open(render, "/lazy");
    await becomes(tab, text, "undefined undefined failed");
    site.recover();
    await becomes(tab, text, "null null ok");
    await tab.evaluate(() => db.set("note", "a"));
    await becomes(tab, text, "a a ok");
    const warnings = await tab.evaluate(() => window.warnings.join("\n"));
    assert.match(warnings, /^cachelet: live values wait for the engine: .*cannot load.*$/);
  });
