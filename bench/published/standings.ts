/** The table that opens `bench/README.md`: where this server is ahead of its peers, and behind. @module */

import { ROUTES, WIDTHS } from "../load/routes.ts";
import { median } from "../samples.ts";
import { BYSTANDER_P99, READER_P99, subjectOf } from "../scenarios/fan_out.ts";
import { figureOf, MEAN } from "../scenarios/routes.ts";
import {
  CLUSTERS,
  format,
  JOB_QUEUES,
  LOOP_WRITERS,
  MULTI_WRITERS,
  OFFICIAL,
  roundsOf,
  SATURATED,
  SINGLE_NODES,
  SPREAD,
  TOKEN_WRITERS,
} from "./figures.ts";

const RUST = "Ursula in Rust";
const HOT = { "On Node": "Node, hot", "On Deno": "Deno, hot", [OFFICIAL]: "official Rust, memory" };

/** Compares a time or a cost, so less is better. `subjects` has both runtimes and the peer. */
type Comparison = readonly [
  title: string,
  peer: string,
  scenario: string,
  figure: string,
  subjects: Readonly<Record<string, string>>,
];

const COMPARISONS: readonly Comparison[] = [
  ["Three nodes, 2,000 appends a second: median", RUST, "latency", "2000/s p50 ms", CLUSTERS],
  ["Three nodes, 2,000 appends a second: p99", RUST, "latency", "2000/s p99 ms", CLUSTERS],
  ["Three nodes, 500 appends a second: median", RUST, "latency", "500/s p50 ms", CLUSTERS],
  ["Three nodes, 500 appends a second: p99", RUST, "latency", "500/s p99 ms", CLUSTERS],
  ["Three nodes, just started: p99", RUST, "latency", "cold p99 ms", CLUSTERS],
  ["Three saturated nodes: CPU per append", RUST, "three-nodes", "64: CPU µs", CLUSTERS],
  ...WIDTHS.map((width) => request(MEAN, width, "All requests, geometric mean")),
  ["One node: CPU per append", RUST, "fsync-append", "CPU µs", SINGLE_NODES],
  ["One node: CPU per append", OFFICIAL, "fsync-append", "CPU µs", SINGLE_NODES],
  ["One node: CPU per token, without readers", "Redis", "multi-write", "server µs", MULTI_WRITERS],
  ["2,000 tokens a second with readers: CPU", "Redis", "token-cost", "server µs", TOKEN_WRITERS],
  ["2,000 tokens a second with readers: CPU", OFFICIAL, "token-cost", "server µs", TOKEN_WRITERS],
  ["A loop of awaited appends: median", "Redis", "token-cost", "p50 ms", LOOP_WRITERS],
  [
    "CPU per append with two deliveries",
    OFFICIAL,
    "live-saturated",
    "CPU µs/delivery",
    SATURATED,
  ],
  ["Ten readers a stream: p99", OFFICIAL, "live-spread", "p99 ms", SPREAD],
  ["Ten readers a stream: p99.9", OFFICIAL, "live-spread", "p99.9 ms", SPREAD],
  ["1,000 readers of one stream: p99", OFFICIAL, "sse-fan-out", READER_P99, readers(1_000)],
  ["15,000 readers of one stream: p99", OFFICIAL, "sse-fan-out", READER_P99, readers(15_000)],
  ["15,000 readers: p99 of other appends", OFFICIAL, "sse-fan-out", BYSTANDER_P99, readers(15_000)],
  [
    "10,000 readers reconnect: p99 of appends",
    OFFICIAL,
    "reconnect-storm",
    BYSTANDER_P99,
    readers(10_000),
  ],
  ["Reading history: CPU per MB", OFFICIAL, "history", "µs/MB identity", HOT],
  ["Single jobs: server CPU per job", "pg-boss", "jobs", "server CPU µs", JOB_QUEUES],
  ["Single jobs: median to the worker", "pg-boss", "jobs", "p50 ms", JOB_QUEUES],
];

export const STANDINGS_HEAD = ["Time or cost", "Peer", "On Node", "On Deno"];

/** Returns a row for each comparison, and for each request in which a runtime is behind. */
export function standings(): string[][] {
  const requests = WIDTHS.flatMap((width) => ROUTES.map(({ name }) => request(name, width)));
  return [...COMPARISONS, ...requests.filter(isBehind)].map(
    ([title, peer, scenario, figure, subjects]) => {
      const rounds = (label: string) => roundsOf(scenario, subjects[label] ?? label, figure);
      const cells = ["On Node", "On Deno"].map((label) => standingOf(rounds(label), rounds(peer)));
      return [title, peer, ...cells];
    },
  );
}

/** Returns the ratio of the medians, and who leads. Overlapping ranges don't prove a lead. */
export function standingOf(ours: number[], theirs: number[]): string {
  const ratio = median(ours) / median(theirs), standing = ratio < 1 ? "ahead" : "behind";
  const isProven = Math.max(...ours) < Math.min(...theirs) ||
    Math.min(...ours) > Math.max(...theirs);
  return `${format(ratio)}× ${isProven ? `**${standing}**` : `(${standing})`}`;
}

function isBehind([, peer, scenario, figure, subjects]: Comparison): boolean {
  const time = (label: string) => median(roundsOf(scenario, subjects[label] ?? label, figure));
  return Math.max(time("On Node"), time("On Deno")) >= time(peer);
}

function request(route: string, width: number, title = route): Comparison {
  return [`${title}: ${width} at a time`, RUST, "routes", figureOf(route, width), CLUSTERS];
}

function readers(count: number): Record<string, string> {
  const labels = ["On Node", "On Deno", OFFICIAL];
  return Object.fromEntries(labels.map((label) => [label, subjectOf(label, count)]));
}
