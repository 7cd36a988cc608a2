/**
 * Checks that no group loses a voter or a complete copy, except by a fault or because a command
 * asked for it. A member whose disk is lost counts as neither.
 *
 * @module
 */

import { hasReplicas } from "../../../node/placement/table.ts";
import type { SeenResponse } from "../http.ts";
import { Violation } from "../violation.ts";
import { describeMembers, type Members, type MemberWatch } from "./members.ts";
import { isRefusal, type MemberRequest } from "./requests.ts";
import type { Site } from "./site.ts";

/** The number of voters that a cluster grows to by itself. */
const REPLICAS = 3;
/** A learner may get everything while the change that removes it is on its way. */
const COMPLETE_MS = 1_000;
/** For this long, a leader can't know that a disk is lost, or its change is still on the way. */
const UNNOTICED_MS = 2_000;

/** A command has asked for this number of voters, in one group or in all. */
interface Permission {
  readonly group: number | undefined;
  readonly count: number;
}

/** Counts voters and copies at each change of members. */
export class CopyChecker {
  readonly #site: Site;
  readonly #members: MemberWatch;
  /** They never end, because a group may get there much later. */
  readonly #permissions = new Set<Permission>();
  /** By group and learner: when it first had everything, and whether it has kept up since. */
  readonly #learners = new Map<string, { readonly sinceMs: number; isComplete: boolean }>();
  /** By member: when its disk last existed. */
  readonly #keptMs = new Map<string, number>();

  /** @param listed number of nodes with which the cluster has formed */
  constructor(site: Site, members: MemberWatch, listed: number) {
    this.#site = site;
    this.#members = members;
    this.#permissions.add({ group: undefined, count: Math.max(REPLICAS, listed) });
    members.onChange.add((group, before, after) => this.#check(group, before, after));
  }

  /** The fewest voters that a command has asked for. */
  floorOf(group: number): number {
    // The first table takes its number of replicas from the groups.
    const replicas = Math.max(REPLICAS, this.#members.table?.replicas ?? Infinity);
    const asked = [...this.#permissions].filter((one) => (one.group ?? group) === group);
    const floor = Math.min(...asked.map(({ count }) => count));
    return this.#permissions.size > 1 ? Math.min(floor, replicas) : floor;
  }

  /** Notes what the operator asks for. Returns what to call with the response. */
  asked({ group, voters, replicas, leaving }: MemberRequest): (response: SeenResponse) => void {
    const staying = this.#members.table?.nodes
      .filter((node) => node.id !== leaving && hasReplicas(node));
    const count = voters?.length ?? replicas ?? (leaving && staying?.length);
    if (count === undefined) return () => {};
    const permission = { group, count };
    this.#permissions.add(permission);
    return (response) => {
      if (isRefusal(response)) this.#permissions.delete(permission);
    };
  }

  /** Notes which learners have everything. Call this several times a second. */
  sample(): void {
    const { nowMs, machines } = this.#site;
    for (const { member } of machines) {
      if (this.#site.holderOf(member)) this.#keptMs.set(member, nowMs);
    }
    for (const [group, { learners }] of this.#members.groups.entries()) {
      const status = learners.length > 0 ? this.#members.leaderOf(group)?.status() : undefined;
      for (const { id, match, silentMs } of status?.others ?? []) {
        if (!learners.includes(id) || match < (status?.commitIndex ?? 0) || silentMs > 500) {
          continue;
        }
        const known = this.#learners.get(`${group} ${id}`) ?? { sinceMs: nowMs, isComplete: false };
        known.isComplete = nowMs - known.sinceMs >= COMPLETE_MS;
        this.#learners.set(`${group} ${id}`, known);
      }
    }
  }

  #check(group: number, before: Members, after: Members): void {
    const isKept = (member: string) =>
      this.#site.holderOf(member) !== undefined ||
      this.#site.nowMs - (this.#keptMs.get(member) ?? -Infinity) < UNNOTICED_MS;
    this.sample();
    const isComplete = (member: string) => {
      const known = this.#learners.get(`${group} ${member}`);
      return after.learners.includes(member) ? known !== undefined : known?.isComplete;
    };
    const copiesOf = ({ voters, learners }: Members) => [
      ...voters,
      ...learners.filter((member) => isComplete(member) || before.voters.includes(member)),
    ];
    const counted = [
      ["voters", before.voters, after.voters],
      ["complete copies", copiesOf(before), copiesOf(after)],
    ] as const;
    for (const [what, old, now] of counted) {
      const had = old.filter((member) => this.#site.holderOf(member) !== undefined).length;
      // A new member may have lost its disk after the change was proposed.
      const has = now.filter((member) => isKept(member) || !old.includes(member)).length;
      if (has >= Math.min(had, this.floorOf(group))) continue;
      const change = `from ${describeMembers(before)} to ${describeMembers(after)}`;
      const detail = `group ${group} goes from ${had} ${what} to ${has}, unasked: ${change}`;
      this.#site.fail(new Violation("copies", detail));
    }
    for (const member of before.learners) {
      if (!after.learners.includes(member)) this.#learners.delete(`${group} ${member}`);
    }
  }
}
