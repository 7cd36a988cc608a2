import type { ProcessUsage } from "../io/machine.ts";
import type { Clock, Random, Tracer } from "../io/mod.ts";
import type { Health } from "../protocol/mod.ts";
import type { Admission, GroupAccess, GroupFacts, ShardFacts } from "../shard/mod.ts";
import type { Buckets } from "../node/streams/buckets.ts";
import type { Folds } from "../node/folds/folds.ts";
import type { Listings } from "../node/streams/listing.ts";
import type { Signals } from "../node/signals/signals.ts";
import type { StreamSnapshots } from "../node/streams/stream_snapshots.ts";
import type { Webhooks } from "../node/subscriptions/delivery.ts";
import type { KeyStore } from "../node/subscriptions/key_store.ts";
import type { Subscriptions } from "../node/subscriptions/subscriptions.ts";
import type { Streams } from "../node/streams/streams.ts";
import type { WebhookAllowList } from "../io/egress/mod.ts";
import type { AuditLog } from "./audit_log.ts";
import type { Gate, Limits, TokenDays } from "./auth/mod.ts";
import type { CertificateFacts } from "./transport/certificates.ts";
import type { BodyReader } from "./transport/body.ts";
import type { LargeReplies, Outgoing } from "./transport/outgoing.ts";
import type { Limiter } from "./limits/mod.ts";
import type { LiveReaders } from "./live/live_readers.ts";
import type { UpstreamProxy } from "./proxy/proxy.ts";
import type { RecentReads } from "./transport/shared_body.ts";
import type { Samples } from "./metrics/history.ts";
import type { StalledClients } from "./transport/stalled_clients.ts";
import type { Traffic } from "./exchange.ts";
import type { SettingStages } from "../protocol/mod.ts";

/** Identifies the node. */
export interface NodeIdentity {
  readonly nodeId: number;
  readonly clusterId: string;
  readonly version: string;
  /** Git commit of the program; null if it is unknown. */
  readonly commit?: string | null;
  readonly stages?: SettingStages;
}

/** State of the node, for health and metrics. */
export interface NodeFacts extends NodeIdentity {
  readonly uptimeMs: number;
  /** The node's clock, in ms since the Unix epoch. */
  readonly wallMs: number;
  /** When its certificates expire. */
  readonly certificates: readonly CertificateFacts[];
  /** Undefined if the node runs inside another program. */
  readonly process: ProcessUsage | undefined;
  /** Whether it is shutting down. */
  readonly stopping: boolean;
  /** Whether it leads as few groups as possible. */
  readonly draining: boolean;
  readonly groups: readonly GroupFacts[];
  readonly shards: readonly ShardFacts[];
  /** Health of the cluster; undefined while the node starts. */
  readonly health?: Health | undefined;
  /** Whether the member of another node is connected. */
  readonly isConnected: (member: string) => boolean;
}

/** Everything that handlers of requests use. */
export interface HttpContext {
  readonly access: GroupAccess;
  readonly streams: Streams;
  readonly buckets: Buckets;
  readonly listings: Listings;
  readonly snapshots: StreamSnapshots;
  readonly signals: Signals;
  readonly subscriptions: Subscriptions;
  readonly folds: Folds;
  /** Keys for webhooks and for the tokens of subscriptions. */
  readonly keys: KeyStore;
  readonly webhooks: Webhooks;
  readonly clock: Clock;
  readonly random: Random;
  /** Undefined if tracing is off. */
  readonly tracer?: Tracer | undefined;
  /** Decides whether to read the body of a write. */
  readonly admission: Admission;
  readonly bodies: BodyReader;
  readonly liveReaders: LiveReaders;
  /** What the proxy does on this shard. */
  readonly proxy: UpstreamProxy;
  readonly recentReads: RecentReads;
  readonly largeReplies: LargeReplies;
  readonly outgoing: Outgoing;
  readonly stalled: StalledClients;
  readonly traffic: Traffic;
  /** Samples of the whole node. Undefined on all shards but the first. */
  readonly samples: Samples | undefined;
  /** Days on which tokens were used on this node. Undefined on all shards but the first. */
  readonly tokenDays: TokenDays | undefined;
  readonly settings: HttpSettings;
  /** Checks tokens; undefined allows everything. */
  readonly gate: Gate | undefined;
  /** Limits each sender. Undefined at the admin address, so that operators always get through. */
  readonly limiter: Limiter | undefined;
  /** Logs changes by operators at the address for clients. */
  readonly audit?: Pick<AuditLog, "add"> | undefined;
  readonly facts: () => Promise<NodeFacts>;
}

/** Configuration for HTTP. */
export interface HttpSettings {
  readonly longPollTimeoutMs: number;
  readonly sseMaxAgeMs: number;
  /** `*`, `off`, or the allowed origins. */
  readonly corsOrigins: "*" | "off" | readonly string[];
  /**
   * Whether to refuse changes by pages of other machines, because only this machine can reach the
   * server, and it needs no tokens.
   */
  readonly refusesForeignPages?: boolean;
  readonly console: boolean;
  /** How long deleted data stays on disks and in backups; undefined if there is no limit. */
  readonly erasedWithinMs?: number | undefined;
  /** Where clients reach the node; undefined if their requests show it. */
  readonly publicUrl?: string | undefined;
  readonly appendBytesMax: number;
  /** Maximum size of an append batch and number of its items. */
  readonly batchBytesMax: number;
  readonly batchItemsMax: number;
  readonly snapshotBytesMax: number;
  readonly producerIdBytesMax: number;
  readonly streamSeqBytesMax: number;
  /** Maximum size of all request bodies in a shard. Above it, requests get `overloaded`. */
  readonly bodyBytesInFlightMax: number;
  /** Limit of the container or service, if there is one. Above it, large bodies get `overloaded`. */
  readonly memoryBytesMax?: number | undefined;
  /**
   * Maximum size of large responses that clients of a shard haven't taken yet. The more there are,
   * the less each response contains.
   */
  readonly outgoingBytesMax: number;
  /** Maximum number of live reads in a shard. Above it, requests get `overloaded`. */
  readonly liveReadersMax: number;
  readonly webhooks: {
    /** Addresses that webhooks can reach although they aren't public. */
    readonly allow: WebhookAllowList;
    /** Whether webhooks can reach this machine. */
    readonly isDevelopment: boolean;
    /** Maximum number of requests at the same time in a shard. */
    readonly requestsMax: number;
  };
  /** The limits of each sender whose token has none. */
  readonly limits?: Limits;
  /** Networks of proxies that can name the address of a client. */
  readonly trustedProxies?: readonly string[];
  /** Patterns of URLs that the proxy can send requests to. It is off without any. */
  readonly proxyAllow?: readonly string[];
  /** File for changes by operators. */
  readonly auditLog?: string | undefined;
  readonly logRequests: boolean;
}
