// Compares current classes and interfaces with the released ones. declared-*.ts covers functions and options.
import type { Accepts, Changed, Fits, Missing, None } from "../../05911d7/programs/compatible.js";
import type * as now from "cachelet";
import type * as then from "../types/index.js";
import type * as nowCache from "cachelet/cache";
import type * as thenCache from "../types/cache/index.js";
import type * as nowKeyv from "cachelet/keyv";
import type * as thenKeyv from "../types/cache/keyv.js";
import type * as nowHono from "cachelet/hono";
import type * as thenHono from "../types/frameworks/hono.js";
import type * as nowNext from "cachelet/next";
import type * as thenNext from "../types/frameworks/next.js";
import type * as nowIoredis from "cachelet/ioredis";
import type * as thenIoredis from "../types/drivers/ioredis.js";
import type * as nowServer from "cachelet/server";
import type * as thenServer from "../types/server/index.js";
import type * as nowHttp from "cachelet/http";
import type * as thenHttp from "../types/http/rest.js";
import type * as nowRdb from "cachelet/rdb";
import type * as thenRdb from "../types/rdb.js";
import type * as nowTabs from "cachelet/tabs";
import type * as thenTabs from "../types/tabs/index.js";
import type * as nowAdapter from "cachelet/storage/adapter";
import type * as thenAdapter from "../types/storage/adapter.js";
import type * as nowDenoKv from "cachelet/storage/deno-kv";
import type * as thenDenoKv from "../types/storage/deno-kv.js";
import type * as nowKv from "cachelet/storage/workers-kv";
import type * as thenKv from "../types/storage/workers-kv.js";
import type * as nowSql from "cachelet/storage/durable-object";
import type * as thenSql from "../types/storage/durable-object.js";
import type * as nowDeno from "cachelet/deno";
import type * as thenDeno from "../types/deno/index.js";
import type * as nowTyped from "cachelet/typed";
import type * as thenTyped from "../types/client/typed.js";
import type * as nowLive from "cachelet/live";
import type * as thenLive from "../types/frameworks/live.js";
import type * as nowReact from "cachelet/react";
import type * as thenReact from "../types/frameworks/react.js";

export type Received = [
  None<Changed<now.Cleared, then.Cleared>>,
  None<Changed<now.InterruptedError, then.InterruptedError>>,
  None<Changed<nowTyped.Typed, thenTyped.Typed>>,
  None<Changed<nowTyped.AsyncTyped, thenTyped.AsyncTyped>>,
  None<Changed<nowTyped.TypedJson, thenTyped.TypedJson>>,
  None<Changed<nowTyped.AsyncTypedJson, thenTyped.AsyncTypedJson>>,
  None<Changed<nowLive.LiveStore<number>, thenLive.LiveStore<number>>>,
  None<Changed<nowLive.LiveState<number>, thenLive.LiveState<number>>>,
  None<Changed<nowReact.WrapResult<number>, thenReact.WrapResult<number>>>,
  None<Changed<nowDeno.SharedClient, thenDeno.SharedClient>>,
  None<Changed<now.Commands, then.Commands>>,
  None<Changed<now.Commands<Uint8Array>, then.Commands<Uint8Array>>>,
  None<Changed<now.Waiting, then.Waiting>>,
  None<Changed<now.Stats, then.Stats>>,
  None<Changed<now.Recovered, then.Recovered>>,
  None<Changed<now.Message, then.Message>>,
  None<Changed<now.Subscription, then.Subscription>>,
  None<Changed<now.Connection, then.Connection>>,
  None<Changed<now.ByteStream, then.ByteStream>>,
  None<Changed<now.ReplyError, then.ReplyError>>,
  None<Changed<now.ClosedError, then.ClosedError>>,
  None<Changed<now.EngineLostError, then.EngineLostError>>,
  None<Changed<now.StorageError, then.StorageError>>,
  None<Changed<now.StorageTakenError, then.StorageTakenError>>,
  None<Changed<now.LaggedError, then.LaggedError>>,
  None<Changed<nowCache.Cache, thenCache.Cache>>,
  None<Changed<nowCache.CacheStats, thenCache.CacheStats>>,
  None<Changed<nowKeyv.KeyvStore, thenKeyv.KeyvStore>>,
  None<Changed<nowHono.Session, thenHono.Session>>,
  None<Changed<nowNext.ResponseHandler, thenNext.ResponseHandler>>,
  None<Changed<nowIoredis.LocalServer, thenIoredis.LocalServer>>,
  None<Changed<nowServer.Server, thenServer.Server>>,
  None<Changed<nowServer.Listener, thenServer.Listener>>,
  None<Changed<nowServer.UnsafeAddressError, thenServer.UnsafeAddressError>>,
  None<Changed<nowHttp.Answer, thenHttp.Answer>>,
  None<Changed<nowHttp.Rest, thenHttp.Rest>>,
  None<Changed<nowRdb.ImportReport, thenRdb.ImportReport>>,
  None<Changed<nowRdb.ImportError, thenRdb.ImportError>>,
  None<Changed<nowTabs.Shared, thenTabs.Shared>>,
  None<Changed<nowTabs.InterruptedError, thenTabs.InterruptedError>>,
  Fits<nowAdapter.Operation, thenAdapter.Operation>,
];

export type PassedIn = [
  Accepts<now.Size, then.Size>,
  Accepts<nowTyped.Storable, thenTyped.Storable>,
  Accepts<nowTyped.JsonPath, thenTyped.JsonPath>,
  Accepts<nowDeno.Kv, thenDeno.Kv, Missing<nowDeno.Kv, thenDeno.Kv>>,
  Accepts<now.Arg, then.Arg>,
  Accepts<now.Many, then.Many>,
  Accepts<now.Integer, then.Integer>,
  Accepts<now.Dial, then.Dial>,
  Accepts<now.Listener, then.Listener>,
  Accepts<now.ByteStream, then.ByteStream, Missing<now.ByteStream, then.ByteStream>>,
  Accepts<now.RequestContext, then.RequestContext, Missing<now.RequestContext, then.RequestContext>>,
  Accepts<now.Peer, then.Peer, Missing<now.Peer, then.Peer>>,
  Accepts<now.Transport, then.Transport, Missing<now.Transport, then.Transport>>,
  Accepts<now.Storage, then.Storage, Missing<now.Storage, then.Storage>>,
  Accepts<now.Store, then.Store, Missing<now.Store, then.Store>>,
  Accepts<now.Executor, then.Executor, Missing<now.Executor, then.Executor>>,
  Accepts<nowCache.Duration, thenCache.Duration>,
  Accepts<nowHono.Database, thenHono.Database>,
  Accepts<nowNext.Database, thenNext.Database>,
  Accepts<nowServer.Port, thenServer.Port>,
  Accepts<nowServer.Source, thenServer.Source>,
  Accepts<nowHttp.Call, thenHttp.Call, Missing<nowHttp.Call, thenHttp.Call>>,
  Accepts<nowRdb.Source, thenRdb.Source>,
  Accepts<nowAdapter.Limits, thenAdapter.Limits, Missing<nowAdapter.Limits, thenAdapter.Limits>>,
  Accepts<
    nowAdapter.InstantStorage,
    thenAdapter.InstantStorage,
    Missing<nowAdapter.InstantStorage, thenAdapter.InstantStorage>
  >,
  Accepts<nowDenoKv.KvLike, thenDenoKv.KvLike, Missing<nowDenoKv.KvLike, thenDenoKv.KvLike>>,
  Accepts<nowKv.KVNamespaceLike, thenKv.KVNamespaceLike, Missing<nowKv.KVNamespaceLike, thenKv.KVNamespaceLike>>,
  Accepts<nowSql.ObjectStorage, thenSql.ObjectStorage, Missing<nowSql.ObjectStorage, thenSql.ObjectStorage>>,
];

/** Chains are too deeply recursive to compare. Their methods derive from Commands, which is compared above. */
type Recursive = "binary" | "client" | "pipeline" | "multi" | "transaction";

export type Clients = [
  None<Changed<now.Cachelet, Omit<then.Cachelet, Recursive>>>,
  None<Changed<now.AsyncClient, Omit<then.AsyncClient, Recursive>>>,
  None<Missing<now.Cachelet, then.Cachelet>>,
  None<Missing<now.AsyncClient, then.AsyncClient>>,
  None<Missing<now.Pipeline, then.Pipeline>>,
  None<Missing<now.Multi, then.Multi>>,
  None<Missing<now.AsyncPipeline, then.AsyncPipeline>>,
  None<Missing<now.AsyncMulti, then.AsyncMulti>>,
];
