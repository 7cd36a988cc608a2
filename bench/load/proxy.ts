/**
 * A model that streams tokens, and users who ask it through the proxy and read its answers live.
 *
 * @module
 */

import { answer, planOf } from "./plan.ts";
import { Latencies, nowMicros, stamped } from "./stamp.ts";
import { Window } from "./window.ts";

/** What this program is asked for. */
export interface ProxyPlan {
  port: number;
  pid: number;
  /** Where the model listens. */
  modelPort: number;
  answers: number;
  /** Tokens of each answer, on average. */
  perSecond: number;
  warmSeconds: number;
  seconds: number;
}

/** What it has measured. */
export interface ProxyResult {
  /** Server CPU for a token. */
  serverMicros: number;
  /** From the model to the reader. */
  p50Ms: number;
  othersShare: number;
}

const TOKEN_BYTES = 64;
const LATENCIES_MAX = 1_000_000;

const plan = planOf<ProxyPlan>();
const latencies = new Latencies(LATENCIES_MAX);
const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** Irregular, so that answers don't fall into step by themselves. */
async function* tokens(): AsyncGenerator<Uint8Array> {
  const encoder = new TextEncoder();
  for (;;) {
    yield encoder.encode(stamped(nowMicros(), TOKEN_BYTES));
    await sleep((0.5 + Math.random()) * 1_000 / plan.perSecond);
  }
}

async function askAndRead(): Promise<void> {
  const base = `http://127.0.0.1:${plan.port}`;
  const asked = await fetch(`${base}/v1/proxy`, {
    method: "POST",
    headers: { "upstream-url": `http://127.0.0.1:${plan.modelPort}/a`, "upstream-method": "POST" },
    body: "question",
  });
  if (!asked.ok) throw new Error(await asked.text());
  const url = new URL(`${asked.headers.get("location")}&offset=-1&live=sse`, base);
  const response = await fetch(url);
  if (!response.ok) throw new Error(await response.text());
  let rest = "";
  for await (const text of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
    const events = (rest + text).split("\n\n");
    rest = events.pop() ?? "";
    for (const event of events) {
      const data = /^event: ?data\ndata: ?(.*)/m.exec(event)?.[1] ?? "";
      for (const [, micros] of atob(data).matchAll(/@(\d+)/g)) {
        latencies.add(nowMicros() - Number(micros));
      }
    }
  }
  throw new Error("a response has ended before the measurement");
}

Deno.serve(
  { hostname: "127.0.0.1", port: plan.modelPort, onListen() {} },
  () => new Response(ReadableStream.from(tokens())),
);
for (let at = 0; at < plan.answers; at++) askAndRead();
await sleep(plan.warmSeconds * 1_000);
latencies.clear();
const window = new Window(plan.pid);
await sleep(plan.seconds * 1_000);
const { serverCpuMs, othersShare } = window.end();
const serverMicros = serverCpuMs * 1_000 / latencies.count;
answer({ serverMicros, p50Ms: latencies.percentileMs(0.5), othersShare } satisfies ProxyResult);
Deno.exit();
