/** The tables of `bench/README.md` and of the project's README. @module */

import { withTable } from "../../docs/generators/page_table.ts";
import { ROUTES, WIDTHS } from "../load/routes.ts";
import { RUNTIMES } from "../peers/ours.ts";
import { readResults } from "../results.ts";
import { median } from "../samples.ts";
import { BYSTANDER_P99, FAN_OUT_SERVERS, READER_P99, subjectOf } from "../scenarios/fan_out.ts";
import { GROWTHS } from "../scenarios/garbage_collection.ts";
import { ACTIVITIES } from "../scenarios/neighbors.ts";
import { figureOf, MEAN } from "../scenarios/routes.ts";
import {
  cellOf,
  CLUSTERS,
  format,
  JOB_QUEUES,
  LOOP_WRITERS,
  machineOf,
  MULTI_WRITERS,
  OFFICIAL,
  ON_DENO,
  ON_NODE,
  REDIS,
  roundsOf,
  SATURATED,
  shortName,
  SINGLE_NODES,
  spreadServers,
  TOKEN_WRITERS,
} from "./figures.ts";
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

const MACHINES_HEAD = ["Machine", "Hardware and runtimes"];
/** Titles, and their figures in the results of `greedy`. */
const NEIGHBOR_COLUMNS = {
  "Append p99, ms": "append p99 ms",
  "Read p99, ms": "read p99 ms",
  "Longest turn, ms": "longest turn ms",
};
const ROUTES_HEAD = [
  "Request",
  ...WIDTHS.flatMap((width) => [`Rust, ${width} at a time, ms`, "Node", "Deno"]),
];
const PERCENTILES = { "Median, ms": "p50 ms", "p99, ms": "p99 ms" };

const TABLES: readonly Table[] = [
  latencyAt(500),
  latencyAt(2_000, { "p99 of the first 8 s, ms": "cold p99 ms" }),
  loadOf("First load", "first"),
  loadOf("Repeated load", "repeated"),
  {
    heading: "Background work",
    scenario: "background",
    corner: "Server",
    rows: asNamed("Node, none", "Node, background work", "Deno, none", "Deno, background work"),
    columns: { ...PERCENTILES, "Slowest, ms": "max ms" },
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
    heading: "Throughput",
    scenario: "multi-write",
    corner: "64 streams",
    rows: MULTI_WRITERS,
    columns: { "Server CPU per append, µs": "server µs", "Median, ms": "p50 ms" },
  },
  {
    heading: "Throughput",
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
    heading: "Throughput",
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
    heading: "Overload",
    scenario: "overload",
    corner: "Twice the capacity",
    rows: {
      "One node on Node": "one node on Node",
      "One node on Deno": "one node on Deno",
      "Three nodes on Node": "three nodes on Node",
      "Three nodes on Deno": "three nodes on Deno",
    },
    columns: {
      "Completed : capacity": "goodput",
      "p99 of successes, ms": "accepted p99 ms",
      "Rejections a second": "refused/s",
      "Recovery, s": "recovered s",
    },
  },
  {
    heading: "Overload",
    scenario: "live-saturated",
    corner: "With live readers",
    rows: SATURATED,
    columns: {
      ...PERCENTILES,
      "CPU per delivery, µs": "CPU µs/delivery",
      "Share of the core": "server share",
    },
  },
  {
    heading: "Many cores",
    scenario: "shard-balance",
    corner: "Nodes × shards",
    rows: Object.fromEntries(
      ["1 × 8", "3 × 4", "3 × 8"].flatMap((shape) => [`${shape} on Node`, `${shape} on Deno`])
        .map((name) => [name, name]),
    ),
    columns: {
      "All threads, µs": "all threads µs",
      "Busiest shard, µs": "busiest µs",
      "Busiest : mean": "busiest : mean",
      "Ceiling, appends a second": "ceiling/s",
    },
  },
  {
    heading: "Traffic between nodes",
    scenario: "idle-traffic",
    corner: "Three idle nodes",
    rows: { "On Node": "Node", "On Deno": "Deno" },
    columns: { "kB a second": "kB/s", "Packets a second": "packets/s" },
  },
  audienceOf("long-poll-fan-out", "1,000 long-polls", 1_000, "p99 to the reader, ms"),
  audienceOf(
    "reconnect-storm",
    "10,000 readers return",
    10_000,
    "p99 age of a message on arrival, ms",
  ),
  spreadOf("sse", "SSE readers", { "p99.9, ms": "p99.9 ms" }),
  spreadOf("long-poll", "Long-polls"),
  {
    heading: "Garbage collection",
    scenario: "garbage-collection",
    corner: "Heap growth",
    rows: asNamed(...Object.keys(GROWTHS)),
    columns: {
      "Full collections": "full collections",
      "p99, ms": "p99 ms",
      "p99.9, ms": "p99.9 ms",
      "Mean memory, MiB": "mean MiB",
      "Peak memory, MiB": "peak MiB",
    },
  },
  {
    heading: "Jobs",
    scenario: "jobs",
    corner: "Ten workers",
    rows: JOB_QUEUES,
    columns: {
      "Single jobs a second": "jobs/s",
      "Jobs a second, in batches": "jobs/s in batches",
      "Server CPU per single job, µs": "server CPU µs",
      "Median to the worker, ms": "p50 ms",
      "p99, ms": "p99 ms",
    },
  },
  {
    heading: "History",
    scenario: "history",
    corner: "Server and data",
    rows: {
      ...asNamed("Node, hot", "Node, hot, an append for each event", "Node, cold"),
      ...asNamed("Deno, hot", "Deno, hot, an append for each event", "Deno, cold"),
      [OFFICIAL]: "official Rust, memory",
    },
    columns: { "CPU per MB, µs": "µs/MB identity" },
  },
  {
    heading: "History",
    scenario: "cold-size",
    corner: "Events",
    rows: asNamed("OpenAI", "AI SDK"),
    columns: { "Compression ratio": "times smaller" },
  },
  {
    heading: "Idle streams",
    scenario: "parked",
    corner: "History",
    rows: asNamed("0 answers", "100,000 answers", "1,000,000 answers", "10,000,000 answers"),
    columns: {
      "State, MB": "state MB",
      "Process, MB": "process MB",
      "Tables, MB": "tables MB",
      "CPU of a start, ms": "start CPU ms",
      "p99, ms": "p99 ms",
      "Backup, kB": "backup kB",
    },
  },
  startOf("start", "Empty"),
  startOf("restart", "After 300,000 tokens"),
  {
    heading: "Clients",
    scenario: "many-answers-python",
    corner: "Python writer",
    rows: Object.fromEntries(["asyncio", "threads"].flatMap((host) => [
      [`Ursula, ${host}`, `100 answers of 20/s: ${ON_NODE}; ursula client on Python with ${host}`],
      [`redis-py, ${host}`, `100 answers of 20/s: ${REDIS}; redis client on Python with ${host}`],
    ])),
    columns: { "Writer CPU per token, µs": "writer µs", "Median to the reader, ms": "p50 ms" },
  },
  {
    heading: "Clients",
    scenario: "one-writer",
    corner: "Appends and client",
    rows: asNamed(
      ...["one by one", "256 at a time", "a source"]
        .flatMap((how) => [`${how}: Rust`, `${how}: TypeScript`]),
    ),
    columns: {
      "Messages a second": "messages/s",
      "Writer CPU per message, µs": "writer µs",
      "Peak memory, MB": "peak MB",
    },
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
    page = withTable(page, heading, [corner, ...Object.keys(columns)], cells, captionOf(scenario));
  }
  page = withTable(page, "Requests", ROUTES_HEAD, requests(), captionOf("routes"));
  const neighborsHead = ["Activity", ...Object.keys(NEIGHBOR_COLUMNS)];
  page = withTable(page, "Noisy neighbors", neighborsHead, neighbors(), captionOf("greedy"));
  page = withTable(page, "Summary", STANDINGS_HEAD, standings());
  return withTable(page, "Method", MACHINES_HEAD, machines());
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

/** A row for each activity of `greedy`, with both runtimes in each cell. */
function neighbors(): string[][] {
  return Object.keys(ACTIVITIES).map((activity) => [
    activity,
    ...Object.values(NEIGHBOR_COLUMNS).map((figure) =>
      RUNTIMES.map((runtime) => medianOf("greedy", `${runtime}, ${activity}`, figure))
        .join(" / ")
    ),
  ]);
}

/** A row for each name. If its results come from several versions of a runtime, it lists them. */
function machines(): string[][] {
  const all = Object.values(readResults()).map(({ machine }) => machine);
  const inOrder = all.toSorted(new Intl.Collator("en", { numeric: true }).compare);
  return [...Map.groupBy(inOrder, shortName)].map(([name, same]) => [
    name,
    [...new Set(same.flatMap((machine) => machine.split(", ")))].join(", "),
  ]);
}

function captionOf(scenario: string): string {
  return `Machine: ${machineOf(scenario)}`;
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

function loadOf(corner: string, load: string): Table {
  const rows = {
    "On Node": ON_NODE,
    "On Deno": ON_DENO,
    "Ursula in Rust": "Ursula in Rust, fsync",
  };
  const columns = {
    "kB": `${load}: kB`,
    "Requests": `${load}: requests`,
    "On loopback, ms": `${load}: loopback ms`,
    "On the link, ms": `${load}: link ms`,
  };
  return { heading: "Loading a board", scenario: "first-load", corner, rows, columns };
}

function startOf(scenario: string, corner: string): Table {
  const columns = { "First append, ms": "ms", "CPU, ms": "CPU ms", "Memory, MiB": "MiB" };
  return {
    heading: "Starts",
    scenario,
    corner,
    rows: asNamed(...Object.keys(SINGLE_NODES)),
    columns,
  };
}

function audienceOf(
  scenario: string,
  corner: string,
  readers: number,
  readerTitle: string,
): Table {
  const rows = Object.fromEntries(
    Object.keys(FAN_OUT_SERVERS).map((label) => [label, subjectOf(label, readers)]),
  );
  const columns = { [readerTitle]: READER_P99, "p99 of the other append, ms": BYSTANDER_P99 };
  return { heading: "Live reads", scenario, corner, rows, columns };
}

function spreadOf(mode: string, corner: string, more: Table["columns"] = {}): Table {
  const columns = { ...PERCENTILES, ...more, "CPU per delivery, µs": "CPU µs/delivery" };
  return {
    heading: "Live reads",
    scenario: "live-spread",
    corner,
    rows: spreadServers(mode),
    columns,
  };
}

function asNamed(...subjects: string[]): Table["rows"] {
  return Object.fromEntries(subjects.map((subject) => [subject, subject]));
}

function medianOf(scenario: string, subject: string, figure: string): string {
  return format(median(roundsOf(scenario, subject, figure)));
}
