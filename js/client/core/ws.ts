// The build bundles ws into this module. As a dependency, it would resolve to its stub for browsers under Jest's jsdom,
// and its require() calls would fail in an application that is bundled as an ES module.
export { WebSocket } from "ws";
