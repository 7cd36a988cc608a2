import { BackgroundTask, type Clock } from "../../io/mod.ts";
import type { BackupManifest } from "../../protocol/mod.ts";
import { type GroupAccess, SAVEPOINT_LEASE_MS, type SavepointAction } from "../../shard/mod.ts";

const RENEW_MS = SAVEPOINT_LEASE_MS / 4;

/**
 * Thrown if the replica that is asked to save its group lacks the savepoint: the subscription
 * cursors as they were at the start of the backup.
 */
export class SavepointLost extends Error {}

/**
 * Manages the savepoints of a backup round: replicas preserve their subscription cursors from
 * the start of the round until their group is saved. Failed requests are ignored. The replica
 * reports the missing savepoint when it is asked to save.
 */
export class RoundSavepoints implements Disposable {
  readonly #name: string;
  readonly #access: GroupAccess;
  readonly #last: BackupManifest | undefined;
  /** The groups that aren't saved yet. */
  readonly #open: Set<number>;
  /**
   * By group: the highest log index that a replica reported when it created its savepoint.
   * All of these were reported before the first group was saved.
   */
  #indexes: readonly number[] = [];
  #renewals: BackgroundTask | undefined;

  constructor(access: GroupAccess, name: string, last: BackupManifest | undefined) {
    this.#name = name;
    this.#access = access;
    this.#last = last;
    this.#open = new Set(Array.from({ length: access.groupCount }, (_, group) => group));
  }

  /**
   * Asks all groups to create a savepoint, which preserves their current subscription cursors.
   * No group may be saved before this resolves.
   */
  async begin(clock: Clock): Promise<void> {
    this.#renewals = new BackgroundTask({
      step: () => void this.#sendAll("renew"),
      onError() {},
      repeat: { clock, everyMs: RENEW_MS },
    }).start();
    this.#indexes = await this.#sendAll("begin");
  }

  /** Identifies a group's savepoint for the replica that saves it. */
  of(group: number): { readonly name: string; readonly indexMax: number } {
    return { name: this.#name, indexMax: this.#indexes[group] ?? 0 };
  }

  /** Releases a group's savepoint. Call this once the group is saved. */
  end(group: number): void {
    if (this.#open.delete(group)) void this.#send(group, "end");
  }

  [Symbol.dispose](): void {
    void this.#renewals?.stop();
    for (const group of this.#open) this.end(group);
  }

  #sendAll(action: SavepointAction): Promise<number[]> {
    return Promise.all(Array.from(this.#open, (group) => this.#send(group, action)));
  }

  /**
   * Sends a savepoint action to both replicas that may save the group: the leader, and the
   * replica that saved it for the last backup.
   */
  async #send(group: number, action: SavepointAction): Promise<number> {
    const fields = { savepoint: this.#name, action }, node = this.#last?.groups[group]?.saved_by;
    const results = await Promise.all([
      this.#access.ask(group, "keep_cursors", fields),
      node === undefined
        ? undefined
        : this.#access.askNode?.(node, group, "keep_cursors_replica", fields),
    ]).catch(() => []);
    return Math.max(0, ...results.map((result) => result && "index" in result ? result.index : 0));
  }
}
