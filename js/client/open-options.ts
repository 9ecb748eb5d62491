// The names of the options of open(). A tab checks them before it has loaded the code that opens a database.
import type { OptionNames } from "../errors/options.js";
import type { OpenOptions } from "./open.js";

export const OPEN_OPTIONS: OptionNames<OpenOptions> = {
  storage: 1,
  module: 1,
  config: 1,
  replicaOf: 1,
  dial: 1,
  connectTimeout: 1,
  commandTimeout: 1,
  maxConnections: 1,
  prepared: 1,
  seed: 1,
  now: 1,
  databases: 1,
  sentinel: 1,
  memoryLimit: 1,
  scriptSteps: 1,
  recover: 1,
  loadOnDemand: 1,
  takeOver: 1,
  onLoading: 1,
  onProgress: 1,
  onCleared: 1,
};
