import type { Group } from "../../group/mod.ts";
import { BackgroundTask, type Clock, logFailure, type LogLine } from "../../io/mod.ts";
import {
  backupsPrefix,
  type StateName,
  statePartOf,
  tablePartOf,
} from "../../storage/backups/mod.ts";
import { objectKey } from "../../storage/cold/mod.ts";
import type { HeldStore } from "../cold/held_store.ts";

/** How long a group's newest saved state is kept after it was last read to copy the backup. */
const HELD_MS = 24 * 3_600_000;
/** How long a saved state is kept after its last use if the group has a newer saved state. */
const REPLACED_MS = 3_600_000;
/** Delay of the first cleanup, so that it doesn't compete with startup. */
const FIRST_MS = 60_000;
const EVERY_MS = 3_600_000;

type OwnStore = Pick<HeldStore, "hold" | "release" | "list" | "delete">;

interface Held {
  readonly group: number;
  /** Objects whose bytes are in the state itself. The store may not have them yet. */
  readonly pinned: ReadonlySet<number>;
  /** Ids of the tables that the state refers to. */
  readonly tables: readonly string[];
  usedMs: number;
}

/**
 * Tracks the states saved in a node's own store. They only exist to be copied out, and are deleted
 * after that or after a restart.
 */
export class OwnBackups {
  readonly #store: OwnStore;
  readonly #formation: string;
  readonly #clock: Clock;
  /**
   * For each saved state, the files that must not be deleted yet (its "backup hold"). The key is
   * the random part of the state's name.
   */
  readonly #held = new Map<string, Held>();
  readonly #task: BackgroundTask;

  constructor(
    store: OwnStore,
    formation: string,
    groups: readonly number[],
    clock: Clock,
    log: LogLine,
  ) {
    this.#store = store;
    this.#formation = formation;
    this.#clock = clock;
    this.#task = new BackgroundTask({
      step: async (signal) => {
        for (const group of groups) await this.#clean(group, signal);
      },
      onError: logFailure(log, "cannot remove old backups"),
      repeat: { clock, everyMs: EVERY_MS },
    }).start(FIRST_MS);
  }

  /** Protects the objects and tables of the group's current state from deletion. */
  hold({ id, state: { cold, streams } }: Group, { formation, random }: StateName): void {
    const nowMs = this.#clock.monotonicMs();
    const keys = new Set<string>();
    for (const { number, term, references } of cold.objects.all()) {
      if (references > 0) keys.add(objectKey({ formation, group: id, number, term }));
    }
    this.#store.hold(random, keys);
    this.#held.set(random, {
      group: id,
      pinned: new Set(cold.pinnedObjects()),
      tables: streams.tables.map(({ id }) => id),
      usedMs: nowMs,
    });
  }

  /** Keeps a group's saved states protected for longer, because its backup is being copied. */
  use(group: number): void {
    const nowMs = this.#clock.monotonicMs();
    for (const held of this.#held.values()) if (held.group === group) held.usedMs = nowMs;
  }

  /** Whether a saved state includes an object's bytes, instead of only referring to the object. */
  isPinned({ random }: StateName, object: number): boolean {
    return this.#held.get(random)?.pinned.has(object) ?? false;
  }

  /** Stops removing old files. */
  stop(): Promise<void> {
    return this.#task.stop();
  }

  async #clean(group: number, signal: AbortSignal): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const ofGroup = [...this.#held].filter(([, held]) => held.group === group);
    for (const [at, [random, { usedMs }]] of ofGroup.entries()) {
      const isLast = at === ofGroup.length - 1;
      if (nowMs - usedMs < (isLast ? HELD_MS : REPLACED_MS)) continue;
      this.#held.delete(random);
      await this.#store.release(random, signal);
    }
    const prefix = `${backupsPrefix(this.#formation)}${group}/`;
    for (const key of await Array.fromAsync(this.#store.list(prefix, signal))) {
      const { random = "" } = statePartOf(key) ?? {}, { id = "" } = tablePartOf(key) ?? {};
      const isHeld = this.#held.has(random) ||
        this.#held.values().some(({ tables }) => tables.includes(id));
      if (!isHeld) await this.#store.delete(key, signal);
    }
  }
}
