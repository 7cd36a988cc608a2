/**
 * Checks that no group loses a voter or a complete copy, except by a fault or because a command
 * asked for it. A member whose disk is lost counts as neither.
 *
 * @module
 */

import { nodeOf } from "../../../storage/member.ts";
import type { SeenResponse } from "../http.ts";
import { Violation } from "../violation.ts";
import type { Excuses } from "./known_faults.ts";
import { describeMembers, type Members, type MemberWatch } from "./members.ts";
import { isRefusal, type MemberRequest } from "./requests.ts";
import type { Site } from "./site.ts";

/** The number of voters that a cluster grows to by itself. */
const REPLICAS = 3;
/** A leader only looks at its learners about once a second, so it knows later that one is done. */
const COMPLETE_MS = 3_000;

/** A command has asked for this number of voters, in one group or in all. */
interface Permission {
  readonly group: number | undefined;
  readonly count: number;
}

/** Counts voters and copies at each change of members. */
export class CopyChecker {
  readonly #site: Site;
  readonly #members: MemberWatch;
  readonly #excuses: Excuses;
  /** They never end, because a group may get there much later. */
  readonly #permissions = new Set<Permission>();
  /** By group and learner: when it first had everything, and whether it has kept up since. */
  readonly #learners = new Map<string, { readonly sinceMs: number; isComplete: boolean }>();

  /** @param listed number of nodes with which the cluster has formed */
  constructor(site: Site, members: MemberWatch, excuses: Excuses, listed: number) {
    this.#site = site;
    this.#members = members;
    this.#excuses = excuses;
    this.#permissions.add({ group: undefined, count: Math.max(REPLICAS, listed) });
    members.onChange = (group, before, after) => this.#check(group, before, after);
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
      .filter(({ id, state }) => id !== leaving && state === "active");
    const count = voters?.length ?? replicas ?? (leaving && staying?.length);
    if (count === undefined) return () => {};
    const permission = { group, count };
    this.#permissions.add(permission);
    return (response) => {
      // With `not_leader`, the request may have taken effect, which another checker reports.
      const isOpen = response.code === "not_leader" && this.#isProposed(group, count);
      if (isRefusal(response) && !isOpen) this.#permissions.delete(permission);
    };
  }

  /** Notes which learners have everything. Call this several times a second. */
  sample(): void {
    const { nowMs } = this.#site;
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

  #isProposed(group: number | undefined, count: number): boolean {
    return this.#members.quorumsOf(group ?? 0).some(({ length }) => length === count);
  }

  #check(group: number, before: Members, after: Members): void {
    const isKept = (member: string) => this.#site.holderOf(member) !== undefined;
    const isComplete = (member: string) => this.#learners.get(`${group} ${member}`)?.isComplete;
    const copiesOf = ({ voters, learners }: Members) => [
      ...voters,
      ...learners.filter((member) => isComplete(member) || before.voters.includes(member)),
    ];
    const counted = [
      ["voters", before.voters, after.voters],
      ["complete copies", copiesOf(before), copiesOf(after)],
    ] as const;
    for (const [what, old, now] of counted) {
      const had = old.filter(isKept).length;
      // A new member may have lost its disk after the change was proposed.
      const has = now.filter((member) => isKept(member) || !old.includes(member)).length;
      if (has >= Math.min(had, this.floorOf(group))) continue;
      const isPadded = now.length >= Math.min(had, this.floorOf(group));
      if (isPadded && this.#excuses.covers("lost_disk_counts")) continue;
      const gone = old.filter((member) => isKept(member) && !now.includes(member));
      if (this.#areGivenUp(gone) && this.#excuses.covers("given_up_without_successor")) continue;
      const wanted = this.#members.table?.groups[group];
      const isUnwanted = (member: string) =>
        before.learners.includes(member) && wanted?.includes(nodeOf(member)) === false;
      if (has > 1 && gone.every(isUnwanted) && this.#excuses.covers("third_copy_dropped")) continue;
      const change = `from ${describeMembers(before)} to ${describeMembers(after)}`;
      const detail = `group ${group} goes from ${had} ${what} to ${has}, unasked: ${change}`;
      this.#site.fail(new Violation("copies", detail));
    }
    for (const member of before.learners) {
      if (!after.learners.includes(member)) this.#learners.delete(`${group} ${member}`);
    }
  }

  /** Whether the table does without these members, and has too few nodes since it gave one up. */
  #areGivenUp(members: readonly string[]): boolean {
    const { nodes = [], replicas = 0 } = this.#members.table ?? {};
    const active = nodes.filter(({ state }) => state === "active").map(({ id }) => id);
    return nodes.some(({ state }) => state === "lost") && active.length < replicas &&
      members.every((member) => !active.includes(nodeOf(member)));
  }
}
