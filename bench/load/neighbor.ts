/**
 * Heavy work that needs a client: see {@linkcode NeighborPlan}.
 *
 * @module
 */

import { Ursula } from "../../client/mod.ts";
import { pause } from "../../ctl/time.ts";
import { writeAll } from "./multi_writes.ts";
import { answer, type NeighborPlan, planOf } from "./plan.ts";

const ANSWERS_PER_STEP = 200;
const STEP_MS = 100;

const { port, work, seconds } = planOf<NeighborPlan>();
const origin = `http://127.0.0.1:${port}`, ursula = new Ursula(origin);
const signal = AbortSignal.timeout(seconds * 1_000);

if (work === "list") {
  while (!signal.aborted) await Array.fromAsync(ursula.bucket("many").streams());
} else if (work === "consume") {
  await ursula.subscription("jobs").consume(() => {}, { concurrency: 32, signal });
} else {
  const headers = { "content-type": "text/plain", "stream-closed": "true" };
  while (!signal.aborted) {
    const create = () => ({ method: "PUT", path: `/answers/${crypto.randomUUID()}`, headers });
    await Promise.all([
      writeAll(origin, ANSWERS_PER_STEP, "x".repeat(1_000), create),
      pause(STEP_MS),
    ]);
  }
}
answer({});
Deno.exit(0);
