/**
 * Measures this server beside its peers: `deno task bench [scenario…]`. See README.md.
 *
 * @module
 */

import { parseArgs } from "node:util";
import { wrkIsAbsent } from "./load/run.ts";
import { machineIsUnfit } from "./peers/cores.ts";
import { stopAll } from "./peers/process.ts";
import { allKept, type Chapter, markdown } from "./report.ts";
import { readResults, readVerdicts, ROUNDS_MIN, saveResult } from "./results.ts";
import { appendBatch } from "./scenarios/append_batch.ts";
import { background } from "./scenarios/background.ts";
import { catchUp } from "./scenarios/catch_up.ts";
import { chatChunks } from "./scenarios/chat_chunks.ts";
import { cores } from "./scenarios/cores.ts";
import { failover } from "./scenarios/failover.ts";
import { longPollFanOut, reconnectStorm, sseFanOut } from "./scenarios/fan_out.ts";
import { foldedStreams } from "./scenarios/folded_streams.ts";
import { follow } from "./scenarios/follow.ts";
import { latency } from "./scenarios/latency.ts";
import { later } from "./scenarios/later.ts";
import { fsyncAppend } from "./scenarios/fsync_append.ts";
import { greedy } from "./scenarios/greedy.ts";
import { growing } from "./scenarios/growing.ts";
import { coldSize, history } from "./scenarios/history.ts";
import { idleTraffic } from "./scenarios/idle_traffic.ts";
import { jobQueue } from "./scenarios/jobs.ts";
import { liveSaturated, liveSpread } from "./scenarios/live_spread.ts";
import { manyAnswers, manyAnswersPython, multiWrite, tokenCost } from "./scenarios/many_answers.ts";
import { manyStreams } from "./scenarios/many_streams.ts";
import { memoryAppend } from "./scenarios/memory_append.ts";
import { oneWriter } from "./scenarios/one_writer.ts";
import { overload } from "./scenarios/overload.ts";
import { pages } from "./scenarios/pages.ts";
import { parked } from "./scenarios/parked.ts";
import type { Scenario, Settings } from "./scenarios/scenario.ts";
import { shardBalance } from "./scenarios/shard_balance.ts";
import { restart, start } from "./scenarios/start.ts";
import { startMemory } from "./scenarios/start_memory.ts";
import { subscriptions } from "./scenarios/subscriptions.ts";
import { threeNodes } from "./scenarios/three_nodes.ts";
import { threeNodesMemory } from "./scenarios/three_nodes_memory.ts";
import { tokens } from "./scenarios/tokens.ts";
import { writers } from "./scenarios/writers.ts";

const SCENARIOS: Scenario[] = [
  memoryAppend,
  fsyncAppend,
  writers,
  cores,
  shardBalance,
  appendBatch,
  manyStreams,
  multiWrite,
  tokenCost,
  manyAnswers,
  manyAnswersPython,
  oneWriter,
  chatChunks,
  subscriptions,
  jobQueue,
  tokens,
  background,
  follow,
  sseFanOut,
  longPollFanOut,
  reconnectStorm,
  liveSpread,
  liveSaturated,
  pages,
  catchUp,
  history,
  coldSize,
  parked,
  start,
  restart,
  startMemory,
  threeNodes,
  latency,
  failover,
  idleTraffic,
  threeNodesMemory,
  growing,
  foldedStreams,
  overload,
  later,
  greedy,
];

const USAGE = `usage: deno task bench [options] [scenario…]

scenarios (all when none is named):
${SCENARIOS.map(({ name, about }) => `  ${name.padEnd(18)} ${about}`).join("\n")}

options:
  --rounds N    measurements of each server, of which the median counts (${ROUNDS_MIN})
  --seconds N   length of one measurement (5)
  --patience N  seconds to wait for other processes to leave the cores alone (30)
  --save        save the results for bench/README.md; without scenarios, repeat all saved runs
  --json        print JSON instead of Markdown
  --check       exit 1 when a budget that could be measured is not kept
  --help        this text`;

/** The exit code of who was told to stop. */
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
        rounds: { type: "string", default: `${ROUNDS_MIN}` },
        seconds: { type: "string", default: "5" },
        patience: { type: "string", default: "30" },
        save: { type: "boolean", default: false },
        json: { type: "boolean", default: false },
        check: { type: "boolean", default: false },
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

async function main(): Promise<void> {
  const { values, positionals } = commandLine();
  if (values.help) return console.log(USAGE);
  const isRepeat = values.save && positionals.length === 0;
  const scenarios = chosen(isRepeat ? Object.keys(readVerdicts()) : positionals);
  const unfit = machineIsUnfit() ?? await wrkIsAbsent();
  if (unfit !== undefined) fail(unfit);

  const settings: Settings = {
    rounds: positive("rounds", values.rounds),
    seconds: positive("seconds", values.seconds),
    patienceMs: seconds("patience", values.patience) * 1000,
    progress: (line) => console.error(`  ${line}`),
  };
  for (const { name, roundsMin = ROUNDS_MIN } of values.save && !isRepeat ? scenarios : []) {
    if (settings.rounds < roundsMin && name in readResults()) {
      fail(`--save needs ${roundsMin} rounds or more for ${name}`);
    }
  }
  const chapters: Chapter[] = [], unsaved: string[] = [];
  for (const scenario of scenarios) {
    console.error(`${scenario.name}: ${scenario.about}`);
    const { rounds, seconds } = (isRepeat ? readVerdicts()[scenario.name] : undefined) ?? settings;
    const own = { ...settings, rounds, seconds };
    const findings = await scenario.run(own);
    chapters.push({ scenario, findings });
    const problem = values.save && await saveResult(scenario, own, findings);
    if (problem) unsaved.push(`${scenario.name} was not saved: ${problem}`);
  }
  if (values.json) {
    const named = chapters.map(({ scenario, findings }) => ({ ...findings, name: scenario.name }));
    console.log(JSON.stringify(named, null, 2));
  } else console.log(markdown(chapters));
  if (unsaved.length > 0) fail(unsaved.join("\n"));
  if (values.check && !allKept(chapters)) Deno.exit(1);
}

for (const signal of ["SIGINT", "SIGTERM"] as const) {
  Deno.addSignalListener(signal, async () => {
    await stopAll();
    Deno.exit(INTERRUPTED);
  });
}
await main();
Deno.exit(0);
