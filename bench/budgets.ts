/**
 * Performance targets. Most are ratios of this server's figure to a peer's from the same run.
 *
 * @module
 */

import { GAP_MS_MAX } from "../tests/cluster/gap_limits.ts";

/** One row of the budgets. */
export interface Budget {
  /** Its key in {@linkcode BUDGETS}. */
  name: string;
  /** The runtime or load that it is applied to, if there are several. */
  label?: string;
  /** What is compared. */
  work: string;
  /** Whether the ratio has to be at least or at most what stands in `must`. */
  sense: "at least" | "at most";
  must: number;
  /** Where it gets interesting. */
  aim: number;
}

type Row = Omit<Budget, "name">;

function atLeast(work: string, must: number, aim: number): Row {
  return { work, sense: "at least", must, aim };
}

function atMost(work: string, must: number, aim: number): Row {
  return { work, sense: "at most", must, aim };
}

function withNames<Name extends string>(rows: Record<Name, Row>): Record<Name, Budget> {
  const entries = Object.entries<Row>(rows).map(([name, row]) => [name, { name, ...row }]);
  return Object.fromEntries(entries);
}

/** The budgets of one node, and of three. */
export const BUDGETS = withNames({
  multiWrite: atMost("server CPU per append, 64 streams waiting : official Rust", 1.6, 0.5),
  waiting256: atMost("server CPU per append, 256 streams waiting : official Rust", 1.1, 0.3),
  waitingNodes: atMost(
    "CPU per append of three nodes, 160 streams waiting : official Rust",
    3.5,
    2,
  ),
  answersServer: atMost("100 answers with readers, server CPU per token : official Rust", 1.3, 0.7),
  answersWriter: atMost("100 answers, the writer's CPU per token : official client", 0.5, 0.3),
  answers100: atMost("median ms to the reader, 100 answers of 20 tokens/s", 18, 15),
  answers400: atMost("median ms to the reader, 400 answers of 25 tokens/s", 100, 50),
  pythonAnswers: atMost("median ms to the reader, 100 answers of 20 tokens/s", 40, 25),
  pythonWriter: atMost("100 answers, the writer's CPU per token : redis-py", 1.5, 1),
  latencyP50: atMost("median append on three nodes : Ursula in Rust", 0.5, 0.4),
  latencyP99: atMost("p99 of appends on three nodes : Ursula in Rust", 0.7, 0.5),
  latencyMax: atMost("slowest append on three nodes : Ursula in Rust", 1, 0.7),
  latencyCpu: atMost("CPU of three nodes : Ursula in Rust", 0.6, 0.5),
  latencyCold: atMost("p99 of the first 8 s : later", 3, 2),
  stopPause: atMost("ms without writes when a node stops gracefully", GAP_MS_MAX.stop, 50),
  returnPause: atMost("ms without writes when a node returns", GAP_MS_MAX.stop, 50),
  crashPause: atMost("ms without writes when a node crashes", GAP_MS_MAX.kill, 500),
  hangPause: atMost("ms without writes when a node hangs", GAP_MS_MAX.pause, 1_500),
  jobs: atLeast("jobs/s, one by one, 10 workers : pg-boss", 1, 2),
  chatChunks: atMost("CPU per chunk, 10,000 chunks : 1,000, the worst kind", 1.5, 1),
  greedy: atMost("p99 ms of a bystander's appends", 25, 10),
  greedyRead: atMost("p99 ms to a bystander's reader", 25, 10),
  rustRate: atLeast("messages/s of one writer, Rust client : TypeScript client", 1, 2),
  rustWriter: atMost("the writer's CPU per message, Rust client : TypeScript client", 1, 0.5),
  plainPost: atMost("server CPU per plain POST, 64 connections : official Rust", 3, 2.3),
  loneWriter: atMost("median wait of a lone writer : the same without collecting", 1.2, 1.05),
  memoryToBare: atLeast("appends/s, memory : bare Deno.serve", 0.55, 0.7),
  memoryToOfficial: atLeast("appends/s, memory : official Rust, memory", 0.6, 0.8),
  fsyncToOfficial64: atLeast("appends/s, fsync : official Rust, WAL; 64 connections", 0.8, 1.1),
  fsyncToOfficial256: atLeast("appends/s, fsync : official Rust, WAL; 256 connections", 0.9, 1.3),
  writers1: atMost("p50 of appends, fsync, 1 writer : official Rust, WAL", 2, 1.2),
  writers8: atMost("p50 of appends, fsync, 8 writers : official Rust, WAL", 2, 1.3),
  writers32: atMost("p50 of appends, fsync, 32 writers : official Rust, WAL", 2, 1.3),
  fsyncToUrsula: atLeast("appends/s, fsync : Ursula in Rust, fsync; 64 connections", 4, 6),
  fourShards64: atMost("CPU per append, fsync, 4 shards : 1; 64 connections", 2, 1.5),
  eightShards64: atMost("CPU per append, fsync, 8 shards : 1; 64 connections", 2.8, 2),
  fourShards256: atMost("CPU per append, fsync, 4 shards : 1; 256 connections", 1.5, 1.2),
  eightShards256: atMost("CPU per append, fsync, 8 shards : 1; 256 connections", 1.8, 1.4),
  twoCoresCpu: atMost("CPU per append, two cores, 2 shards : 1; 256 connections", 1.33, 1.15),
  twoCoresRate: atLeast("appends/s, two cores, 2 shards : 1; 256 connections", 1, 1.3),
  shardsToUrsula64: atMost(
    "CPU per append, 1 to 8 shards, the worst : Ursula in Rust; 64 connections",
    1,
    0.5,
  ),
  shardsToUrsula256: atMost(
    "CPU per append, 1 to 8 shards, the worst : Ursula in Rust; 256 connections",
    1,
    0.5,
  ),
  shardBalance: atMost("CPU of the busiest of eight shards : their mean", 1.2, 1.1),
  clusterBalance: atMost("three nodes: CPU of the busiest shard : the mean of all", 1.25, 1.1),
  idleTraffic: atMost("kB/s between three idle nodes", 50, 25),
  manyStreams: atLeast("appends/s, memory, 100,000 streams : 100 streams", 0.8, 0.95),
  appendBatch: atLeast("appends/s, memory, in batches of 100 : one by one", 5, 15),
  appendBatchFsync: atLeast("appends/s, fsync, in batches of 100 : one by one", 5, 15),
  backgroundP99: atMost("p99 of appends with background work : without", 1.5, 1.2),
  backgroundPause: atMost("ms of the slowest append with background work", 50, 10),
  parkedStart: atMost("CPU of a start, ten million idle streams : 100,000", 2, 1.5),
  parkedP99: atMost("p99 of appends, ten million idle streams : none", 1.5, 1.1),
  parkedBackup: atMost("bytes of a backup, ten million idle streams : 100,000", 2, 1.5),
  followIdle: atMost(
    "CPU of copy --follow and both servers, 100,000 idle streams : 10,000",
    1.5,
    1.1,
  ),
  sse1000Reader: atMost("1,000 readers: p99 to the reader : official Rust", 1.3, 1),
  sse5000Reader: atMost("5,000 readers: p99 to the reader : official Rust", 1.5, 1),
  sse5000Bystander: atMost(
    "5,000 readers: p99 of an append to another stream : official Rust",
    0.33,
    0.2,
  ),
  sse15000Reader: atMost("15,000 readers: p99 ms to the reader", 500, 300),
  sse15000Bystander: atMost("15,000 readers: p99 ms of an append to another stream", 25, 10),
  pollReader: atMost("p99 ms to the reader", 300, 100),
  pollBystander: atMost("p99 ms of an append to another stream", 25, 10),
  stormBystander: atMost("p99 ms of an append while they connect", 100, 25),
  spreadSse: atMost("1,024 SSE readers of 100 streams, p99 : official Rust", 2, 1),
  spreadLongPoll: atMost("1,024 long-poll readers of 100 streams, p99 : official Rust", 2, 1),
  pagesCpu: atMost("a reader of 50 streams, CPU per delivery : two readers of one", 1, 0.7),
  pagesMemory: atMost("a reader of 50 streams, memory : two readers of one", 1, 0.7),
  hotReadDeno: atMost("CPU per hot megabyte, Deno : official Rust, memory", 4, 3),
  hotReadNode: atMost("CPU per hot megabyte, Node : official Rust, memory", 4, 3),
  coldSize: atLeast("size of answers : their size in cold storage, the worst format", 8, 16),
  catchUp: atMost("500 catch-ups of 200 × 1 KiB, p99 : official Rust", 1.2, 0.8),
  sixNodes: atMost("CPU per append of all nodes, six nodes : three", 1.2, 1.05),
  nineNodes: atMost("CPU per append of all nodes, nine nodes : three", 1.2, 1.05),
  threeNodes64: atLeast(
    "appends/s, three nodes, fsync, any node : Ursula in Rust, to leaders; 64 connections",
    4,
    8,
  ),
  threeNodes256: atLeast(
    "appends/s, three nodes, fsync, any node : Ursula in Rust, to leaders; 256 connections",
    3,
    6,
  ),
  threeNodesMemory: atMost("memory of three nodes, 500 streams : Ursula in Rust", 1.2, 0.7),
  unmatched: atLeast("appends/s, memory, with 100 subscriptions to other streams : none", 0.97, 1),
  wakes: atMost("10,000 appends/s to 100,000 streams, pattern **: p99 ms until claimed", 50, 20),
  tokens: atMost("50 tokens/s, round trips of 50 ms: p95 ms until a reader has one", 150, 100),
  linkedStream: atMost("bytes more for a linked stream without new events", 64, 16),
  foldedAppends: atMost("CPU per append, memory, to folded streams : to others", 1.1, 1.02),
  foldedStream: atMost("KiB of memory per idle stream with a stored state", 4, 2),
  startMemory: atMost("peak memory of a start : of the work before it", 1.1, 1),
  laterIdle: atMost("idle CPU, a million scheduled messages : none", 1.2, 1.05),
  laterBytes: atMost("bytes of process memory per scheduled message, beyond its own", 500, 300),
  laterBurst: atMost("seconds until 100,000 that are due together have appeared", 10, 3),
  laterOthers: atMost("p99 ms of other appends while 100,000 messages are due", 100, 30),
  liveSaturated: atMost("p99 ms to the readers of a nearly saturated node", 400, 100),
  liveSaturatedCpu: atMost("CPU per append with two deliveries : official Rust", 1.3, 1),
  overloadP99: atMost("twice the load: p99 ms of what is accepted", 2000, 1000),
  overloadRefusals: atMost("twice the load: p99 ms of what is refused", 1000, 500),
  overloadGoodput: atLeast("twice the load, one node: accepted : capacity", 0.6, 0.8),
  overloadGoodputThree: atLeast("twice the load, three nodes: accepted : capacity", 0.8, 0.9),
  overloadRecovery: atMost("seconds to recover", 2, 1),
});

/** A budget and what was measured. */
export interface Verdict {
  budget: Budget;
  /** The ratio, or the bare figure where the budget names one; `undefined` when not measured. */
  value?: number;
  /** Why there is no value. */
  missing?: string;
}

/** Whether a ratio keeps a limit. */
export function keeps(value: number, sense: Budget["sense"], limit: number): boolean {
  return sense === "at least" ? value >= limit : value <= limit;
}
