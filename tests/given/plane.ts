/**
 * The client API of a node with one shard, with simulated time.
 *
 * @module
 */

import type { Group } from "../../group/mod.ts";
import { Gate } from "../../http/auth/mod.ts";
import type { HttpSettings } from "../../http/context.ts";
import { ClientPlane } from "../../http/plane.ts";
import type { LogFields } from "../../node/log.ts";
import type { Webhooks } from "../../node/subscriptions/delivery.ts";
import { PeerConnections } from "../../node/cluster_member.ts";
import { type Io, ShardRuntime } from "../../node/runtime.ts";
import type { GroupAccess, ShardSetup } from "../../shard/mod.ts";
import type { ColdStore } from "../../storage/cold/mod.ts";
import { SimClock } from "../sim/clock.ts";
import { SimDisk } from "../sim/disk.ts";
import { SimNetwork } from "../sim/network.ts";
import { SimRandom } from "../sim/random.ts";
import { setupOf } from "./shard.ts";

/** The default settings for one shard. */
export const SETTINGS: HttpSettings = {
  longPollTimeoutMs: 20_000,
  sseMaxAgeMs: 60_000,
  corsOrigins: "*",
  console: true,
  appendBytesMax: 32 * 1024 * 1024,
  batchBytesMax: 32 * 1024 * 1024,
  batchItemsMax: 512,
  snapshotBytesMax: 128 << 20,
  producerIdBytesMax: 256,
  streamSeqBytesMax: 256,
  bodyBytesInFlightMax: 256 * 1024 * 1024,
  outgoingBytesMax: 256 * 1024 * 1024,
  liveReadersMax: 100,
  logRequests: false,
  webhooks: { allow: [], isDevelopment: true, requestsMax: 64 },
};

/** Result of {@linkcode givenPlane}. */
export interface GivenPlane {
  readonly clock: SimClock;
  readonly plane: ClientPlane;
  /** Errors that no request should cause. */
  readonly errors: unknown[];
  /** Log messages for the operator. */
  readonly lines: string[];
  /** The request log, if enabled in the settings. */
  readonly requests: LogFields[];
  readonly runtime: ShardRuntime;
  readonly groups: readonly Group[];
  readonly access: GroupAccess;
  /** Sends a request, and lets time pass until there is a response. Paths start with `/`. */
  ask(method: string, path: string, body?: BodyInit, headers?: HeadersInit): Promise<Response>;
  /** Sends a request without letting time pass. */
  begin(method: string, path: string, init?: RequestInit): Promise<Response>;
  close(): Promise<void>;
}

/**
 * Creates a node in memory with its HTTP handler.
 *
 * @param coldStore replaces the store in `setup`
 * @param authFile text of an auth file; without it, everything is allowed
 * @param webhooks without it, the node sends none
 * @param foldExecutor replaces the worker for folds, which doesn't support simulated time
 */
export async function givenPlane(
  settings: Partial<HttpSettings> = {},
  setup: Partial<ShardSetup> = {},
  coldStore?: ColdStore,
  authFile?: string,
  clock: SimClock = new SimClock(),
  webhooks?: Webhooks,
  foldExecutor?: Io["foldExecutor"],
): Promise<GivenPlane> {
  const random = new SimRandom(3);
  const network = new SimNetwork({ clock, random }).of(1);
  const openCold = coldStore && (() => Promise.resolve(coldStore));
  const io = {
    clock,
    random,
    disk: new SimDisk({ random }),
    network,
    openCold,
    webhooks,
    foldExecutor,
  };
  const errors: unknown[] = [];
  const lines: string[] = [];
  const requests: LogFields[] = [];
  const groups: Group[] = [];
  const whole = setupOf({ groupCount: 2, ...setup });
  const connections = new PeerConnections(whole.cluster, io, (line) => lines.push(line), {});
  const runtime = await clock.until(
    ShardRuntime.start(whole, io, [], {
      onFatal: (reason) => errors.push(reason),
      log: (line) => lines.push(line),
      onGroup: (group) => groups.push(group),
    }, connections),
  );
  const plane = new ClientPlane({
    runtime,
    io,
    settings: { ...SETTINGS, ...settings },
    identity: { nodeId: 1, clusterId: "ursula", version: "0.0.0" },
    gate: authFile === undefined
      ? undefined
      : new Gate({ text: authFile, keyFiles: new Map() }, clock, (line) => lines.push(line)),
    onError: (reason) => errors.push(reason),
    logRequest: (fields) => requests.push(fields),
  });
  const begin = (method: string, path: string, init: RequestInit = {}) =>
    plane.fetch(new Request(`http://node${path}`, { method, ...init }));
  return {
    clock,
    plane,
    errors,
    lines,
    requests,
    runtime,
    groups,
    access: runtime.access,
    begin,
    ask: (method, path, body, headers = { "content-type": "text/plain" }) =>
      clock.until(begin(method, path, { body, headers })),
    async close() {
      plane.endLiveReads();
      plane.close();
      await clock.until(runtime.stop());
      await clock.until(connections.close());
    },
  };
}
