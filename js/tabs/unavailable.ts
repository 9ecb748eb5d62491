// The error for a browser that has the APIs for sharing between tabs, but does not let this page use them.
import { StorageError } from "../errors/index.js";

export const unavailable = (api: string, cause: unknown): StorageError =>
  new StorageError(
    `openShared() cannot use ${api} (${String(cause)}). The browser may block site data, or the page may be sandboxed`,
    cause,
  );
