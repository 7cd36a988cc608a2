/**
 * Sends requests to the server of the page.
 *
 * @module
 */

import { type Ursula, UrsulaError } from "../../client/mod.ts";
import { bucketOf } from "../../client/resources/bucket.ts";
import { connect } from "../../client/transport/connection.ts";
import { ADMIN_PREFIX } from "../../protocol/admin/api.ts";
import { isGatewayFailure } from "../../protocol/gateways.ts";
import { createStore } from "../ui/store.ts";

/** Whether the server responds. */
export interface Connection {
  readonly isUp: boolean;
  /** How often the server became available again. All data is loaded again then. */
  readonly returns: number;
  /** When it became unavailable, in ms since the Unix epoch. */
  readonly lostAtMs?: number;
}

/** The access token. Only stored in memory, so it is lost after a reload. */
export const token = createStore("");
/** Whether the server has rejected a request because of its token. */
export const needsToken = createStore(false);
/** Whether the server responds. */
export const connection = createStore<Connection>({ isUp: true, returns: 0 });

const PROBE_MS = 1000;
const PROBE_MS_MAX = 5000;
/** A server that doesn't respond for this long hangs. Long-polls take up to 20 s. */
const SILENCE_MS_MAX = 40_000;

/** The page can be below the prefix of a proxy. */
const BASE = new URL(".", document.baseURI);

/** The connection for functions of the client that its classes don't offer. */
export const server = connect(BASE, { fetch: monitoredFetch, retryMs: 0 });

/**
 * The client for the same server. It never retries: the page repeats reads itself, and users can
 * repeat their actions. The classes `Ursula` and `Stream` would add their workers, producers and
 * signals to the page.
 */
export const ursula: Pick<Ursula, "bucket"> = {
  bucket: (name) => bucketOf(server, name),
};

/**
 * The address for clients, if this is the address for operators: a port of the same host, a
 * complete URL, or an empty text if it isn't known.
 */
const CLIENTS = document.querySelector<HTMLMetaElement>("meta[name=clients]")?.content;

/** Whether this address is for operators. Only this one has information about the cluster. */
export const isForOperators: boolean = CLIENTS !== undefined;

/** Returns the complete URL of a path such as `/demo/hello`. */
export function urlOf(path: string): string {
  return new URL(`.${path}`, BASE).href;
}

/**
 * Like {@linkcode urlOf}, for programs. They use the address for clients, except for paths that
 * only operators have.
 */
export function clientUrlOf(path: string): string {
  if (!CLIENTS || path.startsWith(ADMIN_PREFIX)) return urlOf(path);
  if (!/^\d+$/.test(CLIENTS)) return CLIENTS.replace(/\/+$/, "") + path;
  const url = new URL(path, BASE);
  url.port = CLIENTS;
  return url.href;
}

/**
 * Sends a request.
 *
 * @throws {UrsulaError} `unreachable` if there is no response
 */
export async function send(path: string, init: RequestInit = {}): Promise<Response> {
  let response: Response;
  try {
    response = await monitoredFetch(urlOf(path), init);
  } catch (cause) {
    init.signal?.throwIfAborted();
    throw unreachable(cause, init.method);
  }
  if (response.ok) return response;
  const { status } = response;
  // Only a body says what the token lacks.
  if (status === 403 && init.method === "HEAD") return await send(path, { ...init, method: "GET" });
  if (isGatewayFailure(status)) {
    markUnavailable();
    throw unreachable(status, init.method);
  }
  // A proxy can respond with other data, and HEAD has no body.
  const { code, message } = (await response.json().catch(() => undefined))?.error ?? {};
  throw new UrsulaError(
    code ?? "unexpected_response",
    message ?? `the server responded with status ${status}`,
    { status },
  );
}

/** Sends a request and reads the JSON of its response. */
export async function sendForJson<T>(path: string, init?: RequestInit): Promise<T> {
  const response = await send(path, init);
  return await readBody(response.json(), init?.signal);
}

/** Waits for the body of a response, which can be incomplete. */
export async function readBody<T>(body: Promise<T>, signal?: AbortSignal | null): Promise<T> {
  try {
    return await body;
  } catch (cause) {
    signal?.throwIfAborted();
    // The server also cuts a response whose later data it can't read. If it is down, the next
    // request finds that out.
    throw connection.value.isUp ? brokenOff() : unreachable(cause);
  }
}

/** Returns the error for an incomplete response. It counts as temporary. */
export function brokenOff(): UrsulaError {
  return new UrsulaError("broken_off", "the response broke off", { status: 503 });
}

/** Calls `fetch()` with the token. Detects if the server is unavailable or rejects the token. */
async function monitoredFetch(input: RequestInfo | URL, init: RequestInit = {}): Promise<Response> {
  const headers = new Headers(init.headers);
  const sent = token.value;
  if (sent !== "") headers.set("authorization", `Bearer ${sent}`);
  const silence = new AbortController();
  const signal = AbortSignal.any([
    silence.signal,
    loss.signal,
    ...init.signal ? [init.signal] : [],
  ]);
  // Uploading a file can take longer.
  const isUpload = init.body !== undefined && init.body !== null;
  const timer = isUpload ? undefined : setTimeout(() => silence.abort(), SILENCE_MS_MAX);
  try {
    const response = await fetch(input, { cache: "no-store", ...init, headers, signal });
    if (response.status === 401 && sent === token.value) needsToken.value = true;
    return response;
  } catch (reason) {
    if (!init.signal?.aborted) markUnavailable();
    throw reason;
  } finally {
    clearTimeout(timer);
  }
}

function unreachable(cause: unknown, method = "GET"): UrsulaError {
  const maybeApplied = method !== "GET" && method !== "HEAD";
  return new UrsulaError("unreachable", "the server doesn't respond", { cause, maybeApplied });
}

/** Aborts all requests when the server becomes unavailable. */
let loss = new AbortController();

/** Marks the server as unavailable, and checks regularly whether it is back. */
export function markUnavailable(): void {
  const { isUp, returns } = connection.value;
  if (!isUp) return;
  connection.value = { isUp: false, returns, lostAtMs: Date.now() };
  loss.abort();
  loss = new AbortController();
  const probe = async () => {
    if (await isServerUp()) connection.value = { isUp: true, returns: returns + 1 };
    else setTimeout(probe, PROBE_MS);
  };
  setTimeout(probe, PROBE_MS);
}

/**
 * Whether the server responds. It doesn't have to be ready: without a majority, it can still return
 * some data.
 */
export async function isServerUp(): Promise<boolean> {
  try {
    const signal = AbortSignal.timeout(PROBE_MS_MAX);
    return (await fetch(urlOf("/healthz"), { cache: "no-store", signal })).ok;
  } catch {
    return false;
  }
}
