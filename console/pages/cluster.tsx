import { useRef, useState } from "preact/hooks";
import { ADMIN_PATHS } from "../../protocol/admin/api.ts";
import { busiestShare } from "../../protocol/admin/busy_share.ts";
import { lagsOf } from "../../protocol/admin/lag.ts";
import { memoryFullness } from "../../protocol/admin/memory.ts";
import type { NodeWarning } from "../../protocol/admin/schemas/metrics.ts";
import { formatSize } from "../../protocol/values.ts";
import {
  type ClusterNode,
  drainPath,
  type NodeHistory,
  type NodeReport,
  order,
  readBackups,
  readNodes,
  readSamples,
} from "../api/cluster.ts";
import { connection } from "../api/server.ts";
import { formatDuration, plural } from "../text/numbers.ts";
import { Command } from "../ui/command.tsx";
import { Dialog } from "../ui/dialog.tsx";
import { Heading } from "../ui/heading.tsx";
import { Icon } from "../ui/icon.tsx";
import { useLoaded } from "../ui/loaded.ts";
import { Outdated, Placeholder } from "../ui/problem.tsx";
import { useStore } from "../ui/store.ts";
import { Placement } from "./placement.tsx";
import { Charts, formatMs, formatRate } from "./cluster_charts.tsx";

const NODES_MS = 3000;
const SAMPLES_MS = 5000;
const BACKUPS_MS = 30_000;

/** The nodes of the cluster and their recent activity. */
export function ClusterPage() {
  const { value: nodes, error, reload } = useLoaded(readNodes, [], {
    everyMs: NODES_MS,
    keep: "nodes",
  });
  const ids = nodes?.map(({ id }) => id) ?? [];
  const history = useHistory(ids);
  const { isUp } = useStore(connection);
  const [asked, setAsked] = useState<ClusterNode | undefined>(undefined);
  const isOld = !isUp || error !== undefined;
  return (
    <section class="page">
      <Heading path={[]} title="Cluster" />
      <div class="scroll">
        {nodes === undefined ? <Placeholder error={error} isLoading /> : (
          <>
            <Outdated error={error} />
            <Figures nodes={nodes} history={history} isOld={isOld} />
            <Warnings nodes={nodes} />
            <NodesTable nodes={nodes} isOld={isOld} onDrain={setAsked} />
            <Placement />
            <Charts history={history} />
          </>
        )}
      </div>
      <Command path={ADMIN_PATHS.nodes} />
      {asked === undefined ? null : (
        <DrainDialog
          node={asked}
          nodes={nodes ?? []}
          onDone={reload}
          onClose={() => setAsked(undefined)}
        />
      )}
    </section>
  );
}

/** Returns the activity of these nodes, or nothing until it is loaded. */
function useHistory(ids: readonly number[]): ReadonlyMap<number, NodeHistory> {
  const last = useRef<ReadonlyMap<number, NodeHistory>>(new Map());
  const { value } = useLoaded((signal) => readSamples(ids, last.current, signal), ids, {
    everyMs: SAMPLES_MS,
    keep: "samples",
  });
  if (value !== undefined) last.current = value;
  return value ?? new Map(ids.map((id) => [id, { samples: [], isOld: false }]));
}

/** The state of the cluster in four numbers. */
function Figures(
  { nodes, history, isOld }: {
    readonly nodes: readonly ClusterNode[];
    readonly history: ReadonlyMap<number, NodeHistory>;
    readonly isOld: boolean;
  },
) {
  const up = nodes.filter(({ report }) => report !== undefined).length;
  const present = Array.from(history.values())
    .flatMap(({ samples, isOld: isNodeOld }) => isOld || !isNodeOld ? samples.slice(-1) : []);
  const perSecond = (counts: readonly number[]) =>
    counts.reduce((sum, count) => sum + count, 0) / SAMPLE_S;
  const failed = perSecond(present.map(({ append_errors }) => append_errors));
  const slowest = Math.max(-1, ...present.map(({ append_ms_p99 }) => append_ms_p99 ?? -1));
  return (
    <dl class={isOld ? "figures old" : "figures"}>
      <Figure name={isOld ? "Nodes that were up" : "Nodes up"} isBad={up < nodes.length}>
        {`${up} of ${nodes.length}`}
      </Figure>
      <Figure
        name="Appends"
        detail={failed === 0 ? undefined : `${formatRate(failed)}/s fail`}
      >
        {present.length === 0
          ? "–"
          : `${formatRate(perSecond(present.map(({ appends }) => appends)))}/s`}
      </Figure>
      <Figure name="Append latency, p99">{slowest < 0 ? "–" : formatMs(slowest)}</Figure>
      <LastBackup nodes={nodes} />
    </dl>
  );
}

/** The list of backups is in cold storage. Without it, the node that makes them knows the last one. */
function LastBackup({ nodes }: { nodes: readonly ClusterNode[] }) {
  const { value, error } = useLoaded(readBackups, [], { everyMs: BACKUPS_MS, keep: "backups" });
  const isListed = value !== undefined && error === undefined;
  const atMs = Math.max(
    0,
    ...value?.backups.slice(0, 1).map(({ at }) => Date.parse(at)) ?? [],
    ...isListed ? [] : nodes.map(({ report }) => report?.backups?.last_ms ?? 0),
  );
  const absence = isListed ? "None" : error ? "Unknown" : "–";
  return (
    <Figure name="Last backup" detail={error && "Backups can't be listed"}>
      {atMs > 0 ? `${formatDuration(Date.now() - atMs)} ago` : absence}
    </Figure>
  );
}

/** Time between two samples of a node. */
const SAMPLE_S = 5;

function Figure(
  { name, detail, isBad = false, children }: {
    readonly name: string;
    readonly detail?: string | undefined;
    readonly isBad?: boolean;
    readonly children: string;
  },
) {
  return (
    <div>
      <dt>{name}</dt>
      <dd class={isBad ? "problem" : ""}>{children}</dd>
      {detail === undefined ? null : <dd class="detail problem">{detail}</dd>}
    </div>
  );
}

function Warnings({ nodes }: { nodes: readonly ClusterNode[] }) {
  const all = new Map<string, NodeWarning>();
  for (const warning of nodes.flatMap(({ report }) => report?.warnings ?? [])) {
    // The table already shows which nodes are down. Several nodes can report the same problem.
    const isDown = nodes.some(({ id, report }) => id === warning.node_id && report === undefined);
    if (!isDown) all.set(`${warning.node_id} ${warning.code}`, warning);
  }
  if (all.size === 0) return null;
  return (
    <ul class="warnings">
      {Array.from(all, ([key, { node_id, message }]) => (
        <li key={key}>
          <Icon name="warning" />
          <span>Node {node_id}: {message}</span>
        </li>
      ))}
    </ul>
  );
}

/** Whether the node leads a group that no other node can take over. */
function isNeededAsLeader({ id, report }: ClusterNode, nodes: readonly ClusterNode[]): boolean {
  const others = nodes.filter((other) =>
    other.id !== id && other.report?.ready && !other.report.draining && !other.report.stopping
  );
  return (report?.raft_groups ?? []).some(({ leads, voters }) =>
    leads && !others.some((other) => voters.includes(other.id))
  );
}

/** Returns the state of a node and its severity. */
function stateOf(
  node: ClusterNode,
  nodes: readonly ClusterNode[],
  isOld: boolean,
): ["good" | "warning" | "danger", string] {
  const { report, problem } = node;
  if (isOld) return ["warning", "Unknown"];
  if (report === undefined) return ["danger", `Down: ${problem}`];
  if (report.stopping) return ["warning", "Stopping"];
  if (!report.ready) return ["warning", `Not ready: ${report.not_ready_because}`];
  if (!report.draining) return ["good", "Ready"];
  if (isNeededAsLeader(node, nodes)) return ["warning", "Still leads: no other node can take over"];
  return ["warning", report.raft_groups.some(({ leads }) => leads) ? "Draining" : "Drained"];
}

function NodesTable(
  { nodes, isOld, onDrain }: {
    readonly nodes: readonly ClusterNode[];
    readonly isOld: boolean;
    readonly onDrain: (node: ClusterNode) => void;
  },
) {
  // A single node's figure only counts the writes that are in progress.
  const hasLag = nodes.length > 1;
  const columns = [
    "Node",
    "State",
    "Leads",
    ...hasLag ? ["Lag"] : [],
    "Shards",
    "Memory",
    "Uptime",
    "Version",
    "Leadership",
  ];
  const lags = lagsOf(nodes.flatMap(({ report }) => report ?? []));
  return (
    <div class="wide">
      <table class={isOld ? "nodes old" : "nodes"}>
        <thead>
          <tr>{columns.map((column) => <th key={column} scope="col">{column}</th>)}</tr>
        </thead>
        <tbody>
          {nodes.map((node, index) => {
            const { id, report } = node;
            const [kind, state] = stateOf(node, nodes, isOld);
            const groups = report?.raft_groups ?? [];
            return (
              <tr key={id}>
                <th scope="row" class={`color${index}`}>{id}</th>
                <td class={`state ${kind}`}>{state}</td>
                {report === undefined ? <td colSpan={columns.length - 2} /> : (
                  <>
                    <td>{`${groups.filter(({ leads }) => leads).length} of ${groups.length}`}</td>
                    {hasLag && <td>{plural(lags.get(id) ?? 0, "entry", "entries")}</td>}
                    <td>{shardsText(report)}</td>
                    <td>
                      {formatSize(report.process?.resident_bytes ?? 0)}{" "}
                      {report.memory && (
                        <span class="minor">metadata budget {memoryFullness(report.memory)}</span>
                      )}
                    </td>
                    <td>{formatDuration(report.uptime_ms)}</td>
                    <td>
                      {report.version} <span class="minor">{report.commit?.slice(0, 8)}</span>
                    </td>
                    <td>
                      {nodes.length === 1 && !report.draining
                        ? null
                        : (
                          <button type="button" onClick={() => onDrain(node)}>
                            {report.draining ? "Undrain" : "Drain"}
                          </button>
                        )}
                    </td>
                  </>
                )}
              </tr>
            );
          })}
        </tbody>
      </table>
    </div>
  );
}

/** The number of a node's shards, and how busy the busiest one is. */
function shardsText(report: NodeReport): string {
  const busy = busiestShare(report);
  const shards = `${report.cores.length}`;
  return busy === null ? shards : `${shards}, up to ${Math.round(100 * busy)} % busy`;
}

function DrainDialog(
  { node, nodes, onDone, onClose }: {
    readonly node: ClusterNode;
    readonly nodes: readonly ClusterNode[];
    readonly onDone: () => void;
    readonly onClose: () => void;
  },
) {
  const isDrained = node.report?.draining ?? false;
  const method = isDrained ? "DELETE" : "POST";
  const path = drainPath(node.id);
  const run = async () => {
    await order(method, path);
    onDone();
  };
  return (
    <Dialog
      title={isDrained ? `Undrain node ${node.id}?` : `Drain node ${node.id}?`}
      action={isDrained ? "Undrain" : "Drain node"}
      onAction={run}
      onClose={onClose}
    >
      <p>
        {isDrained
          ? "The node takes over its share of the groups."
          : isNeededAsLeader(node, nodes)
          ? "No other node can take over its groups, so it keeps leading them. First start or " +
            "undrain another node."
          : "Other nodes take over the groups that it leads. It still serves requests, so you can " +
            "then stop it without a pause in writes, if the others are up."}
      </p>
      <Command isWhole method={method} path={path} />
    </Dialog>
  );
}
