/** A backend that appends small tokens to many streams, each synced. @module */

import { type Budget, BUDGETS } from "../budgets.ts";
import type { BackendPlan, BackendResult } from "../load/plan.ts";
import { runLoad } from "../load/run.ts";
import type { RunningNodes } from "../peers/nodes.ts";
import { officialWal } from "../peers/official.ts";
import { ourNodes } from "../peers/our_nodes.ts";
import { ours, type Runtime, RUNTIMES } from "../peers/ours.ts";
import type { Peer } from "../peers/peer.ts";
import { MODULES } from "../peers/postgres.ts";
import { redis } from "../peers/redis.ts";
import { interleave, OTHERS, type Subject } from "../samples.ts";
import { absolute, labelled, ratio, type Scenario } from "./scenario.ts";

const WARM_SECONDS = 6;
/** At a low rate, the runtimes need longer until they have compiled their code. */
const WARM_TOKENS = 40_000;
const SERVER = "server µs", WRITER = "writer µs", MEDIAN = "p50 ms";

type Row = readonly [Budget, figure: string, ours: number, theirs?: number];
type Load = Pick<BackendPlan, "client" | "collect" | "streams" | "perSecond" | "python">;

/** Adds a measurement, and returns its place. @param runtime that of the writer */
type Add = (peer: Peer, load: Load, runtime?: Runtime) => number;

const HUNDRED = { streams: 100, perSecond: 20 };

/** See the budget `multiWrite`. */
export const multiWrite: Scenario = {
  name: "multi-write",
  about: "64 streams that each append a token of 64 B as soon as their last one is synced",
  run: compare((add) => {
    // Their client would be the bottleneck, and a server that often waits needs more CPU per append.
    const theirs = add(officialWal, { client: "plain", streams: 64 });
    add(redis, { client: "redis", streams: 64 });
    return RUNTIMES.map((runtime) => {
      const own = add(ours("fsync", { runtime }), { client: "ursula", streams: 64 }, runtime);
      return [labelled(runtime, BUDGETS.multiWrite), SERVER, own, theirs];
    });
  }),
};

/** The rate is fixed, so a server can't save CPU by making its writers wait for larger batches. */
export const tokenCost: Scenario = {
  name: "token-cost",
  about: "100 answers of 20 tokens a second, each synced and delivered to a reader",
  run: compare((add) => {
    add(redis, { client: "redis", ...HUNDRED });
    return RUNTIMES.flatMap((runtime): Row[] => {
      const own = add(ours("fsync", { runtime }), { client: "ursula", ...HUNDRED }, runtime);
      const theirs = add(officialWal, { client: "official", ...HUNDRED }, runtime);
      return [
        [labelled(runtime, BUDGETS.answersServer), SERVER, own, theirs],
        [labelled(runtime, BUDGETS.answersWriter), WRITER, own, theirs],
        [labelled(runtime, BUDGETS.answers100), MEDIAN, own],
      ];
    });
  }),
};

/** See the budgets in its rows. */
export const manyAnswers: Scenario = {
  name: "many-answers",
  about: "tokens of 64 B for many streams, each synced, on Node and Deno",
  run: compare(typeScriptRows),
};

/** See the budgets `pythonAnswers` and `pythonWriter`. */
export const manyAnswersPython: Scenario = {
  name: "many-answers-python",
  about: "100 answers of 20 tokens a second from one Python process",
  run: compare(pythonRows),
};

function typeScriptRows(add: Add): Row[] {
  const [their64, their160, their256] = [64, 160, 256].map((streams) =>
    add(officialWal, { client: "plain", streams })
  );
  add(redis, { client: "redis", streams: 256 });
  return RUNTIMES.flatMap((runtime) => {
    const one = ours("fsync", { runtime });
    const three = ourNodes(`three nodes on ${runtime}`, { runtime });
    const our = (load: Partial<Load>, peer: Peer = one) =>
      add(peer, { client: "ursula", streams: 1, ...load }, runtime);
    const own: Row[] = [
      [BUDGETS.waiting256, SERVER, our({ streams: 256 }), their256],
      [BUDGETS.waitingNodes, SERVER, our({ streams: 160 }, three), their160],
      [BUDGETS.answers400, MEDIAN, our({ streams: 400, perSecond: 25 })],
      [BUDGETS.plainPost, SERVER, add(one, { client: "plain", streams: 64 }), their64],
      [BUDGETS.loneWriter, MEDIAN, our({}), our({ collect: false })],
    ];
    return own.map(([budget, ...rest]): Row => [labelled(runtime, budget), ...rest]);
  });
}

function pythonRows(add: Add): Row[] {
  return (["asyncio", "threads"] as const).flatMap((python): Row[] => {
    const own = add(ours("fsync", { runtime: "Node" }), { client: "ursula", python, ...HUNDRED });
    const theirs = add(redis, { client: "redis", python, ...HUNDRED });
    return [
      [labelled(`Python, ${python}`, BUDGETS.pythonAnswers), MEDIAN, own],
      [labelled(`Python, ${python}`, BUDGETS.pythonWriter), WRITER, own, theirs],
    ];
  });
}

function compare(rowsOf: (add: Add) => Row[]): Scenario["run"] {
  return async (settings) => {
    const subjects: Subject[] = [];
    const rows = rowsOf((peer, load, runtime = "Node") =>
      subjects.push(subjectOf(peer, load, runtime, settings.seconds)) - 1
    );
    const samples = await interleave(subjects, settings);
    const verdicts = rows.map(([budget, figure, own, theirs]) =>
      theirs === undefined
        ? absolute(budget, figure, samples[own])
        : ratio(budget, figure, samples[own], samples[theirs])
    );
    return { samples, verdicts };
  };
}

function subjectOf(peer: Peer, load: Load, runtime: Runtime, seconds: number): Subject {
  const { client, collect, streams, perSecond, python } = load;
  const host = python ? `Python with ${python}` : runtime;
  const work = perSecond ? `${streams} answers of ${perSecond}/s` : `${streams} waiting`;
  const how = `${client} client on ${host}${collect === false ? ", not collecting" : ""}`;
  return {
    name: `${work}: ${peer.name}; ${how}`,
    peer,
    async measure(server) {
      const { nodes = [server] } = server as Partial<RunningNodes>;
      const plan: BackendPlan = {
        ...load,
        port: server.port,
        pids: nodes.map(({ pid }) => pid),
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
        [SERVER]: result.serverMicros,
        [WRITER]: result.writerMicros,
        [MEDIAN]: result.p50Ms,
        [OTHERS]: result.othersShare,
      };
    },
  };
}
