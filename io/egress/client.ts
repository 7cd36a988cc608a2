import { Buffer } from "node:buffer";
import type { IncomingMessage } from "node:http";
import { brotliDecompressSync, unzipSync } from "node:zlib";
import { messageOf } from "../errors.ts";
import { ownerOf } from "../fair_queue.ts";
import { type ConnectionOptions, Sockets } from "./connection.ts";
import { type Destinations, EgressError } from "./destinations.ts";
import type {
  WebhookClient,
  WebhookFailure,
  WebhookRequest,
  WebhookResponse,
  WebhookResult,
} from "./mod.ts";
import { addressesFor, openResponse } from "./open_response.ts";
import { RequestLimiter, type SharedRequestLimits } from "./request_limiter.ts";

/** The timeout of a request. */
export const REQUEST_MS_MAX = 30_000;
const REQUESTS_MAX = 64;
/** The largest response body. */
export const BODY_BYTES_MAX = 64 * 1024;

/** The part of the concurrent requests that may go to one host. */
export const HOST_PART: number = 1 / 4;

/** Limits for concurrent requests. */
export interface WebhookLimits extends SharedRequestLimits {
  /** The limit for one client. */
  readonly most: number;
}

/** Options of {@linkcode HttpWebhookClient}. */
export interface HttpWebhookClientOptions extends ConnectionOptions {
  readonly destinations: Destinations;
  /** Default: 64 requests, whatever other threads do. */
  readonly limits?: WebhookLimits | undefined;
  /** The timeout of a request, from its start to the end of the response. @default 30 s */
  readonly requestMsMax?: number;
}

/** Sends webhooks to other machines. */
export class HttpWebhookClient implements WebhookClient {
  readonly #options: HttpWebhookClientOptions;
  readonly #turns: RequestLimiter;

  constructor(options: HttpWebhookClientOptions) {
    this.#options = options;
    const most = options.limits?.most ?? REQUESTS_MAX;
    this.#turns = new RequestLimiter(most, Math.ceil(most * HOST_PART), options.limits);
  }

  /** Whether webhooks can reach a URL now, also through a proxy. Returns the reason if they can't. */
  check(url: string): Promise<WebhookFailure | undefined> {
    return this.#options.destinations.check(url, (parsed) => addressesFor(parsed, this.#options));
  }

  async send(webhook: WebhookRequest): Promise<WebhookResult> {
    try {
      const url = this.#options.destinations.parse(webhook.url);
      const end = await this.#turns.begin(url.host, ownerOf(webhook.stream ?? ""), webhook.signal);
      if (end === undefined) throw aborted();
      try {
        return await this.#sendNow(url, webhook);
      } finally {
        end();
      }
    } catch (reason) {
      if (reason instanceof EgressError) return { failure: reason.kind, detail: reason.message };
      return { failure: "broken", detail: messageOf(reason) };
    }
  }

  async #sendNow(url: URL, webhook: WebhookRequest): Promise<WebhookResponse> {
    if (webhook.signal?.aborted) throw aborted();
    const { clock, requestMsMax = REQUEST_MS_MAX } = this.#options;
    const { promise: end, reject } = Promise.withResolvers<never>();
    const abort = () => reject(aborted());
    webhook.signal?.addEventListener("abort", abort);
    const timer = clock.setTimer(requestMsMax, () => {
      reject(new EgressError("timeout", `no complete response within ${requestMsMax / 1000} s`));
    });
    const sockets = new Sockets();
    try {
      return await Promise.race([end, this.#exchange(url, webhook, sockets)]);
    } finally {
      timer.cancel();
      webhook.signal?.removeEventListener("abort", abort);
      sockets.end();
    }
  }

  async #exchange(url: URL, webhook: WebhookRequest, sockets: Sockets): Promise<WebhookResponse> {
    const { body, headers } = webhook;
    const request = { method: "POST", headers, body };
    return await read(await openResponse(url, request, sockets, this.#options));
  }
}

/** Reads a response, but not the rest of a body that is too long. */
function read(response: IncomingMessage): Promise<WebhookResponse> {
  const status = response.statusCode ?? 0;
  const retryAfter = response.headers["retry-after"];
  const chunks: Uint8Array[] = [];
  let length = 0;
  return new Promise((resolve, reject) => {
    response.on("data", (chunk: Uint8Array) => {
      length += chunk.length;
      if (length > BODY_BYTES_MAX) resolve({ status, body: undefined, retryAfter });
      else chunks.push(chunk);
    });
    response.on("end", () => {
      const body = new Uint8Array(Buffer.concat(chunks));
      resolve({
        status,
        body: decoded(body, response.headers["content-encoding"]),
        retryAfter,
      });
    });
    response.on("error", () => {});
    response.on("close", () => {
      reject(new EgressError("broken", "the connection is closed before the end of the response"));
    });
  });
}

/** Decompresses a body. Some servers compress even if the request doesn't accept that. */
function decoded(body: Uint8Array, encoding = "identity"): Uint8Array | undefined {
  const options = { maxOutputLength: BODY_BYTES_MAX };
  try {
    switch (encoding.trim().toLowerCase()) {
      case "identity":
      case "":
        return body;
      case "gzip":
      case "x-gzip":
      case "deflate":
        return unzipSync(body, options);
      case "br":
        return brotliDecompressSync(body, options);
    }
  } catch {
    // The body is too long after decompression, or corrupt.
  }
  return undefined;
}

function aborted(): EgressError {
  return new EgressError("aborted", "the request was aborted");
}
