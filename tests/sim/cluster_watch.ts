import type { Group } from "../../group/mod.ts";
import type { RecordLog, StoredGroup } from "../../storage/types.ts";
import { ClusterTime } from "./check/cluster_time.ts";
import { Leaders, type ReplicaReport } from "./check/leaders.ts";
import { RaftLogs, type ReplicaLog } from "./check/raft_logs.ts";
import type { ReplicaChecker } from "./check/replicas.ts";
import { type LogEnd, Undecided } from "./check/undecided.ts";
import type { SimNode } from "./sim_node.ts";

/** How often requests without an answer are checked, in ms. */
const LOOK_AT_UNDECIDED_MS = 20;

/** Checks the consensus of a cluster. */
export class ClusterWatch {
  readonly undecided = new Undecided();
  readonly leaders = new Leaders();
  readonly time: ClusterTime;
  readonly #logs = new RaftLogs();
  readonly #replicas: ReplicaChecker;
  /** By node: the logs that its last process has written. The process may have ended. */
  readonly #byNode = new Map<number, ReadonlyMap<number, ReplicaLog>[]>();
  /** By node: the member id of its last process. */
  readonly #members = new Map<number, string>();
  /** By replica: the report that was last checked together with its log. */
  readonly #checked = new WeakMap<Group, ReplicaReport>();
  #lookAtUndecidedMs = 0;

  /** @param rightMs the time that most wall clocks are close to */
  constructor(replicas: ReplicaChecker, rightMs: () => number) {
    this.#replicas = replicas;
    this.time = new ClusterTime(rightMs);
  }

  /** A process starts. It finds the data of its disk, or none. */
  starting(node: SimNode): void {
    this.#byNode.set(node.id, []);
    this.leaders.forget(this.#members.get(node.id) ?? "");
  }

  /** A replica has opened its log. */
  onLog(
    node: SimNode,
    log: RecordLog,
    stored: ReadonlyMap<number, StoredGroup> | undefined,
  ): void {
    this.#byNode.get(node.id)?.push(this.#logs.attach(log, stored));
  }

  /**
   * Checks all nodes.
   *
   * @param isHeld whether messages can be delayed
   * @throws Violation
   */
  look(nodes: readonly SimNode[], nowMs: number, isHeld: boolean): void {
    if (this.#logs.failure !== undefined) throw this.#logs.failure;
    for (const node of nodes) {
      for (const group of node.groups) this.#lookAt(node, group);
    }
    if (isHeld || this.undecided.size === 0 || nowMs < this.#lookAtUndecidedMs) return;
    this.#lookAtUndecidedMs = nowMs + LOOK_AT_UNDECIDED_MS;
    this.undecided.look(nowMs, () => this.#logEnds(), (end) => this.#isSettled(end));
  }

  #lookAt(node: SimNode, group: Group): void {
    const { leads, core } = group;
    const checked = this.#checked.get(group);
    // Most events change nothing for most replicas.
    const isSame = checked?.term === core.term && checked.isLeader === leads &&
      checked.commitIndex === core.commitIndex;
    if (!isSame) this.#report(node, group);
    if (leads && group.ready) this.time.leads(group.id, group.nowMs);
    const { stampMs } = this.#replicas.applied(group.id);
    if (stampMs > 0) this.time.applied(group.id, stampMs);
  }

  #report(node: SimNode, group: Group): void {
    const { role, term, commitIndex, snapshotIndex, id } = group.status();
    const log = group.dirty ? undefined : this.#logOf(node, group.id);
    // After a crash, a RaftSnapshot can be there before the journal knows of it.
    const isWhole = log !== undefined && log.last >= snapshotIndex;
    this.#members.set(node.id, id);
    const report = {
      group: group.id,
      member: id,
      term,
      isLeader: role === "leader",
      commitIndex,
      log: isWhole ? log : undefined,
    };
    this.leaders.look(report);
    if (isWhole) this.#checked.set(group, report);
    else this.#checked.delete(group);
  }

  #logOf(node: SimNode, group: number): ReplicaLog | undefined {
    for (const logs of this.#byNode.get(node.id) ?? []) {
      const found = logs.get(group);
      if (found !== undefined) return found;
    }
  }

  #logEnds(): LogEnd[] {
    const ends: LogEnd[] = [];
    for (const logs of [...this.#byNode.values()].flat()) {
      for (const [group, log] of logs) {
        ends.push({ group, index: log.last, term: log.terms.at(-1) ?? 0 });
      }
    }
    return ends;
  }

  /** Whether the log up to this entry is committed, or was replaced by a later term. */
  #isSettled({ group, index, term }: LogEnd): boolean {
    return this.leaders.committed(group) >= index || this.leaders.committedTerm(group) > term;
  }
}
