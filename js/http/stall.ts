// The test for a client that has stopped reading, which reply streams, a cluster's backlogs and scoped connections share.

/** Long enough for a client on a slow network to take a chunk of its output. */
const STALL_TIMEOUT_MS = 5_000;

/** A client that is in nobody's way gets longer. */
const UNCONTENDED_TIMEOUT_MS = 30_000;

/** No event reports that a client does not read, so whatever holds its output checks at this interval. */
export const STALL_CHECK_MS = 1_000;

/**
 * Whether a client whose output has not moved since `progressAt` has stalled. `isContended` says that other clients need
 * its memory or its turn.
 */
export const hasStalled = (progressAt: number, isContended: boolean): boolean =>
  Date.now() - progressAt >= (isContended ? STALL_TIMEOUT_MS : UNCONTENDED_TIMEOUT_MS);
