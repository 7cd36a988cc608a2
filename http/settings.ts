import type { WebhookAllowList } from "../io/egress/mod.ts";
import type { Limits } from "./auth/mod.ts";
import { isOnLoopback, type SharedAddress } from "./listen_address.ts";

/** More than any part of a body whose limit isn't an option, such as the manifest of a copy. */
const OTHER_BYTES_MAX = 32 << 20;

/** Configuration for HTTP. */
export interface HttpSettings {
  readonly longPollTimeoutMs: number;
  readonly sseMaxAgeMs: number;
  /** `*`, `off`, or the allowed origins. */
  readonly corsOrigins: "*" | "off" | readonly string[];
  /** Whether to refuse the requests of websites, because the server needs no tokens. */
  readonly refusesForeignPages?: boolean;
  /** The only networks that may connect besides private ones and this machine; all if undefined. */
  readonly publicCallers?: readonly string[] | undefined;
  readonly address: SharedAddress;
  /** The URLs that the options give the cluster's nodes. */
  readonly nodeUrls?: readonly string[];
  readonly console: boolean;
  /** How long deleted data stays on disks and in backups; undefined if there is no limit. */
  readonly erasedWithinMs?: number | undefined;
  /** The URL at which clients reach the node; if undefined, it is derived from each request. */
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
  /** Counts the large bodies of all shards; see `BodyBudget`. */
  readonly sharedBodyCount?: Int32Array;
  /** The process size that bodies may cause, and how many shards share it. */
  readonly processMemory?: { readonly bytesMax: number; readonly shards: number } | undefined;
  /** The memory limit of the container or service. Above it, large bodies get `overloaded`. */
  readonly memoryBytesMax?: number | undefined;
  /**
   * Maximum total size of the large responses that a shard's clients haven't read yet. The more
   * such responses there are, the less data each one gets.
   */
  readonly outgoingBytesMax: number;
  /** The most bytes of catch-up pages that can be on their way from a slow store or node. */
  readonly fetchBytesMax: number;
  /** Maximum total size of the writes that are queued while a shard is overloaded. */
  readonly waitingBytesMax: number;
  /**
   * Maximum number of live reads in a shard. Above it, requests get `overloaded`. Further streams of
   * a multiplexed read count as a fraction (`STREAMS_PER_READER`).
   */
  readonly liveReadersMax: number;
  /** The shard's part of `--max-live-readers`, which counts each stream. @default liveReadersMax */
  readonly liveStreamsMax?: number;
  readonly webhooks: {
    /** Addresses that webhooks can reach although they aren't public. */
    readonly allow: WebhookAllowList;
    /** Whether the options suggest that all users are local. Use {@linkcode isDevelopment}. */
    readonly isDevelopment: boolean;
  };
  /** The default limits for callers whose token sets none. */
  readonly limits?: Limits;
  /** Networks of the proxies that are trusted to report a client's address. */
  readonly trustedProxies?: readonly string[];
  /**
   * Patterns of the URLs that the proxy can send requests to. If there are none, the proxy is off.
   */
  readonly proxyAllow?: readonly string[];
  /** Whether the proxy can reach this machine under a host that `proxyAllow` names. */
  readonly proxiesToLoopback?: boolean;
  /** The path of the audit log, which records changes by operators. */
  readonly auditLog?: string | undefined;
  readonly logRequests: boolean;
}

/** No route accepts a longer request body. */
export function bodyBytesMaxOf(settings: HttpSettings): number {
  const { appendBytesMax, batchBytesMax, snapshotBytesMax } = settings;
  return Math.max(appendBytesMax, batchBytesMax, snapshotBytesMax) + OTHER_BYTES_MAX;
}

/** Whether all users are local, so that their webhooks may reach this machine. */
export function isDevelopment(settings: Pick<HttpSettings, "webhooks" | "address">): boolean {
  return settings.webhooks.isDevelopment && isOnLoopback(settings.address);
}
