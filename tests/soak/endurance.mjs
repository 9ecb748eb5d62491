// The long endurance run: `node tests/soak/endurance.mjs [WORD...]`. Words select workloads by name.
import { launch } from "../js/endurance/launch.mjs";

launch("long");
