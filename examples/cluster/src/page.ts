const escaped = (text: string) => text.replace(/[&<>"]/g, (letter) => `&#${letter.charCodeAt(0)};`);

/** Renders the game, with the status of the shards below it. */
export const page = (player: string, visits: number, best: readonly [string, number][]) => `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>Who clicks most?</title>
<style>
  body { font: 1rem/1.5 system-ui, sans-serif; max-width: 40rem; margin: 2rem auto; padding: 0 1rem; color-scheme: light dark; }
  button { font: inherit; padding: 0.5rem 1rem; }
  table { border-collapse: collapse; width: 100%; }
  th, td { text-align: right; padding: 0.25rem 0.5rem; border-bottom: 1px solid #8884; }
  meter { width: 10rem; }
</style>
<h1>Who clicks most?</h1>
<p>You are ${escaped(player.slice(0, 8))}. This is visit number ${visits}.</p>
<p><button id="click">Click</button> <output id="score"></output></p>
<ol>${best.map(([name, score]) => `<li>${escaped(name.slice(0, 8))}: ${score}</li>`).join("")}</ol>
<h2>Shards</h2>
<form id="admin">
  <label>Token <input name="token" type="password" autocomplete="off"></label>
  <label>Shards <input name="count" type="number" min="1" max="64" size="4"></label>
  <button>Show or resize</button>
</form>
<table id="shards"></table>
<p id="moves" role="status"></p>
<script type="module">
  const at = (id) => document.getElementById(id);
  at("click").onclick = async () => {
    const answer = await fetch("/click", { method: "POST" });
    at("score").textContent = answer.ok ? (await answer.json()).score : await answer.text();
  };
  let timer;
  async function show(count) {
    clearTimeout(timer);
    const { token } = at("admin").elements;
    const answer = await fetch("/shards" + (count ? "?count=" + count : ""), { method: count ? "POST" : "GET", headers: { authorization: "Bearer " + token.value } });
    if (!answer.ok) return (at("moves").textContent = await answer.text());
    const { shards, moves, isBusy } = await answer.json();
    at("shards").innerHTML = "<tr><th>shard<th>slots<th>keys<th>memory</tr>" + shards.map((one) => "<tr><td>" + one.shard + "<td><meter max=16384 value=" + one.slots + "></meter> " + one.slots + "<td>" + one.keys + "<td>" + (one.usedMemory / 2 ** 20).toFixed(1) + " MB</tr>").join("");
    at("moves").textContent = moves.map(({ from, to, slots, problem }) => slots + " slots are migrating from " + from + " to " + to + (problem ? " (" + problem + ")" : "")).join(", ") || (isBusy ? "Deleting migrated keys from their old shards." : "No migration in progress.");
    if (isBusy) timer = setTimeout(show, 500);
  }
  at("admin").onsubmit = (event) => {
    event.preventDefault();
    void show(event.target.elements.count.value);
    event.target.elements.count.value = "";
  };
</script>
</html>
`;
