/**
 * Checks which nodes get votes and places: in the groups, and in the table.
 *
 * @module
 */

import { hasReplicas, type PlacementTable } from "../../../node/placement/table.ts";
import { nodeOf } from "../../../storage/member.ts";
import { Violation } from "../violation.ts";
import { describeMembers, type Members, type MemberWatch } from "./members.ts";
import type { MemberRequest } from "./requests.ts";
import type { Site } from "./site.ts";

/** Others may believe for this long that they reach a node. */
const SEEN_MS = 6_000;
/** After this time, a leader knows that a member is silent. */
const SILENT_MS = 1_500;

/** Looks at each change of members, and of the table. */
export class PlaceChecker {
  readonly #site: Site;
  readonly #members: MemberWatch;
  /** Whether a command has asked for exactly two voters. */
  #wantsTwo = false;
  /** Every id that the table has had, with the store that it had last. */
  readonly #stores = new Map<number, string>();

  constructor(site: Site, members: MemberWatch) {
    this.#site = site;
    this.#members = members;
    members.onChange.add((group, before, after) => this.#checkVotes(group, before, after));
    members.onPromotion = (group, member) => this.#checkPromotion(group, member);
    members.onTable = (before, after) => this.#checkTable(before, after);
  }

  /** Notes what the operator asks for. */
  asked({ voters, replicas }: MemberRequest): void {
    this.#wantsTwo ||= (voters?.length ?? replicas) === 2;
  }

  /** For how long no machine has run as such a member. */
  #offMs(isMeant: (member: string) => boolean): number {
    const { machines, nowMs } = this.#site;
    if (machines.some(({ running, member }) => running && member !== "" && isMeant(member))) {
      return 0;
    }
    const ends = machines.flatMap(({ endedMs }) => [...endedMs]).filter(([one]) => isMeant(one));
    return nowMs - Math.max(0, ...ends.map(([, ms]) => ms));
  }

  #checkPromotion(group: number, member: string): void {
    const offMs = this.#offMs((one) => one === member);
    if (offMs > SILENT_MS) this.#fail(`${member} gets a vote in group ${group} although it is off`);
  }

  #checkVotes(group: number, before: Members, after: Members): void {
    if (before.voters.length !== 1 || after.voters.length !== 2 || this.#wantsTwo) return;
    this.#fail(`the second node of group ${group} gets a vote, unasked: ${describeMembers(after)}`);
  }

  #checkTable(before: PlacementTable, after: PlacementTable): void {
    const all = this.#members.groups.flatMap(({ voters, learners }) => [...voters, ...learners]);
    for (const { id, store, state } of before.nodes) {
      this.#stores.set(id, store);
      const next = after.nodes.find((node) => node.id === id)?.state;
      if (next === undefined && all.some((member) => nodeOf(member) === id)) {
        this.#fail(`node ${id} is forgotten although a group has it`);
      }
      const others = after.nodes.filter(hasReplicas).length;
      if (state !== "lost" && next === "lost" && others < after.replicas) {
        this.#fail(`node ${id} is given up although none can take its place`);
      }
    }
    for (const { id, store, state, absentSinceMs } of after.nodes) {
      const earlier = before.nodes.find((node) => node.id === id);
      const isOff = this.#offMs((member) => nodeOf(member) === id) > SEEN_MS &&
        !this.#site.machines.some(({ running, nodeId }) => running && (nodeId ?? id) === id);
      if (earlier?.absentSinceMs !== undefined && absentSinceMs === undefined && isOff) {
        this.#fail(`node ${id} is ${state} and present again although it is off`);
      }
      if (earlier === undefined && (this.#stores.get(id) ?? store) !== store) {
        const isItsOwn = this.#site.machines.some(({ member }) => member === `${id}.${store}`);
        if (!isItsOwn) this.#fail(`a new machine gets the id ${id} of a removed node`);
      }
    }
  }

  #fail(detail: string): void {
    this.#site.fail(new Violation("places", detail));
  }
}
