/**
 * Collects the writes of many streams, and sends them in multi-writes. A request takes much longer
 * than the appends in it. Programs only load this module when two writes overlap.
 *
 * It takes the place of `fetch` for one attempt of a request. Retries, timeouts and the choice of the
 * node remain with `connection.ts`.
 *
 * @module
 */

import type { ServerRequest } from "./connection.ts";
import { BYTES_TYPE, CONTENT_TYPE } from "../encoding/content.ts";
import {
  type EncodedItem,
  encodeItem,
  joinItems,
  MULTI_WRITE_PATH,
  readResults,
  responseOf,
  RESULTS_TYPE,
} from "./multi_write.ts";
import { Pace } from "./pace.ts";
import { type Attempt, BROKEN, typeOf, wasNotSent } from "./response.ts";

/** An attempt that can share a request with others. */
export interface Write {
  readonly attempt: Attempt;
  /** URL of the node. */
  readonly base: string;
  /** Path and query after it. */
  readonly target: string;
  readonly request: ServerRequest;
  readonly authorization: string | undefined;
  /** Sends it as a plain request. */
  readonly alone: () => Promise<Response>;
}

/** Sends a write, with others or alone. */
export type Collect = (write: Write) => Promise<Response>;

interface Item {
  readonly write: Write;
  readonly resolve: (response: Response | Promise<Response>) => void;
  readonly reject: (reason: unknown) => void;
}

/** What is known about the way to a node. */
interface Way {
  /** Whether a multi-write has ever had results. */
  isProven: boolean;
  bytesMax: number;
  /** Until then, all writes go alone. */
  pausedUntilMs: number;
  /** Length of the next pause. */
  pauseMs: number;
}

/** Longer bodies gain little, and would delay the others. In characters or bytes. */
const ITEM_LENGTH_MAX = 16 * 1024;
/** The limit of the server. */
const ITEMS_MAX = 1_000;
/** Even at 50 kB/s, this arrives before its items are repeated. nginx accepts 1 MiB by default. */
const BYTES_MAX = 128 * 1024;
/** How long to do without multi-writes where they don't work. It doubles each time. */
const PAUSE_MS = 5_000;
const PAUSE_MS_MAX = 300_000;
/** Some proxies never respond for an unknown path. This is just before the items are repeated. */
const UNPROVEN_MS = 2_500;
/** Statuses for which a single write is repeated, too. */
const TEMPORARY = /^(408|429|50[0234])$/;

/** Other errors that each item would have got by itself. */
const FOR_ALL = /^(unauthorized|forbidden|origin_forbidden|outcome_unknown)$/;

/** Returns a function that collects the writes of one client. */
export function createCollector(ownFetch: typeof fetch | undefined): Collect {
  const ways = new Map<string, Way>();
  /** For each node and token. */
  const paces = new Map<string, Pace<Item>>();
  /** Of those without writes, only the last one is kept, since each user may have a token. */
  let idleKey = "";

  function createPace(key: string, way: Way): Pace<Item> {
    const pace = new Pace<Item>((items) => sendAll(items, way, pace, ownFetch), () => {
      if (idleKey !== key && paces.get(idleKey)?.isIdle) paces.delete(idleKey);
      idleKey = key;
    });
    paces.set(key, pace);
    return pace;
  }

  return (write) => {
    const { base, authorization, request: { body = "" } } = write;
    let way = ways.get(base);
    if (!way) {
      way = { isProven: false, bytesMax: BYTES_MAX, pausedUntilMs: 0, pauseMs: PAUSE_MS };
      ways.set(base, way);
    }
    if (body.length > ITEM_LENGTH_MAX || isPaused(way)) return write.alone();
    const key = authorization ? `${base} ${authorization}` : base;
    const pace = paces.get(key) ?? createPace(key, way);
    return new Promise((resolve, reject) => pace.add({ write, resolve, reject }));
  };
}

function isPaused({ pausedUntilMs }: Way): boolean {
  return pausedUntilMs > 0 && Date.now() < pausedUntilMs;
}

function pause(way: Way): void {
  if (isPaused(way)) return;
  way.pausedUntilMs = Date.now() + way.pauseMs;
  way.pauseMs = Math.min(2 * way.pauseMs, PAUSE_MS_MAX);
}

/** Sends items in as few requests as the limits allow. */
function sendAll(
  all: Item[],
  way: Way,
  pace: Pace<Item>,
  ownFetch: typeof fetch | undefined,
): void {
  const wanted = all.filter(({ write }) => !write.attempt.isDropped);
  let items: Item[] = [];
  let encoded: EncodedItem[] = [];
  let bytes = 0;

  function sendAlone({ write, resolve }: Item): void {
    resolve(write.alone().finally(pace.begin(1)));
  }

  function sendPart(): void {
    if (items.length < 2) items.forEach(sendAlone);
    else {
      sendTogether(items, joinItems(encoded), way, pace.begin(items.length), ownFetch ?? fetch)
        .then((again) => again && sendAll(again, way, pace, ownFetch));
    }
    [items, encoded, bytes] = [[], [], 0];
  }

  if (wanted.length < 2 || isPaused(way)) return wanted.forEach(sendAlone);
  for (const item of wanted) {
    const one = encodeItem(item.write.target, item.write.request);
    if (!one) {
      sendAlone(item);
      continue;
    }
    const length = one.head.length + one.body.length;
    if (items.length === ITEMS_MAX || bytes + length > way.bytesMax) sendPart();
    items.push(item);
    encoded.push(one);
    bytes += length;
  }
  sendPart();
}

/**
 * Sends a multi-write, and settles its items. Never rejects.
 *
 * @param onArrival to call when the request no longer counts as under way
 * @returns the items if they have to be sent again, because the request itself was the problem
 */
async function sendTogether(
  items: Item[],
  body: Uint8Array<ArrayBuffer>,
  way: Way,
  onArrival: () => void,
  send: typeof fetch,
): Promise<Item[] | undefined> {
  const { base, authorization } = (items[0] as Item).write;
  const control = new AbortController();
  const open = new Set(items);
  for (const item of items) {
    item.write.attempt.isSent = true;
    item.write.attempt.onDrop = () => open.delete(item) && !open.size && control.abort();
  }
  const timer = way.isProven
    ? undefined
    : setTimeout(() => way.isProven || pause(way), UNPROVEN_MS);
  /** Sends the items alone from now on. They may have reached the server, though. */
  const fallBack = (maybeApplied: boolean) => {
    pause(way);
    for (const { write: { attempt, request } } of items) {
      attempt.maybeApplied ||= maybeApplied && request.method !== "HEAD";
    }
    return items;
  };
  try {
    const response = await send(base + MULTI_WRITE_PATH, {
      method: "POST",
      headers: { [CONTENT_TYPE]: BYTES_TYPE, ...(authorization && { authorization }) },
      body,
      signal: control.signal,
    }).finally(onArrival);
    const { status, headers } = response;
    if (status === 200 && typeOf(response).startsWith(RESULTS_TYPE)) {
      await readResults(response, (results) => {
        way.isProven = true;
        way.pauseMs = PAUSE_MS;
        for (const result of results) {
          const item = items[result.item] as Item;
          item.resolve(responseOf(result));
          open.delete(item);
        }
      });
      if (open.size) throw new TypeError(BROKEN);
      return;
    }
    const text = await response.text();
    if (status === 413) {
      way.bytesMax = Math.min(way.bytesMax, body.length >> 1);
      return items;
    }
    const code = codeOf(text);
    const concernsAll = TEMPORARY.test(`${status}`)
      ? code || way.isProven || status === 429
      : FOR_ALL.test(code ?? "");
    // An older server, or a proxy that doesn't know the path or has changed the response.
    if (!concernsAll) return fallBack(status < 300 || status >= 500);
    for (const { resolve } of open) resolve(new Response(text, { status, headers }));
  } catch (reason) {
    // In a browser, a response without headers for CORS looks like a broken connection.
    if (open.size && !way.isProven && !wasNotSent(reason)) return fallBack(true);
    for (const { reject } of open) reject(reason);
  } finally {
    clearTimeout(timer);
    onArrival();
  }
}

/** Returns the code of an error of the server; undefined if something else has responded. */
function codeOf(text: string): string | undefined {
  try {
    return JSON.parse(text).error.code;
  } catch {
    return undefined;
  }
}
