// The console page, driven in a real Chromium against the real server. CACHELET_SCREENSHOT=file keeps a picture.
// needs: chromium
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Raw, startServer } from "../clients/_server.mjs";
import { launch } from "./chromium.mjs";

let server;
let browser;
let page;
const faults = [];

before(async () => {
  server = await startServer();
  browser = await launch();
  page = await browser.newPage();
  page.on("pageerror", (error) => faults.push(error.message));
  page.on("console", (message) => message.type() === "error" && faults.push(message.text()));
  await page.goto(`${server.url}/#sandbox`, { waitUntil: "load" });
  await page.waitForSelector("#line:not([disabled])");
});

after(async () => {
  if (process.env.CACHELET_SCREENSHOT) await page.screenshot({ path: process.env.CACHELET_SCREENSHOT });
  await browser?.close();
  await server?.stop();
});

/** Types a line, presses Enter, and returns what was logged since. */
async function type(line) {
  const before = await page.locator("#log pre").count();
  await page.fill("#line", line);
  await page.press("#line", "Enter");
  const entries = await page.locator("#log pre").allTextContents();
  return entries.slice(before + 1).join("\n");
}

test("replies are printed as redis-cli prints them", async () => {
  assert.equal(await type('SET greeting "hello \\x01 world"'), "OK");
  assert.equal(await type("GET greeting"), '"hello \\x01 world"');
  assert.equal(await type("GET none"), "(nil)");
  assert.equal(await type("RPUSH list a b"), "(integer) 2");
  assert.equal(await type("LRANGE list 0 -1"), '1) "a"\n2) "b"');
  assert.match(await type("LPUSH greeting x"), /^\(error\) WRONGTYPE /);
  assert.equal(await type('GET "open'), "(error) unbalanced quotes\nA quote is missing. Every opening quote needs a closing one.");
});

test("what a script writes to the server's log stands before its reply", async () => {
  assert.equal(await type("EVAL \"redis.log(redis.LOG_WARNING, 'so it is', 5) return 1\" 0"), "log: so it is 5\n(integer) 1");
});

test("RESP3's types stay apart", async () => {
  assert.match(await type("HELLO 3"), /1# "server" => "redis"/);
  await type("HSET h f v");
  assert.equal(await type("HGETALL h"), '1# "f" => "v"');
  await type("ZADD z 1.5 m");
  assert.equal(await type("ZSCORE z m"), "(double) 1.5");
  await type("SADD s m");
  assert.equal(await type("SMEMBERS s"), '1~ "m"');
  await type("HELLO 2");
});

test("the prompt tells of transactions and databases", async () => {
  await type("MULTI");
  assert.equal(await page.textContent("#mark"), "cachelet(TX)>");
  assert.equal(await type("INCR n"), "QUEUED");
  assert.equal(await type("EXEC"), "1) (integer) 1");
  await type("SELECT 3");
  assert.equal(await page.textContent("#mark"), "cachelet[3]>");
  await type("SELECT 0");
});

test("Tab completes, hints show what is to come, the arrows walk through the history", async () => {
  await page.fill("#line", "zrev");
  await page.press("#line", "Tab");
  assert.equal(await page.inputValue("#line"), "ZREVRANGE");
  await page.press("#line", "Tab");
  assert.equal(await page.inputValue("#line"), "ZREVRANGEBYLEX");
  await page.fill("#line", "SET a ");
  await page.dispatchEvent("#line", "input");
  assert.match(await page.textContent("#hint"), /^ {6}value \[NX \| XX/);
  assert.match(await page.textContent("#about"), /^SET: /);
  await page.fill("#line", "");
  await type("ECHO first");
  await type("ECHO second");
  await page.press("#line", "ArrowUp");
  await page.press("#line", "ArrowUp");
  assert.equal(await page.inputValue("#line"), "ECHO first");
  await page.press("#line", "ArrowDown");
  assert.equal(await page.inputValue("#line"), "ECHO second");
});

test("secrets stay out of what the browser keeps", async () => {
  for (const line of ["AUTH default hunter2", "ACL SETUSER ann on >hunter2", "HELLO 2 AUTH default hunter2", 'CONFIG SET requirepass "hunter2', "PING"]) await type(line);
  const kept = await page.evaluate(() => JSON.stringify(localStorage));
  assert.ok(!kept.includes("hunter2"));
  assert.ok(kept.includes("PING"));
});

const paste = (target, text) =>
  target.locator("#line").evaluate((line, pasted) => {
    const clipboardData = new DataTransfer();
    clipboardData.setData("text/plain", pasted);
    line.dispatchEvent(new ClipboardEvent("paste", { clipboardData, cancelable: true }));
  }, text);

const TRANSCRIPT = 'redis> MULTI\r\nOK\r\nredis(TX)> EVAL "local a = 6\r\nreturn a * 7" 0\r\nQUEUED\r\nredis(TX)> EXEC\r\n"Hello"\r\n';
const TRANSCRIPT_LOG = ["cachelet> MULTI", "OK", 'cachelet(TX)> EVAL "local a = 6\\nreturn a * 7" 0', "QUEUED", "cachelet(TX)> EXEC", "1) (integer) 42", "Ignored 3 reply lines."];

/** `livePrompt` is the prompt of a real database, where a paste asks first. */
async function checkPaste(target, livePrompt) {
  await paste(target, TRANSCRIPT);
  if (livePrompt) await target.getByRole("button", { name: "Run 3 commands" }).click();
  await target.getByText("Ignored 3 reply lines.").waitFor();
  assert.deepEqual((await target.locator("#log pre").allTextContents()).slice(-7), TRANSCRIPT_LOG.map((line) => line.replace("cachelet", livePrompt ?? "cachelet")));
}

test("a pasted transcript runs its commands only, and curly quotes get a hint", async () => {
  await checkPaste(page);
  assert.match(await type("SET a “b c”"), /syntax error\nCurly quotes/);
});

test("Ctrl+C stops a long paste", async () => {
  await page.locator("#line").evaluate((line) => {
    // With this clock, the paste pauses after every command.
    let now = 0;
    performance.now = () => (now += 1000);
    const clipboardData = new DataTransfer();
    clipboardData.setData("text/plain", "INCR pasted\n".repeat(50));
    line.dispatchEvent(new ClipboardEvent("paste", { clipboardData, cancelable: true }));
    line.dispatchEvent(new KeyboardEvent("keydown", { key: "c", ctrlKey: true }));
    delete performance.now;
  });
  await page.getByText("Stopped the paste after 1 of 50 commands.").waitFor();
  assert.equal(await type("GET pasted"), '"1"');
});

test("the dashboard runs a paste in order, pages through keys and values, and survives a restart", async (t) => {
  let inspected = await startServer();
  t.after(() => inspected.stop());
  const raw = await Raw.open(inspected.port);
  await raw.call("EVAL", "for i = 1001, 3000 do redis.call('SET', 'k:' .. i, i) redis.call('RPUSH', 'list', '<b>' .. i) end", "0");
  await raw.call("EXPIRE", "list", "900");
  const dashboard = await browser.newPage();
  dashboard.on("pageerror", (error) => faults.push(error.message));
  await dashboard.goto(`${inspected.url}/console/server.html`);
  const sees = (text) => dashboard.locator("#view").getByText(text).first().waitFor();
  const press = (name) => dashboard.getByRole("button", { name, exact: true }).press("Enter");
  const find = async (pattern) => {
    await dashboard.getByLabel("Key name or pattern").fill(pattern);
    await press("Find");
  };
  await sees("Keys 1–50 of 2,001.");
  await checkPaste(dashboard, `live:127.0.0.1:${inspected.httpPort}`);

  await find("k:*");
  await sees("Matches 1–50 of 2,000.");
  await press("Next");
  await sees("k:1051");
  await find("list");
  await press("Open list");
  await sees(/^\d+ s, until /);
  await press("Next");
  await sees("Elements 101–200 of 2,000.");
  await sees("<b>1101");
  await press("Back to keys");
  await dashboard.locator("#open-0:focus").waitFor();

  await raw.call("ACL", "SETUSER", "default", "-lrange");
  await sees("Permission denied for LRANGE");
  await raw.close();
  await dashboard.getByRole("tab", { name: "Charts" }).click();
  await inspected.stop();
  await sees("Disconnected");
  inspected = await startServer({ args: ["--http-port", String(inspected.httpPort)] });
  await sees("The server restarted");
  await dashboard.locator("#chart-operations b", { hasText: /^0$/ }).waitFor();
});

test("the page raised no error", () => assert.deepEqual(faults, []));
