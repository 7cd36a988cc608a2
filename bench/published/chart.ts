/** The chart of latency against load. @module */

import { median } from "../samples.ts";
import { RATES } from "../scenarios/latency.ts";
import { CLUSTERS, format, machineOf, roundsOf } from "./figures.ts";

const [WIDTH, HEIGHT] = [760, 340];
/** The area of a panel's lines. */
const [TOP, BOTTOM, PANEL_WIDTH] = [44, 254, 290];
const PANEL_LEFTS = [50, 430];
/** Readers with a color vision deficiency can tell these apart. */
const COLORS = ["#0072b2", "#009e73", "#d55e00"];
const GRID_LINES_MAX = 5;

/** Two panels, each with a line for each server. */
interface Chart {
  readonly machine: string;
  readonly servers: readonly string[];
  /** The title and the values of the horizontal axis. */
  readonly axis: string;
  readonly loads: readonly number[];
  /** The title of each panel, and its figure. */
  readonly panels: Readonly<Record<string, string>>;
  /** The rounds behind one point. */
  readonly rounds: (server: string, load: number, figure: string) => number[];
}

/** The text of `bench/latency.svg`. */
export function latencyChart(): string {
  const subjects: Readonly<Record<string, string>> = CLUSTERS;
  return svgOf({
    machine: machineOf("latency"),
    servers: Object.keys(CLUSTERS),
    axis: "Appends a second",
    loads: RATES,
    panels: { "Median latency, ms": "p50 ms", "p99 latency, ms": "p99 ms" },
    rounds: (server, rate, figure) =>
      roundsOf("latency", subjects[server] ?? "", `${rate}/s ${figure}`),
  });
}

function svgOf(chart: Chart): string {
  const legend = chart.servers.flatMap((label, at) => [
    `<rect x="${200 + 120 * at}" y="316" width="18" height="3" fill="${COLORS[at]}" />`,
    text(224 + 120 * at, 322, "start", label),
  ]);
  return [
    "<!-- Generated from results.json by `deno task docs`. -->",
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${HEIGHT}" ` +
    'font-family="sans-serif" font-size="13" fill="#222">',
    `<rect width="${WIDTH}" height="${HEIGHT}" fill="#fff" />`,
    ...Object.entries(chart.panels).flatMap(([title, figure], at) =>
      panel(chart, title, figure, PANEL_LEFTS[at] ?? 0)
    ),
    ...legend,
    text(10, 322, "start", `Machine: ${chart.machine}`),
    "</svg>\n",
  ].join("\n");
}

/** Both axes are linear, and begin at zero. */
function panel(
  { servers, axis, loads, rounds }: Chart,
  title: string,
  figure: string,
  left: number,
): string[] {
  const lines = servers.map((server) =>
    loads.map((load) => ({ load, ms: median(rounds(server, load, figure)) }))
  );
  const grid = gridUpTo(Math.max(...lines.flat().map(({ ms }) => ms)));
  const x = (load: number): number => Math.round(left + PANEL_WIDTH * load / Math.max(...loads));
  const y = (ms: number): number => Math.round(BOTTOM - (BOTTOM - TOP) * ms / Math.max(...grid));
  return [
    text(left, TOP - 18, "start", title),
    ...grid.flatMap((ms) => [
      `<path d="M${left} ${y(ms)}h${PANEL_WIDTH}" stroke="#ddd" />`,
      text(left - 8, y(ms) + 4, "end", format(ms)),
    ]),
    ...loads.map((load) => text(x(load), BOTTOM + 18, "middle", format(load))),
    text(left + PANEL_WIDTH / 2, BOTTOM + 38, "middle", axis),
    ...lines.flatMap((points, at) => [
      `<polyline points="${points.map(({ load, ms }) => `${x(load)},${y(ms)}`).join(" ")}" ` +
      `fill="none" stroke="${COLORS[at]}" stroke-width="2" />`,
      ...points.map(({ load, ms }) =>
        `<circle cx="${x(load)}" cy="${y(ms)}" r="3" fill="${COLORS[at]}" />`
      ),
    ]),
  ];
}

/** Round values from 0 to at least `most`. */
export function gridUpTo(most: number): number[] {
  const least = most / GRID_LINES_MAX, power = 10 ** Math.floor(Math.log10(least));
  const step = power * ([1, 2, 5].find((factor) => factor * power >= least) ?? 10);
  return Array.from({ length: Math.ceil(most / step) + 1 }, (_, n) => n * step);
}

function text(x: number, y: number, anchor: string, content: string): string {
  return `<text x="${x}" y="${y}" text-anchor="${anchor}">${content}</text>`;
}
