// Like types.ts, for cachelet/durable-object.
import type { Accepts, Changed, Missing, None } from "../../05911d7/programs/compatible.js";
import type * as now from "cachelet/durable-object";
import type * as then from "../types/cloudflare/durable-object.js";

export type Received = [
  None<Changed<now.SyncedClient, then.SyncedClient>>,
  None<Changed<now.OpenNextCache, then.OpenNextCache>>,
  None<Changed<now.Cluster, then.Cluster>>,
  None<Changed<now.ClusterStatus, then.ClusterStatus>>,
  None<Changed<now.ClusterCost, then.ClusterCost>>,
];

export type PassedIn = [
  Accepts<now.Region, then.Region>,
  Accepts<now.ObjectContext, then.ObjectContext, Missing<now.ObjectContext, then.ObjectContext>>,
  Accepts<now.CacheletStub, then.CacheletStub, Missing<now.CacheletStub, then.CacheletStub>>,
];

/** Only Cachelet itself uses these members. The symbol is private to each copy of the declarations. */
type Internal = "cacheletCluster" | "cacheletAttach" | "cacheletNext" | symbol;

export type Base = None<Changed<now.CacheletObject, Omit<then.CacheletObject, Internal>>>;
export type NextCache = None<Changed<now.NextCacheObject, Omit<then.NextCacheObject, Internal>>>;
