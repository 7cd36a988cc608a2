/**
 * Clients with addresses of their own that append now and then, beside a greedy one: see
 * {@linkcode PolitePlan}.
 *
 * @module
 */

import { answer, planOf, type PolitePlan, type PoliteResult } from "./plan.ts";
import { CONTENT_TYPE } from "./requests.ts";
import { Latencies, nowMicros } from "./stamp.ts";

const PAUSE_MS = 500;
const WARM_MS = 2_000;

const { port, prefix, clients, seconds, greedy } = planOf<PolitePlan>();
const url = `http://127.0.0.1:${port}`;
const headers = { "content-type": CONTENT_TYPE };
const latencies = new Latencies(clients * (seconds + 1) * 1000 / PAUSE_MS);
let refused = 0;

async function send(path: string, init: RequestInit & { client?: Deno.HttpClient }) {
  const response = await fetch(url + prefix + path, { headers, ...init });
  await response.body?.cancel();
  return response.ok;
}

for (let n = 0; n < clients; n++) await send(`polite${n}`, { method: "PUT" });
for (let n = 0; n < 16; n++) await send(`s${n}`, { method: "PUT", body: "x".repeat(greedy.bytes) });

const script = new URL("append.lua", import.meta.url).pathname;
const work = greedy.reads
  ? [`${url}${prefix}s0`]
  : ["-s", script, url, "--", prefix, "16", String(greedy.bytes)];
const wrk = greedy.connections === 0 ? undefined : new Deno.Command("nice", {
  args: ["wrk", "-t1", `-c${greedy.connections}`, `-d${seconds + WARM_MS / 1000}s`, ...work],
}).output();

const beginMs = performance.now() + WARM_MS;
await Promise.all(Array.from({ length: clients }, async (_, n) => {
  using client = Deno.createHttpClient({ localAddress: `127.0.1.${n + 1}` });
  let dueMs = performance.now() + PAUSE_MS * n / clients;
  for (; dueMs < beginMs + seconds * 1000; dueMs = Math.max(dueMs + PAUSE_MS, performance.now())) {
    await new Promise((resolve) => setTimeout(resolve, dueMs - performance.now()));
    const sentMicros = nowMicros();
    const isAccepted = await send(`polite${n}`, { method: "POST", body: "hello", client });
    if (dueMs < beginMs) continue;
    if (isAccepted) latencies.add(nowMicros() - sentMicros);
    else refused++;
  }
}));

const report = new TextDecoder().decode((await wrk)?.stdout);
const figure = (pattern: RegExp) => Number(pattern.exec(report)?.[1] ?? 0);
const accepted = figure(/(\d+) requests in/) - figure(/Non-2xx or 3xx responses: (\d+)/);
answer(
  {
    p50Ms: latencies.percentileMs(0.5),
    p99Ms: latencies.percentileMs(0.99),
    refused,
    greedyPerSecond: accepted / (seconds + WARM_MS / 1000),
  } satisfies PoliteResult,
);
