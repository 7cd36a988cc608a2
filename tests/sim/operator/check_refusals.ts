/**
 * Checks that a request that gets 4xx has changed no member, then or later.
 *
 * A change can only be blamed on a request if nothing else explains it. So a group is watched from
 * the moment at which a request finds it at rest, until another one arrives or the nodes change.
 *
 * @module
 */

import type { SeenRequest, SeenResponse } from "../http.ts";
import { Violation } from "../violation.ts";
import { describeMembers, type Members, type MemberWatch } from "./members.ts";
import { isRefusal, type MemberRequest } from "./requests.ts";
import type { Site } from "./site.ts";

/** How long a request can be at work if it gets no response, or one with an unknown outcome. */
const AT_WORK_MS = 45_000;

/** A request, and the group as it has found it. */
interface Suspect {
  readonly line: string;
  readonly members: Members;
  readonly place: string;
  readonly nodes: string;
  refusal?: SeenResponse;
}

/** Watches groups after refused requests. */
export class RefusalChecker {
  readonly #site: Site;
  readonly #members: MemberWatch;
  /** By group. */
  readonly #suspects = new Map<number, Suspect>();
  readonly #atWork = new Set<{ readonly groups: readonly number[]; readonly untilMs: number }>();

  constructor(site: Site, members: MemberWatch) {
    this.#site = site;
    this.#members = members;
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
      const [line, place, nodes] = [`${method} ${url}`, this.#placeOf(group), this.#nodes()];
      const suspect = { line, members, place, nodes };
      this.#suspects.set(group, suspect);
      suspects.push(suspect);
    }
    const work = { groups, untilMs: nowMs + AT_WORK_MS };
    this.#atWork.add(work);
    return (response) => {
      if (response.status < 500) this.#atWork.delete(work);
      if (isRefusal(response)) { for (const suspect of suspects) suspect.refusal = response; }
    };
  }

  /** Something other than a request changes the table now. */
  forget(): void {
    this.#suspects.clear();
    this.#atWork.add({
      groups: [...this.#members.groups.keys()],
      untilMs: this.#site.nowMs + AT_WORK_MS,
    });
  }

  /** Call this several times a second. */
  sample(): void {
    for (const [group, suspect] of this.#suspects) {
      const { line, refusal, members: before } = suspect;
      // A request about the table itself is to blame if the nodes there change at once.
      const isExplained = this.#nodes() !== suspect.nodes || this.#replacesItself(before);
      if (isExplained) this.#suspects.delete(group);
      if (isExplained || refusal === undefined) continue;
      const [after = before, place] = [this.#members.groups[group], this.#placeOf(group)];
      const [was, is] = [describeMembers(before), describeMembers(after)];
      if (was === is && place === suspect.place) continue;
      this.#suspects.delete(group);
      const detail = `${line} got ${refusal.status} ${refusal.code}, but group ${group} went ` +
        `from ${was} (${suspect.place}) to ${is} (${place})`;
      this.#site.fail(new Violation("refusals", detail));
    }
  }

  /** Without disks, leaders replace a member that has restarted, first with a learner. */
  #replacesItself({ voters, learners }: Members): boolean {
    const site = this.#site;
    const isLost = (member: string) => site.holderOf(member) === undefined;
    return site.plan.isMemory && (learners.length > 0 || voters.some(isLost));
  }

  #placeOf(group: number): string {
    const { table } = this.#members;
    return table === undefined ? "no table" : `${table.groups[group]} of ${table.replicas}`;
  }

  /**
   * Changes with any entry of a node, also if that only becomes absent or tells its zone. Each such
   * change plans all groups anew.
   */
  #nodes(): string {
    return JSON.stringify(this.#members.table?.nodes);
  }
}
