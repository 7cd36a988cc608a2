/**
 * Chooses the folder that a worker serves next, so that one user's backlog doesn't delay others.
 *
 * A folder's streams are spread over all groups, so no group can decide this. During a backlog, the
 * shard that serves the worker polls the groups for their folders. Its choice is only a hint in the
 * commands of a claim: without one, or with an outdated one, the worker gets a group's oldest stream.
 *
 * Buckets and folders rotate as in a `FairQueue`. Here, folders can tie, which lets a lease stay in
 * its group and saves two log entries for each stream.
 *
 * @module
 */

import { isUnavailable } from "../../group/mod.ts";
import type { Clock } from "../../io/mod.ts";
import type { GroupAccess } from "../../shard/mod.ts";

/** Minimum time between two polls of the groups for their folders. */
const POLL_MS = 100;
/** The longer polling interval that applies while no stream with new events is in a folder. */
const FLAT_POLL_MS = 500;
/** How many folders to get from each group. */
const FOLDERS_MAX = 16;

/** The sequence number of a folder's last turn. All groups share one such object per folder. */
interface LastTurn {
  readonly path: string;
  turn: number;
}

/** A folder in one group. */
interface Candidate {
  readonly folder: string;
  streams: number;
  /**
   * When each level of the path was last served: the bucket, each folder down to this one, and
   * finally the streams directly in this folder.
   */
  readonly levels: readonly LastTurn[];
}

/** Serves the folders of one subscription's streams in round-robin order. */
export class FolderTurns {
  readonly #access: GroupAccess;
  readonly #clock: Clock;
  readonly #id: string;
  /** By group: the folders that have streams with new events. No list is empty. */
  readonly #candidates = new Map<number, Candidate[]>();
  readonly #lastTurns = new Map<string, LastTurn>();
  /** Groups that haven't responded to the last poll. */
  readonly #polling = new Set<number>();
  #polledMs = -Infinity;
  #turn = 0;

  constructor(access: GroupAccess, clock: Clock, id: string) {
    this.#access = access;
    this.#clock = clock;
    this.#id = id;
  }

  /** Starts a background poll of these groups for their folders, unless the last was recent. */
  refresh(groups: readonly number[]): void {
    const nowMs = this.#clock.monotonicMs();
    // `#lastTurns` has one entry for a bucket, and one for the streams directly in it. So exactly
    // two entries mean that there are no folders.
    const isFlat = this.#lastTurns.size === 2;
    if (nowMs - this.#polledMs < (isFlat ? FLAT_POLL_MS : POLL_MS)) return;
    this.#polledMs = nowMs;
    this.#keepOnly(new Set(groups));
    for (const group of groups) {
      if (this.#polling.has(group)) continue;
      this.#polling.add(group);
      this.#poll(group).catch(() => this.#candidates.delete(group))
        .finally(() => this.#polling.delete(group));
    }
  }

  /** Returns the groups with a folder whose turn it is, or undefined if any group will do. */
  dueGroups(): number[] | undefined {
    let best: Candidate | undefined;
    let groups: number[] = [];
    for (const [group, candidates] of this.#candidates) {
      const next = nextOf(candidates);
      const order = best === undefined ? -1 : compare(next, best);
      if (order < 0) [best, groups] = [next, []];
      if (order <= 0) groups.push(group);
    }
    return groups.length === this.#candidates.size ? undefined : groups;
  }

  /** Returns the next folder of a group, and counts its turn. */
  take(group: number): string | undefined {
    const candidates = this.#candidates.get(group);
    if (candidates === undefined) return undefined;
    const next = nextOf(candidates);
    this.#turn++;
    for (const level of next.levels) level.turn = this.#turn;
    if (--next.streams <= 0) candidates.splice(candidates.indexOf(next), 1);
    if (candidates.length === 0) this.#candidates.delete(group);
    return next.folder;
  }

  async #poll(group: number): Promise<void> {
    const question = { id: this.#id, limit: 0, folders: FOLDERS_MAX };
    const result = await this.#access.ask(group, "linked", question);
    const folders = isUnavailable(result) ? [] : result.folders ?? [];
    const candidates = folders.map((one) => ({ ...one, levels: this.#levelsOf(one.folder) }));
    if (candidates.length === 0) this.#candidates.delete(group);
    else this.#candidates.set(group, candidates);
  }

  #levelsOf(folder: string): LastTurn[] {
    let path = "";
    return [...folder.split("/"), ""].map((name) => {
      path += `${name}/`;
      // A new folder gets a turn number just below the latest. It therefore waits behind all
      // other folders, except the one that was just served.
      const level = this.#lastTurns.get(path) ?? { path, turn: this.#turn - 0.5 };
      this.#lastTurns.set(path, level);
      return level;
    });
  }

  /** Forgets all groups except `groups`, and the folders that no longer have waiting streams. */
  #keepOnly(groups: ReadonlySet<number>): void {
    this.#lastTurns.clear();
    for (const [group, candidates] of this.#candidates) {
      if (!groups.has(group)) this.#candidates.delete(group);
      for (const { levels } of candidates) {
        for (const level of levels) this.#lastTurns.set(level.path, level);
      }
    }
  }
}

function nextOf(candidates: readonly Candidate[]): Candidate {
  return candidates.reduce((best, other) => compare(other, best) < 0 ? other : best);
}

/**
 * Compares two folders level by level, from the bucket down. Negative if the first has waited
 * longer for its turn at the first level where they differ.
 */
function compare({ levels }: Candidate, other: Candidate): number {
  for (let at = 0; at < levels.length; at++) {
    const order = (levels[at]?.turn ?? 0) - (other.levels[at]?.turn ?? 0);
    if (order !== 0) return order;
  }
  return 0;
}
