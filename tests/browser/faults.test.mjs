// Shared tabs, sessions and hooks in Chromium, when a download, a lock or the store fails or never responds.
// needs: chromium
/* global db, join, lib, outcome, session, sessions, start */
import assert from "node:assert/strict";
import { sampledTest } from "../memory/support/selection.mjs";
import { startSite } from "./faulty-site.mjs";

const test = sampledTest(/sandboxed/);

test("a sandboxed page gets a StorageError, and can fall back to memory", async (t) => {
  const tab = await (await startSite(t)).open(undefined, "/sandboxed");
  assert.match(await tab.evaluate(() => outcome(join())), /^StorageError: .*sandboxed/);
  assert.equal(await tab.evaluate(async () => (await lib.open()).portable().incr("visits")), 1);
});

test("openShared() rejects if a lock request gets no response, or channels are denied", async (t) => {
  const tab = await (
    await startSite(t)
  ).open(() => {
    window.speed = 1_000;
    navigator.locks.request = () => new Promise(() => {});
  });
  assert.match(await tab.evaluate(() => outcome(join())), /^StorageError: .*did not respond/);
  await tab.evaluate(() => {
    window.BroadcastChannel = function () {
      throw new DOMException("The operation is insecure", "SecurityError");
    };
  });
  assert.match(await tab.evaluate(() => outcome(join())), /^StorageError: .*insecure/);
});

test("sessions open even if the lock on the tab's ID gets no response", async (t) => {
  const tab = await (await startSite(t)).open(() => join());
  const user = await tab.evaluate(async () => {
    const request = navigator.locks.request.bind(navigator.locks);
    navigator.locks.request = (name, ...rest) =>
      name.startsWith("cachelet:tab") ? new Promise(() => {}) : request(name, ...rest);
    window.speed = 1_000;
    const opened = await lib.openSessions(db);
    window.speed = 1;
    return (await opened.signIn("ada")).user;
  });
  assert.equal(user, "ada");
});
