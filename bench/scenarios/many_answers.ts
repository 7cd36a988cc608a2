/** A backend that appends small tokens to many streams, each synced. @module */

import type { BackendPlan, BackendResult } from "../load/plan.ts";
import { runLoad } from "../load/run.ts";
import { officialWal } from "../peers/official.ts";
import { ours, type Runtime, RUNTIMES } from "../peers/ours.ts";
import type { Peer, Running } from "../peers/peer.ts";
import { MODULES } from "../peers/postgres.ts";
import { redis } from "../peers/redis.ts";
import { type Figures, interleave, oneByOne, OTHERS } from "../samples.ts";
import type { Scenario } from "./scenario.ts";

const WARM_SECONDS = 6;
/** At a low rate, the runtimes need longer until they have compiled their code: 40,000 tokens. */
const PACED_WARM_SECONDS = 20;
const HUNDRED = { streams: 100, perSecond: 20 };
/** One more answer comes from a fast model, and its loop awaits each append, as it would `XADD`. */
const WITH_LOOP = { ...HUNDRED, loopPerSecond: 150 };

type Load = Pick<BackendPlan, "client" | "streams" | "perSecond" | "loopPerSecond">;

/** A server, its load, and the runtime of the writer, which is Node by default. */
type Row = readonly [peer: Peer, load: Load, runtime?: Runtime];

export const multiWrite: Scenario = {
  name: "multi-write",
  about: "64 streams that each append a token of 64 B as soon as their last one is synced",
  seconds: 3,
  run: saturated([
    // Their client would be the bottleneck, and a server that often waits needs more CPU per append.
    [officialWal, { client: "plain", streams: 64 }],
    [redis, { client: "redis", streams: 64 }],
    ...RUNTIMES.map((
      runtime,
    ): Row => [ours("fsync", { runtime }), { client: "ursula", streams: 64 }, runtime]),
  ]),
};

/** The rate is fixed, so a server can't save CPU by making its writers wait for larger batches. */
export const tokenCost: Scenario = {
  name: "token-cost",
  about: "100 answers of 20 tokens a second, synced and delivered; also with a fast loop",
  seconds: 4,
  run: paced([
    [officialWal, { client: "official", ...HUNDRED }, "Deno"],
    [redis, { client: "redis", ...HUNDRED }],
    [redis, { client: "redis", ...WITH_LOOP }],
    ...RUNTIMES.flatMap((runtime): Row[] => [
      [ours("fsync", { runtime }), { client: "ursula", ...HUNDRED }, runtime],
      [ours("fsync", { runtime }), { client: "ursula", ...WITH_LOOP }, runtime],
    ]),
  ]),
};

function saturated(rows: readonly Row[]): Scenario["run"] {
  return (settings) => {
    const times = { warmSeconds: WARM_SECONDS, seconds: settings.seconds };
    return interleave(rows.map((row) => subjectOf(row, "waiting.ts", times, figuresOf)), settings);
  };
}

function paced(rows: readonly Row[]): Scenario["run"] {
  return (settings) => {
    const { rounds, seconds } = settings;
    const times = { warmSeconds: PACED_WARM_SECONDS, rounds, seconds };
    const read = (results: BackendResult[]) => results.map(figuresOf);
    return oneByOne(rows.map((row) => subjectOf(row, "backend.ts", times, read)), settings);
  };
}

/** @param read turns the program's output into figures */
function subjectOf<Output, Measured>(
  [peer, load, runtime = "Node"]: Row,
  program: string,
  times: Pick<BackendPlan, "warmSeconds" | "rounds" | "seconds">,
  read: (output: Output) => Measured,
) {
  const { client, streams, perSecond, loopPerSecond } = load;
  const work = perSecond ? `${streams} answers of ${perSecond}/s` : `${streams} waiting`;
  const loop = loopPerSecond ? ` and a loop of ${loopPerSecond}/s` : "";
  return {
    name: `${work}${loop}: ${peer.name}; ${client} client on ${runtime}`,
    peer,
    async measure({ port, pid }: Running): Promise<Measured> {
      const plan: BackendPlan = { ...load, ...times, port, pid, modules: MODULES };
      const modules = client === "official" ? MODULES : undefined;
      return read(await runLoad<Output>(program, plan, { runtime, modules }));
    },
  };
}

function figuresOf(result: BackendResult): Figures {
  return {
    "server µs": result.serverMicros,
    "writer µs": result.writerMicros,
    "p50 ms": result.p50Ms,
    [OTHERS]: result.othersShare,
  };
}
