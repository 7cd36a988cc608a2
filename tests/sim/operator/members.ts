/**
 * Follows the committed members of each group and the table of nodes, as leaders have them.
 *
 * @module
 */

import type { Group } from "../../../group/mod.ts";
import { type PlacementTable, readTable } from "../../../node/placement/table.ts";
import { nodeOf } from "../../../storage/member.ts";
import { Leaders } from "../check/leaders.ts";
import type { SimNode } from "../sim_node.ts";
import type { Site } from "./site.ts";

/** The members of a group between two changes. */
export interface Members {
  readonly voters: readonly string[];
  readonly learners: readonly string[];
}

/** What is true about the members of one cluster, whatever single nodes believe. */
export class MemberWatch {
  /** By group. There are no members before its first leader. */
  readonly groups: Members[];
  table: PlacementTable | undefined;
  /** Called after each change of a group's members. */
  readonly onChange = new Set<(group: number, before: Members, after: Members) => void>();
  /** Called when a leader proposes a vote for a learner. */
  onPromotion: (group: number, member: string) => void = () => {};
  /** Called after each change of the table, except for the first. */
  onTable: (before: PlacementTable, after: PlacementTable) => void = () => {};
  readonly #site: Site;
  readonly #leaders = new Leaders();
  /** By group: the index of its members in the log. */
  readonly #indexes: number[] = [];
  /** By group: its latest term with a leader, and when that began. */
  readonly #terms: { readonly term: number; readonly sinceMs: number }[] = [];
  /** Promotions that were reported. A new leader can inherit one. */
  readonly #promotions = new Set<string>();
  #tableVersion = 0;

  constructor(site: Site) {
    this.#site = site;
    this.groups = Array(site.plan.groups).fill({ voters: [], learners: [] });
  }

  /** Call this after every event. @throws Violation if a term has two leaders */
  look(): void {
    for (const machine of this.#site.machines) {
      for (const group of machine.groups) if (group.leads) this.#lookAt(group);
    }
  }

  /** The replica that leads a group in the latest term. */
  leaderOf(id: number): Group | undefined {
    return this.#replicasOf(id).filter(({ leads }) => leads)
      .sort((one, other) => other.core.term - one.core.term)[0];
  }

  /** Whether a group has a leader that isn't cut off. */
  isServed(id: number): boolean {
    const leader = this.leaderOf(id);
    return leader !== undefined && this.#site.isUp(this.#site.holderOf(leader.member));
  }

  /** How long ago a group got its last leader. */
  ledMs(id: number): number {
    return this.#site.nowMs - (this.#terms[id]?.sinceMs ?? 0);
  }

  /** Whether a group has a leader, and is where the table wants it. */
  isAtRest(id: number): boolean {
    const [leader, members] = [this.leaderOf(id), this.groups[id]];
    if (!leader?.ready || members === undefined) return false;
    if (leader.status().membershipIndex !== this.#indexes[id]) return false;
    if (this.table === undefined) return true;
    const { groups, nodes, replicas } = this.table;
    const wanted = nodes.filter((node) => groups[id]?.includes(node.id));
    const all = [...members.voters, ...members.learners];
    const isPair = all.length === 2 && replicas > 2;
    return (isPair || members.learners.length === 0) && all.length === wanted.length &&
      wanted.every((node) =>
        all.some((member) => nodeOf(member) === node.id && member.endsWith(node.store))
      );
  }

  /** Every set of voters whose majority a group needs now, or may need after a change under way. */
  quorumsOf(id: number): (readonly string[])[] {
    const proposed = this.#replicasOf(id)
      .map((replica) => replica.status())
      .filter(({ membershipIndex }) => membershipIndex > (this.#indexes[id] ?? 0))
      .map(({ membership }) => membership.voters);
    const { voters = [], learners = [] } = this.groups[id] ?? {};
    // A leader can give a learner its vote before it notices that the disk is gone.
    const planned = [...voters, ...learners].filter((member) =>
      this.table?.groups[id]?.includes(nodeOf(member))
    );
    const isMoving = planned.length > 2 && planned.some((member) => learners.includes(member));
    return [voters, ...proposed, ...isMoving ? [planned] : []];
  }

  /** Whether any group has a machine's present data directory as a member. */
  has({ member }: SimNode): boolean {
    return this.groups.some(({ voters, learners }) => [...voters, ...learners].includes(member));
  }

  /** The machines in service whose node is a member of some group with a lost data directory. */
  emptyNodes(): SimNode[] {
    const known = this.groups.flatMap(({ voters, learners }) => [...voters, ...learners]);
    return this.#site.inService.filter(({ nodeId, member }) =>
      known.some((other) => nodeOf(other) === nodeId && other !== member)
    );
  }

  #replicasOf(group: number): Group[] {
    return this.#site.machines.flatMap(({ groups }) => groups.filter(({ id }) => id === group));
  }

  #lookAt(leader: Group): void {
    const { id, member, state } = leader;
    const { term, commitIndex, membershipIndex: index, membership: after } = leader.status();
    this.#leaders.look({ group: id, member, term, isLeader: true, commitIndex: 0, log: undefined });
    if (term > (this.#terms[id]?.term ?? -1)) this.#terms[id] = { term, sinceMs: this.#site.nowMs };
    if (id === 0 && state.placement.version > this.#tableVersion) {
      this.#tableVersion = state.placement.version;
      const before = this.table;
      const { nodes, groups } = this.table = readTable(state.placement.table);
      const states = nodes.map(({ id, state }) => `${id} ${state}`).join(", ");
      this.#site.trace.line(`table: ${states}; groups on ${groups.join(" ")}`);
      if (before !== undefined) this.onTable(before, this.table);
    }
    for (const learner of index > (this.#indexes[id] ?? 0) ? this.groups[id]?.learners ?? [] : []) {
      const promotion = `${id} ${this.#indexes[id]} ${learner}`;
      if (!after.voters.includes(learner) || this.#promotions.has(promotion)) continue;
      this.#promotions.add(promotion);
      this.onPromotion(id, learner);
    }
    const isSettled = index <= commitIndex && after.outgoing.length === 0;
    if (!isSettled || index <= (this.#indexes[id] ?? -1)) return;
    const before = this.groups[id];
    this.#indexes[id] = index;
    this.groups[id] = after;
    this.#site.trace.line(`group ${id} has ${describeMembers(after)}`);
    if (before !== undefined) { for (const listener of this.onChange) listener(id, before, after); }
  }
}

export function describeMembers({ voters, learners }: Members): string {
  const names = (members: readonly string[]) =>
    members.map((member) => member.slice(0, 6)).sort().join(" ");
  return `voters [${names(voters)}] and learners [${names(learners)}]`;
}
