import type { IncomingMessage } from "node:http";
import process from "node:process";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream";
import { createBrotliDecompress, createUnzip } from "node:zlib";
import {
  type ConnectionOptions,
  Destinations,
  EgressError,
  openResponse,
  type OutgoingRequest,
  resolveHost,
  Sockets,
  UrlPatterns,
} from "../../io/egress/mod.ts";
import type { Clock } from "../../io/mod.ts";
import { type HttpSettings, isDevelopment } from "../settings.ts";

/**
 * The timeout for the upstream response's headers. It is long because an AI model that doesn't
 * stream its output only sends headers once it has generated everything.
 */
const HEADERS_MS_MAX = 10 * 60_000;
/** Maximum size of an upstream error body that is relayed to the client. */
const ERROR_BYTES_MAX = 64 * 1024;

/** An upstream response whose body is still arriving. */
export interface UpstreamResponse {
  readonly status: number;
  readonly headers: IncomingMessage["headers"];
  /** The body, without compression. */
  readonly body: Readable;
  /** Ends the connection. */
  readonly end: () => void;
}

/** Which URLs and addresses requests can reach. */
export type UpstreamSettings = Pick<
  HttpSettings,
  "webhooks" | "address" | "proxyAllow" | "proxiesToLoopback"
>;

/**
 * Sends requests to other servers. Addresses have the same rules as for webhooks, except that the
 * operator can name a model on this machine in `--proxy-allow`.
 */
export class Upstream {
  readonly #settings: UpstreamSettings;
  readonly #clock: Clock;

  constructor(settings: UpstreamSettings, clock: Clock) {
    this.#settings = settings;
    this.#clock = clock;
  }

  /**
   * Sends a request, and resolves when the response headers have arrived.
   *
   * @param signals abort the request, but only until the response begins
   * @throws EgressError
   */
  async send(
    url: URL,
    request: OutgoingRequest,
    ...signals: AbortSignal[]
  ): Promise<UpstreamResponse> {
    const disconnected = () => new EgressError("aborted", "the client has disconnected");
    if (signals.some(({ aborted }) => aborted)) throw disconnected();
    const sockets = new Sockets();
    const { promise: end, reject } = Promise.withResolvers<never>();
    const abort = () => reject(disconnected());
    for (const signal of signals) signal.addEventListener("abort", abort);
    const timer = this.#clock.setTimer(HEADERS_MS_MAX, () => {
      reject(new EgressError("timeout", `no response within ${HEADERS_MS_MAX / 1000} s`));
    });
    try {
      const asked = openResponse(url, request, sockets, this.#optionsFor(url));
      const response = await Promise.race([end, asked]);
      const { statusCode: status = 0, headers } = response;
      return { status, headers, body: decoded(response), end: () => sockets.end() };
    } catch (reason) {
      sockets.end();
      throw reason;
    } finally {
      timer.cancel();
      for (const signal of signals) signal.removeEventListener("abort", abort);
    }
  }

  #optionsFor(url: URL): ConnectionOptions & { readonly destinations: Destinations } {
    const settings = this.#settings, clock = this.#clock;
    const byName = hasNamedHost(settings.proxyAllow ?? [], url);
    const destinations = new Destinations({
      allow: settings.webhooks.allow,
      isDevelopment: isDevelopment(settings) || (byName && settings.proxiesToLoopback === true),
      areNamed: true,
      resolve: resolveHost,
      clock,
    });
    return { destinations, clock, env: process.env, byName };
  }
}

/**
 * Whether the operator has allowed the host of a URL by its name, so that no user decides what it resolves
 * to. For subdomains, only with TLS: a machine in the private network has no certificate for them.
 */
export function hasNamedHost(allowed: readonly string[], url: URL): boolean {
  const named =
    /^(?:https?:\/\/|https:\/\/[\w.*-]*\.(?=[\w-]+\.))(?:[\w.-]+|\[[\\:\w]+\])(?:[:/]|$)/;
  return new UrlPatterns(allowed.filter((pattern) => named.test(pattern))).matches(url);
}

/** Decompresses the body. Some servers compress even if the request doesn't accept that. */
function decoded(response: IncomingMessage): Readable {
  const encoding = response.headers["content-encoding"]?.trim().toLowerCase() ?? "identity";
  if (encoding === "identity" || encoding === "") return response;
  const isKnown = /^(?:(?:x-)?gzip|deflate|br)$/.test(encoding);
  if (!isKnown) throw new EgressError("broken", "the response has an unknown compression");
  const decoder = encoding === "br" ? createBrotliDecompress() : createUnzip();
  return pipeline(response, decoder, () => {});
}

/** Reads up to `ERROR_BYTES_MAX` bytes of an error's body. */
export async function startOf({ body }: UpstreamResponse): Promise<Uint8Array> {
  const start = new Uint8Array(ERROR_BYTES_MAX);
  let length = 0;
  try {
    for await (const chunk of body) {
      const bytes: Uint8Array = chunk.subarray(0, start.length - length);
      start.set(bytes, length);
      length += bytes.length;
      if (length === start.length) break;
    }
  } catch {
    // A partial error body is still useful.
  }
  return start.subarray(0, length);
}
