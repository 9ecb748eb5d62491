// Compares the classes and interfaces that are new or have grown since 371eb1d, whose types.ts covers the others.
import type { Accepts, Changed, Missing, None } from "../../05911d7/programs/compatible.js";
import type * as now from "cachelet";
import type * as then from "../types/index.js";
import type * as nowCache from "cachelet/cache";
import type * as thenCache from "../types/cache/index.js";
import type * as nowHttp from "cachelet/http";
import type * as thenHttp from "../types/http/rest.js";
import type * as nowIoredis from "cachelet/ioredis";
import type * as thenIoredis from "../types/drivers/ioredis.js";
import type * as nowLive from "cachelet/live";
import type * as thenLive from "../types/frameworks/live.js";
import type * as nowRdb from "cachelet/rdb";
import type * as thenRdb from "../types/rdb.js";
import type * as nowRemote from "cachelet/remote";
import type * as thenRemote from "../types/remote/index.js";
import type * as nowSession from "cachelet/session";
import type * as thenSession from "../types/frameworks/session.js";

export type Received = [
  None<Changed<now.TraceCall, then.TraceCall>>,
  None<Changed<now.TraceResult, then.TraceResult>>,
  None<Changed<now.TraceError, then.TraceError>>,
  None<Changed<nowSession.Session<number>, thenSession.Session<number>>>,
  None<Changed<nowSession.Sessions<number>, thenSession.Sessions<number>>>,
  None<Changed<nowSession.SessionState<number>, thenSession.SessionState<number>>>,
  None<Changed<nowSession.SessionWarning, thenSession.SessionWarning>>,
  None<Changed<nowRemote.SignedOutError, thenRemote.SignedOutError>>,
  None<Changed<nowCache.BetterAuthStorage, thenCache.BetterAuthStorage>>,
  None<Changed<nowIoredis.LocalServer, thenIoredis.LocalServer>>,
  None<Changed<nowLive.LiveState<number>, thenLive.LiveState<number>>>,
  None<Changed<nowRdb.ImportProgress, thenRdb.ImportProgress>>,
  None<Changed<nowRdb.ExportProgress, thenRdb.ExportProgress>>,
  None<Changed<nowRdb.PartialImport, thenRdb.PartialImport>>,
  None<Changed<nowRdb.ImportReport, thenRdb.ImportReport>>,
  None<Changed<nowRdb.ImportError, thenRdb.ImportError>>,
  None<Changed<now.Commands, Pick<then.Commands, "functionDump">>>,
];

export type PassedIn = [
  Accepts<now.Duration, then.Duration>,
  Accepts<now.TraceHook, then.TraceHook>,
  Accepts<nowHttp.ScopeEntry, thenHttp.ScopeEntry>,
  Accepts<now.Store, then.Store, Missing<now.Store, then.Store>>,
];

/** Comparing the clients' signatures is slow. everywhere.ts calls their new methods instead. */
export type Clients = [
  None<Missing<now.Cachelet, then.Cachelet>>,
  None<Missing<now.AsyncClient, then.AsyncClient>>,
  None<Missing<now.Pipeline, then.Pipeline>>,
  None<Missing<now.Multi, then.Multi>>,
  None<Missing<now.AsyncPipeline, then.AsyncPipeline>>,
  None<Missing<now.AsyncMulti, then.AsyncMulti>>,
];
