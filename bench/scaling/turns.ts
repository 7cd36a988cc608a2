/** Lets the servers of a set take turns, because the machine's speed drifts. @module */

import { quiet } from "../load/window.ts";
import type { Running } from "../peers/peer.ts";
import { ursulaNodes } from "../peers/ursula_nodes.ts";
import { brief, leastDisturbed, medians, OTHERS_SHARE_MAX, type Sample } from "../samples.ts";
import type { Settings } from "../scenarios/scenario.ts";
import { type Entrant, subjectOf } from "./choices.ts";
import { Clock } from "./clock.ts";
import { EmulatedServer } from "./emulated_server.ts";
import type { LoadGenerator } from "./generator.ts";
import type { Load } from "./loads.ts";
import { AS_BATCH, startSpinners } from "./scheduling.ts";
import { type Server, startServer } from "./servers.ts";

/** What all sets share. */
export interface Rig {
  /** A folder for the clocks. */
  readonly scratch: string;
  /** The path of the compiled `slow_cores.c`. */
  readonly library: string;
  readonly generator: LoadGenerator;
}

/** Starts each server once, measures them in turns, and stops them. Returns a sample for each load. */
export async function takeTurns(
  entrants: readonly Entrant[],
  rig: Rig,
  settings: Settings,
): Promise<Sample[]> {
  const { rounds, seconds, patienceMs, progress } = settings;
  await quiet(OTHERS_SHARE_MAX, patienceMs);
  const spinners: Running[] = await startSpinners(), servers: Server[] = [];
  const ownPids = () =>
    [...spinners, ...servers.flatMap(({ nodes }) => nodes)].map(({ pid }) => pid);

  /** Ends with a round that is thrown away, because the first on slow cores differs. */
  async function prepare(entrant: Entrant): Promise<EmulatedServer> {
    const absence = entrant.kind === "rust" ? await ursulaNodes.absent() : undefined;
    if (absence !== undefined) throw new Error(absence);
    const clock = new Clock(rig.library, await Deno.makeTempFile({ dir: rig.scratch }));
    const server = await startServer(entrant, [...AS_BATCH, ...clock.launcher]);
    try {
      const emulated = new EmulatedServer(entrant, server, clock, rig.generator);
      await emulated.warmUp(settings.scaling.warmUp);
      for (const load of entrant.loads) {
        // Only the rounds that count can fail a sample.
        await emulated.measure(load, seconds, []).catch((error) =>
          progress(`0/${rounds} ${subjectOf(entrant, load)}: failed: ${reasonOf(error)}`)
        );
      }
      await emulated.rest();
      servers.push(server);
      return emulated;
    } catch (error) {
      await server.stop();
      throw error;
    }
  }

  const all: Sample[] = [], ready = new Map<EmulatedServer, Map<Load, Sample>>();
  try {
    for (const entrant of entrants) {
      const samples = new Map(entrant.loads.map((load) => [load, emptySample(entrant, load)]));
      all.push(...samples.values());
      const beganMs = performance.now(), { subject } = samples.values().next().value ?? {};
      try {
        ready.set(await prepare(entrant), samples);
        progress(`${subject}: warm after ${Math.round((performance.now() - beganMs) / 1_000)} s`);
      } catch (error) {
        for (const sample of samples.values()) sample.missing = reasonOf(error);
        progress(`${subject}: failed: ${reasonOf(error)}`);
      }
    }
    for (let round = 1; round <= rounds; round++) {
      for (const [server, samples] of ready) {
        for (const [load, sample] of samples) {
          const measure = () => server.measure(load, seconds, ownPids());
          try {
            const figures = await leastDisturbed(measure, patienceMs);
            sample.rounds.push(figures);
            progress(`${round}/${rounds} ${sample.subject}: ${brief(figures)}`);
          } catch (error) {
            sample.failures.push(reasonOf(error));
            progress(`${round}/${rounds} ${sample.subject}: failed: ${reasonOf(error)}`);
          }
        }
        await server.rest();
      }
    }
  } finally {
    await Promise.all([...servers, ...spinners].map((one) => one.stop()));
  }
  return all.map((sample) => ({ ...sample, figures: medians(sample.rounds) }));
}

function emptySample(entrant: Entrant, load: Load): Sample {
  return { subject: subjectOf(entrant, load), figures: {}, rounds: [], failures: [] };
}

function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
