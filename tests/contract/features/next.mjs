// The cache handlers of cachelet/next.
// Declare them with feature(name, { title, isNodeOnly: true }) and scenario() from ../registry.mjs.
export {};
