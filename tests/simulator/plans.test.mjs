// The saved plans without `maxstorage`.
//
// needs: redis-server, redis8-server, libfaketime
import { testSavedPlans } from "./saved-plans.mjs";

testSavedPlans(({ maxstorage }) => !maxstorage);
