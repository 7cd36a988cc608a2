import type { WebhookAllowList } from "../io/egress/mod.ts";
import type { Limits } from "./auth/mod.ts";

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
  /** Memory for the writes that wait for room in an overloaded shard. */
  readonly waitingBytesMax: number;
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
