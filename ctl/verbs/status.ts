import {
  busiestShare,
  formatSize,
  type Health,
  healthOf,
  impairmentsOf,
  impairmentsText,
  memoryFullness,
  memoryPercent,
  named,
  type NodeWarning,
  type Severity,
  UNKNOWN_ID,
} from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { transferText, withTransfers } from "../copy/status.ts";
import { type Colour, duration, numberList, plural, type Screen, table } from "../output.ts";
import type { Verb } from "../verb.ts";
import { VERSION_HEAD, versionCells, versionsDiffer } from "../versions.ts";
import {
  type ClusterView,
  lags,
  leaderless,
  leaderships,
  type NodeView,
  unlistedNodes,
} from "../view.ts";

const HEAD = ["NODE", "STATE", " GROUPS", " LEADS", " LAG", " SHARDS", " BUSY", "UPTIME"];

export const STATUS_VERB: Verb = {
  synopsis: "status",
  description: "show the state of every node",
  options: [],
  run: status,
};

/** Prints a line for each node, even if it does not respond. */
async function status(context: Context): Promise<void> {
  const { screen } = context;
  const cluster = await context.clusterToInspect();
  screen.progress("asking the nodes");
  const view = await cluster.view();
  const without = leaderless(view);
  const { warnings, transfers } = withTransfers(view, warningsOf(view));
  const behind = lags(view);
  const state = await cluster.stateOf(view);
  const nodes = view.nodes.map((node, at) => ({
    id: node.id === UNKNOWN_ID ? null : node.id,
    http_url: cluster.nodes[at]?.address.httpUrl ?? "",
    ...reportOf(node, behind),
    impairments: impairmentsOf(state.nodes, node.id),
  }));
  // Find the cluster's nodes that the manifest lacks. If we don't know the id of a node in the
  // manifest, it could be any of those, so report none.
  const unlisted = nodes.some(({ id }) => id === null) ? [] : unlistedNodes(view);
  const found = healthOf({ ...state, manifest: context.nodeOptions });
  const silent = nodes.filter(({ id, state }) => id !== null && state === "down");
  const health = withManifest(found, silent, view.byUrl ? [] : unlisted);
  const cold = coldSizes(view), streams = streamCounts(view);
  await screen.result({
    health,
    nodes,
    unlisted,
    groups_without_leader: without,
    warnings,
    ...transfers.length > 0 && { transfers },
    ...cold && { cold },
    ...streams && { streams },
  });
  await sayHealth(screen, health);
  // Show only the version column, unless the nodes run different releases.
  const width = versionsDiffer(view) ? VERSION_HEAD.length : 1;
  const rows = nodes.map((node, at) => {
    const { id, state, groups, leads, lag, shards, busy, uptime_ms, http_url } = node;
    const percent = busy === null ? null : `${Math.round(100 * busy)}%`;
    const cells = [groups, leads, lag, shards, percent].map((figure) => `${figure ?? "-"}`);
    const uptime = uptime_ms === null ? "-" : duration(uptime_ms);
    const version = versionCells(view.nodes[at]?.metrics).slice(0, width);
    return [`${id ?? "-"}`, state, ...cells, uptime, ...version, http_url];
  });
  const [head = "", ...lines] = table([...HEAD, ...VERSION_HEAD.slice(0, width), "ADDRESS"], rows);
  await screen.line(head, "dim");
  for (const [at, line] of lines.entries()) {
    await screen.line(line, COLOURS[nodes[at]?.state ?? ""]);
  }
  if (unlisted.length > 0) {
    const how = view.byUrl ? "with --url" : "to the manifest";
    await screen.line(
      `the cluster also has ${named(unlisted)}, which you can add ${how}`,
      "yellow",
    );
  }
  for (const { id, state, reason, http_url } of nodes) {
    if (reason === null) continue;
    const name = id === null ? `the node at ${http_url}` : `node ${id}`;
    await screen.line(`${name} ${VERBS[state] ?? `is ${state}`}: ${reason}`);
  }
  for (const { id } of state.nodes) {
    const warned = warnings.filter(({ node_id }) => node_id === id).map(({ code }) => code);
    const text = impairmentsText(
      impairmentsOf(state.nodes, id).filter((one) => !warned.includes(one)),
    );
    if (text !== "") await screen.line(`node ${id} is impaired: ${text}`, "yellow");
  }
  if (health.commands.length > 0 && silent.some(({ id }) => id && health.nodes.includes(id))) {
    await screen.line("if a node stays down although you have started it, its log says why", "dim");
  }
  for (const { node_id, message } of warnings) {
    await screen.line(`node ${node_id}: ${message}`, "yellow");
  }
  for (const transfer of transfers) {
    await screen.line(transferText(transfer), transfer.kind === "restore" ? "yellow" : undefined);
  }
  if (without.length > 0) {
    await screen.line(`groups without a leader: ${numberList(without)}`, "red");
  }
  const isWarned = warnings.some(({ code }) => code.startsWith("certificate_"));
  const expiry = isWarned ? undefined : firstExpiry(view);
  if (expiry !== undefined) await screen.line(expiry, "dim");
  const memory = health.code.startsWith("memory_") ? undefined : fullestMemory(view);
  if (memory !== undefined) await screen.line(memory, "dim");
  if (streams !== undefined) {
    await screen.line(`streams: ${streams.resident} resident, ${streams.parked} parked`, "dim");
  }
  if (cold === undefined) return;
  const [real, stored] = [formatSize(cold.bytes), formatSize(cold.stored_bytes)];
  await screen.line(`cold storage has ${real} of streams, stored in ${stored}`, "dim");
}

/** Prints the health summary, and below it the commands that repair the cluster. */
export async function sayHealth(screen: Screen, health: Health): Promise<void> {
  await screen.line(health.sentence, HEALTH_COLOURS[health.severity]);
  for (const line of health.commands.flatMap((command) => command.split("\n"))) {
    await screen.line(`  ${line}`);
  }
}

/**
 * Returns the total size of the cold data, before and after compression, counting each group once.
 * Undefined if there is no cold data, or no node knows its size.
 */
function coldSizes({ nodes }: ClusterView): { bytes: number; stored_bytes: number } | undefined {
  const sizes = { bytes: 0, stored_bytes: 0 };
  const counted = new Set<number>();
  for (
    const { id, cold_bytes, cold_stored_bytes } of nodes.flatMap((
      { groups },
    ) => [...groups.values()])
  ) {
    if (!cold_stored_bytes || counted.has(id)) continue;
    counted.add(id);
    sizes.bytes += cold_bytes;
    sizes.stored_bytes += cold_stored_bytes;
  }
  return counted.size === 0 ? undefined : sizes;
}

/** Describes the node whose memory is fullest; undefined if all are almost empty. */
function fullestMemory({ nodes }: ClusterView): string | undefined {
  const [fullest] = nodes
    .flatMap(({ id, metrics }) => metrics?.memory ? { id, memory: metrics.memory } : [])
    .sort((one, other) => memoryPercent(other.memory) - memoryPercent(one.memory));
  if (fullest === undefined || memoryPercent(fullest.memory) === 0) return undefined;
  return `the memory of node ${fullest.id} is ${memoryFullness(fullest.memory)}`;
}

/**
 * Counts the streams that are loaded, and those that are parked: idle, and only stored as a row in
 * a table. Uses one replica of each group, preferably the leader. Undefined if no stream is parked.
 */
function streamCounts({ nodes }: ClusterView): { resident: number; parked: number } | undefined {
  const replicas = nodes.flatMap(({ metrics }) => metrics?.raft_groups ?? [])
    .sort((one, other) => Number(one.leads) - Number(other.leads));
  const counts = { resident: 0, parked: 0 };
  for (
    const { streams, parked_streams = 0 } of new Map(replicas.map((one) => [one.id, one])).values()
  ) {
    counts.resident += streams - parked_streams;
    counts.parked += parked_streams;
  }
  return counts.parked > 0 ? counts : undefined;
}

/**
 * Adds a note to a healthy cluster's summary if the manifest is out of date: a node is no longer at
 * its listed address, or isn't listed at all.
 */
function withManifest(
  health: Health,
  silent: readonly { readonly id: number | null; readonly http_url: string }[],
  unlisted: readonly number[],
): Health {
  const [first] = silent;
  if (health.code !== "ok" || first === undefined && unlisted.length === 0) return health;
  const others = silent.length > 1 ? `, and ${silent.length - 1} more have moved, too` : "";
  const why = first === undefined
    ? `it lacks ${named(unlisted)}`
    : `node ${first.id} isn't at ${first.http_url}${others}`;
  const saysMore = health.nodes.length > 0 || health.failing !== undefined;
  const before = saysMore ? `${health.sentence} Your` : "Everything works, but your";
  const sentence = `${before} manifest is out of date: ${why}.`;
  return { ...health, severity: "ticket", sentence };
}

const HEALTH_COLOURS: Readonly<Record<Severity, Colour>> = {
  ok: "green",
  ticket: "yellow",
  page: "red",
};

const COLOURS: Readonly<Record<string, Colour>> = {
  "down": "red",
  "no access": "yellow",
  "untrusted": "red",
  "forming": "yellow",
  "not ready": "yellow",
  "draining": "yellow",
  "stopping": "yellow",
};

/** Wording for the states that don't fit the sentence "node N is STATE". */
const VERBS: Readonly<Record<string, string>> = {
  "no access": "denies access",
  "untrusted": "can't be trusted",
  "forming": "waits for its cluster to form",
};

function reportOf(node: NodeView, behind: ReadonlyMap<number, number>) {
  const { metrics, trouble, whyNotReady } = node;
  return {
    state: stateOf(node),
    reason: trouble ?? whyNotReady ?? null,
    groups: metrics === undefined ? null : node.groups.size,
    leads: metrics === undefined ? null : leaderships(node),
    lag: metrics === undefined ? null : behind.get(metrics.node_id) ?? null,
    shards: metrics?.cores.length ?? null,
    busy: metrics === undefined ? null : busiestShare(metrics),
    uptime_ms: metrics?.uptime_ms ?? null,
    version: metrics?.version ?? null,
    commit: metrics?.commit ?? null,
    peer_protocol: metrics?.peer_protocol ?? null,
    certificates: metrics?.certificates ?? null,
    memory: metrics?.memory ?? null,
    clock_ahead_ms: metrics?.clock?.ahead_ms ?? null,
  };
}

function stateOf({ absence, metrics, whyNotReady }: NodeView): string {
  if (metrics === undefined) return absence ?? "down";
  if (metrics.stopping) return "stopping";
  if (whyNotReady !== undefined) return "not ready";
  return metrics.draining ? "draining" : "up";
}

/**
 * Returns the warnings of all nodes. A warning about a peer is only included if the peer doesn't
 * report the same warning itself.
 */
function warningsOf({ nodes }: ClusterView): NodeWarning[] {
  const down = nodes.filter(({ absence }) => absence === "down").map(({ id }) => id);
  const said = nodes.flatMap(({ metrics }) =>
    (metrics?.warnings ?? []).map((warning) => ({ ...warning, from: metrics?.node_id }))
  ).filter(({ code, node_id }) => code !== "unreachable" || !down.includes(node_id));
  const warnings = said.filter(({ from, node_id }) => from === node_id);
  for (const warning of said) {
    const { code, node_id } = warning;
    const isKnown = warnings.some((one) => one.node_id === node_id && one.code === code);
    if (!isKnown) warnings.push(warning);
  }
  return warnings.sort((one, other) => one.node_id - other.node_id)
    .map(({ code, node_id, message }) => ({ code, node_id, message }));
}

/** Describes the earliest certificate expiry. Returns undefined if there are no certificates. */
function firstExpiry({ nodes }: ClusterView): string | undefined {
  let first: { readonly days: number; readonly node: number } | undefined;
  for (const { id, metrics } of nodes) {
    for (const { days_left: days } of Object.values(metrics?.certificates ?? {})) {
      if (first === undefined || days < first.days) first = { days, node: id };
    }
  }
  if (first === undefined) return undefined;
  return `the first certificate expires in ${plural(first.days, "day")}, on node ${first.node}`;
}
