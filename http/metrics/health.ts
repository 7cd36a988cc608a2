import { BackgroundTask, type Clock, type LogLine } from "../../io/mod.ts";
import type { ShardRuntime } from "../../node/runtime.ts";
import {
  type ClusterState,
  type FormationProblem,
  type Health,
  type HealthMetrics,
  healthOf,
  type NodeMetrics,
  type NodeState,
} from "../../protocol/mod.ts";
import { decodeReply, encodeRequest } from "../admin/forwarded_reply.ts";
import { type Reply, respondJson } from "../reply.ts";
import type { NodeFacts } from "./context.ts";
import { reportOf } from "./report.ts";

const CHECK_MS = 2_000;
/**
 * The pause between checks grows by this much per reported group, up to `REST_MS_MAX`. Each report
 * blocks a thread that runs groups for milliseconds, which shows in the tail latency of appends.
 */
const REST_MS_PER_GROUP = 30;
const REST_MS_MAX = 15_000;
/** The timeout for another node's metrics. */
const RESPONSE_MS_MAX = 1_000;
const REQUEST = encodeRequest("GET", "/metrics");

/** Options of {@linkcode HealthMonitor}. */
export interface HealthMonitorOptions {
  readonly clock: Clock;
  readonly runtime: Pick<ShardRuntime, "peers" | "operate" | "stopping" | "placements">;
  readonly facts: () => Promise<NodeFacts>;
  /** Returns the hosts of all nodes, by their ids. */
  readonly hosts: () => ReadonlyMap<number, string>;
  readonly log: LogLine;
  /** Receives unexpected errors. */
  readonly onError: (reason: unknown) => void;
}

/**
 * Checks the cluster's health from the metrics of all reachable nodes, and logs changes. Runs every
 * 2 seconds, or less often in a healthy cluster with many groups. Requests get the cached result,
 * so they never wait for other nodes.
 */
export class HealthMonitor {
  readonly #options: HealthMonitorOptions;
  #latest: Health | undefined;
  #logged: Health["code"] = "ok";
  /** Which nodes were connected, and how fit, at the last check. */
  #connections = "";
  /** When the next check is due, as long as the cluster is healthy and no connection changes. */
  #dueMs = 0;

  constructor(options: HealthMonitorOptions) {
    this.#options = options;
    new BackgroundTask({
      step: () => this.#checkIfDue(),
      onError: options.onError,
      repeat: { clock: options.clock, everyMs: CHECK_MS },
    }).hurry();
  }

  /** The result of the last check; undefined until the first one is complete. */
  get latest(): Health | undefined {
    return this.#latest;
  }

  async #checkIfDue(): Promise<void> {
    const { clock, runtime } = this.#options;
    const nowMs = clock.monotonicMs();
    const connections = runtime.peers.map((
      { nodeId, connected, fitness },
    ) => [nodeId, connected, fitness])
      .join();
    const isQuiet = this.#latest?.code === "ok" && this.#logged === "ok" &&
      connections === this.#connections && nowMs < this.#dueMs;
    this.#connections = connections;
    if (!isQuiet) await this.#check();
  }

  async #check(): Promise<void> {
    const { facts, runtime, log } = this.#options;
    const hosts = this.#options.hosts();
    const own = await facts();
    const { nodeId } = own;
    const others = runtime.peers.filter((peer) => peer.nodeId !== nodeId);
    const nodes: NodeState[] = await Promise.all(others.map(async ({ nodeId: id, connected }) => {
      const metrics = connected ? await askMetrics(this.#options, id) : undefined;
      return { id, host: hosts.get(id), metrics, absence: connected ? undefined : "down" };
    }));
    // The cast is safe: the report contains all fields of `HealthMetrics`.
    const metrics = reportOf(own) as unknown as HealthMetrics;
    nodes.push({ id: nodeId, host: hosts.get(nodeId), metrics, absence: undefined });
    nodes.sort((one, other) => one.id - other.id);
    const groups = nodes.reduce((sum, node) => sum + (node.metrics?.raft_groups.length ?? 0), 0);
    const restMs = Math.min(REST_MS_MAX, REST_MS_PER_GROUP * groups);
    this.#dueMs = this.#options.clock.monotonicMs() + restMs;
    const before = this.#latest;
    // The nodes that should run even without groups. Without a placement table there are none,
    // because a node then only lacks groups if an operator has removed it.
    const wanted = (runtime.placements?.table?.nodes ?? [])
      .filter(({ state }) => state !== "leaving").map(({ id }) => id);
    const cluster: ClusterState = { nodes, wanted, seenFrom: nodeId };
    const health = this.#latest = healthOf(cluster);
    // Only log a state that lasts for two checks, because elections and restarts are often brief.
    const lasts = before?.code === health.code;
    if (!lasts || health.code === this.#logged || runtime.stopping) return;
    this.#logged = health.code;
    log(textOf(health), health.severity === "page" ? "warn" : "info");
  }
}

/** The dependencies of {@linkcode askMetrics}. */
export type MetricsSources = Pick<HealthMonitorOptions, "clock" | "runtime">;

/** Gets the metrics of another node; undefined if it doesn't respond in time. */
export async function askMetrics(
  { clock, runtime }: MetricsSources,
  nodeId: number,
): Promise<NodeMetrics | undefined> {
  const late = Promise.withResolvers<undefined>();
  const timer = clock.setTimer(RESPONSE_MS_MAX, () => late.resolve(undefined));
  const result = await Promise.race([runtime.operate(nodeId, REQUEST), late.promise]);
  timer.cancel();
  if (!(result instanceof Uint8Array)) return undefined;
  const { status, body } = decodeReply(result);
  return status === 200 ? JSON.parse(new TextDecoder().decode(body as Uint8Array)) : undefined;
}

/** Returns the health before the cluster has formed. @param formation the reason, if known */
export function unformedHealth(id: number, formation: FormationProblem | undefined): Health {
  return healthOf({
    nodes: [{ id, host: undefined, metrics: undefined, absence: "forming", formation }],
  });
}

/** `GET /__ursula/health` for operators. */
export function respondHealth(health: Health | undefined): Reply {
  return respondJson(200, health ?? STARTING);
}

/**
 * `GET /__ursula/health` for any token that can read. Omits the suggested commands, which contain
 * addresses and paths.
 */
export function respondPublicHealth(health: Health | undefined): Reply {
  return respondHealth({ ...health ?? STARTING, commands: [] });
}

const STARTING: Health = {
  code: "catching_up",
  severity: "ticket",
  sentence: "The node is starting.",
  commands: [],
  nodes: [],
};

function textOf({ sentence, commands: [first] }: Health): string {
  return first === undefined ? sentence : `${sentence} Run: ${first.replaceAll("\n", "; ")}`;
}
