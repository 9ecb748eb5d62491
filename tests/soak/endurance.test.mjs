// The long endurance run: `node tests/soak/endurance.test.mjs [WORD...]`. Words select workloads by name.
import { launch } from "../memory/endurance/launch.mjs";

launch("long");
