import type { Clock } from "../../io/mod.ts";
import { storedBackups } from "../../storage/backups/mod.ts";
import {
  type ByteParts,
  ColdError,
  type ColdObjectName,
  type ColdStore,
  ColdStoreWrapper,
  forgetLife,
  hasObjectsOf,
  isIncomplete,
  type Life,
  LIVES_TIMING,
  type LivesTiming,
  markKey,
  objectKey,
  ObjectUsers,
  readLives,
  type StoredBackup,
  within,
} from "../../storage/cold/mod.ts";
import type { OwnPresence } from "../setup.ts";
import { isNamedByTerm } from "./object_numbers.ts";

/** An object that this cluster doesn't need. */
export interface UnneededObject extends ColdObjectName {
  /** How long it has had no reference, in ms; undefined if the group never knew it. */
  readonly idleMs?: number | undefined;
  /** The group time at which the object lost its last reference. */
  readonly unreferencedMs?: number | undefined;
}

/** Timeout for deleting the record of a cluster's life from the store. */
const FORGET_MS_MAX = 10_000;

/**
 * Knows which objects the other users of a store and its backups may need; see
 * `storage/cold/lives.ts`.
 */
export class OtherUsers {
  readonly #store: ColdStore;
  readonly #formation: string;
  readonly #own: OwnPresence;
  readonly #clock: Clock;
  readonly #timing: LivesTiming;
  #users: ObjectUsers | undefined;
  #lives: readonly Life[] = [];
  /** Set while a listing is incomplete, so that clones or backups may be unknown. */
  #gap: ColdError | undefined;
  #backups: ReadonlyMap<string, StoredBackup> = new Map();
  /**
   * When `#users` were read, by both clocks, because one of them can stop while a machine sleeps.
   */
  #asked = { monotonicMs: -Infinity, wallMs: -Infinity };
  /**
   * The store's modification times of objects that must be kept, by key. A key that isn't looked
   * up between two refreshes is evicted.
   */
  #modifiedMs = new Map<string, number>();
  #before: ReadonlyMap<string, number> = new Map();

  constructor(store: ColdStore, formation: string, own: OwnPresence, clock: Clock) {
    this.#store = store;
    this.#formation = formation;
    this.#own = own;
    this.#clock = clock;
    this.#timing = own.timing ?? LIVES_TIMING;
  }

  /**
   * Checks that the store is this cluster's, so that nothing is written to another one.
   *
   * @param hasObjects the data refers to objects, although an older release may have left no mark
   * @throws ColdError `foreign` if the store is not this cluster's
   */
  async checkStore(signal?: AbortSignal, hasObjects: boolean = false): Promise<void> {
    const { isMarked } = this.#own;
    if (!isMarked && !hasObjects) return;
    const isOurs = isMarked &&
      await this.#store.stat(markKey(this.#formation), signal) !== undefined;
    if (!isOurs && !await hasObjectsOf(this.#store, this.#formation, signal)) {
      const detail =
        "the store doesn't have this cluster's data; check the bucket, the root and the " +
        "endpoint";
      throw new ColdError("foreign", this.#store.name, undefined, detail);
    }
  }

  /**
   * Reads which clusters and backups use the store, unless the cached list is still fresh. An
   * incomplete listing of backups only stops deletions, so that new backups can still be made.
   *
   * @param anew whether to read the list even if it is fresh
   */
  async refresh(signal: AbortSignal, anew: boolean = false): Promise<void> {
    const { showMs } = this.#timing;
    // Refresh much more often while the store doesn't show this process's life yet. Also refresh
    // more often while it shows other lives, which may be processes of this same cluster.
    const refreshes = this.life === undefined ? 100 : this.others.length > 0 ? 10 : 1;
    if (!anew && this.#isFresh(showMs / (this.#gap === undefined ? refreshes : 10))) return;
    const asked = { monotonicMs: this.#clock.monotonicMs(), wallMs: this.#clock.wallMs() };
    let lives: readonly Life[] | undefined;
    try {
      lives = this.#lives = await readLives(this.#store, this.#formation, signal, this.#lives);
      this.#backups = await storedBackups(this.#store, this.#formation, this.#backups, signal);
      this.#gap = undefined;
    } catch (reason) {
      if (!isIncomplete(reason)) throw reason;
      this.#gap = reason;
      if (lives === undefined) throw reason;
    }
    const { process, past } = this.#own;
    this.#users = new ObjectUsers(lives, process, past, this.#timing, [...this.#backups.values()]);
    this.#asked = asked;
    this.#before = this.#modifiedMs;
    this.#modifiedMs = new Map();
  }

  /**
   * How long ago the list of clusters that use the store was read, in ms. Clusters that have
   * started to use it since then are unknown.
   */
  get ageMs(): number {
    return this.#clock.monotonicMs() - this.#asked.monotonicMs;
  }

  /** Id of this cluster's life; undefined until it has been read from the store. */
  get life(): string | undefined {
    return this.#users?.life;
  }

  /** The life of another cluster that began before this one and still uses the store, if any. */
  get older(): Life | undefined {
    return this.#users?.older;
  }

  /** Maximum time from saving the first group's state for a backup until the backup is complete. */
  get backupMs(): number {
    return this.#timing.backupMs;
  }

  /** The longest retention that a known backup was made with; 0 without any. */
  get retentionMs(): number {
    return Math.max(0, ...this.#backups.values().map(({ history }) => history?.retentionMs ?? 0));
  }

  /** The lives of other clusters that may still need objects in this store. */
  get others(): readonly Life[] {
    return this.#users?.others ?? [];
  }

  /** Forgets another life. Returns whether there was one. @throws ColdError */
  async forget(life: string): Promise<boolean> {
    return await within(this.#store, this.#clock, FORGET_MS_MAX, async (signal) => {
      await this.refresh(signal, true);
      if (!this.others.some(({ id }) => id === life)) return false;
      // mark: an operator has a copy of the cluster forgotten
      await forgetLife(this.#store, this.#formation, life, signal);
      await this.refresh(signal, true);
      return true;
    });
  }

  /** Whether another cluster or a backup may need the object, according to cached data. */
  mustStay({ idleMs, unreferencedMs: stampMs, ...name }: UnneededObject): boolean {
    // If this group never knew such an object, it may belong to a clone that isn't registered.
    if (idleMs === undefined && isNamedByTerm(name)) return true;
    const modifiedMs = this.#known(objectKey(name));
    const lost = stampMs === undefined ? undefined : { group: name.group, stampMs };
    return modifiedMs !== undefined && !this.#users?.mayDelete({ modifiedMs, idleMs, lost });
  }

  /** Whether it is certain that no other cluster or backup needs the object. @throws ColdError */
  async mayDelete(object: UnneededObject, signal: AbortSignal): Promise<boolean> {
    const key = objectKey(object);
    if (this.#known(key) === undefined) {
      const found = await this.#store.stat(key, signal);
      if (found === undefined) return true;
      this.#modifiedMs.set(key, found.modifiedMs ?? Infinity);
    }
    if (this.#gap !== undefined) throw this.#gap;
    if (!this.#isFresh(2 * this.#timing.showMs) || this.mustStay(object)) return false;
    this.#modifiedMs.delete(key);
    return true;
  }

  #known(key: string): number | undefined {
    const modifiedMs = this.#modifiedMs.get(key) ?? this.#before.get(key);
    if (modifiedMs !== undefined) this.#modifiedMs.set(key, modifiedMs);
    return modifiedMs;
  }

  #isFresh(ageMsMax: number): boolean {
    const monotonicMs = this.#clock.monotonicMs() - this.#asked.monotonicMs;
    const wallMs = Math.abs(this.#clock.wallMs() - this.#asked.wallMs);
    return monotonicMs < ageMsMax && wallMs < ageMsMax;
  }
}

/** A store that all nodes share. Refuses writes if it is not this cluster's. */
export class GuardedStore extends ColdStoreWrapper {
  readonly users: OtherUsers;

  constructor(inner: ColdStore, users: OtherUsers) {
    super(inner);
    this.users = users;
  }

  override async put(
    key: string,
    size: number,
    parts: ByteParts,
    signal?: AbortSignal,
  ): Promise<void> {
    // Check before each write that the store is this cluster's. That can change while the node
    // runs, for example if a volume is no longer mounted.
    await this.users.checkStore(signal);
    await super.put(key, size, parts, signal);
  }
}
