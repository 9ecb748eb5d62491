// @ts-check
// The services of the dashboard's page that its views use.

/**
 * @typedef {object} Page
 * @property {boolean} isRemote Whether the target is a deployment.
 * @property {boolean} isCluster
 * @property {() => Promise<import("./inspector.js").Inspector>} connect Returns the dashboard's connection, or opens one.
 * @property {(focus?: string) => void} redraw Draws the view if it is shown, then focuses the element that a selector matches.
 * @property {(key: Uint8Array, database: number, returnTo: string) => void} openKey Shows a key. Closing it focuses `returnTo`.
 * @property {(line: string, risk: string) => Promise<boolean>} confirm Asks whether a command may run.
 */

export {};
