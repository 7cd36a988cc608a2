/** The chart of latency against load. @module */

import { median } from "../samples.ts";
import { RATES } from "../scenarios/latency.ts";
import { CLUSTERS, format, roundsOf } from "./figures.ts";

const [WIDTH, HEIGHT] = [760, 340];
/** The area of a panel's lines. */
const [TOP, BOTTOM, PANEL_WIDTH] = [44, 254, 290];
const PANELS = [
  { title: "Median latency, ms", figure: "p50 ms", left: 50 },
  { title: "p99 latency, ms", figure: "p99 ms", left: 430 },
] as const;
/** Readers with a color vision deficiency can tell these apart. */
const COLORS = ["#0072b2", "#009e73", "#d55e00"];
const GRID_LINES_MAX = 5;

/** The text of `bench/latency.svg`. */
export function latencyChart(): string {
  const legend = Object.keys(CLUSTERS).flatMap((label, at) => [
    `<rect x="${200 + 120 * at}" y="316" width="18" height="3" fill="${COLORS[at]}" />`,
    text(224 + 120 * at, 322, "start", label),
  ]);
  return [
    "<!-- Generated from results.json by `deno task docs`. -->",
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${HEIGHT}" ` +
    'font-family="sans-serif" font-size="13" fill="#222">',
    `<rect width="${WIDTH}" height="${HEIGHT}" fill="#fff" />`,
    ...PANELS.flatMap(panel),
    ...legend,
    "</svg>\n",
  ].join("\n");
}

/** Both axes are linear, and begin at zero. */
function panel({ title, figure, left }: typeof PANELS[number]): string[] {
  const lines = Object.values(CLUSTERS).map((subject) =>
    RATES.map((rate) => ({ rate, ms: median(roundsOf("latency", subject, `${rate}/s ${figure}`)) }))
  );
  const grid = gridUpTo(Math.max(...lines.flat().map(({ ms }) => ms)));
  const x = (rate: number): number => Math.round(left + PANEL_WIDTH * rate / Math.max(...RATES));
  const y = (ms: number): number => Math.round(BOTTOM - (BOTTOM - TOP) * ms / Math.max(...grid));
  return [
    text(left, TOP - 18, "start", title),
    ...grid.flatMap((ms) => [
      `<path d="M${left} ${y(ms)}h${PANEL_WIDTH}" stroke="#ddd" />`,
      text(left - 8, y(ms) + 4, "end", format(ms)),
    ]),
    ...RATES.map((rate) => text(x(rate), BOTTOM + 18, "middle", format(rate))),
    text(left + PANEL_WIDTH / 2, BOTTOM + 38, "middle", "Appends a second"),
    ...lines.flatMap((points, at) => [
      `<polyline points="${points.map(({ rate, ms }) => `${x(rate)},${y(ms)}`).join(" ")}" ` +
      `fill="none" stroke="${COLORS[at]}" stroke-width="2" />`,
      ...points.map(({ rate, ms }) =>
        `<circle cx="${x(rate)}" cy="${y(ms)}" r="3" fill="${COLORS[at]}" />`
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
