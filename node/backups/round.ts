import { type Backoff, backoffMs, inParallel, pause } from "../../io/mod.ts";
import type { BackupGroup, BackupManifest } from "../../protocol/mod.ts";
import type { BackupStep } from "../../shard/mod.ts";
import { filesOf, tablePartOf } from "../../storage/backups/mod.ts";
import { unlessAborted } from "../../storage/cold/mod.ts";
import { newId } from "../formation/node_data.ts";
import type { BackupParts } from "./make_backup.ts";
import { RoundSavepoints, SavepointLost } from "./savepoints.ts";
import type { SharedFiles } from "./shared_files.ts";

/** Number of groups to ask concurrently. Each shard only saves one group at a time. */
const GROUPS_AT_ONCE = 16;
/** Pause before a group is asked again. */
const BACKOFF: Backoff = { minMs: 20, maxMs: 1_000 };
/** Maximum number of failed attempts to save one group. */
const FAILURES_MAX = 3;
/** How long a group may be without a leader. */
const LEADERLESS_MS_MAX = 60_000;

/** One attempt to save the states of all groups. */
export class Round {
  readonly #parts: BackupParts;
  readonly #last: BackupManifest | undefined;
  readonly #shared: SharedFiles | undefined;
  readonly #failing = new AbortController();
  readonly #signal: AbortSignal;
  readonly #name: string;
  readonly #savepoints: RoundSavepoints;
  /**
   * Monotonic time by which all groups must be saved. After it, garbage collection may delete
   * data that an already saved group refers to.
   */
  #untilMs = Infinity;

  /** @param shared tracks which files of the previous backup (`last`) can be reused */
  constructor(
    parts: BackupParts,
    last: BackupManifest | undefined,
    shared: SharedFiles | undefined,
    signal: AbortSignal,
  ) {
    this.#parts = parts;
    this.#last = last;
    this.#shared = shared;
    this.#signal = AbortSignal.any([signal, this.#failing.signal]);
    this.#name = newId(parts);
    this.#savepoints = new RoundSavepoints(parts.access, this.#name, last);
  }

  /**
   * @param onGroup called with the number of groups that are saved
   * @throws SavepointLost if another round can succeed
   */
  async run(onGroup: (count: number) => void): Promise<BackupGroup[]> {
    const { access, clock } = this.#parts, groups: BackupGroup[] = [];
    using savepoints = this.#savepoints;
    await unlessAborted(savepoints.begin(clock), this.#signal);
    let saved = 0;
    await inParallel(Array(access.groupCount).keys(), GROUPS_AT_ONCE, async (group) => {
      try {
        groups[group] = await this.#saveIntact(group);
      } catch (reason) {
        // The round has failed, so abort the saves of the other groups.
        this.#failing.abort(reason);
        throw reason;
      }
      savepoints.end(group);
      onGroup(++saved);
    });
    if (clock.monotonicMs() < this.#untilMs) return groups;
    throw new Error("it took longer than --bootstrap-max-age, so old data may be missing");
  }

  /** Saves a group, and saves it again if a file reused from the last backup is damaged. */
  async #saveIntact(group: number): Promise<BackupGroup> {
    for (let isRepair = false;; isRepair = true) {
      const saved = await this.#save(group, isRepair ? `${this.#name}-repair` : this.#name);
      const damage = await this.#shared?.verify(saved.files, this.#signal);
      if (damage === undefined) return saved;
      if (isRepair) throw new Error(`group ${group}: ${damage}`);
    }
  }

  /**
   * Asks a replica to save a group. Prefers the replica that uploaded the group's table files
   * for the last backup, and otherwise asks the leader.
   */
  async #save(group: number, name: string): Promise<BackupGroup> {
    const { clock, access } = this.#parts, last = this.#last?.groups[group];
    let node = last?.saved_by;
    const usable = last?.files.filter((file) => this.#shared?.isUsable(file)) ?? [];
    const hasState = filesOf(usable).length === filesOf(last?.files ?? []).length;
    const known = {
      last: hasState ? last?.files[0]?.key : undefined,
      ...node !== undefined && { tables: usable.filter(({ key }) => tablePartOf(key)) },
      savepoint: this.#savepoints.of(group),
    };
    let leaderlessMs: number | undefined;
    let failures = 0;
    let pauses = 0;
    let beganMs = clock.monotonicMs();
    for (;;) {
      this.#signal.throwIfAborted();
      const fields = { backup: `${name}-${failures}`, ...known };
      const saved = node === undefined
        ? undefined
        : await access.askNode?.(node, group, "back_up_replica", fields);
      const isSaving = saved && "step" in saved && saved.step && saved.step.progress !== "failed";
      if (!isSaving) node = undefined;
      const result = isSaving ? saved : await access.ask(group, "back_up", fields);
      const nowMs = clock.monotonicMs();
      if ("unavailable" in result) {
        leaderlessMs ??= nowMs;
        if (nowMs - leaderlessMs > LEADERLESS_MS_MAX) {
          throw new Error(`group ${group} has no leader`);
        }
      } else {
        leaderlessMs = undefined;
        const { step } = result;
        if (step === undefined) throw new Error(`the leader of group ${group} makes no backups`);
        if (step.lacksSavepoint) {
          throw new SavepointLost(`group ${group} keeps changing its leader`);
        }
        if (step.progress === "failed") {
          if (++failures >= FAILURES_MAX) throw new Error(`group ${group}: ${step.error}`);
          beganMs = nowMs;
        } else if (step.progress !== "running") {
          this.#untilMs = Math.min(this.#untilMs, beganMs + step.keepsMs);
          return groupOf(group, step, last);
        }
      }
      await pause(clock, backoffMs(BACKOFF, ++pauses), this.#signal);
    }
  }
}

function groupOf(group: number, step: BackupStep, last: BackupGroup | undefined): BackupGroup {
  const times = { at: new Date(step.atMs).toISOString(), stamp_ms: step.stampMs };
  if (step.progress === "unchanged" && last !== undefined) return { ...last, ...times };
  const { index, streams, files, nodeId, savedBy } = step;
  return {
    group,
    ...times,
    index,
    streams,
    files,
    ...nodeId !== undefined && { node_id: nodeId },
    ...savedBy !== undefined && { saved_by: savedBy },
  };
}
