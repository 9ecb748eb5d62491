// The Keyv and unstorage adapters.
// Declare them with feature() and scenario() from ../registry.mjs.
export {};
