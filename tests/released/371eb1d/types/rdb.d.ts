export * from "./redis-files/index.js";
