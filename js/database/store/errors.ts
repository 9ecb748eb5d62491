// Reads the errors that stores throw.

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

/** Whether the error's cause is a browser's `QuotaExceededError`. */
export const isOverQuota = (error: unknown): boolean =>
  ((error as Error | undefined)?.cause as Error | undefined)?.name === "QuotaExceededError";
