// <cachelet-playground> embeds the playground in another page. It runs in an iframe and saves nothing. The lines of its
// text are offered at the prompt, `given` has setup commands separated by semicolons, and `lesson` is a lesson's ID.
//
//   <script type="module" src="https://…/element.js"></script>
//   <cachelet-playground given="ZADD board 3 ada 5 bob">ZRANGE board 0 -1 REV</cachelet-playground>
class CacheletPlayground extends HTMLElement {
  connectedCallback() {
    if (this.shadowRoot) return;
    const asked = new URLSearchParams();
    for (const line of (this.getAttribute("given") ?? "").split(";"))
      if (line.trim()) asked.append("given", line.trim());
    for (const line of this.textContent.split("\n")) if (line.trim()) asked.append("try", line.trim());
    if (this.hasAttribute("lesson")) asked.set("lesson", this.getAttribute("lesson"));
    const frame = document.createElement("iframe");
    frame.src = new URL(`./#${asked}`, import.meta.url).href;
    frame.title = this.getAttribute("title") ?? "Redis playground";
    frame.style.cssText = "width: 100%; height: 100%; border: 0";
    const style = document.createElement("style");
    style.textContent =
      ":host { display: block; height: 28rem; border: 1px solid light-dark(#e2dfd8, #2c3035); border-radius: 8px; overflow: hidden }";
    this.attachShadow({ mode: "open" }).append(style, frame);
  }
}

customElements.define("cachelet-playground", CacheletPlayground);
