// The recipes in examples/recipes.
// Declare them with feature() and scenario() from ../registry.mjs.
export {};
