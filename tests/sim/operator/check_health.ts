/**
 * Checks that "Everything works" is only said if it is true.
 *
 * @module
 */

import type { Health } from "../../../protocol/mod.ts";
import { everyMember } from "../../../raft/mod.ts";
import type { SeenResponse } from "../http.ts";
import type { SimNode } from "../sim_node.ts";
import { Violation } from "../violation.ts";
import type { CopyChecker } from "./check_copies.ts";
import type { MemberWatch } from "./members.ts";
import type { Site } from "./site.ts";

/** Within this time, nodes notice a problem, and groups that can move have begun to. */
export const NOTICED_MS = 12_000;
/** Within this time, a new leader has read the table. */
const TABLE_MS = 3_000;
/** Errors persist if they go on for this long, without a longer gap than the second time. */
const PERSISTS_MS = 10_000;
const GAP_MS = 5_000;

/** The same error, again and again, from one process. */
interface Streak {
  readonly machine: SimNode;
  readonly life: number;
  readonly firstMs: number;
  lastMs: number;
}

/**
 * Whether a report says that all nodes work, and that nothing has to be waited for. Users of features
 * let folds and workers fail on purpose, and check those themselves.
 */
export function isFine({ code, sentence, failing }: Health): boolean {
  return code === "ok" && (failing !== undefined || sentence.startsWith("Everything works"));
}

/** Knows what is wrong with the cluster, and since when. */
export class HealthChecker {
  readonly #site: Site;
  readonly #members: MemberWatch;
  readonly #copies: CopyChecker;
  /** What an operator would want to know, and since when. */
  #problems = new Map<string, number>();
  /** By host name: the life of the process that was drained. */
  readonly #drained = new Map<string, number | undefined>();
  readonly #streaks = new Map<string, Streak>();

  constructor(site: Site, members: MemberWatch, copies: CopyChecker) {
    this.#site = site;
    this.#members = members;
    this.#copies = copies;
  }

  /** The server on a machine was drained, or undrained. */
  drained(hostname: string, isDrained: boolean): void {
    this.#drained.set(hostname, isDrained ? this.#site.at(hostname)?.lives : undefined);
  }

  /** A user has got a response from the server on a machine. */
  responded(hostname: string, { status, code }: SeenResponse): void {
    const { nowMs } = this.#site, machine = this.#site.at(hostname);
    if (
      !machine || status < 500 || /bucket_full|fold_behind|not_ready|shutting_down/.test(`${code}`)
    ) return;
    const text = `${hostname} responds with ${status} ${code}`, streak = this.#streaks.get(text);
    if (streak !== undefined && this.#continues(streak)) streak.lastMs = nowMs;
    else this.#streaks.set(text, { machine, life: machine.lives, firstMs: nowMs, lastMs: nowMs });
  }

  /** Call this several times a second. */
  sample(): void {
    const sinceMs = (text: string) => this.#problems.get(text) ?? this.#site.nowMs;
    this.#problems = new Map(Array.from(this.#find(), (text) => [text, sinceMs(text)]));
  }

  /** Checks a report that was asked for at `askedMs`. */
  said(health: Health, askedMs: number): void {
    if (!isFine(health)) return;
    this.sample();
    for (const [text, sinceMs] of this.#problems) {
      if (askedMs - sinceMs < NOTICED_MS) continue;
      const detail = `"${health.sentence}", but for ${Math.round(askedMs - sinceMs)} ms, ${text}`;
      this.#site.fail(new Violation("health", detail));
    }
  }

  #continues({ machine, life, lastMs }: Streak): boolean {
    return machine.running && machine.lives === life && this.#site.nowMs - lastMs <= GAP_MS;
  }

  *#failures(staying: readonly SimNode[]): Generator<string> {
    for (const [text, streak] of this.#streaks) {
      const persists = this.#continues(streak) && streak.lastMs - streak.firstMs >= PERSISTS_MS;
      if (persists && staying.includes(streak.machine)) yield text;
    }
    for (const { hostname, runtime } of staying) {
      // Only the node that makes the backups knows when the next one is due.
      const { dueMs, problem } = runtime?.backups?.facts() ?? {};
      if (dueMs && problem?.startsWith("the backup failed")) yield `backups fail on ${hostname}`;
    }
  }

  *#find(): Generator<string> {
    const site = this.#site;
    const { inService } = site;
    const leaving = this.#members.table?.nodes.filter(({ state }) => state === "leaving") ?? [];
    const staying = inService.filter(({ nodeId }) =>
      nodeId !== undefined && !leaving.some(({ id }) => id === nodeId)
    );
    const isMember = ({ nodeId }: SimNode) =>
      this.#members.table?.nodes.some(({ id }) => id === nodeId) ?? true;
    yield* this.#failures(staying.filter((machine) => isMember(machine) && site.isUp(machine)));
    const full = staying.filter(({ options }) => options.role !== "reader");
    for (const [group, { voters, learners }] of this.#members.groups.entries()) {
      const leader = this.#members.leaderOf(group);
      if (leader === undefined) yield `group ${group} has no leader`;
      for (const member of [...voters, ...learners]) {
        // A removal counts as soon as it is in the leader's log.
        if (leader !== undefined && !everyMember(leader.core.membership).includes(member)) continue;
        // The others already hear from a node that is still starting.
        const holder = site.holderOf(member);
        if (holder?.running && !site.http.unreachable.has(holder.hostname)) continue;
        yield `group ${group} lacks its member ${member}`;
      }
      // The second node of two doesn't vote.
      const wanted = Math.min(this.#copies.floorOf(group), full.length < 3 ? 1 : full.length);
      // A new leader may have to learn from the table that its group should grow.
      const isKnown = leader !== undefined && (this.#members.ledMs(group) > TABLE_MS ||
        (leader.state.intendedSize?.voters ?? 0) >= wanted);
      if (voters.length < wanted && isKnown) yield `group ${group} has too few voters`;
    }
    const empty = this.#members.emptyNodes();
    // Only the leader of group 0 notes that a node is back, and only if it reaches half of all nodes.
    const canNote = this.#members.isServed(0) &&
      2 * full.filter((machine) => site.isUp(machine)).length >= full.length;
    for (const machine of staying) {
      const known = this.#members.table?.nodes.find(({ id }) => id === machine.nodeId);
      if (known === undefined) continue;
      if (!machine.running) yield `${machine.hostname} is down`;
      // A node without its data does count as absent, until it is replaced.
      const isBack = site.isUp(machine) && !empty.includes(machine);
      if (isBack && known.absentSinceMs !== undefined && canNote) {
        yield `${machine.hostname} serves, but counts as absent`;
      }
    }
    for (const { hostname, lives, running } of inService) {
      if (running && this.#drained.get(hostname) === lives) yield `${hostname} is drained`;
    }
  }
}
