// Every feature, including those that cannot be bundled for workerd or a browser.
import "./index.mjs";
import "./next.mjs";
