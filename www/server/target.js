// The database that the dashboard shows: the server that served the page, or a deployment whose URL the user types.
// A link cannot supply that URL, and the token is held only in memory.
import { textOf } from "../learn/replies.js";
import { Link } from "./link.js";

const $ = (id) => document.getElementById(id);

const LOOPBACK = /^(?:localhost|.+\.localhost|127(?:\.\d+){3}|\[::1\])$/;

export const isRemote = new URLSearchParams(location.search).has("remote");

/** Returns the WebSocket URL for the user's input, or throws. */
function socketUrl(text) {
  const address = (text.includes("://") ? text : `wss://${text}`).replace(/^http/i, "ws");
  const url = URL.canParse(address) ? new URL(address) : undefined;
  if (!url || !/^wss?:$/.test(url.protocol)) throw new Error("Enter a URL such as https://example.com/cache.");
  if (url.username || url.password || url.searchParams.has("_token"))
    throw new Error("Remove the credentials from the URL, because URLs are logged.");
  if (url.protocol === "ws:" && !LOOPBACK.test(url.hostname))
    throw new Error("Use https:// or wss://, so that the token is encrypted.");
  url.hash = "";
  return url;
}

/** Opens a connection and presents the token, if there is one. */
export async function openLink({ url, token }) {
  const link = await Link.open(url, token ? "cachelet.token" : "resp");
  const reply = token ? await link.call(["AUTH", "default", token]) : undefined;
  if (reply?.type !== "error") return link;
  link.close();
  throw new Error(`the token was refused (${textOf(reply)})`);
}

/** Checks that a deployment accepts the token, and finds out whether it is a cluster. */
async function check(target) {
  const link = await openLink(target).catch((error) => {
    throw new Error(`Could not connect: ${error.message}.`);
  });
  const { items = [] } = await link.call(["HELLO"]).finally(() => link.close());
  const fields = items.map((item) => textOf(item));
  // The Worker in front of a cluster has no client IDs.
  return { ...target, isCluster: fields[fields.indexOf("id") + 1] === "0" };
}

/**
 * Names a deployment's history. Any part of its URL may select the database or be a secret, so the name is a digest.
 * Outside a secure context there is none, and the history is not saved.
 */
async function historyId(url) {
  const digest = await crypto.subtle?.digest("SHA-256", new TextEncoder().encode(url.href));
  return digest && [...new Uint8Array(digest)].map((byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Names the target in the banner and in the title. Browsers record titles, so that one omits the query. */
function announce(kind, url) {
  const address = url.host + url.pathname.replace(/\/$/, "");
  const name = address + url.search;
  $("target-kind").textContent = kind;
  $("target-name").textContent = name;
  document.title = `LIVE ${address} · Cachelet`;
  return { name, prompt: `live:${url.host}` };
}

/** Resolves with `{ url, token, isCluster, id, name, prompt }`. For a deployment, it asks until a connection succeeds. */
export async function chooseTarget() {
  if (!isRemote) {
    const url = new URL(location.origin.replace(/^http/, "ws"));
    return { url, id: "server", ...announce("This server", url) };
  }
  const dialog = $("remote");
  const [form, button] = [dialog.querySelector("form"), dialog.querySelector("button")];
  document.title = "Open a deployment · Cachelet";
  dialog.addEventListener("cancel", (event) => event.preventDefault());
  dialog.showModal();
  const target = await new Promise((resolve) =>
    form.addEventListener("submit", async (event) => {
      event.preventDefault();
      button.disabled = true;
      $("remote-error").textContent = "";
      try {
        resolve(await check({ url: socketUrl($("remote-url").value.trim()), token: $("remote-token").value.trim() }));
      } catch (error) {
        $("remote-error").textContent = error.message;
      }
      button.disabled = false;
    }),
  );
  form.reset();
  dialog.close();
  return { ...target, id: await historyId(target.url), ...announce("Deployment", target.url) };
}
