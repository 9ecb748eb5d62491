// The wrap() method of cachelet/cache.
// Declare it with feature() and scenario() from ../registry.mjs.
export {};
