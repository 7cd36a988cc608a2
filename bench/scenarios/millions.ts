/** What a million streams, and ten million, cost a node with 16 GiB. @module */

import { ON_DENO } from "../../tests/nodejs/program.ts";
import type { FillPlan } from "../load/fill.ts";
import { cpuMs, residentBytes } from "../load/window.ts";
import { freePort, scratchFolder } from "../peers/process.ts";
import type { Figures, Sample } from "../samples.ts";
import type { Scenario } from "./scenario.ts";

const MEMORY_BYTES = 16 * 2 ** 30;
const COUNTS = [1_000_000, 10_000_000];
/** How long appends are timed. Meanwhile, streams are created and RaftSnapshots are taken. */
const LOAD_MS = 40_000;
const CREATORS = 8;
const TEXT = { "content-type": "text/plain" };

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** Adds streams to a data directory. Only the program that does so gets a flag for its heap. */
export async function fill(dataDir: string, from: number, to: number): Promise<void> {
  const plan: FillPlan = { dataDir, memoryBytes: MEMORY_BYTES, from, to };
  const flags = "--v8-flags=--max-old-space-size=11000,--max-semi-space-size=128";
  const program = new URL("../load/fill.ts", import.meta.url).pathname;
  const { success, stderr } = await new Deno.Command(Deno.execPath(), {
    args: ["run", "-A", flags, program, JSON.stringify(plan)],
  }).output();
  if (!success) throw new Error(new TextDecoder().decode(stderr));
}

/** Starts a server without flags for the runtime, and appends while others create streams. */
export async function measure(dataDir: string, count: number): Promise<Figures> {
  const [port, adminPort] = [freePort(), freePort()];
  const [program = "", ...first] = ON_DENO;
  const beganMs = performance.now();
  const server = new Deno.Command(program, {
    args: [
      ...first,
      ...["--listen", `127.0.0.1:${port}`, "--admin-listen", `127.0.0.1:${adminPort}`],
      ...["--data-dir", dataDir, "--core-count", "1", "--max-memory", `${MEMORY_BYTES}`],
    ],
    stdout: "null",
  }).spawn();
  let hasEnded = false;
  void server.status.then(() => hasEnded = true);
  const url = `http://127.0.0.1:${port}`, adminUrl = `http://127.0.0.1:${adminPort}`;
  try {
    while (await statusOf("GET", `${url}/readyz`).catch(() => 0) !== 200) {
      if (hasEnded) throw new Error("the server has ended");
      await sleep(50);
    }
    const start = {
      "start s": (performance.now() - beganMs) / 1000,
      "start CPU s": cpuMs(server.pid) / 1000,
    };
    const last = await fetch(`${url}/jobs/${String(count - 1).padStart(36, "0")}`);
    if (await last.text() !== "a short message") throw new Error("the last stream is missing");
    const waits = await waitsUnderLoad(url, adminUrl);
    const { memory } = await (await fetch(`${adminUrl}/__ursula/metrics`)).json();
    return {
      ...start,
      ...waits,
      "resident B/stream": residentBytes(server.pid) / count,
      "counted B/stream": memory.state_bytes / count,
      "% of the limit": 100 * memory.state_bytes / memory.state_bytes_max,
    };
  } finally {
    if (!hasEnded) server.kill();
    await server.status;
  }
}

async function statusOf(method: string, url: string, body?: string): Promise<number> {
  const response = await fetch(url, { method, headers: TEXT, body: body ?? null });
  await response.body?.cancel();
  return response.status;
}

async function waitsUnderLoad(url: string, adminUrl: string): Promise<Figures> {
  const untilMs = performance.now() + LOAD_MS;
  const repeat = async (step: () => Promise<unknown>) => {
    while (performance.now() < untilMs) await step();
  };
  let failed = 0;
  const send = async (method: string, target: string, body?: string) => {
    if (await statusOf(method, target, body) >= 300) failed++;
  };
  await send("PUT", `${url}/jobs/timed`);
  const waits: number[] = [];
  let group = 0;
  await Promise.all([
    repeat(async () => {
      const sentMs = performance.now();
      await send("POST", `${url}/jobs/timed`, "x");
      waits.push(performance.now() - sentMs);
      await sleep(5);
    }),
    repeat(() =>
      send("POST", `${adminUrl}/__ursula/raft/${group++ % 64}/snapshot`).then(() => sleep(200))
    ),
    ...Array.from(
      { length: CREATORS },
      () =>
        repeat(() =>
          send("PUT", `${url}/jobs/${crypto.randomUUID()}`, "a short message").then(() => sleep(5))
        ),
    ),
  ]);
  waits.sort((a, b) => a - b);
  return {
    "p99 wait ms": waits[Math.floor(waits.length * 0.99)] ?? NaN,
    "longest wait ms": waits.at(-1) ?? NaN,
    "failed requests": failed,
  };
}

/** One round, because the fill takes minutes. */
export const millions: Scenario = {
  name: "millions",
  about: "start, memory and longest wait of an append, with one and with ten million streams",
  async run({ progress }) {
    const dataDir = await scratchFolder();
    const samples: Sample[] = [];
    try {
      for (const [at, count] of COUNTS.entries()) {
        await fill(dataDir, COUNTS[at - 1] ?? 0, count);
        const figures = await measure(dataDir, count);
        samples.push({ subject: `${count} streams`, figures, rounds: [figures], failures: [] });
        progress(`${count} streams: ${JSON.stringify(figures)}`);
      }
    } finally {
      await Deno.remove(dataDir, { recursive: true });
    }
    return { samples, verdicts: [] };
  },
};
