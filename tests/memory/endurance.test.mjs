// The short endurance run: `node tests/memory/endurance.test.mjs [WORD...]`. Words select workloads by name.
import { launch } from "./endurance/launch.mjs";

launch("short");
