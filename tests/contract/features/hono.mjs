// The response cache and the sessions of cachelet/hono.
// Declare them with feature() and scenario() from ../registry.mjs.
export {};
