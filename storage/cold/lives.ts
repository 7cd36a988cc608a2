/**
 * Finds out who uses the objects of a cluster in a shared store.
 *
 * Disks can be copied, and a copy refers to the same objects as the original. So a cluster must not
 * delete an object only because it no longer needs it. A _life_ of a cluster lasts as long as one
 * of its processes runs. When a cluster starts again after all processes have stopped, it begins a
 * new life, and so does a copy of its disks. Each process shows its life in the store:
 *
 * | key | |
 * | --- | --- |
 * | `FORMATION/lives/LIFE.began` | written once |
 * | `FORMATION/lives/LIFE-PROCESS.seen` | written every ten minutes |
 * | `FORMATION/lives/LIFE-LATER.next` | written when data of the life continues in a later one |
 *
 * Processes that can't reach each other may begin several lives, until they agree on one. If they
 * are killed before, only some nodes know such a life. The last key tells the others whose it was.
 *
 * All times are those of the store, which all nodes share. The times of objects are compared with
 * those of these keys.
 *
 * @module
 */

import { checkedKey, formationPrefix } from "./keys.ts";
import type { ColdStore } from "./store.ts";

/** Times for the users of a store. */
export interface LivesTiming {
  /** How often a process shows its life. */
  readonly showMs: number;
  /** How long a life may need its objects after it was last seen, because it could restart. */
  readonly rememberedMs: number;
  /** Maximum time between the first state of a backup and its manifest. */
  readonly backupMs: number;
}

export const LIVES_TIMING: LivesTiming = {
  showMs: 10 * 60_000,
  rememberedMs: 7 * 24 * 3_600_000,
  backupMs: 3_600_000,
};

/**
 * A process that hasn't shown its life for this many times `showMs` can't reach the store, and so
 * can't write objects.
 */
const SILENT_SHOWS = 3;
/** The store's times are in seconds. */
const ROUNDING_MS = 2_000;

const BEGAN = /\/([0-9a-f]+)\.began$/;
const SEEN = /\/([0-9a-f]+)-([0-9a-f]+)\.seen$/;
const NEXT = /\/([0-9a-f]+)-([0-9a-f]+)\.next$/;
const EMPTY = new Uint8Array(0);

/** A life in the store. Times are in ms since the Unix epoch. */
export interface Life {
  /** Id of its first process. */
  readonly id: string;
  readonly beganMs: number;
  /** When any of its processes was last seen. */
  readonly seenMs: number;
  /** By process: when it was last seen. */
  readonly processes: ReadonlyMap<string, number>;
  /** By id of a later life: when a process last continued the data of this life there. */
  readonly next: ReadonlyMap<string, number>;
}

/** A backup that may need objects. */
export interface StoredBackup {
  /** Time of its manifest in the store. */
  readonly storedMs: number;
  /** Id of the life that made it, or its start; undefined if it is unknown. */
  readonly life: string | undefined;
  /** Whether only an operator deletes it. Others are replaced soon, unless they have a `history`. */
  readonly kept: boolean;
  /**
   * Other formations whose folders can have its objects, which may be copied after the backup was
   * made. Undefined if its manifest is unreadable.
   */
  readonly olderFormations?: readonly string[];
  /** Set for an automatic backup that can stay for days, see `storage/backups/retention.ts`. */
  readonly history?: {
    readonly retentionMs: number;
    /** By group: the group time of its state, if known. */
    readonly stampsMs: readonly (number | undefined)[];
  };
}

/** An object or file that the cluster wants to delete. */
export interface Unused {
  /** Its time in the store. */
  readonly modifiedMs: number;
  /** How long nothing has referred to it; undefined if the cluster doesn't know it. */
  readonly idleMs: number | undefined;
  /** Its group, and the group time at which it has lost its last reference. */
  readonly lost?: { readonly group: number; readonly stampMs: number } | undefined;
}

/** Reads all lives in the store, oldest first. @throws ColdError */
export async function readLives(
  store: ColdStore,
  formation: string,
  signal?: AbortSignal,
): Promise<Life[]> {
  const found = new Map<string, {
    beganMs: number;
    readonly processes: Map<string, number>;
    readonly next: Map<string, number>;
  }>();
  const keys = await Array.fromAsync(store.list(livesPrefix(formation), signal));
  const stats = await Promise.all(keys.map((key) => store.stat(key, signal)));
  for (const [at, key] of keys.entries()) {
    const [, id = "", process] = SEEN.exec(key) ?? BEGAN.exec(key) ?? [];
    const [, before = id, later] = NEXT.exec(key) ?? [];
    const modifiedMs = stats[at]?.modifiedMs;
    // Others can remove old keys at the same time.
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
      // Use the latest possible time. Copies of disks were made before their life began.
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

/** Shows that a process belongs to a life at this time. @throws ColdError */
export function showLife(
  store: ColdStore,
  formation: string,
  life: string,
  process: string,
  signal?: AbortSignal,
): Promise<void> {
  return store.put(seenKey(formation, life, process), 0, [EMPTY], signal);
}

/** Shows that a process no longer belongs to a life. @throws ColdError */
export function hideLife(
  store: ColdStore,
  formation: string,
  life: string,
  process: string,
  signal?: AbortSignal,
): Promise<void> {
  return store.delete(seenKey(formation, life, process), signal);
}

/** Shows that a process continues the data of one life in another. @throws ColdError */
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
  for await (const key of store.list(livesPrefix(formation), signal)) {
    const [, id] = SEEN.exec(key) ?? BEGAN.exec(key) ?? NEXT.exec(key) ?? [];
    if (id === life) await store.delete(key, signal);
  }
}

/** The users of a formation's objects, from the view of one of its lives. */
export class Users {
  /** Other lives that run, or may start again, and could need old objects. */
  readonly others: readonly Life[];
  readonly #own: Life | undefined;
  /** Approximate time of the store. */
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
    // The store's clock may have been ahead at some time.
    const nowMs = this.#nowMs = own?.processes.get(process) ??
      Math.max(...lives.map(({ seenMs }) => seenMs));
    const line = past.filter((id) => id !== own?.id)
      .flatMap((id) => lives.find((life) => life.id === id) ?? []);
    // Lives whose data other processes of this one have continued.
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
    // Nobody can tell which ones are others before this life is in the store.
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

  /** An older life that runs at the same time. */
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
    // This life must be in the store first, so that others can see it.
    if (own === undefined) return false;
    if (this.#backups.some((backup) => this.#holds(backup, own, unused))) return false;
    const isLaterThan = (ms: number) => modifiedMs > ms + ROUNDING_MS;
    if (idleMs === undefined) {
      // Every life at that time could have created it, even one that only appears now.
      return this.others.length === 0 && this.#nowMs - modifiedMs > this.#silentMs &&
        this.#past.every(({ beganMs, seenMs }) =>
          modifiedMs < beganMs - ROUNDING_MS || isLaterThan(seenMs + this.#silentMs)
        );
    }
    // This life has created it, so only later copies of its disks can refer to it.
    if (isLaterThan(own.beganMs)) return this.others.every(({ beganMs }) => isLaterThan(beganMs));
    return this.others.length === 0 && idleMs >= this.#rememberedMs;
  }

  /** Whether a backup may contain the object. Compares times, and doesn't read the states. */
  #holds(backup: StoredBackup, own: Life, { modifiedMs, idleMs, lost }: Unused): boolean {
    const { storedMs, life, kept, olderFormations = [], history } = backup;
    if (modifiedMs > storedMs + ROUNDING_MS && olderFormations.length === 0) return false;
    if (life === undefined || !own.id.startsWith(life)) {
      // Other lives can refer to objects that this one has never known or has forgotten. But a history
      // outlasts restarts: if each earlier life kept everything, nothing would ever be deleted.
      if (history === undefined || storedMs > own.beganMs || this.others.length > 0) return true;
      // The disks may have been put back by some days.
      const knownMs = history.retentionMs + this.#rememberedMs;
      if (idleMs === undefined) return this.#nowMs - modifiedMs <= knownMs;
    }
    // This life knows all objects of its own backups.
    if (idleMs === undefined) return false;
    // With a wrong clock, the object may have been unused for a shorter time. Then later backups
    // don't contain it, but this one could, if it isn't replaced. Group time never goes back.
    if (kept) return true;
    if (lost && lost.stampMs > (history?.stampsMs[lost.group] ?? Infinity)) return true;
    const lostMs = this.#nowMs + this.#silentMs - idleMs;
    return lostMs > storedMs - this.#backupMs - ROUNDING_MS;
  }
}

function livesPrefix(formation: string): string {
  return `${formationPrefix(formation)}lives/`;
}

function seenKey(formation: string, life: string, process: string): string {
  return checkedKey(`${livesPrefix(formation)}${life}-${process}.seen`);
}
