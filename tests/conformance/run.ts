/**
 * Runs the official conformance suite, `npm:@durable-streams/server-conformance-tests`.
 *
 * ```sh
 * deno run -A tests/conformance/run.ts                  # all runs, which must be successful
 * deno run -A tests/conformance/run.ts --quick          # one cluster of three, and HTTPS on Node
 * deno run -A tests/conformance/run.ts --only cluster   # runs with this word in their name
 * deno run -A tests/conformance/run.ts --against URL    # one run against an existing server
 * ```
 *
 * A run is only successful if exactly {@linkcode PASSED} tests have passed, so that missing tests
 * are noticed. The exit code is 0 or 1.
 *
 * @module
 */

import { parseArgs } from "node:util";
import { Cluster } from "../cluster/cluster.ts";
import type { ClusterNode } from "../cluster/cluster_node.ts";
import { empty, forget, join, settled } from "../cluster/joining.ts";
import { setVoters } from "../cluster/operator.ts";
import { endWithSameReplicas } from "../cluster/replicas.ts";
import { makeTlsFiles } from "../fixtures/certificates.ts";
import { eventually } from "../http/expect.ts";
import { onNode } from "../nodejs/program.ts";
import { installSuite } from "./suite.ts";
import { RoundRobin } from "./round_robin.ts";
import { judge, merged, summary, type Verdict } from "./verdict.ts";
import { runSuite, type Runtime } from "./vitest.ts";
import { startServer } from "../server.ts";

/** Which nodes of a cluster the suite uses. */
type Entry =
  /** An additional node, which has no replicas. */
  | "no replicas"
  /** A node that leads no group. */
  | "follower"
  /** A proxy that sends each request to the next node. */
  | "round robin"
  /** The same proxy, while the nodes restart one after another. */
  | "rolling restart"
  /** Each of six nodes, one of which never has replicas, one after the other. */
  | "six nodes"
  /** The proxy in front of these six, while some are removed and added again. */
  | "nodes come and go";

/** A run of the suite. */
interface Run {
  /** The runtime of vitest. */
  readonly runtime: Runtime;
  /** Uses HTTPS with HTTP/2, and a single server on this runtime. Other servers run on Deno. */
  readonly httpsOn?: Runtime;
  readonly memory: boolean;
  /** Shards of all nodes, or of each of three. */
  readonly cores: number | readonly number[];
  /** Uses a cluster. Without it, a single server. */
  readonly entry?: Entry;
  /** Keeps nothing in memory, so that reads need objects. */
  readonly cold?: true;
  /** With `cold`, on a single server: parks each stream after every write. */
  readonly parks?: true;
  /** Whether this run is part of `--quick`. `tests/install` adds one with a single server. */
  readonly quick?: true;
}

const RUNS: readonly Run[] = [
  { runtime: "node", memory: true, cores: 1 },
  { runtime: "node", memory: false, cores: 2 },
  { runtime: "deno", memory: false, cores: 1, cold: true },
  { runtime: "deno", memory: true, cores: 2 },
  { runtime: "node", memory: false, cores: 1, cold: true, parks: true },
  { runtime: "node", memory: true, cores: 1, httpsOn: "node", quick: true },
  { runtime: "node", memory: false, cores: 2, httpsOn: "deno" },
  { runtime: "node", memory: false, cores: 1, entry: "follower" },
  { runtime: "node", memory: true, cores: 2, entry: "follower" },
  { runtime: "node", memory: true, cores: 1, entry: "round robin", quick: true },
  { runtime: "node", memory: true, cores: 1, entry: "round robin", cold: true },
  { runtime: "deno", memory: false, cores: 2, entry: "round robin", cold: true },
  { runtime: "node", memory: false, cores: [2, 5, 8], entry: "round robin" },
  { runtime: "node", memory: false, cores: 1, entry: "rolling restart" },
  { runtime: "node", memory: false, cores: 2, entry: "no replicas", cold: true },
  { runtime: "node", memory: false, cores: 1, entry: "six nodes" },
  { runtime: "node", memory: false, cores: 1, entry: "nodes come and go", cold: true },
];

/** Number of runs at the same time. Each has a server and a vitest, which mostly wait. */
const PARALLEL_MAX = 2;

/** Value of `--long-poll-timeout`, so that tests that wait for it are fast. */
const LONG_POLL_TIMEOUT_MS = 500;

/** Default of `--long-poll-timeout`, for an existing server. */
const LONG_POLL_TIMEOUT_DEFAULT_MS = 20_000;

/**
 * How often a cluster may repeat a failed test, because the suite doesn't expect a change of
 * leaders. Each repeat is printed. A single server gets none.
 */
const CLUSTER_RETRIES = 2;

/** Fewer than by default, so that nodes start faster. */
const GROUPS = 8;
/** Each of three nodes still leads one. */
const QUICK_GROUPS = 3;

/** Maximum time until the first node leads the only group. */
const SETTLE_MS_MAX = 30_000;

function nameOf({ runtime, memory, cores, entry, cold, parks, httpsOn }: Run): string {
  const parts = [runtime, memory ? "memory" : "disk", `${cores} core${cores === 1 ? "" : "s"}`];
  if (entry !== undefined) parts.push(`cluster, ${entry}`);
  if (httpsOn !== undefined) parts.push(`HTTP/2, server on ${httpsOn}`);
  if (cold) parts.push(parks ? "all parked" : "all flushed");
  return parts.join(" · ");
}

function argsOf({ cold }: Run): string[] {
  const flushes = ["--cold-flush-bytes", "4KiB", "--cold-flush-min-hot-bytes", "1"];
  return [
    "--long-poll-timeout",
    `${LONG_POLL_TIMEOUT_MS}ms`,
    ...(cold ? [...flushes, "--cold-flush-interval-ms", "10"] : []),
  ];
}

async function conform(run: Run, folder: string): Promise<Verdict> {
  try {
    const { entry } = run;
    if (entry === undefined) return await conformAlone(run, folder);
    const isGrown = entry === "six nodes" || entry === "nodes come and go";
    return isGrown ? await conformGrown(run, folder) : await conformCluster(run, folder);
  } catch (error) {
    return { ...merged(nameOf(run), []), problems: [String(error)] };
  }
}

async function conformAlone(run: Run, folder: string): Promise<Verdict> {
  const args = ["--core-count", String(run.cores), ...argsOf(run)];
  // With a larger heap, the node would run in a thread that has not loaded the module.
  if (run.parks) args.push("--max-memory", "1GiB");
  const preload = ["--preload", import.meta.resolve("../fixtures/eager_parking.ts")];
  const command = run.httpsOn === "node" ? await onNode() : run.parks &&
    [Deno.execPath(), "run", "-A", ...preload, import.meta.resolve("../../mod.ts")];
  await using tls = run.httpsOn && await makeTlsFiles();
  args.push(...tls?.args ?? []);
  await using server = await startServer({ memory: run.memory, args, command });
  const report = await runSuite(
    folder,
    run.runtime,
    server.url,
    LONG_POLL_TIMEOUT_MS,
    0,
    tls?.trust,
  );
  const verdict = judge(nameOf(run), report);
  if (!server.alive) verdict.problems.push("the server ended during the run");
  else if (run.parks) {
    const { groups } = await (await fetch(`${server.adminUrl}/__ursula/metrics`)).json();
    if (groups.parked_streams < groups.streams / 2) {
      verdict.problems.push("most streams were resident");
    }
  }
  if (verdict.problems.length > 0) verdict.serverLog = await server.stderr();
  return verdict;
}

/** Runs the suite with six nodes, of which three know each other from the beginning. */
async function conformGrown(run: Run, folder: string): Promise<Verdict> {
  const { memory, cores } = run;
  const args = argsOf(run);
  await using cluster = await Cluster.start({
    nodes: 3,
    spares: 3,
    memory,
    cores,
    groups: GROUPS,
    args,
  });
  const [first] = cluster.nodes as [ClusterNode];
  const more = ["--core-count", String(cores), ...args];
  await join(cluster.node(4), first, more);
  await join(cluster.node(5), first, more);
  await join(cluster.node(6), first, [...more, "--role", "reader"]);
  await settled(cluster);
  const suite = (url: string) =>
    runSuite(folder, run.runtime, url, LONG_POLL_TIMEOUT_MS, CLUSTER_RETRIES);
  const verdicts: Verdict[] = [];
  if (run.entry === "six nodes") {
    for (const { id, url } of cluster.nodes) {
      verdicts.push(judge(`${nameOf(run)}, node ${id}`, await suite(url)));
    }
  } else {
    await using proxy = RoundRobin.open(cluster.nodes.map(({ address }) => address));
    const ended = new AbortController();
    const problems: string[] = [];
    const changes = replaceInTurn(cluster, proxy, more, ended.signal)
      .catch((reason) => void problems.push(String(reason)));
    const verdict = judge(nameOf(run), await suite(proxy.url));
    ended.abort();
    console.log(`  ${nameOf(run)}: ${await changes ?? "not all"} nodes replaced`);
    verdict.problems.push(...problems);
    verdicts.push(verdict);
  }
  const verdict = merged(nameOf(run), verdicts);
  return await withEnd(verdict, cluster);
}

/** Adds problems of the nodes, and kills them. */
async function withEnd(verdict: Verdict, cluster: Cluster): Promise<Verdict> {
  const { problems } = verdict;
  for (const node of cluster.nodes) {
    if (!node.alive) problems.push(`node ${node.id} ended during the run`);
  }
  await endWithSameReplicas(cluster).catch((reason) => void problems.push(String(reason)));
  if (problems.length > 0) verdict.serverLog = await cluster.logs();
  return verdict;
}

/**
 * Removes one node after the other, and adds a new one in its place, until `ended` is aborted. Returns how
 * many were replaced, which is at least one.
 */
async function replaceInTurn(
  cluster: Cluster,
  proxy: RoundRobin,
  args: readonly string[],
  ended: AbortSignal,
): Promise<number> {
  const [first] = cluster.nodes as [ClusterNode];
  let count = 0;
  do {
    const node = cluster.node(4 + count % 2);
    const id = await empty(cluster, node, first);
    await proxy.without(node.id - 1, async () => {
      await node.stop();
      await forget(id, first);
      await node.wipe();
      await join(node, first, args);
    });
    await settled(cluster);
    count++;
  } while (!ended.aborted);
  return count;
}

async function conformCluster(run: Run, folder: string): Promise<Verdict> {
  const hasNoReplicas = run.entry === "no replicas";
  await using cluster = await Cluster.start({
    nodes: hasNoReplicas ? 4 : 3,
    memory: run.memory,
    cores: run.cores,
    // With one group, some nodes lead none.
    groups: run.entry === "follower" ? 1 : run.quick ? QUICK_GROUPS : GROUPS,
    args: argsOf(run),
  });
  const suite = (url: string) =>
    runSuite(folder, run.runtime, url, LONG_POLL_TIMEOUT_MS, CLUSTER_RETRIES);
  let verdict: Verdict;
  if (run.entry === "follower") {
    // After the election, the group is moved to the first node.
    const isSettled = async () => await leaderOf(cluster) === 1;
    await eventually(isSettled, "node 1 leads the only group", SETTLE_MS_MAX);
    const follower = cluster.node(2);
    verdict = judge(nameOf(run), await suite(follower.url));
    const now = await leaderOf(cluster);
    if (now === follower.id) verdict.problems.push("the follower came to lead during the run");
  } else if (hasNoReplicas) {
    await setVoters(cluster, GROUPS, [1, 2, 3]);
    verdict = judge(nameOf(run), await suite(cluster.node(4).url));
  } else {
    await using proxy = RoundRobin.open(cluster.nodes.map(({ address }) => address));
    const ended = new AbortController();
    const restarts = run.entry === "rolling restart"
      ? restartInTurn(cluster, proxy, ended.signal)
      : undefined;
    verdict = judge(nameOf(run), await suite(proxy.url));
    ended.abort();
    await restarts;
    console.log(`  ${nameOf(run)}: ${proxy.counts.join(", ")} requests`);
  }
  return await withEnd(verdict, cluster);
}

/** Restarts nodes one after another until `ended` is aborted. The proxy avoids them meanwhile. */
async function restartInTurn(
  cluster: Cluster,
  proxy: RoundRobin,
  ended: AbortSignal,
): Promise<void> {
  for (let at = 0; !ended.aborted; at = (at + 1) % cluster.nodes.length) {
    const node = cluster.node(at + 1);
    await proxy.without(at, async () => {
      await node.stop();
      await node.start();
    });
  }
}

/** Returns the leader of the only group. */
async function leaderOf(cluster: Cluster): Promise<number | undefined> {
  const [group] = await cluster.node(1).groups();
  return group?.leader;
}

async function main(): Promise<number> {
  const { values } = parseArgs({
    args: Deno.args,
    options: {
      against: { type: "string" },
      quick: { type: "boolean", default: false },
      only: { type: "string", default: "" },
      runtime: { type: "string", default: "node" },
      "long-poll-timeout-ms": { type: "string", default: String(LONG_POLL_TIMEOUT_DEFAULT_MS) },
    },
  });
  const folder = await installSuite();
  const verdicts: Verdict[] = [];
  const note = (verdict: Verdict) => {
    verdicts.push(verdict);
    console.log(summary(verdict));
  };

  if (values.against !== undefined) {
    const runtime: Runtime = values.runtime === "deno" ? "deno" : "node";
    const url = values.against.replace(/\/$/, "");
    const wait = Number(values["long-poll-timeout-ms"]);
    note(judge(`${runtime} · ${url}`, await runSuite(folder, runtime, url, wait)));
  } else {
    const waiting = RUNS.filter((run) =>
      nameOf(run).includes(values.only) && (run.quick || !values.quick)
    );
    const worker = async () => {
      for (let run = waiting.shift(); run !== undefined; run = waiting.shift()) {
        note(await conform(run, folder));
      }
    };
    await Promise.all(Array.from({ length: PARALLEL_MAX }, worker));
  }

  const passed = verdicts.reduce((sum, verdict) => sum + verdict.passed, 0);
  const failed = verdicts.reduce(
    (sum, verdict) => sum + Math.max(verdict.failed, verdict.problems.length > 0 ? 1 : 0),
    0,
  );
  console.log(`${passed} passed, ${failed} failed`);
  return failed === 0 ? 0 : 1;
}

// When this process exits, it also ends the servers that it has started.
Deno.addSignalListener("SIGTERM", () => Deno.exit(1));
Deno.exit(await main());
