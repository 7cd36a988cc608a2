/**
 * Lets many messages wait, and then others become due together: see {@linkcode LaterPlan}.
 *
 * @module
 */

import { setTimeout as sleep } from "node:timers/promises";
import { writeAll } from "./multi_writes.ts";
import { answer, type LaterPlan, type LaterResult, planOf } from "./plan.ts";
import { Latencies, nowMicros } from "./stamp.ts";
import { cpuMs, residentBytes } from "./window.ts";

const MESSAGE_BYTES = 100;
const KEY_BYTES = 16;
const DAY_MS = 86_400_000;
/** Until then, the server takes RaftSnapshots and collects garbage. */
const SETTLE_MS = 10_000;
/** Between two of the other appends, which are sent whether or not the last one has a response. */
const PACE_MS = 4;
const TEXT = { "content-type": "text/plain" };

const { port, pid, streams, waiting, due, idleSeconds } = planOf<LaterPlan>();
const origin = `http://127.0.0.1:${port}`;

function schedule(count: number, name: string, atMsOf: () => number): Promise<void> {
  return writeAll(origin, count, "x".repeat(MESSAGE_BYTES), (n) => ({
    path: `/bench/s${n % streams}/later`,
    headers: {
      ...TEXT,
      "stream-deliver-at": new Date(atMsOf()).toISOString(),
      "stream-message-key": `${name}${n}`.padStart(KEY_BYTES, "0"),
    },
  }));
}

async function idle(): Promise<{ cpuShare: number; bytes: number }> {
  await sleep(SETTLE_MS);
  const beforeMs = cpuMs(pid);
  await sleep(idleSeconds * 1_000);
  return { cpuShare: (cpuMs(pid) - beforeMs) / idleSeconds / 1_000, bytes: residentBytes(pid) };
}

async function delivered(): Promise<number> {
  return (await (await fetch(`${origin}/__ursula/metrics`)).json()).later.delivered;
}

await writeAll(
  origin,
  streams,
  "",
  (n) => ({ method: "PUT", path: `/v1/stream/bench/s${n}`, headers: TEXT }),
);
// So much traffic lets the heap and the journal's buffers grow, also without messages that stay.
await writeAll(origin, due, "x", (n) => ({ path: `/bench/s${n % streams}`, headers: TEXT }));
const before = await idle();
const beganMs = Date.now();
await schedule(waiting, "w", () => beganMs + DAY_MS * (1 + Math.random()));
const sendingMs = (Date.now() - beganMs) * due / waiting;
const after = await idle();

const dueMs = Date.now() + 3 * sendingMs + 1_000;
await schedule(due, "d", () => dueMs + Math.random() * 1_000);
if (Date.now() > dueMs) throw new Error("the messages were due before all were sent");
await sleep(dueMs - Date.now());
const latencies = new Latencies(1 << 16);
const appends: Promise<void>[] = [];
const pace = setInterval(() => {
  const sentMicros = nowMicros();
  const url = `${origin}/bench/s${appends.length % streams}`;
  appends.push(
    fetch(url, { method: "POST", headers: TEXT, body: "x" }).then(async (response) => {
      if (!response.ok) throw new Error(await response.text());
      latencies.add(nowMicros() - sentMicros);
    }),
  );
}, PACE_MS);
while (await delivered() < due) await sleep(200);
const burstSeconds = (Date.now() - dueMs) / 1_000;
clearInterval(pace);
await Promise.all(appends);
answer(
  {
    idleShare: after.cpuShare,
    emptyIdleShare: before.cpuShare,
    bytesEach: (after.bytes - before.bytes) / waiting - MESSAGE_BYTES - KEY_BYTES,
    burstSeconds,
    p99Ms: latencies.percentileMs(0.99),
  } satisfies LaterResult,
);
Deno.exit(0);
