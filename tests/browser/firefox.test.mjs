// Runs the browser suites in Firefox.
// needs: firefox
import { suitesIn } from "./suites-in.mjs";

suitesIn("firefox");
