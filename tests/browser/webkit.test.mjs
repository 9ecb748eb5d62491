// Runs the browser suites in WebKitGTK.
// needs: webkit
import { suitesIn } from "./suites-in.mjs";

suitesIn("webkit");
