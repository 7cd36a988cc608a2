import { useMemo, useState } from "preact/hooks";
import { ADMIN_PATHS, type GroupMetrics } from "../../protocol/admin/api.ts";
import { formatSize } from "../../protocol/values.ts";
import { type ClusterNode, order, readNodes, transferPath } from "../api/cluster.ts";
import { formatCount, plural } from "../text/numbers.ts";
import { Command } from "../ui/command.tsx";
import { Dialog, Field } from "../ui/dialog.tsx";
import { Heading } from "../ui/heading.tsx";
import { useLoaded } from "../ui/loaded.ts";
import { Outdated, Placeholder } from "../ui/problem.tsx";
import { ROW_HEIGHT, VirtualList } from "../ui/virtual_list.tsx";

const NODES_MS = 3000;

interface ShownGroup {
  readonly id: number;
  /** Node id of the leader, or undefined without one. */
  readonly leader: number | undefined;
  readonly voters: readonly number[];
  readonly learners: readonly number[];
  /** Number of missing entries per node, if any. */
  readonly lags: readonly (readonly [node: number, entries: number])[];
  readonly streams: number;
  /** How many of them are parked. The others are resident. */
  readonly parked: number;
  readonly bytes: number;
}

/** Returns all groups, as reported by their leaders if possible. */
function groupsOf(nodes: readonly ClusterNode[]): ShownGroup[] {
  const known = new Map<number, GroupMetrics>();
  const leaders = new Map<number, GroupMetrics & { readonly node: number }>();
  for (const { id, report } of nodes) {
    for (const group of report?.raft_groups ?? []) {
      known.set(group.id, group);
      const other = leaders.get(group.id);
      if (group.leads && (other?.current_term ?? -1) < group.current_term) {
        leaders.set(group.id, { ...group, node: id });
      }
    }
  }
  return Array.from(known.values()).sort((one, other) => one.id - other.id).map((any) => {
    const leader = leaders.get(any.id);
    const { id, voters, learners, streams, hot_bytes, cold_bytes, last_log_index } = leader ?? any;
    const lags = (leader?.followers ?? []).map(({ node_id, match_index }) =>
      [node_id, Math.max(0, last_log_index - match_index)] as const
    );
    return {
      id,
      leader: leader?.node,
      voters,
      learners,
      lags: lags.filter(([, entries]) => entries > 0),
      streams,
      parked: (leader ?? any).parked_streams ?? 0,
      bytes: hot_bytes + cold_bytes,
    };
  });
}

/** The Raft groups, which contain the streams. */
export function GroupsPage() {
  const { value: nodes, error, reload } = useLoaded(readNodes, [], {
    everyMs: NODES_MS,
    keep: "nodes",
  });
  const groups = useMemo(() => groupsOf(nodes ?? []), [nodes]);
  const [asked, setAsked] = useState<ShownGroup | undefined>(undefined);
  return (
    <section class="page">
      <Heading path={[]} title="Groups" />
      {nodes === undefined ? null : <Outdated error={error} />}
      <VirtualList
        label="Groups"
        place="groups"
        class="groups"
        columns={["Group", "Leader", "Voters", "Behind", "Resident", "Parked", "Size"]}
        rowCount={groups.length}
        rowHeight={ROW_HEIGHT}
        item={(index) => groups[index]}
        cells={(group) => group === undefined ? null : <GroupCells group={group} />}
        onOpen={(index) => setAsked(groups[index])}
      >
        <Placeholder error={error} isLoading={nodes === undefined}>
          <p class="empty">No reachable node has a group.</p>
        </Placeholder>
      </VirtualList>
      <Command path={ADMIN_PATHS.metrics} />
      {asked === undefined
        ? null
        : <MoveLeader group={asked} onDone={reload} onClose={() => setAsked(undefined)} />}
    </section>
  );
}

function GroupCells({ group }: { group: ShownGroup }) {
  const { id, leader, voters, learners, lags, streams, parked, bytes } = group;
  const behind = lags.map(([node, entries]) =>
    `node ${node}: ${plural(entries, "entry", "entries")}`
  ).join(", ");
  const waiting = learners.length === 0 ? "" : `, learners: ${learners.join(", ")}`;
  return (
    <>
      <span role="gridcell">{id}</span>
      <span role="gridcell" class={leader === undefined ? "problem" : ""}>
        {leader === undefined ? "None" : `Node ${leader}`}
      </span>
      <span role="gridcell">{voters.join(", ")}{waiting}</span>
      <span role="gridcell" class="minor">{behind || "–"}</span>
      <span role="gridcell" class="number">{formatCount(streams - parked)}</span>
      <span role="gridcell" class="number">{formatCount(parked)}</span>
      <span role="gridcell" class="number">{formatSize(bytes)}</span>
    </>
  );
}

function MoveLeader(
  { group, onDone, onClose }: { group: ShownGroup; onDone: () => void; onClose: () => void },
) {
  const { id, leader, voters } = group;
  const others = voters.filter((node) => node !== leader);
  const [to, setTo] = useState(others[0]);
  if (leader === undefined || to === undefined) {
    return (
      <Dialog title={`Group ${id}`} onClose={onClose}>
        <p>
          {leader === undefined
            ? "The group has no leader. The nodes elect one as soon as a quorum of its voters is " +
              "up."
            : "No other node can lead this group."}
        </p>
      </Dialog>
    );
  }
  const path = transferPath(leader, id, to);
  const run = async () => {
    await order("POST", path);
    onDone();
  };
  return (
    <Dialog
      title={`Move the leader of group ${id}?`}
      action="Move leader"
      onAction={run}
      onClose={onClose}
    >
      <p>Node {leader} leads the group now. Writes to its streams wait for a moment.</p>
      <Field label="New leader">
        <select value={to} onChange={(event) => setTo(Number(event.currentTarget.value))}>
          {others.map((node) => <option key={node} value={node}>Node {node}</option>)}
        </select>
      </Field>
      <Command isWhole method="POST" path={path} />
    </Dialog>
  );
}
