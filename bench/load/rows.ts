/**
 * Opens a stream of rows with the official client: see {@linkcode RowsPlan}.
 *
 * @module
 */

import { createStateSchema } from "@durable-streams/state";
import { createStreamDB } from "@durable-streams/state/db";
import "@tanstack/db";
import { Ursula } from "../../client/mod.ts";
import { answer, planOf, type RowsPlan, type RowsResult } from "./plan.ts";
import { cpuMs } from "./window.ts";

const BATCH = 10_000;
const READS = 2_000;

const { port, pid, rows, changes, compact } = planOf<RowsPlan>();
const origin = `http://127.0.0.1:${port}`;
const ursula = new Ursula(origin);
const stream = ursula.stream<object>("bench/rows");
await stream.create();
if (compact) await stream.fold.set("state-protocol", { compact });

const last = new Map<string, object>();
for (let from = 0; from < changes; from += BATCH) {
  const batch = Array.from({ length: BATCH }, (_, at) => {
    const key = String(Math.floor(Math.random() * rows));
    const value = { id: key, title: `task ${from + at}`, done: at % 2 === 0 };
    const headers = { operation: "upsert", txid: crypto.randomUUID() };
    const change = { type: "task", key, value, headers };
    last.set(key, change);
    return change;
  });
  const init = { method: "POST", headers: { "content-type": "application/json" } };
  await fetch(`${origin}/bench/rows`, { ...init, body: JSON.stringify(batch) });
}
// An app appends so many changes over months, while the fold keeps up.
while ((await stream.fold.info())?.lagBytes);

let requests = 0, bytes = 0;
const counting: typeof fetch = async (input, init) => {
  const response = await fetch(input, init);
  if (String(input).includes("live=")) return response;
  const body = await response.bytes();
  requests++;
  bytes += body.length;
  return new Response(body, response);
};
const validate = (value: unknown) => ({ value: value as { id: string } });
const schema = { "~standard": { version: 1, vendor: "bench", validate } } as const;
const db = createStreamDB({
  streamOptions: { url: `${origin}/bench/rows`, fetch: counting },
  state: createStateSchema({ tasks: { schema, type: "task", primaryKey: "id" } }),
});
const startMs = performance.now();
await db.preload();
const ms = performance.now() - startMs;
if (db.collections.tasks.size !== last.size) throw new Error("rows are missing");

/** The server's CPU time for a read, in microseconds. */
async function costOf(path: string): Promise<number> {
  const beforeMs = cpuMs(pid);
  for (let n = 0; n < READS; n++) await (await fetch(origin + path)).bytes();
  return (cpuMs(pid) - beforeMs) * 1000 / READS;
}

// Without compaction, a stream that only has the last change of each row.
const small = ursula.stream<object>("bench/small");
await small.create();
await small.appendBatch([...last.values()]);
const path = compact ? "/bench/rows" : "/bench/small";
await costOf(path);
const needed = JSON.stringify([...last.values()]).length;
answer({ ms, requests, bytes, needed, cpuMicros: await costOf(path) } satisfies RowsResult);
Deno.exit(0);
