// The bundle of the Code tab. It is loaded when first needed.
export { Workbench } from "./code/workbench.js";

/* global CODE_ASSETS: the worker's script and the client's methods, defined by scripts/site.mjs */
export const assets = CODE_ASSETS;
