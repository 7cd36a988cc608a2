/** A backend that appends small tokens to many streams, each synced. @module */

import type { BackendPlan, BackendResult } from "../load/plan.ts";
import { runLoad } from "../load/run.ts";
import { officialWal } from "../peers/official.ts";
import { ours, type Runtime, RUNTIMES } from "../peers/ours.ts";
import type { Peer } from "../peers/peer.ts";
import { MODULES } from "../peers/postgres.ts";
import { redis } from "../peers/redis.ts";
import { interleave, OTHERS, type Subject } from "../samples.ts";
import type { Scenario } from "./scenario.ts";

const WARM_SECONDS = 6;
/** At a low rate, the runtimes need longer until they have compiled their code. */
const WARM_TOKENS = 40_000;
const HUNDRED = { streams: 100, perSecond: 20 };
/** One more answer comes from a fast model, and its loop awaits each append, as it would `XADD`. */
const WITH_LOOP = { ...HUNDRED, loopPerSecond: 150 };

type Load = Pick<BackendPlan, "client" | "streams" | "perSecond" | "loopPerSecond" | "python">;

/** A server, its load, and the runtime of the writer, which is Node by default. */
type Row = readonly [peer: Peer, load: Load, runtime?: Runtime];

export const multiWrite: Scenario = {
  name: "multi-write",
  about: "64 streams that each append a token of 64 B as soon as their last one is synced",
  run: compare([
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
  run: compare([
    [redis, { client: "redis", ...HUNDRED }],
    [redis, { client: "redis", ...WITH_LOOP }],
    ...RUNTIMES.flatMap((runtime): Row[] => [
      [ours("fsync", { runtime }), { client: "ursula", ...HUNDRED }, runtime],
      [ours("fsync", { runtime }), { client: "ursula", ...WITH_LOOP }, runtime],
      [officialWal, { client: "official", ...HUNDRED }, runtime],
    ]),
  ]),
};

export const manyAnswersPython: Scenario = {
  name: "many-answers-python",
  about: "100 answers of 20 tokens a second from one Python process",
  run: compare((["asyncio", "threads"] as const).flatMap((python): Row[] => [
    [ours("fsync", { runtime: "Node" }), { client: "ursula", python, ...HUNDRED }],
    [redis, { client: "redis", python, ...HUNDRED }],
  ])),
};

function compare(rows: readonly Row[]): Scenario["run"] {
  return (settings) => {
    const subjects = rows.map(([peer, load, runtime = "Node"]) =>
      subjectOf(peer, load, runtime, settings.seconds)
    );
    return interleave(subjects, settings);
  };
}

function subjectOf(peer: Peer, load: Load, runtime: Runtime, seconds: number): Subject {
  const { client, streams, perSecond, loopPerSecond, python } = load;
  const host = python ? `Python with ${python}` : runtime;
  const work = perSecond ? `${streams} answers of ${perSecond}/s` : `${streams} waiting`;
  const loop = loopPerSecond ? ` and a loop of ${loopPerSecond}/s` : "";
  return {
    name: `${work}${loop}: ${peer.name}; ${client} client on ${host}`,
    peer,
    async measure({ port, pid }) {
      const plan: BackendPlan = {
        ...load,
        port,
        pid,
        warmSeconds: Math.max(
          WARM_SECONDS,
          perSecond ? WARM_TOKENS / (streams * perSecond) : 0,
        ),
        seconds,
        modules: MODULES,
      };
      const program = perSecond ? "backend.ts" : "waiting.ts";
      const modules = client === "official" ? MODULES : undefined;
      const result = await runLoad<BackendResult>(program, plan, { runtime, modules });
      return {
        "server µs": result.serverMicros,
        "writer µs": result.writerMicros,
        "p50 ms": result.p50Ms,
        [OTHERS]: result.othersShare,
      };
    },
  };
}
