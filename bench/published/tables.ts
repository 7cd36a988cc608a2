/** The tables of `bench/README.md` and of the project's README. @module */

import { withTable } from "../../docs/generators/page_table.ts";
import { ROUTES, WIDTHS } from "../load/routes.ts";
import { readResults } from "../results.ts";
import { median } from "../samples.ts";
import {
  AUDIENCES,
  BYSTANDER_P99,
  FAN_OUT_SERVERS,
  READER_P99,
  subjectOf,
} from "../scenarios/fan_out.ts";
import { figureOf, MEAN } from "../scenarios/routes.ts";
import {
  cellOf,
  CLUSTERS,
  format,
  JOB_QUEUES,
  LOOP_WRITERS,
  MULTI_WRITERS,
  OFFICIAL,
  ON_DENO,
  ON_NODE,
  roundsOf,
  SATURATED,
  SINGLE_NODES,
  SPREAD,
  TOKEN_WRITERS,
} from "./figures.ts";
import { withScalingTable } from "./scaling.ts";
import { standings, STANDINGS_HEAD } from "./standings.ts";

/** A table with a row for each subject of a scenario, and a column for each figure. */
interface Table {
  /** The section of the page. */
  readonly heading: string;
  readonly scenario: string;
  /** Title of the first column. */
  readonly corner: string;
  /** Labels, and their subjects in the results. */
  readonly rows: Readonly<Record<string, string>>;
  /** Titles, and their figures in the results. */
  readonly columns: Readonly<Record<string, string>>;
}

const RUNS_HEAD = ["Date", "Machine", "Rounds", "Scenarios"];
const ROUTES_HEAD = [
  "Request",
  ...WIDTHS.flatMap((width) => [`Rust, ${width} at a time, ms`, "Node", "Deno"]),
];
const PERCENTILES = { "Median, ms": "p50 ms", "p99, ms": "p99 ms" };

const TABLES: readonly Table[] = [
  latencyAt(500),
  latencyAt(2_000, { "p99 of the first 8 s, ms": "cold p99 ms" }),
  {
    heading: "Loading a board",
    scenario: "first-load",
    corner: "A board",
    rows: { "On Node": ON_NODE, "On Deno": ON_DENO, "Ursula in Rust": "Ursula in Rust, fsync" },
    columns: {
      "First load, kB": "first: kB",
      "On loopback, ms": "first: loopback ms",
      "On the link, ms": "first: link ms",
      "Repeated load, kB": "repeated: kB",
      "Repeated on the link, ms": "repeated: link ms",
    },
  },
  {
    heading: "Failover",
    scenario: "failover",
    corner: "Pause, ms",
    rows: { "On Node": "Node", "On Deno": "Deno" },
    columns: {
      "No fault": "no fault ms",
      "Graceful stop": "stop ms",
      "Node returns": "return ms",
      "Crash": "crash ms",
      "Hang": "hang ms",
    },
  },
  {
    heading: "Throughput",
    scenario: "fsync-append",
    corner: "Plain requests",
    rows: SINGLE_NODES,
    columns: { "Appends a second": "appends/s", "CPU per append, µs": "CPU µs" },
  },
  {
    heading: "Throughput",
    scenario: "three-nodes",
    corner: "Three nodes",
    rows: CLUSTERS,
    columns: {
      "Appends a second, 64 connections": "64: appends/s",
      "p99 with 64, ms": "64: p99 ms",
      "Appends a second, 256 connections": "256: appends/s",
      "p99 with 256, ms": "256: p99 ms",
    },
  },
  {
    heading: "Overload",
    scenario: "overload",
    corner: "Server",
    rows: asNamed(
      "On Node",
      "On Deno",
      "On Node, with a token",
      "On Deno, with a token",
      "Three nodes on Node",
      "Three nodes on Deno",
    ),
    columns: {
      "Completed a second": "accepted/s",
      "Completed, % of capacity": "% of capacity",
      "p99, ms": "accepted p99 ms",
      "Light caller: median, ms": "light p50 ms",
      "Light caller: slowest, ms": "light max ms",
      "Recovery, s": "recovered s",
    },
  },
  {
    heading: "Tokens",
    scenario: "multi-write",
    corner: "64 streams",
    rows: MULTI_WRITERS,
    columns: { "Server CPU per append, µs": "server µs", "Median, ms": "p50 ms" },
  },
  {
    heading: "Tokens",
    scenario: "token-cost",
    corner: "100 answers",
    rows: TOKEN_WRITERS,
    columns: {
      "Server CPU per token, µs": "server µs",
      "Writer CPU per token, µs": "writer µs",
      "Median to the reader, ms": "p50 ms",
    },
  },
  {
    heading: "Tokens",
    scenario: "token-cost",
    corner: "A loop beside 100 answers",
    rows: LOOP_WRITERS,
    columns: {
      "Server CPU per token, µs": "server µs",
      "Writer CPU per token, µs": "writer µs",
      "Median to the loop's reader, ms": "p50 ms",
    },
  },
  {
    heading: "Live reads",
    scenario: "live-saturated",
    corner: "Two readers a stream",
    rows: SATURATED,
    columns: {
      ...PERCENTILES,
      "CPU per delivery, µs": "CPU µs/delivery",
      "Share of the core": "server share",
    },
  },
  {
    heading: "Live reads",
    scenario: "live-spread",
    corner: "Ten readers a stream",
    rows: SPREAD,
    columns: { ...PERCENTILES, "p99.9, ms": "p99.9 ms", "CPU per delivery, µs": "CPU µs/delivery" },
  },
  audienceOf("sse-fan-out", "One stream", AUDIENCES, "p99 to the reader, ms"),
  audienceOf("reconnect-storm", "Readers return", [10_000], "p99 age of a message on arrival, ms"),
  {
    heading: "Jobs",
    scenario: "jobs",
    corner: "Ten workers",
    rows: JOB_QUEUES,
    columns: {
      "Jobs a second": "jobs/s",
      "Server CPU per job, µs": "server CPU µs",
      "Median to the worker, ms": "p50 ms",
      "p99, ms": "p99 ms",
    },
  },
  {
    heading: "History",
    scenario: "history",
    corner: "Server and data",
    rows: {
      ...asNamed("Node, hot", "Node, cold", "Deno, hot", "Deno, cold"),
      [OFFICIAL]: "official Rust, memory",
    },
    columns: { "CPU per MB, µs": "µs/MB identity" },
  },
  {
    heading: "Starts",
    scenario: "start",
    corner: "Empty",
    rows: asNamed(...Object.keys(SINGLE_NODES)),
    columns: { "First append, ms": "ms", "CPU, ms": "CPU ms", "Memory, MiB": "MiB" },
  },
];

/** The text of `bench/README.md` with the current tables. */
export function benchmarksPage(): string {
  let page = Deno.readTextFileSync(new URL("../README.md", import.meta.url));
  for (const { heading, scenario, corner, rows, columns } of TABLES) {
    const cells = Object.entries(rows).map(([label, subject]) => [
      label,
      ...Object.values(columns).map((figure) => cellOf(roundsOf(scenario, subject, figure))),
    ]);
    page = withTable(page, heading, [corner, ...Object.keys(columns)], cells);
  }
  page = withScalingTable(page, readResults().scaling?.values);
  page = withTable(page, "Requests", ROUTES_HEAD, requests());
  page = withTable(page, "Summary", STANDINGS_HEAD, standings());
  return withTable(page, "Method", RUNS_HEAD, runs());
}

/** The text of the project's README with the current headline figures. */
export function readmePage(): string {
  const latency = (rate: number): string[] => {
    const [node, deno, rust] = Object.values(CLUSTERS).map((subject) =>
      ["p50", "p99"].map((one) => medianOf("latency", subject, `${rate}/s ${one} ms`)).join(" / ")
    );
    const work = `Three nodes, ${format(rate)} appends a second: median / p99`;
    return [work, `${node} ms`, `${deno} ms`, `${rust} ms`, "no replication"];
  };
  const rates = Object.values(SINGLE_NODES).map((one) =>
    medianOf("fsync-append", one, "appends/s")
  );
  return withTable(
    Deno.readTextFileSync(new URL("../../README.md", import.meta.url)),
    "Performance",
    ["Load", ...Object.keys(SINGLE_NODES)],
    [latency(500), latency(2_000), ["One node on one core: appends a second", ...rates]],
  );
}

/** A row for each request of `routes`: the peer's time, and ours as a multiple of it. */
function requests(): string[][] {
  return [...ROUTES.map(({ name }) => name), MEAN].map((name) => [
    name === MEAN ? `**${name}**` : name,
    ...WIDTHS.flatMap((width) => {
      const [node = NaN, deno = NaN, rust = NaN] = Object.values(CLUSTERS)
        .map((subject) => median(roundsOf("routes", subject, figureOf(name, width))));
      return [format(rust), `${format(node / rust)}×`, `${format(deno / rust)}×`];
    }),
  ]);
}

/** A row for each set of scenarios that share a date, a machine and a number of rounds. */
function runs(): string[][] {
  const all = Object.entries(readResults()).map(([scenario, { date, machine, values }]) => {
    const rounds = Object.values(values).flatMap((figures) => Object.values(figures));
    const count = Math.min(...rounds.map(({ length }) => length));
    return { scenario, cells: [date, machine, String(count)] };
  });
  return Map.groupBy(all, ({ cells }) => cells.join()).values().map((same) => [
    ...same[0]?.cells ?? [],
    same.length === all.length ? "all" : same.map(({ scenario }) => `\`${scenario}\``).join(", "),
  ]).toArray().sort();
}

function latencyAt(rate: number, more: Table["columns"] = {}): Table {
  const columns = {
    "Median, ms": `${rate}/s p50 ms`,
    "p99, ms": `${rate}/s p99 ms`,
    "Slowest, ms": `${rate}/s max ms`,
    "CPU per append, µs": `${rate}/s CPU µs`,
    ...more,
  };
  const corner = `${format(rate)} a second`;
  return { heading: "Latency", scenario: "latency", corner, rows: CLUSTERS, columns };
}

function audienceOf(
  scenario: string,
  corner: string,
  audiences: readonly number[],
  readerTitle: string,
): Table {
  const rows = Object.fromEntries(
    audiences.flatMap((readers) =>
      Object.keys(FAN_OUT_SERVERS).map((
        label,
      ) => [`${label}, ${format(readers)} readers`, subjectOf(label, readers)])
    ),
  );
  const columns = { [readerTitle]: READER_P99, "p99 of the other append, ms": BYSTANDER_P99 };
  return { heading: "Live reads", scenario, corner, rows, columns };
}

function asNamed(...subjects: string[]): Table["rows"] {
  return Object.fromEntries(subjects.map((subject) => [subject, subject]));
}

function medianOf(scenario: string, subject: string, figure: string): string {
  return format(median(roundsOf(scenario, subject, figure)));
}
