// The saved plans with `maxstorage`.
//
// needs: redis-server, redis8-server, libfaketime
import { testSavedPlans } from "./saved-plans.mjs";

testSavedPlans(({ maxstorage }) => Boolean(maxstorage));
