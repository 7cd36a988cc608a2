/**
 * Threads pass single messages to each other after random pauses, so that many arrive just when their
 * receiver falls asleep. A lost wake-up would stop a message for good.
 */

import assert from "node:assert/strict";
import { isMainThread, Worker, workerData } from "node:worker_threads";
import { SystemClock } from "../../io/clock.ts";
import { Doorbell } from "../../shard/rpc/doorbell.ts";
import { connectThreads, Line, type LineEnd } from "../../shard/rpc/line.ts";
import { eventually } from "../eventually.ts";

const THREADS = 3;
const HOPS_PER_STAGE = 1_000, STAGES = 30;
/** Some messages exceed a quiet ring, so that their senders wait for room. */
const LENGTHS = [1, 1, 1, 100, 5_000];
const SPINS_MAX = 20_000;

interface Setup {
  readonly ends: (LineEnd | undefined)[];
  /** How often the message has been passed on. */
  readonly hops: Int32Array;
}

function anyOf<T>(list: readonly T[]): T {
  return list[Math.floor(Math.random() * list.length)] ?? assert.fail();
}

/** Passes each message on. Returns a function that sends a new one. */
function relay({ ends, hops }: Setup): () => void {
  const clock = new SystemClock(), own = ends.filter((end) => end !== undefined);
  const doorbell = new Doorbell(anyOf(own).ownBell, (listen) => clock.deferFirst(listen));
  const lines = own.map((end) => new Line(end, doorbell));
  const spin = (): void => {
    for (let left = Math.random() ** 4 * SPINS_MAX; left > 0; left--) Atomics.load(hops, 0);
  };
  const pass = (): void => {
    if (Atomics.add(hops, 0, 1) >= STAGES * HOPS_PER_STAGE) return;
    anyOf(lines).send([new Uint8Array(anyOf(LENGTHS))]);
    spin();
  };
  for (const line of lines) line.receive(() => clock.deferLast(pass));
  return pass;
}

if (isMainThread) {
  const hops = new Int32Array(new SharedArrayBuffer(4));
  const workers = connectThreads(THREADS, 0).map((ends) =>
    new Worker(new URL(import.meta.url), { workerData: { ends, hops } satisfies Setup })
  );
  for (let stage = 1; stage <= STAGES; stage++) {
    await eventually(() => Atomics.load(hops, 0) >= stage * HOPS_PER_STAGE, `stage ${stage}`);
  }
  await Promise.all(workers.map((worker) => worker.terminate()));
} else {
  const setup: Setup = workerData, pass = relay(setup);
  // A wait for shared memory doesn't keep a thread alive.
  setInterval(() => {}, 3_600_000);
  if (setup.ends[0] === undefined) pass();
}
