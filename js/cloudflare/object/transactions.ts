// Reports the application's transactions to the parts of an object that mirror rows in memory.

interface Transactions {
  transaction(...args: unknown[]): Promise<unknown>;
  transactionSync(work: () => unknown): unknown;
}

/** Calls `repair` after a transaction that may have been rolled back, if `countWrites()` has changed during it. */
export function afterRollback(objectStorage: unknown, countWrites: () => number, repair: () => unknown): void {
  const storage = objectStorage as Transactions;
  const { transaction, transactionSync } = storage;
  storage.transaction = async (...args) => {
    const writes = countWrites();
    try {
      return await transaction.apply(storage, args);
    } finally {
      // An explicit rollback() does not throw.
      if (countWrites() !== writes) await repair();
    }
  };
  storage.transactionSync = (work) => {
    const writes = countWrites();
    try {
      return transactionSync.call(storage, work);
    } catch (error) {
      if (countWrites() !== writes) repair();
      throw error;
    }
  };
}
