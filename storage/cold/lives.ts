/**
 * Tracks which clones of a cluster use its objects in a shared store.
 *
 * Disks can be copied, and a copy refers to the same objects as the original. So a cluster must not
 * delete an object only because it no longer needs it. A _life_ of a cluster lasts as long as one
 * of its processes runs. When a cluster starts again after all processes have stopped, it begins a
 * new life, and so does a copy of its disks. Each process announces its life in the store:
 *
 * | key | |
 * | --- | --- |
 * | `FORMATION/lives/LIFE.began` | written once |
 * | `FORMATION/lives/LIFE-PROCESS.seen` | written every ten minutes |
 * | `FORMATION/lives/LIFE-LATER.next` | written when data of the life continues in a later one |
 *
 * Partitioned processes may begin several lives, until they agree on one. If they are killed before
 * that, only some nodes know such a life. The `.next` key tells the rest which life continued it.
 *
 * All times are those of the store, which all nodes share. The times of objects are compared with
 * those of these keys.
 *
 * @module
 */

import { checkedKey, formationPrefix } from "./keys.ts";
import { completeListing } from "./listing.ts";
import type { ColdStore } from "./store.ts";

/** Intervals and timeouts for tracking lives. */
export interface LivesTiming {
  /** How often a process rewrites its `.seen` key, as a heartbeat. */
  readonly showMs: number;
  /** How long a life's objects are kept after it was last seen, because its nodes could restart. */
  readonly rememberedMs: number;
  /** Maximum time from writing a backup's first group state to writing its manifest. */
  readonly backupMs: number;
}

export const LIVES_TIMING: LivesTiming = {
  showMs: 10 * 60_000,
  rememberedMs: 7 * 24 * 3_600_000,
  backupMs: 3_600_000,
};

/**
 * A process that has missed this many heartbeats (`showMs`) can't reach the store, and so can't
 * write objects.
 */
const SILENT_SHOWS = 3;
/** Tolerance for comparing the store's timestamps, which have a resolution of one second. */
const ROUNDING_MS = 2_000;

const BEGAN = /\/([0-9a-f]+)\.began$/;
const SEEN = /\/([0-9a-f]+)-([0-9a-f]+)\.seen$/;
const NEXT = /\/([0-9a-f]+)-([0-9a-f]+)\.next$/;
const EMPTY = new Uint8Array(0);

/** A life in the store. Times are in ms since the Unix epoch. */
export interface Life {
  /** Id of the life, which is the id of its first process. */
  readonly id: string;
  readonly beganMs: number;
  /** When any of its processes was last seen. */
  readonly seenMs: number;
  /** When each process of the life was last seen, by process id. */
  readonly processes: ReadonlyMap<string, number>;
  /**
   * Maps the id of each later life that took over this life's data to when that was last
   * recorded.
   */
  readonly next: ReadonlyMap<string, number>;
}

/** A backup that may need objects. */
export interface StoredBackup {
  /** When the store received the backup's manifest. */
  readonly storedMs: number;
  /** Id (or id prefix) of the life that made the backup; undefined if it is unknown. */
  readonly life: string | undefined;
  /**
   * Whether the backup stays until an operator deletes it. Other backups expire soon, unless their
   * `history` is set.
   */
  readonly kept: boolean;
  /**
   * Older formations whose folders may have the backup's objects. These objects may be copied
   * here after the backup was made. Undefined if the manifest is unreadable.
   */
  readonly olderFormations?: readonly string[];
  /** Set for an automatic backup that can stay for days, see `storage/backups/retention.ts`. */
  readonly history?: {
    readonly retentionMs: number;
    /** For each group, the time on the group's own clock when its state was saved, if known. */
    readonly stampsMs: readonly (number | undefined)[];
  };
}

/** An object or file that the cluster wants to delete. */
export interface Unused {
  /** When the store received the object. */
  readonly modifiedMs: number;
  /** How long the object has been unreferenced; undefined if the cluster has no record of it. */
  readonly idleMs: number | undefined;
  /**
   * The object's group, and the group time at which the last reference to the object was
   * removed.
   */
  readonly lost?: { readonly group: number; readonly stampMs: number } | undefined;
}

/**
 * Reads all lives in the store, oldest first.
 *
 * @param earlier an earlier result, against which the store's listing is checked
 * @throws ColdError
 */
export async function readLives(
  store: ColdStore,
  formation: string,
  signal?: AbortSignal,
  earlier: readonly Life[] = [],
): Promise<Life[]> {
  const found = new Map<string, {
    beganMs: number;
    readonly processes: Map<string, number>;
    readonly next: Map<string, number>;
  }>();
  const known = earlier.flatMap(({ id, processes }) =>
    Array.from(processes.keys(), (process) => seenKey(formation, id, process))
  );
  const keys = await completeListing(store, livesPrefix(formation), { known, signal });
  const stats = await Promise.all(keys.map((key) => store.stat(key, signal)));
  for (const [at, key] of keys.entries()) {
    const [, id = "", process] = SEEN.exec(key) ?? BEGAN.exec(key) ?? [];
    const [, before = id, later] = NEXT.exec(key) ?? [];
    const modifiedMs = stats[at]?.modifiedMs;
    // Skip unrelated keys, and keys that another process has deleted since the listing.
    if (before === "" || modifiedMs === undefined) continue;
    const life = found.get(before) ?? { beganMs: Infinity, processes: new Map(), next: new Map() };
    found.set(before, life);
    if (later !== undefined) life.next.set(later, modifiedMs);
    else if (process === undefined) life.beganMs = modifiedMs;
    else life.processes.set(process, modifiedMs);
  }
  return Array.from(found)
    .filter(([, { processes }]) => processes.size > 0)
    .map(([id, { beganMs, processes, next }]) => {
      const seenMs = Math.max(...processes.values());
      // If the `.began` key is missing, assume the latest possible start. That is the safe choice:
      // the life may use a copy of the disks that was made at any time before it began.
      return { id, beganMs: Math.min(beganMs, seenMs), seenMs, processes, next };
    })
    .sort((a, b) => a.beganMs - b.beganMs || (a.id < b.id ? -1 : 1));
}

/** Writes the start of a life. @throws ColdError */
export function beginLife(
  store: ColdStore,
  formation: string,
  life: string,
  signal?: AbortSignal,
): Promise<void> {
  const key = checkedKey(`${livesPrefix(formation)}${life}.began`);
  return store.put(key, 0, [EMPTY], signal);
}

/** Writes the heartbeat that marks a process as an active part of a life. @throws ColdError */
export function writeHeartbeat(
  store: ColdStore,
  formation: string,
  life: string,
  process: string,
  signal?: AbortSignal,
): Promise<void> {
  return store.put(seenKey(formation, life, process), 0, [EMPTY], signal);
}

/** Deletes the heartbeat of a process that has left a life. @throws ColdError */
export function deleteHeartbeat(
  store: ColdStore,
  formation: string,
  life: string,
  process: string,
  signal?: AbortSignal,
): Promise<void> {
  return store.delete(seenKey(formation, life, process), signal);
}

/** Records that `life` continues with the data of the earlier life `before`. @throws ColdError */
export function continueLife(
  store: ColdStore,
  formation: string,
  before: string,
  life: string,
  signal?: AbortSignal,
): Promise<void> {
  const key = checkedKey(`${livesPrefix(formation)}${before}-${life}.next`);
  return store.put(key, 0, [EMPTY], signal);
}

/** Removes a life from the store, so that nothing is kept for it any more. @throws ColdError */
export async function forgetLife(
  store: ColdStore,
  formation: string,
  life: string,
  signal?: AbortSignal,
): Promise<void> {
  for (const key of await completeListing(store, livesPrefix(formation), { signal })) {
    const [, id] = SEEN.exec(key) ?? BEGAN.exec(key) ?? NEXT.exec(key) ?? [];
    if (id === life) await store.delete(key, signal);
  }
}

/** Decides whether another life or a backup may still need an object that this life doesn't. */
export class ObjectUsers {
  /** Other lives that run, or may start again, and could need old objects. */
  readonly others: readonly Life[];
  readonly #own: Life | undefined;
  /** The approximate current time on the store's clock. */
  readonly #nowMs: number;
  readonly #silentMs: number;
  readonly #rememberedMs: number;
  /** Earlier lives that this one continues. Copies of their disks could still start. */
  readonly #past: readonly Life[];
  readonly #backups: readonly StoredBackup[];
  readonly #backupMs: number;

  /**
   * @param lives as just read from the store
   * @param process id of this process
   * @param past ids of all lives of this data, oldest first
   * @param backups all backups of the formation
   */
  constructor(
    lives: readonly Life[],
    process: string,
    past: readonly string[],
    timing: LivesTiming = LIVES_TIMING,
    backups: readonly StoredBackup[] = [],
  ) {
    this.#backups = backups;
    this.#backupMs = timing.backupMs;
    this.#rememberedMs = timing.rememberedMs;
    this.#silentMs = SILENT_SHOWS * timing.showMs;
    const own = this.#own = lives.find(({ processes }) => processes.has(process));
    // Estimate the store's current time. Prefer this process's own heartbeat to the highest
    // timestamp, which may have been written while the store's clock was ahead.
    const nowMs = this.#nowMs = own?.processes.get(process) ??
      Math.max(...lives.map(({ seenMs }) => seenMs));
    const line = past.filter((id) => id !== own?.id)
      .flatMap((id) => lives.find((life) => life.id === id) ?? []);
    // Collect this life's predecessors: the lives whose data it took over, directly or indirectly.
    const earlier = new Set(own && [own]);
    for (const later of earlier) {
      for (const life of lives) {
        const continuedMs = life.next.get(later.id) ?? -Infinity;
        if (life.seenMs <= continuedMs + ROUNDING_MS) earlier.add(life);
      }
    }
    const isPast = (life: Life) => {
      const at = line.indexOf(life);
      const next = line[at + 1] ?? own;
      const isInLine = at >= 0 && next !== undefined && life.seenMs <= next.beganMs + ROUNDING_MS;
      return isInLine || earlier.has(life);
    };
    // Find the other lives that were seen recently. Until this life is recorded in the store, they
    // can't be told apart from it, so the list stays empty.
    const recent = lives.filter((life) =>
      own !== undefined && life !== own && nowMs - life.seenMs < timing.rememberedMs
    );
    this.#past = recent.filter(isPast);
    this.others = recent.filter((life) => !isPast(life));
  }

  /** Id of this life; undefined until it is in the store. */
  get life(): string | undefined {
    return this.#own?.id;
  }

  /** An older life that is still running, if there is one. */
  get older(): Life | undefined {
    const own = this.#own;
    return own &&
      this.others.find(({ beganMs, seenMs }) =>
        beganMs < own.beganMs && this.#nowMs - seenMs <= this.#silentMs
      );
  }

  /** Whether it is certain that no other life or backup needs an object that is unused here. */
  mayDelete(unused: Unused): boolean {
    const { modifiedMs, idleMs } = unused;
    const own = this.#own;
    // Delete nothing until this life is recorded in the store, where other lives can see it.
    if (own === undefined) return false;
    if (this.#backups.some((backup) => this.#backupMayContain(backup, own, unused))) return false;
    const isLaterThan = (ms: number) => modifiedMs > ms + ROUNDING_MS;
    if (idleMs === undefined) {
      // This cluster has no record of the object, so any life that ran when it was written may own
      // it. That includes a life so new that it isn't recorded in the store yet.
      return this.others.length === 0 && this.#nowMs - modifiedMs > this.#silentMs &&
        this.#past.every(({ beganMs, seenMs }) =>
          modifiedMs < beganMs - ROUNDING_MS || isLaterThan(seenMs + this.#silentMs)
        );
    }
    // If the object was written after this life began, then this life created it. Only lives that
    // began later still, from copies of this life's disks, can refer to it.
    if (isLaterThan(own.beganMs)) return this.others.every(({ beganMs }) => isLaterThan(beganMs));
    return this.others.length === 0 && idleMs >= this.#rememberedMs;
  }

  /**
   * Whether a backup may refer to the object. Decides by timestamps, without reading the
   * backup.
   */
  #backupMayContain(
    backup: StoredBackup,
    own: Life,
    { modifiedMs, idleMs, lost }: Unused,
  ): boolean {
    const { storedMs, life, kept, olderFormations = [], history } = backup;
    if (modifiedMs > storedMs + ROUNDING_MS && olderFormations.length === 0) return false;
    if (life === undefined || !own.id.startsWith(life)) {
      // Another life's backup can refer to objects that this life never knew or has forgotten. But
      // backups with a history survive restarts, so they can't all protect everything forever.
      if (history === undefined || storedMs > own.beganMs || this.others.length > 0) return true;
      // The backup may refer to an object that this life has no record of, because the disks may
      // have been restored from a copy that is several days old. So keep recent unknown objects.
      const knownMs = history.retentionMs + this.#rememberedMs;
      if (idleMs === undefined) return this.#nowMs - modifiedMs <= knownMs;
    }
    // This life has a record of every object in its own backups, so an object without a record
    // isn't in this backup.
    if (idleMs === undefined) return false;
    // A wrong clock can overstate `idleMs`. Later backups then don't contain the object, but this
    // one could, if it isn't replaced. So also compare group times, which never go back.
    if (kept) return true;
    if (lost && lost.stampMs > (history?.stampsMs[lost.group] ?? Infinity)) return true;
    const lostMs = this.#nowMs + this.#silentMs - idleMs;
    return lostMs > storedMs - this.#backupMs - ROUNDING_MS;
  }
}

/** Prefix of the keys of a formation's lives. */
export function livesPrefix(formation: string): string {
  return `${formationPrefix(formation)}lives/`;
}

function seenKey(formation: string, life: string, process: string): string {
  return checkedKey(`${livesPrefix(formation)}${life}-${process}.seen`);
}
