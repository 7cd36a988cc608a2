/**
 * Checks that a request that gets 4xx has changed no member, then or later.
 *
 * A change can only be blamed on a request if nothing else explains it. So a group is watched from
 * the moment at which a request finds it at rest, until another one arrives or the nodes change.
 *
 * @module
 */

import { nodeOf } from "../../../storage/member.ts";
import type { SeenRequest, SeenResponse } from "../http.ts";
import { Violation } from "../violation.ts";
import type { Excuses, KnownFault } from "./known_faults.ts";
import { describeMembers, type Members, type MemberWatch } from "./members.ts";
import { isRefusal, type MemberRequest } from "./requests.ts";
import type { Site } from "./site.ts";

/** How long a request can be at work if it gets no response, or one with an unknown outcome. */
const AT_WORK_MS = 45_000;

/** A request, and the group as it has found it. */
interface Suspect {
  readonly line: string;
  readonly request: MemberRequest;
  /** Whether it was sent to the leader, the only node that gets beyond the first check. */
  readonly isAtLeader: boolean;
  readonly members: Members;
  readonly place: string;
  readonly nodes: string;
  refusal?: SeenResponse;
}

/** Watches groups after refused requests. */
export class RefusalChecker {
  readonly #site: Site;
  readonly #members: MemberWatch;
  readonly #excuses: Excuses;
  /** By group. */
  readonly #suspects = new Map<number, Suspect>();
  readonly #atWork = new Set<{ readonly groups: readonly number[]; readonly untilMs: number }>();

  constructor(site: Site, members: MemberWatch, excuses: Excuses) {
    this.#site = site;
    this.#members = members;
    this.#excuses = excuses;
  }

  /** A request arrives. Returns what to call with the response. */
  arrived({ method, url }: SeenRequest, request: MemberRequest): (response: SeenResponse) => void {
    this.sample();
    const { nowMs } = this.#site;
    const groups = [...this.#members.groups.keys()].filter((id) => id === (request.group ?? id));
    const suspects: Suspect[] = [];
    for (const group of groups) {
      this.#suspects.delete(group);
      const members = this.#members.groups[group];
      const isBusy = [...this.#atWork].some((one) =>
        one.groups.includes(group) && one.untilMs > nowMs
      );
      if (isBusy || members === undefined || !this.#members.isAtRest(group)) continue;
      const isAtLeader = this.#site.at(url.hostname)?.groups
        .some(({ id, leads }) => id === group && leads) === true;
      const [line, place, nodes] = [`${method} ${url}`, this.#placeOf(group), this.#nodes()];
      const suspect = { line, request, isAtLeader, members, place, nodes };
      this.#suspects.set(group, suspect);
      suspects.push(suspect);
    }
    const work = { groups, untilMs: nowMs + AT_WORK_MS };
    this.#atWork.add(work);
    return (response) => {
      // A leader that was deposed may have left a proposal behind, which would blame the next request.
      const isOpen = response.code === "not_leader" && suspects.some((one) => one.isAtLeader);
      if (response.status < 500 && !isOpen) this.#atWork.delete(work);
      if (isRefusal(response)) { for (const suspect of suspects) suspect.refusal = response; }
    };
  }

  /** Call this several times a second. */
  sample(): void {
    for (const [group, suspect] of this.#suspects) {
      const { line, refusal, members: before } = suspect;
      // A request about the table itself is to blame if the nodes there change at once.
      const isExplained = this.#nodes() !== suspect.nodes;
      if (isExplained) this.#suspects.delete(group);
      if (isExplained || refusal === undefined) continue;
      const [after = before, place] = [this.#members.groups[group], this.#placeOf(group)];
      const [was, is] = [describeMembers(before), describeMembers(after)];
      if (was === is && place === suspect.place) continue;
      this.#suspects.delete(group);
      if (place === suspect.place && this.#excuses.covers(knownFaultOf(suspect, after))) continue;
      const detail = `${line} got ${refusal.status} ${refusal.code}, but group ${group} went ` +
        `from ${was} (${suspect.place}) to ${is} (${place})`;
      this.#site.fail(new Violation("refusals", detail));
    }
  }

  #placeOf(group: number): string {
    const { table } = this.#members;
    return table === undefined ? "no table" : `${table.groups[group]} of ${table.replicas}`;
  }

  /** Changes whenever a node joins, is given up, comes back or is replaced. */
  #nodes(): string {
    const nodes = this.#members.table?.nodes ?? [];
    return nodes.map(({ id, store, state }) => `${id} ${store} ${state}`).join();
  }
}

function knownFaultOf(suspect: Suspect, after: Members): KnownFault | undefined {
  const { request: { voters, learner }, members: before, refusal, isAtLeader } = suspect;
  const named = voters ?? [learner];
  if (!isAtLeader || !["not_leader", "node_absent"].includes(`${refusal?.code}`)) return undefined;
  const isNamed = (member: string) => named.includes(nodeOf(member));
  const added = after.learners.filter((member) => !before.learners.includes(member));
  // The old store of a node goes when its new one becomes a learner.
  const isReplaced = (member: string) => added.some((one) => nodeOf(one) === nodeOf(member));
  const staying = before.voters.filter((member) => !isReplaced(member));
  if (added.length > 0 && added.every(isNamed) && `${staying}` === `${after.voters}`) {
    return "refused_after_learners";
  }
  const isDone = after.voters.length === voters?.length && after.voters.every(isNamed);
  return isDone && refusal?.code === "not_leader" ? "refused_after_proposal" : undefined;
}
