// The suites of a browser in WebKitGTK.
// needs: webkit
import { suitesIn } from "./suites-in.mjs";

suitesIn("webkit");
