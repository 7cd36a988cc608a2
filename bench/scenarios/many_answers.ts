/** A backend that appends small tokens to many streams, each synced. @module */

import { type Budget, BUDGETS, type Verdict } from "../budgets.ts";
import type { BackendPlan, BackendResult } from "../load/plan.ts";
import { runLoad } from "../load/run.ts";
import type { RunningNodes } from "../peers/nodes.ts";
import { officialWal } from "../peers/official.ts";
import { ourNodes } from "../peers/our_nodes.ts";
import { ours } from "../peers/ours.ts";
import type { Peer } from "../peers/peer.ts";
import { MODULES } from "../peers/postgres.ts";
import { redis } from "../peers/redis.ts";
import { interleave, OTHERS, type Sample, type Subject } from "../samples.ts";
import { ratio, type Scenario, type Settings } from "./scenario.ts";

const RUNTIMES = ["Node", "Deno"] as const;
const WARM_SECONDS = 6;
/** At a low rate, the runtimes need longer until they have compiled their code. */
const WARM_TOKENS = 40_000;
const SERVER = "server µs", WRITER = "writer µs", MEDIAN = "p50 ms";

type Row = readonly [Budget, figure: string, ours: number, theirs?: number];
type Load = Pick<BackendPlan, "client" | "collect" | "streams" | "perSecond" | "python">;

/** See the budgets from `waiting64` to `loneWriter`. */
export const manyAnswers: Scenario = {
  name: "many-answers",
  about: "tokens of 64 B for many streams, each synced, on Node, Deno and Python",
  run: (settings) => compare(RUNTIMES, settings),
};

/** See the budgets `pythonAnswers` and `pythonWriter`. */
export const manyAnswersPython: Scenario = {
  name: "many-answers-python",
  about: "only the rows of many-answers for the Python client",
  run: (settings) => compare([], settings),
};

async function compare(
  runtimes: readonly typeof RUNTIMES[number][],
  settings: Settings,
): ReturnType<Scenario["run"]> {
  const subjects: Subject[] = [];

  /** Adds a measurement, and returns its place. @param runtime that of the writer */
  function add(peer: Peer, load: Load, runtime: typeof RUNTIMES[number] = "Node"): number {
    const { client, collect, streams, perSecond, python } = load;
    const host = python ? `Python with ${python}` : runtime;
    const work = perSecond ? `${streams} answers of ${perSecond}/s` : `${streams} waiting`;
    const how = `${client} client on ${host}${collect === false ? ", not collecting" : ""}`;
    return subjects.push({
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
          seconds: settings.seconds,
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
    }) - 1;
  }

  const hundred = { streams: 100, perSecond: 20 };
  // Their client would be the bottleneck, and a server that often waits needs more CPU per append.
  const [their64, their160, their256] = (runtimes.length ? [64, 160, 256] : []).map((streams) =>
    add(officialWal, { client: "plain", streams })
  );
  for (const load of runtimes.length ? [{ streams: 64 }, { streams: 256 }, hundred] : []) {
    add(redis, { client: "redis", ...load });
  }
  const rows: Row[] = runtimes.flatMap((runtime) => {
    const one = ours("fsync", { runtime });
    const three = ourNodes(`three nodes on ${runtime}`, { runtime });
    const our = (load: Partial<Load>, peer: Peer = one) =>
      add(peer, { client: "ursula", streams: 1, ...load }, runtime);
    const answers = our(hundred);
    const theirAnswers = add(officialWal, { client: "official", ...hundred }, runtime);
    const own: Row[] = [
      [BUDGETS.waiting64, SERVER, our({ streams: 64 }), their64],
      [BUDGETS.waiting256, SERVER, our({ streams: 256 }), their256],
      [BUDGETS.waitingNodes, SERVER, our({ streams: 160 }, three), their160],
      [BUDGETS.answersServer, SERVER, answers, theirAnswers],
      [BUDGETS.answersWriter, WRITER, answers, theirAnswers],
      [BUDGETS.answers100, MEDIAN, answers],
      [BUDGETS.answers400, MEDIAN, our({ streams: 400, perSecond: 25 })],
      [BUDGETS.plainPost, SERVER, add(one, { client: "plain", streams: 64 }), their64],
      [BUDGETS.loneWriter, MEDIAN, our({}), our({ collect: false })],
    ];
    return own.map(([budget, ...rest]) =>
      [{ ...budget, work: `${runtime}: ${budget.work}` }, ...rest] as const
    );
  });
  for (const python of ["asyncio", "threads"] as const) {
    const own = add(ours("fsync", { runtime: "Node" }), { client: "ursula", python, ...hundred });
    const theirs = add(redis, { client: "redis", python, ...hundred });
    const named = (budget: Budget) => ({ ...budget, work: `Python, ${python}: ${budget.work}` });
    rows.push([named(BUDGETS.pythonAnswers), MEDIAN, own], [
      named(BUDGETS.pythonWriter),
      WRITER,
      own,
      theirs,
    ]);
  }

  const samples = await interleave(subjects, settings);
  const verdicts = rows.map(([budget, figure, own, theirs]) =>
    theirs === undefined
      ? absolute(budget, figure, samples[own])
      : ratio(budget, figure, samples[own], samples[theirs])
  );
  return { samples, verdicts };
}

function absolute(budget: Budget, figure: string, sample: Sample | undefined): Verdict {
  return { budget, value: sample?.figures[figure], missing: sample?.missing };
}
