/**
 * Outbound HTTP for webhooks and the proxy. Begin with `destinations.ts`, which decides what a
 * request can reach; `client.ts` sends webhooks, and `open_response.ts` the requests of the proxy.
 *
 * Users choose the URLs, so a request must not reach anything that only this machine or its network
 * can reach (SSRF). The check applies to each connection's address, because a URL has many
 * spellings, and a name can resolve to another address a moment later.
 *
 * @module
 */

/** Sends webhooks. The simulator has its own implementation. */
export interface WebhookClient {
  /** Sends a POST request, once. Never rejects. */
  send(request: WebhookRequest): Promise<WebhookResult>;
}

/** A request to send. */
export interface WebhookRequest {
  readonly url: string;
  readonly body: Uint8Array;
  /** The stream that the webhook is about. Waiting requests are queued fairly by its path. */
  readonly stream?: string | undefined;
  /**
   * Returns the headers. Called only when the request is sent, because it may be queued first, and
   * the signature contains the time.
   */
  readonly headers: () => Readonly<Record<string, string>>;
  /** Ends the request, with the failure `aborted`. */
  readonly signal?: AbortSignal | undefined;
}

/** Result of a request. */
export type WebhookResult = WebhookResponse | WebhookFailure;

/** A complete response, with any status. Redirects are not followed. */
export interface WebhookResponse {
  readonly status: number;
  /** Undefined if the body exceeds 64 KiB, or can't be decompressed. */
  readonly body: Uint8Array | undefined;
  /** The header `Retry-After`. */
  readonly retryAfter?: string | undefined;
}

/** Why there is no response. */
export interface WebhookFailure {
  readonly failure: WebhookFailureKind;
  /** The reason, in one line. Doesn't contain the addresses that a name resolves to. */
  readonly detail: string;
}

/**
 * - `refused`: the URL, or an address of its host, is not allowed
 * - `unresolved`: the host has no address
 * - `unreachable`: no address accepts a connection, or the proxy refuses
 * - `untrusted`: no TLS, or not with a valid certificate for the host
 * - `broken`: the connection ended before the response did, or it wasn't HTTP
 * - `timeout`: it took too long
 * - `aborted`: by the signal of the request
 */
export type WebhookFailureKind =
  | "refused"
  | "unresolved"
  | "unreachable"
  | "untrusted"
  | "broken"
  | "timeout"
  | "aborted";

/** Whether the receiver has accepted a webhook: any status but 2xx is a failed delivery. */
export function isDelivered(result: WebhookResult): result is WebhookResponse {
  return "status" in result && result.status >= 200 && result.status < 300;
}

export { type WebhookAllowList, webhookAllowList, withoutDot } from "./allow_list.ts";
export {
  HOST_PART,
  HttpWebhookClient,
  type HttpWebhookClientOptions,
  type WebhookLimits,
} from "./client.ts";
export { type ConnectionOptions, Sockets } from "./connection.ts";
export { type DestinationOptions, Destinations, EgressError, resolveHost } from "./destinations.ts";
export { openResponse, type OutgoingRequest } from "./open_response.ts";
export { UrlPatterns, urlPatterns, urlPatternWarning } from "./url_patterns.ts";
export {
  type IpAddress,
  type IpRange,
  isIn,
  isLoopback,
  isLoopbackHost,
  isNearby,
  ownAddresses,
  parseAddress,
  parseHost,
  parsePeer,
  parseRange,
} from "./addresses.ts";
