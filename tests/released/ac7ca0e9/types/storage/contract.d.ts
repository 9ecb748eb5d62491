export { 
after, 
check, 
closed, 
isName, 
Owners, } from "./internal/contract.js";
