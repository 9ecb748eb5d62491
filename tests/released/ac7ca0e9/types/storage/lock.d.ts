export { 
Lock, } from "./internal/lock.js";
