export * from "../errors/index.js";
export { LaggedError } from "./subscription.js";
