/**
 * Sends requests, and repeats them after failures of the server's nodes.
 *
 * @module
 */

import { raceWithTimeout } from "../abort.ts";
import { baseUrls } from "./address.ts";
import type { Collect } from "./collector.ts";
import { deletions } from "./deletions.ts";
import { UrsulaError } from "../errors.ts";
import type { KnownStream } from "../writing/known.ts";
import {
  type Attempt,
  BODY_MS_MAX,
  discard,
  type Outcome,
  READS,
  resultOf,
  retryAfterMs,
  TICK_MS,
} from "./response.ts";

/** How to reach the server. */
export interface ConnectOptions {
  /**
   * An access token, or a function that returns the current one. If the function throws, the request
   * fails with its error. Readers that were connected before ask it again until they are aborted.
   */
  readonly token?: string | (() => string | Promise<string>) | undefined;
  /**
   * How long to repeat a request if the server can't answer. Time in which the machine sleeps
   * doesn't count. Readers that were connected before try again until they are aborted.
   *
   * @default 30_000
   */
  readonly retryMs?: number | undefined;
  /** Replaces the global `fetch`, for example to add headers. */
  readonly fetch?: typeof fetch | undefined;
  /**
   * Whether writes to different streams may share a request. While others are under way, they then
   * wait for about 15 ms, and take a fraction of the CPU time. Only equal tokens share a request.
   * With your own `fetch`, this also decides whether readers on a server share responses.
   *
   * @default true, unless you set `fetch`, which may depend on its caller or the URL, or the program
   * runs on Cloudflare Workers, where one invocation can't send the request of another
   */
  readonly collect?: boolean | undefined;
}

/** Headers or parameters. undefined and null are left out. */
export type RequestFields = Readonly<Record<string, string | number | boolean | null | undefined>>;

/** Called with the reason before each pause, and without one when there is a response. */
export type OnWait = (reason?: UrsulaError) => void;

/** A request to the server. */
export interface ServerRequest {
  /** @default "GET" */
  readonly method?: string;
  readonly query?: RequestFields;
  /** Added to the query after an incomplete response, to get a shorter one. */
  readonly less?: RequestFields;
  readonly headers?: RequestFields;
  readonly body?: string | Uint8Array<ArrayBuffer> | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Whether to send it even if the page is closed. Only for short bodies. */
  readonly keepalive?: boolean;
  /** Whether it may share a request with others. The response only has a status and headers then. */
  readonly collect?: boolean;
  /** Whether not to repeat a request that may have been applied. @default false */
  readonly once?: boolean;
  /** Whether to return the response before its body is complete. @default false */
  readonly streams?: boolean;
  /** How long the server may wait for new data. @default 0 */
  readonly waitMs?: number;
  /**
   * After this time without a response, the request is sent again, and the first one is aborted. By
   * default, this happens earlier, but a late response to the first one also counts.
   */
  readonly silenceMs?: number | undefined;
  /** Overrides {@linkcode ConnectOptions.retryMs}. `Infinity` also outlasts failures of `token()`. */
  readonly retryMs?: number | undefined;
  readonly onWait?: OnWait | undefined;
}

/** Average length of the first pause, times two. The maximum doubles with each pause. */
const PAUSE_MS = 100;
const PAUSE_MS_MAX = 5_000;
/**
 * After this time without a response, the connection or the node may be dead, so the request is
 * sent again. The first one isn't aborted, because the server may just be busy.
 */
const SILENCE_MS = 3_000;
const SILENCE_GROWTH = 1.5;
/** After a sleep, runtimes may have several dead connections and use them one after another. */
const AWAKE_GROWTH = 1 / 3;
/** Browsers only have six connections to a server. */
const ATTEMPTS_MAX = 2;
/** Minimum time for a request that isn't repeated, even with a shorter `retryMs`. */
const RESPONSE_MS_MAX = 15_000;
/** Uploads can take longer, with at least 50 kB/s. */
const BYTES_PER_MS_MIN = 50;
const RETRY_MS = 30_000;
/** If a timer is this late, the machine has slept, and connections may be dead. */
const SLEEP_MS_MIN = 5_000;
/** Matches the status and code of errors after which the same request can succeed. */
export const TRANSIENT_ERRORS: RegExp =
  /^(408|429|5..) (?!cold_damaged|bucket_full)|unreachable|bucket_busy|path_reserved|outcome_unknown/;

/** The nodes of a server. Uses one node until it fails. */
export interface Connection {
  /** The nodes. */
  readonly urls: readonly string[];
  /** What the program has set. */
  readonly options: ConnectOptions;
  /** Whether writes may share a request. */
  readonly collects: boolean;
  /** The connection itself, or the one that this is a changed copy of. */
  readonly root: Connection;
  /** For `known.ts`, by path. */
  readonly known: Map<string, KnownStream>;
  /**
   * Sends a request until there is a definite response.
   *
   * @param path path after the server's URL
   * @returns a successful response
   * @throws {UrsulaError} if the server rejects the request, or can't answer for too long
   */
  send(path: string, request?: ServerRequest): Promise<Response>;
  /** Sends a PUT. Returns false if the resource already exists. */
  put(path: string, request: ServerRequest): Promise<boolean>;
  /** Sends a DELETE. Returns false if the resource doesn't exist. */
  remove(path: string, options?: Pick<ServerRequest, "signal">): Promise<boolean>;
}

/** Creates a {@linkcode Connection} without sending a request. */
export function connect(
  addresses: string | URL | readonly (string | URL)[],
  options: ConnectOptions,
): Connection {
  const urls = baseUrls(addresses);
  let current = 0;
  /** Whether the server has ever responded. */
  let isKnown = false;
  /** Whether to monitor responses while they arrive, which takes time itself. */
  let isSlow = false;
  const collects = options.collect ??
    !(options.fetch || /^Cloudflare/.test(globalThis.navigator?.userAgent));
  /** Loaded when two writes overlap for the first time. */
  let collector: Promise<Collect> | undefined;
  let isWriting = false;

  function start(target: string, request: ServerRequest): Attempt {
    const { method = "GET", body, headers, keepalive } = request;
    // There is at least one URL.
    const base = urls[current] as string;
    const url = base + target;
    // Not `AbortSignal.any()`: in Node 20, each call needs memory as long as the user's signal
    // exists.
    const control = new AbortController();
    const { token, fetch = globalThis.fetch } = options;
    const begin = async () => {
      const value = typeof token === "function" ? await token() : token;
      const authorization = token && `Bearer ${value}`;
      attempt.hasOddToken = value !== token && /\S\s+\S|[<{]/.test(`${value}`);
      const alone = async () => {
        attempt.isSent = true;
        return await fetch(url, {
          method,
          body,
          keepalive,
          headers: defined({ authorization, ...headers }),
          // Without the incarnation in the URL, a cache can have data of an earlier stream.
          cache: READS.test(method) && !/[?&]incarnation=/.test(url) ? "no-cache" : undefined,
          signal: control.signal,
        });
      };
      if (!collects || !request.collect) return alone();
      if (!collector && !isWriting) {
        isWriting = true;
        return alone().finally(() => isWriting = false);
      }
      collector ??= import("./collector.ts").then(
        ({ createCollector }) => createCollector(options.fetch),
        () => ({ alone }) => alone(),
      );
      return (await collector)({ attempt, base, target, request, authorization, alone });
    };
    const attempt: Attempt = {
      node: current,
      url,
      control,
      outcome: Promise.resolve().then(begin).then(
        (response) => ({ attempt, response }),
        (reason) => ({ attempt, reason }),
      ),
      isSent: false,
      isDropped: false,
      maybeApplied: false,
    };
    return attempt;
  }

  async function send(path: string, request: ServerRequest = {}): Promise<Response> {
    const { query, body, signal, once, waitMs = 0, silenceMs } = request;
    // Throws if a value isn't valid. `fetch()` would fail as if there was no server.
    const { headers = {} } = request;
    for (const name in headers) {
      if (/[^ -~]/.test(`${headers[name]}`)) new Headers(defined(headers));
    }
    const { retryMs = options.retryMs ?? RETRY_MS } = request;
    /** An upload that takes longer than a second and shouldn't be repeated after changing tabs. */
    const isLarge = (body?.length ?? 0) > 1_000 * BYTES_PER_MS_MIN;
    let fields = query;
    let attempts: Attempt[] = [];
    let maybeApplied = false;
    /** How long the server couldn't answer while this machine was awake. */
    let spentMs = 0;
    let hasSlept = false;
    let lastStatus = 0;

    /** Returns the next outcome, or undefined after a timeout. The first `busyMs` don't count. */
    async function next(ms: number, busyMs = 0): Promise<Outcome | undefined> {
      hasSlept = false;
      for (ms += busyMs; ms > 0 && !hasSlept; ms -= TICK_MS) {
        const tickMs = Math.min(ms, TICK_MS);
        const startMs = Date.now();
        const outcomes = attempts.map(({ outcome }) => outcome);
        const found = await raceWithTimeout(
          tickMs,
          outcomes,
          signal,
          once || isLarge ? undefined : () => {
            hasSlept = true;
          },
        );
        const passedMs = Date.now() - startMs;
        const awakeMs = found || hasSlept ? Math.min(Math.max(passedMs, 0), tickMs) : tickMs;
        spentMs += Math.max(awakeMs - busyMs, 0);
        busyMs -= Math.min(awakeMs, busyMs);
        if (found) return found;
        hasSlept ||= !once && passedMs > tickMs + SLEEP_MS_MIN;
      }
    }

    /** Aborts all attempts except one. */
    function settle(winner?: Attempt): void {
      for (const attempt of attempts) if (attempt !== winner) drop(attempt);
      attempts = [];
    }

    try {
      let growth = 1;
      for (let count = 1;; count++) {
        signal?.throwIfAborted();
        // After the first attempt, the connection may be dead. An immediate response shows that it
        // isn't.
        const timeoutMs = waitMs && count === 1 ? waitMs : 0;
        const entries = defined(waitMs ? { ...fields, timeout_ms: timeoutMs } : fields);
        const target = entries.length ? `${path}?${new URLSearchParams(entries)}` : path;
        const latest = start(target, request);
        attempts.push(latest);
        if (attempts.length > (silenceMs ? 1 : ATTEMPTS_MAX)) drop(attempts.shift() as Attempt);
        const isLast = once || spentMs >= retryMs;
        const patienceMs = isLast
          ? Math.max(RESPONSE_MS_MAX, Math.min(retryMs, RETRY_MS)) - spentMs
          : silenceMs ?? Math.min(retryMs - spentMs, SILENCE_MS * growth);
        const busyMs = timeoutMs + (body?.length ?? 0) * Math.max(growth, 1) / BYTES_PER_MS_MIN;
        const leastMs = Math.min(SILENCE_MS, silenceMs ?? SILENCE_MS * growth);
        let found = await next(Math.max(patienceMs, leastMs), busyMs);
        if (!found) growth = hasSlept ? AWAKE_GROWTH : growth * SILENCE_GROWTH;
        let pauseMs = 0;
        do {
          const { attempt, response }: Outcome = found ?? { attempt: latest };
          const { node } = attempt;
          if (response?.ok) settle(attempt);
          else if (found) attempts = attempts.filter((other) => other !== attempt);
          const startMs = Date.now();
          const result = await resultOf(found ?? { attempt }, request, isSlow, lastStatus);
          if (!(result instanceof UrsulaError)) {
            isKnown = true;
            // The next node may only have been used because this one was busy.
            if (count > 1) current = node;
            request.onWait?.();
            return result;
          }
          const { status, code, cause } = result;
          lastStatus = status;
          spentMs += Math.min(Math.max(Date.now() - startMs, 0), BODY_MS_MAX);
          if (response?.ok && !status) {
            // The response is incomplete, or the connection is slow.
            isSlow = true;
            fields = { ...query, ...request.less };
          }
          maybeApplied ||= result.maybeApplied || attempt.maybeApplied;
          const isTransient = TRANSIENT_ERRORS.test(`${status} ${code}`) || cause ||
            (isKnown && status && status < 400) ||
            (status === 401 && attempt.hasOddToken && request.retryMs === Infinity);
          // A node that refuses a request for its stream is well, and the next one may be down.
          const isWell = !isTransient && status >= 404 &&
            (code !== "unexpected_response" || request.method === "HEAD");
          // Another request may have changed the node meanwhile.
          if (current === node && !isWell) current = (node + 1) % urls.length;
          if (found) {
            pauseMs = Math.max(
              Math.random() * Math.min(PAUSE_MS * 2 ** count, PAUSE_MS_MAX),
              retryAfterMs(response),
            );
          }
          const isOver = found ? spentMs + pauseMs > retryMs : isLast && !hasSlept;
          if (!isTransient || isOver || (once && maybeApplied)) {
            throw Object.assign(result, { maybeApplied });
          }
          if (!found || count >= urls.length) request.onWait?.(result);
        } while ((found = await next(count < urls.length ? 0 : pauseMs)));
      }
    } finally {
      settle();
    }
  }

  const connection: Connection = {
    urls,
    options,
    collects,
    get root() {
      return connection;
    },
    known: new Map(),
    send,
    async put(path, request) {
      return (await send(path, { ...request, method: "PUT" })).status === 201;
    },
    async remove(path, options) {
      const response = send(path, { ...options, method: "DELETE" });
      deletions.onSend?.(path, response);
      return !!await ignoreError(/^404/, response);
    },
  };
  return connection;
}

/** Aborts an unused attempt, even if its response has just arrived. */
function drop(attempt: Attempt): void {
  attempt.isDropped = true;
  attempt.onDrop?.();
  attempt.control.abort();
  attempt.outcome.then(({ response }) => discard(response)).catch(() => {});
}

/** Returns undefined after an error whose status and code match, such as `404 not_found`. */
export async function ignoreError<T>(expected: RegExp, result: Promise<T>): Promise<T | undefined> {
  try {
    return await result;
  } catch (reason) {
    const { status, code } = Object(reason);
    if (!expected.test(`${status} ${code}`)) throw reason;
  }
}

/** Converts an offset from listings and batches, which have numbers. */
export function toOffset(position: number): string {
  return String(position).padStart(20, "0");
}

function defined(fields: RequestFields = {}): [string, string][] {
  return Object.entries(fields).filter(([, value]) => value != null) as [string, string][];
}
