/**
 * Checks that "Everything works" is only said if it is true.
 *
 * @module
 */

import type { Health } from "../../../protocol/mod.ts";
import { Violation } from "../violation.ts";
import type { CopyChecker } from "./check_copies.ts";
import type { Excuses, KnownFault } from "./known_faults.ts";
import type { MemberWatch } from "./members.ts";
import type { Site } from "./site.ts";

/** Within this time, nodes notice a problem, and groups that can move have begun to. */
export const NOTICED_MS = 12_000;
/** For about this long, a new leader takes every member for one that it has heard from. */
const NEW_LEADER_MS = 4_000;
/** After this time, the only voter of a group leads it. */
const START_MS = 3_000;

/** Something that an operator would want to know. */
interface Problem {
  readonly text: string;
  readonly known?: KnownFault;
}

/** Whether a report says that everything works, and that nothing has to be waited for. */
export function isFine({ code, sentence }: Health): boolean {
  return code === "ok" && sentence.startsWith("Everything works");
}

/** Knows what is wrong with the cluster, and since when. */
export class HealthChecker {
  readonly #site: Site;
  readonly #members: MemberWatch;
  readonly #copies: CopyChecker;
  readonly #excuses: Excuses;
  /** By text. */
  #problems = new Map<string, Problem & { readonly sinceMs: number }>();
  /** By host name: the life of the process that was drained. */
  readonly #drained = new Map<string, number | undefined>();

  constructor(site: Site, members: MemberWatch, copies: CopyChecker, excuses: Excuses) {
    this.#site = site;
    this.#members = members;
    this.#copies = copies;
    this.#excuses = excuses;
  }

  /** The server on a machine was drained, or undrained. */
  drained(hostname: string, isDrained: boolean): void {
    this.#drained.set(hostname, isDrained ? this.#site.at(hostname)?.lives : undefined);
  }

  /** Call this several times a second. */
  sample(): void {
    const sinceMs = this.#site.nowMs;
    this.#problems = new Map(
      Array.from(
        this.#find(),
        (one) => [one.text, { ...one, sinceMs: this.#problems.get(one.text)?.sinceMs ?? sinceMs }],
      ),
    );
  }

  /** Checks a report that was asked for at `askedMs`. */
  said(health: Health, askedMs: number): void {
    if (!isFine(health)) return;
    this.sample();
    for (const { text, known, sinceMs } of this.#problems.values()) {
      if (askedMs - sinceMs < NOTICED_MS || this.#excuses.covers(known)) continue;
      const detail = `"${health.sentence}", but for ${Math.round(askedMs - sinceMs)} ms, ${text}`;
      this.#site.fail(new Violation("health", detail));
    }
  }

  *#find(): Generator<Problem> {
    const site = this.#site;
    const { inService } = site;
    const leaving = this.#members.table?.nodes.filter(({ state }) => state === "leaving") ?? [];
    const staying = inService.filter(({ nodeId }) =>
      nodeId !== undefined && !leaving.some(({ id }) => id === nodeId)
    );
    for (const [group, { voters, learners }] of this.#members.groups.entries()) {
      if (!this.#members.leaderOf(group)) {
        const [only] = voters.length === 1 ? voters : [];
        const machine = site.holderOf(only ?? "");
        const isStarting = machine?.running && site.nowMs - site.startedMs(machine) < START_MS;
        yield {
          text: `group ${group} has no leader`,
          known: isStarting ? "fine_while_starting" : undefined,
        };
      }
      for (const member of [...voters, ...learners]) {
        // The others already hear from a node that is still starting.
        const holder = site.holderOf(member);
        if (holder?.running && !site.http.unreachable.has(holder.hostname)) continue;
        const text = `group ${group} lacks its member ${member}`;
        if (!voters.includes(member)) yield { text, known: "fine_without_learner" };
        else if (!holder && this.#members.ledMs(group) < NEW_LEADER_MS) {
          yield { text, known: "fine_after_election" };
        } else yield { text };
      }
      // The second node of two doesn't vote.
      const wanted = Math.min(this.#copies.floorOf(group), staying.length < 3 ? 1 : staying.length);
      if (voters.length < wanted) {
        yield { text: `group ${group} has too few voters`, known: "fine_with_few_voters" };
      }
    }
    for (const { hostname, lives, running } of inService) {
      if (!running || this.#drained.get(hostname) !== lives) continue;
      yield { text: `${hostname} is drained`, known: "fine_while_drained" };
    }
  }
}
