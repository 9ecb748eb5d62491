// The short endurance run: `node tests/js/run-endurance.mjs [WORD...]`. Words select workloads by name.
import { launch } from "./endurance/launch.mjs";

launch("short");
