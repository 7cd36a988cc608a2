/**
 * Streams many answers at a fixed rate, each with a live reader: see {@linkcode BackendPlan}.
 *
 * @module
 */

import { fork } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { answer, type BackendPlan, type BackendResult, planOf } from "./plan.ts";
import { cpuMs, Window } from "./window.ts";
import { createWriters, tokenOf, wallMicros, type Writer } from "./writers.ts";

const plan = planOf<BackendPlan>();
const backend = await openBackend();
const program = fileURLToPath(new URL("backend_readers.ts", import.meta.url));
const readers = fork(program, [JSON.stringify(plan)]);

/** The writers of all answers. */
interface Backend {
  readonly names: readonly string[];
  /** Spreads the tokens evenly over streams and time. Returns their number. */
  write(seconds: number, isMeasured: boolean): Promise<number>;
}

async function openBackend(): Promise<Backend> {
  const perMs = plan.streams * (plan.perSecond ?? 1) / 1000;
  const { streams, loopPerSecond } = plan;
  const writers = await createWriters({ ...plan, streams: loopPerSecond ? streams + 1 : streams });
  const loopWriter = writers[streams]?.[1];
  const fire = async (seconds: number, isTimed: boolean): Promise<number> => {
    const total = Math.round(seconds * 1000 * perMs);
    const startMs = performance.now();
    for (let count = 0; count < total; await setTimeout(1)) {
      const due = Math.min(total, (performance.now() - startMs) * perMs);
      for (; count < due; count++) {
        writers[count % streams]?.[1](tokenOf(isTimed ? wallMicros() : 0));
      }
    }
    return total;
  };
  return {
    names: writers.map(([name]) => name),
    async write(seconds, isMeasured) {
      if (!loopWriter || !loopPerSecond) return await fire(seconds, isMeasured);
      const [fired, awaited] = await Promise.all([
        fire(seconds, false),
        awaitEach(loopWriter, loopPerSecond, seconds, isMeasured),
      ]);
      return fired + awaited;
    },
  };
}

/** Awaits each append. Tokens are timed from when they were due, so the loop's lag is included. */
async function awaitEach(
  append: Writer,
  perSecond: number,
  seconds: number,
  isTimed: boolean,
): Promise<number> {
  const startMicros = wallMicros();
  const total = Math.round(seconds * perSecond);
  for (let count = 0; count < total; count++) {
    const dueMicros = startMicros + Math.round(count * 1e6 / perSecond);
    const earlyMs = (dueMicros - wallMicros()) / 1000;
    if (earlyMs > 0) await setTimeout(earlyMs);
    // Don't count the timer's inaccuracy as the server's latency.
    const readyMicros = earlyMs > 0 ? wallMicros() : dueMicros;
    await append(tokenOf(isTimed ? readyMicros : 0));
  }
  return total;
}

readers.send(backend.names);
await once(readers, "message");
await backend.write(plan.warmSeconds, false);
const results: BackendResult[] = [];
while (results.length < (plan.rounds ?? 1)) {
  const window = new Window(plan.pid);
  const readersBeforeMs = cpuMs(readers.pid ?? 0);
  const writerBeforeMs = cpuMs(process.pid);
  const count = await backend.write(plan.seconds, true);
  const timed = plan.loopPerSecond ? Math.round(plan.seconds * plan.loopPerSecond) : count;
  readers.send(timed);
  const [{ missing, p50Ms }] = await once(readers, "message");
  const writerMs = cpuMs(process.pid) - writerBeforeMs;
  const { serverCpuMs, wallMs, othersShare } = window.end(writerMs);
  if (missing !== 0) throw new Error(`readers are missing ${missing} of ${timed} tokens`);
  results.push({
    serverMicros: serverCpuMs * 1000 / count,
    writerMicros: writerMs * 1000 / count,
    p50Ms,
    othersShare: Math.max(0, othersShare - (cpuMs(readers.pid ?? 0) - readersBeforeMs) / wallMs),
  });
}
answer(results);
process.exit(0);
