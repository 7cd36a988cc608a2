/** What idle streams add to the cost of `ursulactl copy --follow`. @module */

import { type Stream, Ursula } from "../../client/mod.ts";
import { inParallel } from "../../client/parallel.ts";
import { pause } from "../../ctl/time.ts";
import { BUDGETS } from "../budgets.ts";
import { cpuMs, quiet, Window } from "../load/window.ts";
import { LOAD_CORE } from "../peers/cores.ts";
import { oursFsync } from "../peers/ours.ts";
import type { Running } from "../peers/peer.ts";
import { startProcess } from "../peers/process.ts";
import { brief, type Figures, medians, OTHERS, OTHERS_SHARE_MAX, type Sample } from "../samples.ts";
import { type Findings, ratio, type Scenario, type Settings } from "./scenario.ts";

const CTL = new URL("../../ctl/mod.ts", import.meta.url).pathname;
const BUCKET = "followed";
const LIVE_STREAMS = 20;
const APPENDS_PER_SECOND = 100;
const MESSAGE = "x".repeat(200);
/** The client sends these together, as multi-writes. */
const CREATES_AT_ONCE = 500;
const FIRST_COPY_MS_MAX = 60 * 60_000;
const LAG_MS_MAX = 120_000;
const POLL_MS = 100;
const TOTAL = "CPU ms/s, sum";

/** Two servers, and the command that copies between them. */
interface Pair {
  readonly processes: Readonly<Record<"ursulactl" | "source" | "target", Running>>;
  /** The streams that get appends, each with its copy. */
  readonly live: readonly { readonly original: Stream; readonly copy: Stream }[];
  readonly sample: Sample;
}

/** A round takes twice `--seconds`. */
export const follow: Scenario = {
  name: "follow",
  about: "ursulactl copy --follow of 100 appends/s, beside 10,000 and 100,000 idle streams",
  run: (settings) => compareFollowers([10_000, 100_000], settings),
};

/** Measures the same live work beside each number of idle streams, in alternating rounds. */
export async function compareFollowers(
  idleCounts: readonly [few: number, many: number],
  settings: Settings,
): Promise<Findings> {
  await using resources = new AsyncDisposableStack();
  const pairs: Pair[] = [];
  for (const count of idleCounts) pairs.push(await startPair(resources, count, settings));
  // Round 0 is the warm-up.
  for (let round = 0; round <= settings.rounds; round++) {
    for (const pair of round % 2 === 0 ? pairs : pairs.toReversed()) {
      await quiet(OTHERS_SHARE_MAX, settings.patienceMs);
      const figures = await measure(pair, 2 * settings.seconds);
      if (round > 0) pair.sample.rounds.push(figures);
      settings.progress(`${round || "warm-up"} ${pair.sample.subject}: ${brief(figures)}`);
    }
  }
  const samples = pairs.map(({ sample }) => ({ ...sample, figures: medians(sample.rounds) }));
  return { samples, verdicts: [ratio(BUDGETS.followIdle, TOTAL, samples[1], samples[0])] };
}

async function startPair(
  resources: AsyncDisposableStack,
  idleCount: number,
  { progress }: Settings,
): Promise<Pair> {
  const own = (process: Running): Running => resources.adopt(process, () => process.stop());
  const source = own(await oursFsync.start()), target = own(await oursFsync.start());
  const from = new Ursula(urlOf(source)), to = new Ursula(urlOf(target));
  const liveNames = namesOf("live", LIVE_STREAMS);
  await inParallel([...liveNames, ...namesOf("idle", idleCount)], CREATES_AT_ONCE, async (name) => {
    const stream = from.stream(name);
    await stream.create();
    await stream.append("first");
  });
  const subject = `${idleCount.toLocaleString("en-US")} idle streams`;
  progress(`${subject}: written; copying`);
  const buckets = [source, target].map((server) => `${urlOf(server)}/${BUCKET}`);
  const ursulactl = own(
    await startProcess({
      command: Deno.execPath(),
      args: ["run", "-A", CTL, "copy", ...buckets, "--follow"],
      cores: [LOAD_CORE],
      port: 0,
      prefix: "",
      readyText: "caught up",
      patienceMs: FIRST_COPY_MS_MAX,
    }),
  );
  return {
    processes: { ursulactl, source, target },
    live: liveNames.map((name) => ({ original: from.stream(name), copy: to.stream(name) })),
    sample: { subject, figures: {}, rounds: [], failures: [] },
  };
}

/** CPU time counts until the target has everything, so a follower saves none by falling behind. */
async function measure(pair: Pair, seconds: number): Promise<Figures> {
  const processes = Object.entries(pair.processes)
    .map(([name, { pid }]) => ({ name, pid, beforeMs: cpuMs(pid) }));
  const window = new Window(processes.map(({ pid }) => pid));
  const last = await appendSteadily(pair, seconds);
  const lagMs = await waitForCopies(pair, last);
  const { serverCpuMs, othersShare } = window.end();
  const figures: Figures = {};
  for (const { name, pid, beforeMs } of processes) {
    figures[`CPU ms/s, ${name}`] = (cpuMs(pid) - beforeMs) / seconds;
  }
  return {
    ...figures,
    [TOTAL]: serverCpuMs / seconds,
    "final lag ms": lagMs,
    [OTHERS]: othersShare,
  };
}

/** Appends to the live streams in turn. Returns the message that they all end with. */
async function appendSteadily({ live }: Pair, seconds: number): Promise<string> {
  const beganMs = performance.now(), count = seconds * APPENDS_PER_SECOND;
  const last = crypto.randomUUID();
  await Promise.all(live.map(async ({ original }, first) => {
    for (let n = first; n < count; n += live.length) {
      await pause(Math.max(0, beganMs + n * 1_000 / APPENDS_PER_SECOND - performance.now()));
      await original.append(n + live.length < count ? MESSAGE : last);
    }
  }));
  return last;
}

/** Returns how many milliseconds it took until each copy ended with this message. */
async function waitForCopies({ live }: Pair, last: string): Promise<number> {
  const beganMs = performance.now();
  for (const { copy } of live) {
    while ((await copy.last(1)).messages[0] !== last) {
      if (performance.now() - beganMs > LAG_MS_MAX) throw new Error(`${copy.name} stays behind`);
      await pause(POLL_MS);
    }
  }
  return performance.now() - beganMs;
}

function namesOf(kind: string, count: number): string[] {
  return Array.from({ length: count }, (_, n) => `${BUCKET}/${kind}-${n}`);
}

function urlOf({ port }: Running): string {
  return `http://127.0.0.1:${port}`;
}
