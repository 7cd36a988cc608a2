import { CLIENT_ADDRESS_PATH, type ClientAddress } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { CliError } from "../errors.ts";
import { failureOf } from "../fetch_errors.ts";
import { PROXY_NEEDS_LOGIN, refusal as errorFor, request } from "../http.ts";
import { LongCommand } from "../long_command.ts";
import { parseDuration } from "../options.ts";
import { duration, plural } from "../output.ts";
import { isFromProxy, type ProxyProblem, remedyFor } from "../proxies.ts";
import { pause } from "../time.ts";
import { flag, type Verb } from "../verb.ts";
import { addressProblem } from "../visitor_address.ts";

/** Timeout for a request that isn't a live read. */
const RESPONSE_MS_MAX = 20_000;
/** How long to wait for an SSE event after its append. */
const EVENT_MS_MAX = 5_000;
/** How long to let the SSE response open before the test event is appended. */
const CONNECT_MS = 500;
const POLL_MS = 50;
const EVENT = "four";
const FOREVER = new Promise<never>(() => {});
/** The size of the large test body, which exceeds nginx's default limit. */
const LARGE_BYTES = 2 << 20;
/** The TTL of the test stream, so that it expires if it can't be deleted. */
const TTL_SECONDS = "600";
/** Response headers that a proxy must pass on to clients. */
const NEEDED_HEADERS = ["stream-next-offset", "stream-up-to-date", "etag"];

/** A check, and what it has found. */
interface Result {
  readonly check: ProxyProblem;
  /** Undefined if all is well. */
  readonly problem: string | undefined;
  /** What only harms some clients, and doesn't fail the check. */
  readonly warning?: string;
  readonly remedy: string | undefined;
}

interface Sent {
  readonly query?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array<ArrayBuffer>;
  readonly signal?: AbortSignal;
}

/** Sends a request without retries, and returns the response, whatever its status is. */
type Send = (method: string, sent?: Sent) => Promise<Response>;

/** Options of {@linkcode checkUrl}. */
export interface CheckOptions {
  /** How long to keep live reads open, in ms, to see whether a proxy cuts them off. */
  readonly open: number;
}

export const CHECK_URL_VERB: Verb = {
  synopsis: "check-url <url>",
  description: "check that the proxies in front of a URL support all client features",
  options: [
    flag("--open <s>", "how long responses have to stay open").argParser(parseDuration)
      .default(35_000, "35s"),
  ],
  run: checkUrl,
};

/**
 * Writes and reads a stream as programs do, and says which settings of the proxies in between have to
 * change.
 *
 * @param address the public URL of the server; with a path, streams are created below it
 */
async function checkUrl(
  context: Context,
  address: string,
  { open }: CheckOptions,
): Promise<void> {
  const { screen } = context;
  const url = URL.parse(address);
  if (url === null || !/^https?:$/.test(url.protocol)) {
    throw new CliError(`expected a URL such as https://streams.example.com, got ${address}`);
  }
  const parent = url.pathname === "/" ? "/v1/stream" : url.pathname.replace(/\/+$/, "");
  const stream = `${url.origin}${parent}/check-url-${crypto.randomUUID()}`;
  const results: Result[] = [];
  /** Records and prints the result of a check. */
  const note: Note = async (check, { headers }, problem, own) => {
    const remedy = problem === undefined ? undefined : own ?? remedyFor(check, headers);
    results.push({ check, problem, remedy });
    if (problem === undefined) return await screen.line(`ok     ${check}`);
    await screen.line(`wrong  ${check}: ${problem}`, "red");
    await screen.line(`       ${remedy}`);
  };
  const warn: Warn = async (check, { headers }, warning) => {
    const remedy = remedyFor(check, headers);
    results.push({ check, problem: undefined, warning, remedy });
    await screen.line(`warn   ${check}: ${warning}`, "yellow");
    await screen.line(`       ${remedy}`);
  };

  const send = requestFunction(stream, context.token);
  const cleanUp = () => send("DELETE").then(() => {}, () => {});
  using _command = new LongCommand(context, {
    nextStep: () => "the check isn't complete; deleting its stream",
    cleanUp,
  });
  if (await create(send, stream, note)) {
    try {
      await checkHead(send, note, warn);
      const end = await writeAndRead(send, note);
      await checkVisitor(context, url.origin + prefixOf(parent), note);
      screen.progress(`waiting ${duration(open)}`);
      await followLive(send, end, open, note);
    } finally {
      await cleanUp();
    }
  }
  const wrong = results.filter(({ problem }) => problem !== undefined).length;
  await screen.result({ url: address, works: wrong === 0, checks: results });
  if (wrong > 0) throw new CliError(`${plural(wrong, "problem")} between here and the server`);
  await screen.line(`programs can use ${address}`);
}

/** Returns the path prefix that a proxy adds: whatever precedes `/v1/stream`, if anything. */
function prefixOf(parent: string): string {
  return /^(.*)\/v1\/stream(?:\/|$)/.exec(parent)?.[1] ?? "";
}

function requestFunction(stream: string, token: string | undefined): Send {
  return async (method, { query = "", signal, ...parts } = {}) => {
    signal ??= AbortSignal.timeout(RESPONSE_MS_MAX);
    try {
      return await request(stream + query, token, { method, signal, ...parts });
    } catch (reason) {
      throw new CliError(`${method} ${stream}${query}: ${failureOf(reason).reason}`);
    }
  };
}

/**
 * Records and prints the result of a check.
 *
 * @param remedy the advice; by default, that for the proxy which the response came through
 */
type Note = (
  check: ProxyProblem,
  response: Response,
  problem?: string,
  remedy?: string,
) => Promise<void>;

/** Records and prints a warning. */
type Warn = (check: ProxyProblem, response: Response, warning: string) => Promise<void>;

/**
 * Checks which client address the server attributes our requests to.
 *
 * @param base the part of the URL that precedes the server's own paths
 */
async function checkVisitor({ screen, token }: Context, base: string, note: Note): Promise<void> {
  const send = requestFunction(base + CLIENT_ADDRESS_PATH, token);
  const response = await send("GET");
  const seen = await clientAddressIn(response);
  if (seen === undefined) {
    const why = `GET ${CLIENT_ADDRESS_PATH} got status ${response.status}`;
    return await screen.line(`?      visitor's address: not checked, because ${why}`);
  }
  const ask = async (headers: Record<string, string>) =>
    await clientAddressIn(await send("GET", { headers }));
  const hasProxy = isFromProxy(response.headers);
  const found = await addressProblem(seen, ask, new URL(base).hostname, hasProxy);
  await note("visitor's address", response, found?.problem, found?.remedy);
  if (found === undefined) await screen.line(`       the server sees ${seen.address}`);
}

/** Parses the response. Returns undefined if it came from a proxy. */
async function clientAddressIn(response: Response): Promise<ClientAddress | undefined> {
  const found = await response.json().catch(() => undefined);
  return response.ok && Array.isArray(found?.ignored) ? found : undefined;
}

/** Creates the stream. Returns whether that was possible. @throws {CliError} if the server refuses */
async function create(send: Send, stream: string, note: Note): Promise<boolean> {
  const headers = { "content-type": "text/plain", "stream-ttl": TTL_SECONDS };
  const response = await send("PUT", { headers });
  const { status } = response;
  const location = response.headers.get("location");
  if (status >= 300 && status < 400) {
    await response.body?.cancel();
    throw new CliError(`the URL redirects to ${location}: use that address`);
  }
  if (status !== 201) {
    const refusal = await refusalOf(response);
    if (refusal !== undefined) {
      throw new CliError(`the server responded with ${status}: ${refusal}`);
    }
    if (status === PROXY_NEEDS_LOGIN) throw errorFor(status);
    if (status >= 500) {
      throw new CliError(`a proxy responded with ${status}: does it reach the server?`);
    }
    await note("methods", response, `PUT got status ${status}, not from Ursula`);
    return false;
  }
  await response.body?.cancel();
  await note("methods", response);
  const isRight = location === stream || location === new URL(stream).pathname;
  await note("address", response, isRight ? undefined : `the server calls the stream ${location}`);
  return true;
}

/** Warns if HEAD gets the response to a GET, which lacks the metadata unless it has `offset=now`. */
async function checkHead(send: Send, note: Note, warn: Warn): Promise<void> {
  const check = "HEAD requests";
  const response = await send("HEAD");
  const { ok, status, headers } = response;
  if (!ok) {
    return await note(check, response, `HEAD got status ${status}`, remedyFor("methods", headers));
  }
  // Only a read says whether it has reached the tail.
  if (!headers.has("stream-up-to-date")) return await note(check, response);
  const warning = "a cache turns HEAD into GET, so each HEAD renews its stream's TTL, " +
    "and third-party clients can get wrong offsets";
  await warn(check, response, warning);
}

/** Checks short requests. Returns the end of the stream. */
async function writeAndRead(send: Send, note: Note): Promise<string> {
  const producer = { "producer-id": "check-url", "producer-epoch": "0", "producer-seq": "0" };
  const headers = { "content-type": "text/plain", ...producer };
  const first = await append(send, "one", headers);
  const again = await append(send, "one", headers);
  const isTwice = endOf(first) !== endOf(again);
  await note("request headers", again, isTwice ? "Producer-Id doesn't arrive" : undefined);

  const query = `?offset=${encodeURIComponent(endOf(again))}`;
  const atEnd = await send("GET", { query });
  const missing = NEEDED_HEADERS.filter((name) => !atEnd.headers.has(name)).join(", ");
  await note("response headers", atEnd, missing ? `${missing} don't arrive` : undefined);
  const isOld = await atEnd.text() !== "";
  await note("query", atEnd, isOld ? "a read from the end returns old messages" : undefined);

  await append(send, "two");
  const after = await send("GET", { query });
  const isNew = (await after.text()).endsWith("two");
  await note("caching", after, isNew ? undefined : "a new message doesn't arrive");

  const large = await send("POST", {
    headers: { "content-type": "text/plain" },
    body: new Uint8Array(LARGE_BYTES).fill(0x20),
  });
  const reason = await refusalOf(large);
  const refusal = large.ok ? undefined : reason ?? "not from Ursula";
  const problem = refusal && `2 MiB got status ${large.status}, ${refusal}`;
  await note("large bodies", large, problem);
  const last = await append(send, "three");
  return endOf(last);
}

async function append(send: Send, body: string, headers = {}): Promise<Response> {
  const response = await send("POST", {
    headers: { "content-type": "text/plain", ...headers },
    body,
  });
  if (response.ok) {
    await response.body?.cancel();
    return response;
  }
  const refusal = await refusalOf(response) ?? "not from Ursula";
  throw new CliError(`an append got status ${response.status}, ${refusal}`);
}

function endOf({ headers }: Response): string {
  return headers.get("stream-next-offset") ?? "";
}

/** Collects the body of a streaming response. */
class Live {
  /** The body received so far. */
  text = "";
  readonly ended: Promise<void>;

  constructor(opening: Promise<Response>) {
    this.ended = this.#read(opening).catch(() => {}); // cut off by a proxy, or aborted by us
  }

  async #read(opening: Promise<Response>): Promise<void> {
    const { body } = await opening;
    const decoder = new TextDecoder();
    for await (const bytes of body ?? []) this.text += decoder.decode(bytes, { stream: true });
  }
}

/**
 * Checks live reads, whose responses stay open.
 *
 * @param end the offset at which the stream ends now
 */
async function followLive(send: Send, end: string, openMs: number, note: Note): Promise<void> {
  const stop = new AbortController();
  const { signal } = stop;
  const queryAt = (offset: string) => `?offset=${encodeURIComponent(offset)}&live=`;
  const live = new Live(send("GET", { query: `${queryAt(end)}sse`, signal }));
  try {
    await pause(CONNECT_MS);
    const appended = await append(send, EVENT);
    const beganMs = performance.now();
    while (!live.text.includes(EVENT) && performance.now() - beganMs < EVENT_MS_MAX) {
      await pause(POLL_MS);
    }
    const isBuffered = !live.text.includes(EVENT);
    const problem = `an event doesn't arrive within ${EVENT_MS_MAX / 1_000} seconds`;
    await note("buffering", appended, isBuffered ? problem : undefined);

    const poll = send("GET", { query: `${queryAt(endOf(appended))}long-poll`, signal });
    const cutOff = async (ended: Promise<unknown>) => {
      await ended;
      return Math.round((performance.now() - beganMs) / 1_000);
    };
    const seconds = await Promise.race([
      cutOff(poll.then(endOfPoll, () => {})),
      cutOff(isBuffered ? FOREVER : live.ended),
      pause(openMs, signal),
    ]);
    const limit = `a response that waits for messages ended after ${seconds} seconds`;
    await note("time limit", appended, seconds === undefined ? undefined : limit);
  } finally {
    stop.abort();
  }
}

/**
 * Resolves if a long poll has got an error status, which means that a proxy has ended it. Never
 * resolves for a successful response.
 */
async function endOfPoll({ ok, body }: Response): Promise<void> {
  await body?.cancel();
  if (ok) await FOREVER;
}

/** Returns Ursula's error code and message, or undefined if the response isn't from Ursula. */
async function refusalOf(response: Response): Promise<string | undefined> {
  const text = await response.text().catch(() => "");
  try {
    const { code, message } = JSON.parse(text).error;
    return typeof code === "string" ? `${code} (${message})` : undefined;
  } catch {
    return undefined;
  }
}
