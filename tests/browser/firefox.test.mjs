// The suites of a browser in Firefox.
// needs: firefox
import { suitesIn } from "./suites-in.mjs";

suitesIn("firefox");
