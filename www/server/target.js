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

/** Resolves with `{ url, token, isCluster }`. For a deployment, it asks until a connection succeeds. */
export async function chooseTarget() {
  if (!isRemote) return { url: new URL(location.origin.replace(/^http/, "ws")) };
  const dialog = $("remote");
  const [form, button] = [dialog.querySelector("form"), dialog.querySelector("button")];
  const showTitle = (title) => {
    document.querySelector("h1").textContent = title;
    document.title = `Cachelet: ${title}`;
  };
  showTitle("Deployment");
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
  showTitle(target.url.host + target.url.pathname.replace(/\/$/, ""));
  return target;
}
