import { memoryRoom, type ProcessUsage } from "../io/machine.ts";
import type { Connections } from "../io/connections.ts";
import type { Clock, LogLine, MetricRow, Random, Tracer } from "../io/mod.ts";
import { groupsOf, type ShardRuntime } from "../node/runtime.ts";
import { handleForwarded } from "./admin/mod.ts";
import type { AuditLog } from "./audit_log.ts";
import type { Gate, TokenDays } from "./auth/mod.ts";
import { BodyReader } from "./transport/body.ts";
import type { CertificateFacts } from "./transport/certificates.ts";
import type { HttpContext, HttpSettings, NodeIdentity } from "./context.ts";
import type { FileHandleMonitor } from "./transport/handle_monitor.ts";
import { createHandler, type Handler } from "./handler.ts";
import { HealthMonitor } from "./metrics/health.ts";
import { LargeReplies, Outgoing } from "./transport/outgoing.ts";
import { Limiter } from "./limits/mod.ts";
import { LiveReaders } from "./live/live_readers.ts";
import { metricRows } from "./metrics/mod.ts";
import { UpstreamProxy } from "./proxy/mod.ts";
import type { Samples } from "./metrics/history.ts";
import type { LogRequest } from "./request_log.ts";
import { responseOf } from "./transport/response.ts";
import { RecentReads } from "./transport/shared_body.ts";
import { type Arrival, StalledClients } from "./transport/stalled_clients.ts";
import { Traffic } from "./exchange.ts";

/** How long used tokens are reported. Reports are more frequent. */
const TOKENS_USED_MS = 60_000;

/** Handles all requests of a shard, for clients. */
export class ClientPlane {
  readonly handle: Handler;
  /** The admin API uses this, too. */
  readonly context: HttpContext;
  readonly #createHandler: (changed: Partial<HttpContext>) => Handler;
  #handleAdmin: Handler | undefined;
  readonly #bodies: BodyReader;
  readonly #proxy: UpstreamProxy;
  readonly #liveReaders: LiveReaders;
  readonly #limiter: Limiter;
  readonly #outgoing: Outgoing;
  readonly #stalled: StalledClients;

  constructor(options: {
    runtime: ShardRuntime;
    io: { clock: Clock; random: Random; tracer?: Tracer | undefined };
    settings: HttpSettings;
    identity: NodeIdentity;
    /** Checks tokens. By default, everything is allowed. */
    gate?: Gate | undefined;
    /** When the node's certificates expire. @default none */
    certificates?: () => readonly CertificateFacts[];
    /** Problems with changed auth files and certificates. Only for the first shard. */
    fileProblems?: () => readonly string[];
    /** See {@linkcode PlaneFacts.oldData}. Only for the first shard. */
    oldData?: () => string | undefined;
    /** Resources of the process. Missing in a simulation. */
    usage?: () => ProcessUsage;
    /** Only for the first shard. */
    samples?: Samples;
    /** Only for the first shard, and only with an auth file. */
    tokenDays?: TokenDays | undefined;
    /** Hosts of the nodes, by their ids. Only for the first shard, which checks their health. */
    hosts?: () => ReadonlyMap<number, string>;
    /** Log for operators. Only for the first shard. */
    log?: LogLine;
    /** Missing in a simulation. */
    handles?: FileHandleMonitor;
    connections?: Connections | undefined;
    onError: (reason: unknown) => void;
    audit?: AuditLog | undefined;
    /** Logs every request if `settings.logRequests` is set. */
    logRequest?: LogRequest;
  }) {
    const { runtime, io, settings, identity, gate, usage, handles } = options;
    const startedMs = io.clock.monotonicMs();
    this.#bodies = new BodyReader(
      io.clock,
      settings.bodyBytesInFlightMax,
      settings.appendBytesMax,
      memoryRoom(io.clock, settings.memoryBytesMax),
    );
    this.#liveReaders = new LiveReaders(io.clock, settings.liveReadersMax, handles);
    if (gate !== undefined) gate.onRenew = () => this.#liveReaders.checkAll();
    this.#stalled = new StalledClients(io.clock, options.connections);
    this.#outgoing = new Outgoing(io.clock, settings.outgoingBytesMax, this.#stalled);
    this.#proxy = new UpstreamProxy(settings, runtime.streams, io.clock, options.onError);
    const bodies = this.#bodies;
    const readers = this.#liveReaders;
    const limiter = this.#limiter = new Limiter({
      ...io,
      access: runtime.access,
      listings: runtime.listings,
      admission: runtime.admission,
      bodies,
      queue: readers.turns,
      limits: settings.limits,
      trustedProxies: settings.trustedProxies,
      onError: options.onError,
    });
    const traffic = new Traffic();
    const facts = () => ({
      traffic: { responses: traffic.responses, durations: traffic.durations },
      liveReaders: { now: readers.count, max: readers.max, refused: readers.refused },
      bodies: { now: bodies.bytesInFlight, max: bodies.bytesMax, refused: bodies.refused },
      limited: { ...limiter.refused },
      keysProblem: gate?.problem,
      health: health?.latest,
      fileProblems: options.fileProblems?.() ?? [],
      oldData: options.oldData?.(),
      tokensUsed: gate?.usedSince(io.clock.wallMs() - TOKENS_USED_MS),
    });
    const { nodeId } = identity;
    let health: HealthMonitor | undefined;
    runtime.plane = {
      facts,
      busy: () => {
        const streams = runtime.streams.busy.report(), senders = limiter.report();
        return streams && senders && { streams, senders };
      },
      operate: (request) =>
        handleForwarded({ nodeId, node: runtime, context }, request, options.onError),
    };
    const context: HttpContext = this.context = {
      streams: runtime.streams,
      buckets: runtime.buckets,
      listings: runtime.listings,
      snapshots: runtime.snapshots,
      signals: runtime.signals,
      access: runtime.access,
      subscriptions: runtime.subscriptions,
      folds: runtime.folds,
      keys: runtime.keys,
      webhooks: runtime.webhooks,
      clock: io.clock,
      random: io.random,
      tracer: io.tracer,
      admission: runtime.admission,
      bodies: this.#bodies,
      liveReaders: this.#liveReaders,
      proxy: this.#proxy,
      recentReads: new RecentReads(),
      largeReplies: new LargeReplies(io.clock),
      outgoing: this.#outgoing,
      stalled: this.#stalled,
      traffic,
      samples: options.samples,
      tokenDays: options.tokenDays,
      settings,
      gate,
      limiter,
      audit: options.audit,
      facts: async () => {
        const shards = await runtime.shards();
        return {
          ...identity,
          process: usage?.(),
          wallMs: io.clock.wallMs(),
          certificates: options.certificates?.() ?? [],
          uptimeMs: io.clock.monotonicMs() - startedMs,
          stopping: runtime.stopping,
          draining: runtime.draining,
          groups: groupsOf(shards),
          shards,
          health: shards.find(({ plane }) => plane?.health !== undefined)?.plane?.health,
          isConnected: (member) => runtime.isConnected(member),
        };
      },
    };
    const { logRequest, hosts, log, onError } = options;
    if (hosts !== undefined && log !== undefined) {
      const { clock } = io;
      health = new HealthMonitor({ clock, runtime, facts: context.facts, hosts, log, onError });
    }
    const requestLog = settings.logRequests && logRequest !== undefined
      ? { clock: io.clock, write: logRequest }
      : undefined;
    this.#createHandler = (changed) =>
      createHandler({ ...context, ...changed }, options.onError, requestLog);
    this.handle = this.#createHandler({});
  }

  /** Handles a request of the program that contains this node. */
  async fetch(request: Request, arrival?: Arrival): Promise<Response> {
    return responseOf(await this.handle(request, arrival));
  }

  /**
   * Handles the same requests at the admin address. Pages of other origins can't use it, and its
   * handler writes the audit log.
   */
  get handleAdmin(): Handler {
    const changed = { corsOrigins: "off", refusesForeignPages: false } as const;
    const settings = { ...this.context.settings, ...changed };
    return this.#handleAdmin ??= this.#createHandler({
      settings,
      audit: undefined,
      limiter: undefined,
    });
  }

  async metrics(): Promise<MetricRow[]> {
    return metricRows(await this.context.facts());
  }

  /**
   * Ends live reads normally and refuses new ones. Also ends the answers that other servers send, and
   * resolves when that is stored.
   */
  endLiveReads(): Promise<void> {
    const ended = this.#proxy.end();
    this.#liveReaders.close();
    return ended;
  }

  /** See {@linkcode BodyReader.settle}. A node also closes connections while it keeps running. */
  settle(): Promise<void> {
    return this.#bodies.settle();
  }

  /** Ends all requests. */
  close(): void {
    this.#liveReaders.close();
    this.#limiter.close();
    this.#bodies.close();
    this.#outgoing.close();
    this.#stalled.close();
  }
}
