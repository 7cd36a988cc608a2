/**
 * Fills a server with different kinds of data, each more than a small node has memory for.
 *
 * @module
 */

import { inParallel } from "../../client/parallel.ts";
import { pause } from "../../ctl/time.ts";

/** Writes to the server at this origin. */
export type Fill = (origin: string) => Promise<void>;

const FILE = new Uint8Array(1_100_000);
for (let at = 0; at < FILE.length; at += 50_000) {
  crypto.getRandomValues(FILE.subarray(at, at + 50_000));
}
const FILES = 300;
const TEXT = { "content-type": "text/plain" };
/** Items of a multi-write. */
const ITEMS = 500;
const RETRY_MS = 50;
const RETRIES_MAX = 1_200;
const DAY_MS = 86_400_000;

/** Streams with one large message each. */
export const files: Fill = (origin) =>
  times(FILES, 4, (n) => send(`${origin}/v1/stream/bench/f${n}`, "PUT", FILE));

/** Files for one stream, each followed by a short message for another one, which stays hot. */
export const filesAndChats: Fill = async (origin) => {
  await createStreams(origin, 1_000, "");
  await times(FILES, 1, async (n) => {
    await send(origin + pathOf(0), "POST", FILE);
    await send(origin + pathOf(1 + n), "POST", "x".repeat(200));
  });
};

/** Uploads of 18 MB, one after the other. Each group has its RaftSnapshot from another time. */
export const uploads: Fill = (origin) =>
  times(24, 1, async (n) => {
    const url = `${origin}/v1/stream/bench/u${n}`;
    await send(url, "PUT");
    await times(16, 1, () => send(url, "POST", FILE));
  });

/** Like {@linkcode files}, but they are deleted, and so are their objects. */
export const deletedFiles: Fill = async (origin) => {
  await files(origin);
  await times(FILES, 4, (n) => send(`${origin}/v1/stream/bench/f${n}`, "DELETE"));
  while ((await (await fetch(`${origin}/__ursula/metrics`)).json()).cold.deleted_objects === 0) {
    await pause(1_000);
  }
};

/** Streams with a StreamSnapshot of 1 MB and a fork. */
export const snapshots: Fill = (origin) =>
  times(FILES, 16, async (n) => {
    const path = `/v1/stream/bench/s${n}`;
    const tail = (await send(origin + path, "PUT", "x")).get("stream-next-offset");
    await send(`${origin}${path}-fork`, "PUT", undefined, { "stream-forked-from": path });
    await send(`${origin}/bench/s${n}/snapshot/${tail}`, "PUT", FILE);
  });

/** A million messages of 40 bytes in a thousand streams. */
export const shortMessages: Fill = async (origin) => {
  await createStreams(origin, 1_000, "");
  await writeAll(origin, 1e6, "x".repeat(40), (n) => ({ path: pathOf(n % 1_000), headers: TEXT }));
};

/** Closed streams with one message, which the node has to park. */
export const finishedStreams: Fill = (origin) =>
  createStreams(origin, 200_000, "x".repeat(100), { "stream-closed": "true" });

/** Scheduled messages of 1 kB. Each replaces an earlier one with the same key. */
export const scheduledMessages: Fill = async (origin) => {
  const headers = { ...TEXT, "stream-deliver-at": new Date(Date.now() + DAY_MS).toISOString() };
  await createStreams(origin, 1_000, "");
  await writeAll(origin, 200_000, "x".repeat(1_000), (n) => ({
    path: `/bench/s${n % 1_000}/later`,
    headers: { ...headers, "stream-message-key": `k${n % 20_000}` },
  }));
};

function pathOf(n: number): string {
  return `/v1/stream/bench/s${n}`;
}

function createStreams(
  origin: string,
  count: number,
  body: string,
  more: object = {},
): Promise<void> {
  const headers = { ...TEXT, ...more };
  return writeAll(origin, count, body, (n) => ({ method: "PUT", path: pathOf(n), headers }));
}

function times(count: number, atOnce: number, act: (n: number) => Promise<unknown>): Promise<void> {
  return inParallel(Array(count).keys(), atOnce, async (n) => void await act(n));
}

/** Sends a request until the server has room for it. Returns the headers of the response. */
async function send(
  url: string,
  method: string,
  body?: BodyInit,
  headers: Record<string, string> = {},
): Promise<Headers> {
  for (let retries = 0;; retries++) {
    const response = await fetch(url, { method, body, headers: { ...TEXT, ...headers } });
    const text = await response.text();
    if (response.ok) return response.headers;
    if (response.status !== 503 || retries === RETRIES_MAX) throw new Error(`${url}: ${text}`);
    await pause(RETRY_MS);
  }
}

/** Sends multi-writes, and repeats the items that got 503. @param itemOf leaves out the length */
function writeAll(
  origin: string,
  count: number,
  body: string,
  itemOf: (n: number) => object,
): Promise<void> {
  return times(count / ITEMS, 2, async (batch) => {
    let items = Array.from({ length: ITEMS }, (_, at) => itemOf(batch * ITEMS + at));
    for (let retries = 0; items.length > 0; retries++) {
      if (retries === RETRIES_MAX) throw new Error("the server has no room");
      if (retries > 0) await pause(RETRY_MS);
      const head = JSON.stringify(items.map((item) => ({ ...item, length: body.length })));
      const request = { method: "POST", body: `${head}\n${body.repeat(items.length)}` };
      const response = await fetch(`${origin}/__ursula/writes`, request);
      const text = await response.text(), sent = items;
      if (response.status === 503) continue;
      const failed = text.trim().split("\n").map((line) => JSON.parse(line))
        .filter(({ status }) => !(status < 300));
      const error = failed.find(({ status }) => status !== 503);
      if (error !== undefined) throw new Error(JSON.stringify(error));
      items = failed.flatMap(({ item }) => sent[item] ?? []);
    }
  });
}
