/**
 * Rounds of measurements, and their medians.
 *
 * @module
 */

import { quiet } from "./load/window.ts";
import type { Peer, Running } from "./peers/peer.ts";

/** What one measurement yields: figures by name. */
export type Figures = Record<string, number>;

/** What was measured of one server in one scenario. */
export interface Sample {
  /** The server, and its setting where a scenario has several. */
  subject: string;
  /** The median of each figure. */
  figures: Figures;
  /** Every round's figures, in order. */
  rounds: Figures[];
  /** The errors of the rounds that failed. */
  failures: string[];
  /** Why there are no figures. */
  missing?: string;
}

/** Returns the middle value, or for an even count, the mean of the two middle values. */
export function median(values: number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  const upper = sorted[sorted.length >> 1] ?? NaN;
  const lower = sorted[(sorted.length - 1) >> 1] ?? NaN;
  return (upper + lower) / 2;
}

/** The median of each figure. */
export function medians(rounds: Figures[]): Figures {
  const result: Figures = {};
  for (const name of Object.keys(rounds[0] ?? {})) {
    result[name] = median(rounds.map((round) => round[name] ?? NaN));
  }
  return result;
}

/** How many rounds to measure, and how long to wait for an idle machine. */
export interface Rounds {
  /** Rounds, of which the median counts. */
  rounds: number;
  /** How long to wait for other processes to become idle; 0 measures at once. */
  patienceMs: number;
  /** Called with each measurement. */
  progress(line: string): void;
}

/** One thing to measure in every round. */
export interface Subject<S extends Running = Running> {
  name: string;
  peer: Peer<S>;
  /** Takes one measurement of a server that was started for it. */
  measure(server: S): Promise<Figures>;
}

/**
 * Measures each subject once per round, in reverse order in every second round, so that changes in
 * the machine's speed affect all subjects alike. Each measurement starts a new, empty server.
 *
 * Waits until other processes are idle; see {@linkcode Rounds.patienceMs}.
 */
export async function interleave(subjects: Subject[], settings: Rounds): Promise<Sample[]> {
  const { rounds, progress } = settings;
  const samples = new Map<Subject, Sample>();
  for (const subject of subjects) {
    const missing = await subject.peer.absent();
    samples.set(subject, { subject: subject.name, figures: {}, rounds: [], failures: [], missing });
  }
  for (let round = 0; round < rounds; round++) {
    for (const subject of round % 2 === 0 ? subjects : subjects.toReversed()) {
      const sample = samples.get(subject);
      if (sample === undefined || sample.missing !== undefined) continue;
      try {
        const figures = await measureQuietly(subject, settings.patienceMs);
        sample.rounds.push(figures);
        progress(`${round + 1}/${rounds} ${subject.name}: ${brief(figures)}`);
      } catch (error) {
        const reason = error instanceof Error ? error.message : String(error);
        sample.failures.push(reason);
        progress(`${round + 1}/${rounds} ${subject.name}: failed: ${reason}`);
      }
    }
  }
  for (const sample of samples.values()) {
    sample.figures = medians(sample.rounds);
    if (sample.rounds.length === 0) sample.missing ??= sample.failures[0];
  }
  return [...samples.values()];
}

/** A subject whose rounds follow each other on one server. */
export interface WarmSubject<S extends Running = Running> extends Omit<Subject<S>, "measure"> {
  /** Warms a new server up, and returns the figures of each round. */
  measure(server: S): Promise<Figures[]>;
}

/**
 * Measures one subject after the other, each with a single start and warm-up. This is for long
 * warm-ups. Unlike with {@linkcode interleave}, a slow minute of the machine hits only one subject.
 */
export async function oneByOne(subjects: WarmSubject[], settings: Rounds): Promise<Sample[]> {
  // A disturbed subject is repeated, so it can have several series of rounds.
  const seriesOf = new Map<Figures | undefined, Figures[]>();
  const whole = subjects.map((subject): Subject => ({
    ...subject,
    async measure(server) {
      const rounds = await subject.measure(server), figures = medians(rounds);
      seriesOf.set(figures, rounds);
      return figures;
    },
  }));
  const samples = await interleave(whole, { ...settings, rounds: 1 });
  return samples.map((sample) => ({ ...sample, rounds: seriesOf.get(sample.rounds[0]) ?? [] }));
}

/** The figure that says how much other processes took of the two cores, as a share of one. */
export const OTHERS = "others share";

/** The name of the figure for the share of messages that reached their readers in time. */
export const DELIVERED = "delivered";

/** Above this share, other processes disturbed the measurement. */
export const OTHERS_SHARE_MAX = 0.1;

/** How often a measurement is repeated if other processes disturbed it. */
const REPEATS_MAX = 2;

function measureQuietly(subject: Subject, patienceMs: number): Promise<Figures> {
  return leastDisturbed(async () => {
    await quiet(OTHERS_SHARE_MAX, patienceMs);
    return measureOnce(subject);
  }, patienceMs);
}

/** Repeats a disturbed measurement unless `patienceMs` is 0, and keeps the least disturbed. */
export async function leastDisturbed(
  measure: () => Promise<Figures>,
  patienceMs: number,
): Promise<Figures> {
  let best: Figures | undefined;
  for (let tries = 0; tries <= (patienceMs > 0 ? REPEATS_MAX : 0); tries++) {
    const figures = await measure();
    if (best === undefined || (figures[OTHERS] ?? 0) < (best[OTHERS] ?? 0)) best = figures;
    if ((best[OTHERS] ?? 0) <= OTHERS_SHARE_MAX) break;
  }
  return best ?? {};
}

async function measureOnce(subject: Subject): Promise<Figures> {
  const server = await subject.peer.start();
  try {
    return await subject.measure(server);
  } finally {
    await server.stop();
  }
}

/** Figures on one line. */
export function brief(figures: Figures): string {
  return Object.entries(figures)
    .map(([name, value]) => `${name} ${round(value)}`)
    .join(", ");
}

/** Formats with three significant digits, or from 1,000 on as a whole number. */
export function round(value: number): string {
  if (!Number.isFinite(value)) return "–";
  if (Math.abs(value) >= 1000) return Math.round(value).toLocaleString("en-US");
  return String(Number(value.toPrecision(3)));
}
