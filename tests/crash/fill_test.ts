/**
 * Fills a node with each kind of thing until it refuses. Then kills it, starts it, deletes, and writes
 * again. CI gives the node little memory and only a few kinds.
 */

import assert from "node:assert/strict";
import type { MemoryMetrics } from "../../protocol/mod.ts";
import { eventually } from "../http/expect.ts";
import { isLong } from "../long.ts";
import { isOnNode, type ServerProcess, startServer } from "../server.ts";

/** Time for the server to notice that its memory is full, or free again. */
const NOTICED_MS_MAX = 120_000;
const MIB = 1024 ** 2;
const MEMORY_MIB = isLong ? 256 : 12;
/** The system can drop the program's file from memory, about 45 MiB. */
const RESIDENT_BYTES_MAX = (256 + 45) * MIB;
/** The heap that V8 chooses in a container of 256 MiB. */
const HEAP = ["--max-old-space-size=256", "--max-semi-space-size=2"];
const CLIENTS = 32;
/** A stream remembers a limited number of producers and inputs. */
const SHARED_STREAMS = 16;
const SUBSCRIPTIONS = 50;

type Ask = readonly [method: string, path: string, headers?: HeadersInit, body?: BodyInit];

/** A kind of thing that clients can fill a node with. */
interface Kind {
  /** What the refusal names. */
  readonly cause: RegExp;
  readonly before?: readonly Ask[];
  readonly add: (n: number) => Ask;
  /** Requests that free enough memory, if this many were added. */
  readonly free: (count: number) => readonly Ask[];
  /** How many must fit into 256 MiB. */
  readonly least: number;
  readonly isShort?: true;
  readonly args?: readonly string[];
}

const TEXT = { "content-type": "text/plain" };
const JSON_TYPE = { "content-type": "application/json" };
const nameOf = (n: number) => String(n).padStart(36, "0");
const times = (count: number, askOf: (n: number) => Ask) =>
  Array.from({ length: Math.floor(count) }, (_, n) => askOf(n));

const createStream = (n: number): Ask => ["PUT", `/jobs/${nameOf(n)}`, TEXT, "a short message"];
const deleteStream = (n: number): Ask => ["DELETE", `/jobs/${nameOf(n)}`];
const shared = (n: number) => `/jobs/shared-${n % SHARED_STREAMS}`;
const SHARED = times(SHARED_STREAMS, (n) => ["PUT", shared(n), TEXT, "x"]);
const freeShared = () =>
  times(SHARED_STREAMS / 2, (n) => ["DELETE", shared(SHARED_STREAMS - 1 - n)]);
const subscribe = (n: number, pattern: string): Ask => [
  "PUT",
  `/jobs/__ds/subscriptions/${nameOf(n)}`,
  JSON_TYPE,
  JSON.stringify({ type: "pull-wake", pattern, wake_stream: "wakes", concurrency: 10 }),
];
const unsubscribe = (n: number): Ask => ["DELETE", `/jobs/__ds/subscriptions/${nameOf(n)}`];

const KINDS: Record<string, Kind> = {
  streams: {
    cause: /with streams/,
    add: createStream,
    free: (count) => times(count / 8, deleteStream),
    least: 100_000,
    // Otherwise, they are parked, and the node never gets full.
    args: ["--cold-backend", "none"],
    isShort: true,
  },
  positions: {
    cause: /workers of subscriptions/,
    before: times(SUBSCRIPTIONS, (n) => subscribe(n, "*")),
    add: createStream,
    free: () => times(SUBSCRIPTIONS / 2, unsubscribe),
    least: 5_000,
    isShort: true,
  },
  forks: {
    cause: /with streams/,
    before: SHARED,
    add: (n) => ["PUT", `/jobs/${nameOf(n)}`, { "stream-forked-from": shared(n) }],
    free: (count) => times(count / 8, deleteStream),
    least: 50_000,
  },
  producers: {
    cause: /producers and inputs/,
    before: SHARED,
    add: (n) => [
      "POST",
      shared(n),
      { ...TEXT, "producer-id": nameOf(n), "producer-epoch": "0", "producer-seq": "0" },
      "x",
    ],
    free: freeShared,
    least: 400_000,
  },
  inputs: {
    cause: /producers and inputs/,
    before: SHARED,
    add: (n) => ["POST", shared(n), { "stream-input": `jobs/${nameOf(n)} -1 ${"0".repeat(20)}~a` }],
    free: freeShared,
    least: 400_000,
  },
  subscriptions: {
    cause: /with subscriptions/,
    add: (n) => subscribe(n, `${nameOf(n)}/*`),
    free: (count) => times(count / 8, unsubscribe),
    least: 4_000,
  },
  buckets: {
    cause: /with buckets/,
    add: (n) => ["PUT", `/b${nameOf(n)}`],
    free: (count) => times(count / 2, (n) => ["DELETE", `/b${nameOf(n)}`]),
    least: 200_000,
  },
};

/** Returns the message of `memory_full`, or undefined after a success. Waits while the node is busy. */
async function send(server: ServerProcess, [method, path, headers, body]: Ask) {
  const { refusal } = await eventually(
    async () => {
      const response = await fetch(server.url + path, {
        method,
        headers: headers ?? {},
        body: body ?? null,
      });
      const text = await response.text();
      if (response.ok) return { refusal: undefined };
      assert.equal(response.status, 503, `${method} ${path}: ${text}`);
      return text.includes("memory_full") && { refusal: text };
    },
    `the node has time for ${method} ${path}`,
    NOTICED_MS_MAX,
    50,
  );
  return refusal;
}

async function sendAll(server: ServerProcess, asks: readonly Ask[]): Promise<void> {
  const rest = asks.values();
  await Promise.all(Array.from({ length: CLIENTS }, async () => {
    for (const ask of rest) assert.equal(await send(server, ask), undefined);
  }));
}

async function admin<T>(server: ServerProcess, name: string): Promise<T> {
  return await (await fetch(`${server.adminUrl}/__ursula/${name}`)).json();
}

for (
  const [name, { cause, before = [], add, free, least, isShort, args = [] }] of Object.entries(
    KINDS,
  )
) {
  Deno.test({
    name: `a node that is full of ${name} refuses more, starts again, and gets well by deletes`,
    ignore: !isLong && !isShort,
    async fn() {
      await using server = await startServer({
        args: [
          "--profile",
          "tiny",
          "--max-memory",
          `${MEMORY_MIB}MiB`,
          "--fsync",
          "never",
          ...args,
        ],
        env: isOnNode ? { NODE_OPTIONS: HEAP.join(" ") } : { DENO_V8_FLAGS: HEAP.join() },
      });
      const checkResident = async () => {
        if (!isLong || Deno.build.os !== "linux") return;
        const most = await server.residentBytes("VmHWM");
        assert.ok(most < RESIDENT_BYTES_MAX, `${Math.round(most / MIB)} MiB`);
      };
      await sendAll(server, [["PUT", "/jobs"]]);
      await sendAll(server, [
        ["PUT", "/jobs/wakes", JSON_TYPE],
        ["PUT", "/jobs/own", TEXT, "kept"],
      ]);
      await sendAll(server, before);

      let count = 0, refusal: string | undefined;
      await Promise.all(Array.from({ length: CLIENTS }, async () => {
        while (refusal === undefined) {
          const found = await send(server, add(count++));
          refusal ??= found;
        }
      }));
      assert.match(refusal ?? "", cause);
      if (isLong) assert.ok(count >= least, `only ${count} fit`);
      await checkResident();

      await server.kill();
      await server.restart();
      assert.match(await send(server, add(16 * count)) ?? "", cause);
      assert.equal(await (await fetch(`${server.url}/jobs/own`)).text(), "kept");
      await eventually(
        async () => (await admin<{ code: string }>(server, "health")).code === "memory_full",
        "the health is memory_full",
        NOTICED_MS_MAX,
        100,
      );
      assert.match((await admin<{ sentence: string }>(server, "health")).sentence, cause);

      await sendAll(server, free(count));
      await eventually(
        async () => await send(server, add(16 * count)) === undefined,
        "there is room again",
        NOTICED_MS_MAX,
        100,
      );
      const { memory } = await admin<{ memory: MemoryMetrics }>(server, "metrics");
      assert.ok(memory.state_bytes < memory.state_bytes_max);
      await checkResident();
    },
  });
}
