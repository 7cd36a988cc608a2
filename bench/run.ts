/**
 * Measures this server beside its peers: `deno task bench [scenario…]`. See README.md.
 *
 * @module
 */

import { parseArgs } from "node:util";
import { wrkIsAbsent } from "./load/run.ts";
import { machineIsUnfit } from "./peers/cores.ts";
import { stopAll } from "./peers/process.ts";
import { type Chapter, markdown } from "./report.ts";
import { readResults, ROUNDS_MIN, saveResult } from "./results.ts";
import { background } from "./scenarios/background.ts";
import { failover } from "./scenarios/failover.ts";
import { longPollFanOut, reconnectStorm, sseFanOut } from "./scenarios/fan_out.ts";
import { firstLoad } from "./scenarios/first_load.ts";
import { latency } from "./scenarios/latency.ts";
import { fsyncAppend } from "./scenarios/fsync_append.ts";
import { garbageCollection } from "./scenarios/garbage_collection.ts";
import { greedy } from "./scenarios/greedy.ts";
import { coldSize, history } from "./scenarios/history.ts";
import { idleTraffic } from "./scenarios/idle_traffic.ts";
import { jobQueue } from "./scenarios/jobs.ts";
import { liveSaturated, liveSpread } from "./scenarios/live_spread.ts";
import { manyAnswersPython, multiWrite, tokenCost } from "./scenarios/many_answers.ts";
import { oneWriter } from "./scenarios/one_writer.ts";
import { overload } from "./scenarios/overload.ts";
import { parked } from "./scenarios/parked.ts";
import { routes } from "./scenarios/routes.ts";
import type { Scenario, Settings } from "./scenarios/scenario.ts";
import { shardBalance } from "./scenarios/shard_balance.ts";
import { restart, start } from "./scenarios/start.ts";
import { startMemory } from "./scenarios/start_memory.ts";
import { threeNodes } from "./scenarios/three_nodes.ts";

const SCENARIOS: Scenario[] = [
  fsyncAppend,
  shardBalance,
  multiWrite,
  tokenCost,
  manyAnswersPython,
  oneWriter,
  jobQueue,
  background,
  sseFanOut,
  longPollFanOut,
  reconnectStorm,
  liveSpread,
  liveSaturated,
  garbageCollection,
  history,
  coldSize,
  parked,
  start,
  restart,
  startMemory,
  threeNodes,
  latency,
  routes,
  firstLoad,
  failover,
  idleTraffic,
  overload,
  greedy,
];

const USAGE = `usage: deno task bench [options] [scenario…]

scenarios (all when none is named):
${SCENARIOS.map(({ name, about }) => `  ${name.padEnd(18)} ${about}`).join("\n")}

options:
  --rounds N    measurements of each server, of which the median counts (as published, mostly ${ROUNDS_MIN})
  --seconds N   length of one measurement (5)
  --patience N  seconds to wait for other processes to leave the cores alone (30)
  --save        save the results for bench/README.md; without scenarios, repeat all saved runs
  --json        print JSON instead of Markdown
  --help        this text`;

/** The exit code after an interrupt. */
const INTERRUPTED = 130;

function fail(message: string): never {
  console.error(message);
  Deno.exit(2);
}

function positive(name: string, text: string): number {
  const value = Number(text);
  if (!Number.isInteger(value) || value < 1) fail(`--${name} wants a number from 1, not ${text}`);
  return value;
}

function seconds(name: string, text: string): number {
  return text === "0" ? 0 : positive(name, text);
}

function commandLine() {
  try {
    return parseArgs({
      args: Deno.args,
      allowPositionals: true,
      options: {
        rounds: { type: "string" },
        seconds: { type: "string", default: "5" },
        patience: { type: "string", default: "30" },
        save: { type: "boolean", default: false },
        json: { type: "boolean", default: false },
        help: { type: "boolean", default: false },
      },
    });
  } catch (error) {
    fail(`${error instanceof Error ? error.message : error}\n\n${USAGE}`);
  }
}

function chosen(names: string[]): Scenario[] {
  if (names.length === 0) return SCENARIOS;
  return names.map((name) =>
    SCENARIOS.find((scenario) => scenario.name === name) ??
      fail(`there is no scenario ${name}\n\n${USAGE}`)
  );
}

/** The settings with which the published figures of a scenario were measured. */
function asPublished({ name, roundsMin = ROUNDS_MIN }: Scenario, settings: Settings): Settings {
  const seconds = readResults()[name]?.seconds ?? settings.seconds;
  return { ...settings, rounds: roundsMin, seconds };
}

async function main(): Promise<void> {
  const { values, positionals } = commandLine();
  if (values.help) return console.log(USAGE);
  const scenarios = chosen(positionals);
  const unfit = machineIsUnfit() ?? await wrkIsAbsent();
  if (unfit !== undefined) fail(unfit);

  const rounds = values.rounds === undefined ? undefined : positive("rounds", values.rounds);
  const settings: Settings = {
    rounds: rounds ?? ROUNDS_MIN,
    seconds: positive("seconds", values.seconds),
    patienceMs: seconds("patience", values.patience) * 1000,
    progress: (line) => console.error(`  ${line}`),
  };
  const isRepeat = values.save && positionals.length === 0;
  for (const { name, roundsMin = ROUNDS_MIN } of values.save && !isRepeat ? scenarios : []) {
    if ((rounds ?? roundsMin) < roundsMin) {
      fail(`--save needs ${roundsMin} rounds or more for ${name}`);
    }
  }
  const chapters: Chapter[] = [];
  const unsaved: string[] = [];
  for (const scenario of scenarios) {
    console.error(`${scenario.name}: ${scenario.about}`);
    const own = isRepeat
      ? asPublished(scenario, settings)
      : { ...settings, rounds: rounds ?? scenario.roundsMin ?? ROUNDS_MIN };
    const samples = await scenario.run(own);
    chapters.push({ scenario, samples });
    const problem = values.save && await saveResult(scenario, own, samples);
    if (problem) unsaved.push(`${scenario.name} was not saved: ${problem}`);
  }
  if (values.json) {
    const named = chapters.map(({ scenario, samples }) => ({ samples, name: scenario.name }));
    console.log(JSON.stringify(named, null, 2));
  } else console.log(markdown(chapters));
  if (unsaved.length > 0) fail(unsaved.join("\n"));
}

for (const signal of ["SIGINT", "SIGTERM"] as const) {
  Deno.addSignalListener(signal, async () => {
    await stopAll();
    Deno.exit(INTERRUPTED);
  });
}
await main();
Deno.exit(0);
