/** The time of each request that Ursula in Rust also has, on three warm nodes. @module */

import { Client, medianMs, ROUTES, WIDTHS } from "../load/routes.ts";
import { type RunningNodes, useBothCores } from "../peers/nodes.ts";
import { ourNodes } from "../peers/our_nodes.ts";
import { RUNTIMES } from "../peers/ours.ts";
import { GROUPS, ursulaNodes } from "../peers/ursula_nodes.ts";
import { type Figures, interleave, type Subject } from "../samples.ts";
import type { Scenario } from "./scenario.ts";

/** Stands for the name of a route in the figure that sums up all routes. */
export const MEAN = "Geometric mean";
/** There are many routes, so each measurement only gets this share of `--seconds`. */
const TIME_SHARE = 0.08;
/** The routes up to this size warm a cluster up. Larger ones would leave it busy with their data. */
const WARM_BYTES_MAX = 10_000;
/** The requests of each such route at a time, and the warm-up's length in units of `--seconds`. */
const WARM_WIDTH = 4, WARM_TIMES = 3;

export const routes: Scenario = {
  name: "routes",
  about: "each request that Ursula in Rust also has, 1 and 16 at a time, on three warm nodes",
  roundsMin: 3,
  run(settings) {
    const ours = RUNTIMES.map((runtime) => ourNodes(runtime, { runtime, groups: GROUPS }));
    const subjects = [...ours, ursulaNodes].map((peer): Subject<RunningNodes> => ({
      name: peer.name,
      peer,
      measure: (cluster) => measure(cluster, settings.seconds),
    }));
    return interleave(subjects, settings);
  },
};

/** The name of the figure for a route with `width` requests at a time. */
export function figureOf(route: string, width: number): string {
  return `${route}, ${width} at a time: ms`;
}

async function measure(cluster: RunningNodes, seconds: number): Promise<Figures> {
  useBothCores(cluster);
  const client = await Client.open(cluster);
  // All at once, so that V8 compiles the code that routes share for all of them.
  await Promise.all(
    ROUTES.filter(({ bytes }) => bytes <= WARM_BYTES_MAX).map(async (route) => {
      await medianMs(await route.prepare(client), WARM_WIDTH, seconds * WARM_TIMES * 1000);
    }),
  );
  const ms = seconds * TIME_SHARE * 1000;
  const figures: Figures = {};
  for (const route of ROUTES) {
    const request = await route.prepare(client);
    await medianMs(request, 1, ms / 2);
    for (const width of WIDTHS) {
      figures[figureOf(route.name, width)] = await medianMs(request, width, ms);
    }
  }
  for (const width of WIDTHS) {
    const logs = ROUTES.map(({ name }) => Math.log(figures[figureOf(name, width)] ?? NaN));
    figures[figureOf(MEAN, width)] = Math.exp(logs.reduce((sum, log) => sum + log) / logs.length);
  }
  // "others share" is left out, because it would count the kernel's threads for the nodes' syncs.
  return figures;
}
