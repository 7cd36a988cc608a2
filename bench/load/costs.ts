/**
 * The server's CPU time for a whole job and a whole scheduled message. See {@linkcode CostsPlan}.
 *
 * @module
 */

import { Ursula } from "../../client/mod.ts";
import { answer, type CostsPlan, type CostsResult, planOf } from "./plan.ts";
import { cpuMs } from "./window.ts";

const { port, pid, connections, streams, count } = planOf<CostsPlan>();
const origin = `http://127.0.0.1:${port}`;
const POLL_MS = 200;

async function send(method: string, path: string, more: HeadersInit = {}): Promise<void> {
  const headers = { "content-type": "application/json", ...more };
  const response = await fetch(`${origin}/v1/stream/${path}`, { method, headers, body: "[1]" });
  const text = await response.text();
  if (!response.ok) throw new Error(text);
}

/** Makes `total` requests, with one at a time on each connection. */
async function repeat(total: number, request: (at: number) => Promise<void>): Promise<void> {
  let next = 0;
  await Promise.all(Array.from({ length: connections }, async () => {
    while (next < total) await request(next++);
  }));
}

/** Adds jobs, each in a stream of its own, while workers take and acknowledge them. */
async function jobs(name: string): Promise<void> {
  const queue = new Ursula(origin).subscription(name), stop = new AbortController();
  await queue.create({ pattern: `${name}/*` });
  let left = count;
  const work = queue.consume(() => {
    if (--left === 0) stop.abort();
  }, { concurrency: connections, signal: stop.signal });
  await Promise.all([repeat(count, (job) => send("PUT", `${name}/${job}`)), work]);
}

/** Schedules messages for a second later, and waits until all are delivered. */
async function scheduled(name: string): Promise<void> {
  await repeat(streams, (at) => send("PUT", `${name}/${at}`));
  await repeat(count, (at) => send("POST", `${name}/${at % streams}`, { "stream-delay": "1" }));
  while ((await (await fetch(`${origin}/__ursula/metrics`)).json()).later.waiting > 0) {
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

/** Runs the work twice, and measures the second run. */
async function microsOf(work: (name: string) => Promise<void>): Promise<number> {
  await work(`warm-${work.name}`);
  const beforeMs = cpuMs(pid);
  await work(work.name);
  return (cpuMs(pid) - beforeMs) * 1_000 / count;
}

const scheduledMicros = await microsOf(scheduled);
answer({ scheduledMicros, jobMicros: await microsOf(jobs) } satisfies CostsResult);
Deno.exit(0);
