import type { ProcessUsage } from "../../io/machine.ts";
import { BackgroundTask, type Clock } from "../../io/mod.ts";
import type { NodeSample, NodeSamples } from "../../protocol/mod.ts";
import {
  DURATION_BOUNDS_MS,
  durationFactsOf,
  type NodeLoad,
  type PlaneFacts,
} from "../../shard/mod.ts";
import { OPERATION, responsesOf, STATUSES } from "../exchange.ts";
import { LoadMeter } from "./load.ts";

const EVERY_MS = 5_000;
const SAMPLES_MAX = 15 * 60_000 / EVERY_MS;

const APPENDS: readonly number[] = [OPERATION.append, OPERATION.append_batch];
const READS: readonly number[] = [
  OPERATION.read,
  OPERATION.long_poll,
  OPERATION.sse,
  OPERATION.bootstrap,
];
const SUCCESSES = STATUSES.filter((status) => status >= 200 && status < 400);

/** Options of {@linkcode Samples}. */
export interface SamplesOptions {
  readonly clock: Clock;
  readonly planes: () => Promise<readonly PlaneFacts[]>;
  readonly usage: () => ProcessUsage;
  /** Receives unexpected errors. */
  readonly onError: (reason: unknown) => void;
}

/** Values that only increase while the node runs. */
interface Totals {
  readonly monotonicMs: number;
  readonly cpuMs: number;
  /** A cumulative histogram of append durations. Its last value is the number of all appends. */
  readonly appendDurations: readonly number[];
  readonly appends: number;
  readonly reads: number;
  /** All reads, including failed ones. */
  readonly allReads: number;
}

/**
 * Records the node's load over the last 15 minutes, for the console's charts. Costs one message to
 * each shard every 5 seconds, and 30 KB of memory.
 */
export class Samples {
  readonly #options: SamplesOptions;
  readonly #samples: NodeSample[] = [];
  readonly #meter = new LoadMeter();
  #last: Totals | undefined;

  constructor(options: SamplesOptions) {
    this.#options = options;
    new BackgroundTask({
      step: async () => this.#record(await options.planes()),
      onError: options.onError,
      repeat: { clock: options.clock, everyMs: EVERY_MS },
    }).hurry();
  }

  /** The body of `GET /__ursula/samples`. */
  get report(): NodeSamples {
    return { every_ms: EVERY_MS, samples: this.#samples };
  }

  /** How busy the node was at the last samples. */
  get load(): NodeLoad {
    return this.#meter.load;
  }

  #record(planes: readonly PlaneFacts[]): void {
    const { clock, usage } = this.#options;
    const { residentBytes, cpuMs } = usage();
    const last = this.#last;
    const now = this.#last = {
      monotonicMs: clock.monotonicMs(),
      cpuMs,
      appendDurations: requestsOf(planes, APPENDS),
      appends: successesOf(planes, APPENDS),
      reads: successesOf(planes, READS),
      allReads: requestsOf(planes, READS).at(-1) ?? 0,
    };
    this.#meter.measure(planes, now.monotonicMs);
    if (last === undefined) return;
    const shares = this.load.shards.map(({ busy }) => busy);
    const durations = now.appendDurations.map((n, at) => n - (last.appendDurations[at] ?? 0));
    const appends = now.appends - last.appends;
    const reads = now.reads - last.reads;
    this.#samples.push({
      at_ms: clock.wallMs(),
      appends,
      append_errors: (durations.at(-1) ?? 0) - appends,
      reads,
      read_errors: now.allReads - last.allReads - reads,
      append_ms_p50: quantile(durations, 0.5),
      append_ms_p99: quantile(durations, 0.99),
      live_readers: planes.reduce((sum, { liveReaders }) => sum + liveReaders.now, 0),
      memory_bytes: residentBytes,
      cpu: rounded((cpuMs - last.cpuMs) / (now.monotonicMs - last.monotonicMs)),
      ...shares.length > 0 && { busy: Math.max(...shares) },
    });
    if (this.#samples.length > SAMPLES_MAX) this.#samples.shift();
  }
}

/** Number of successful requests of these types. */
function successesOf(planes: readonly PlaneFacts[], operations: readonly number[]): number {
  const traffic = planes.map(({ traffic }) => traffic);
  const counts = operations.flatMap((operation) =>
    SUCCESSES.map((status) => responsesOf(traffic, operation, status))
  );
  return counts.reduce((sum, count) => sum + count, 0);
}

/** Cumulative histogram of the duration of these requests. */
function requestsOf(planes: readonly PlaneFacts[], operations: readonly number[]): number[] {
  const durations = planes.map(({ traffic }) => traffic.durations);
  const all = operations.map((operation) => durationFactsOf(durations, operation).cumulative);
  return Array.from(
    { length: DURATION_BOUNDS_MS.length + 1 },
    (_, at) => all.reduce((sum, cumulative) => sum + (cumulative[at] ?? 0), 0),
  );
}

/** Estimates a histogram's quantile by linear interpolation. Returns null if it is empty. */
function quantile(cumulative: readonly number[], part: number): number | null {
  const rank = part * (cumulative.at(-1) ?? 0);
  if (rank === 0) return null;
  const at = cumulative.findIndex((count) => count >= rank);
  const below = cumulative[at - 1] ?? 0;
  const from = DURATION_BOUNDS_MS[at - 1] ?? 0;
  const to = DURATION_BOUNDS_MS[at] ?? from;
  return rounded(from + (to - from) * (rank - below) / ((cumulative[at] ?? 0) - below));
}

function rounded(value: number): number {
  return Math.round(value * 1_000) / 1_000;
}
