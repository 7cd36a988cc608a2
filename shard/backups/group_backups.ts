/**
 * Saves the states of a shard's groups for backups.
 *
 * `node/backups/backups.ts` asks the leader of each group to save its state, and polls until it is
 * done. So no request takes long, and a new leader simply starts over.
 *
 * A group has only one export at a time, so a backup blocks RaftSnapshots for the disk and for
 * other nodes. To keep a slow store from delaying those, up to `AHEAD_BYTES_MAX` of the export is
 * buffered in memory.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import type { Group } from "../../group/mod.ts";
import { type Clock, messageOf, pause, type Random } from "../../io/mod.ts";
import type { BackupFile, BackupObjects } from "../../protocol/mod.ts";
import {
  lifeInKey,
  objectsIn,
  statePartKey,
  statePartOf,
  tablePartOf,
} from "../../storage/backups/mod.ts";
import {
  ColdError,
  type ColdErrorKind,
  type ColdObject,
  type ColdStore,
  decodeHeader,
  groupPrefix,
  HEADER_BYTES,
  mayBeCompressed,
  objectKey,
  objectNameOf,
  plainBytes,
  readLayout,
  sizesOf,
  unlessAborted,
} from "../../storage/cold/mod.ts";
import { nodeOf } from "../../storage/member.ts";
import {
  flag,
  integer,
  list,
  oneOf,
  optional,
  record,
  text,
  uint,
} from "../../stream/codec/fields.ts";
import type { Field, ObjectOf } from "../../stream/codec/fields.ts";
import { retainTables } from "../../stream/mod.ts";
import { leadsNow } from "../cold/new_object.ts";
import { isDamage } from "../cold/object_bytes.ts";
import type { OtherUsers } from "../cold/other_users.ts";
import { TimeSlices } from "../time_slices.ts";
import { BackupTimes } from "./backup_times.ts";
import type { OwnBackups } from "./own_backups.ts";
import { Savepoints } from "./savepoints.ts";
import { isWhole, StateFiles } from "./state_files.ts";

/** A node that has just started can take a while to record its life in a slow store. */
const LIFE = { waitMsMax: 15_000, pollMs: 500 };
/** Bytes of a file that are read at a time. */
const READ_BYTES = 1 << 20;
/** How long the result of saving a group's state is remembered. */
const REMEMBERED_MS = 3_600_000;

const stateFile = { key: text, size: uint, sha256: text };

/** Fields of the request to save a group's state. */
export const backupFields = {
  /** Identifies the backup. */
  backup: text,
  /**
   * The key of one file of the group's last saved state. If the group hasn't changed since then,
   * the backup reuses that state.
   */
  last: optional(text),
  /** The table files of the last saved state that are still in the store. */
  tables: optional(list(record(stateFile))),
  /**
   * Names the savepoint (the subscription cursors as they were when the backup began) to save with
   * the state.
   */
  savepoint: optional(record({ name: text, indexMax: uint })),
};

type BackupFields = ObjectOf<typeof backupFields>;

/** Fields of a {@linkcode BackupStep}. */
export const backupStep: Field<BackupStep> = record({
  /** `unchanged` means that the last saved state is still current. */
  progress: oneOf("running", "unchanged", "done", "failed"),
  /** The state has everything that was acknowledged before this time. */
  atMs: integer,
  /** Minimum time for which the objects that the state refers to are retained. */
  keepsMs: uint,
  index: uint,
  /** Group time of the last entry in the state. */
  stampMs: uint,
  streams: uint,
  files: list(record(stateFile)),
  /** The node whose own store has the files; undefined if all nodes share one. */
  nodeId: optional(uint),
  /** The node whose tables of parked streams were saved; undefined if the state has no tables. */
  savedBy: optional(uint),
  error: optional(text),
  /**
   * Set if saving failed because the replica doesn't have the requested savepoint (the
   * subscription cursors as they were when the backup began).
   */
  lacksSavepoint: optional(flag),
});

/** The progress of saving a group's state. */
export type BackupStep = ObjectOf<{
  progress: Field<"running" | "unchanged" | "done" | "failed">;
  atMs: Field<number>;
  keepsMs: Field<number>;
  index: Field<number>;
  stampMs: Field<number | undefined>;
  streams: Field<number>;
  files: Field<readonly BackupFile[]>;
  nodeId: Field<number | undefined>;
  savedBy: Field<number | undefined>;
  error: Field<string | undefined>;
  lacksSavepoint: Field<boolean | undefined>;
}>;

/** Options of {@linkcode GroupBackups}. */
export interface GroupBackupsOptions {
  readonly store: ColdStore;
  /** Full id of the formation. */
  readonly formation: string;
  /** Tracks the other clusters that use the store. Only set for a shared store. */
  readonly users: OtherUsers | undefined;
  /** Set if the store is this node's own. */
  readonly own: OwnBackups | undefined;
  /** How long objects stay after their last reference is gone. */
  readonly keepsMs: number;
  readonly clock: Clock;
  readonly random: Random;
}

/** Why a file can't be read. */
export interface StoredFailure {
  readonly failed: ColdErrorKind;
  readonly message: string;
}

/** A part of a file in this node's store. */
export type StoredBytes = { readonly size: number; readonly bytes: Uint8Array } | StoredFailure;

/** Objects that a state refers to. */
export type StoredObjectList = BackupObjects | StoredFailure;

/** A save of a group's state, in progress or finished. */
interface Saving {
  step: BackupStep;
  readonly beganMs: number;
}

/** Saves the states of a shard's groups for backups, and serves the saved files. */
export class GroupBackups {
  readonly savepoints: Savepoints;
  readonly times: BackupTimes = new BackupTimes();
  readonly #options: GroupBackupsOptions;
  /** Current and recent saves, keyed by `backup/group`. */
  readonly #savings = new Map<string, Saving>();
  readonly #stopping = new AbortController();
  #storedBytes = 0;
  /** The end of the promise chain that saves one group at a time. */
  #tail: Promise<void> = Promise.resolve();

  constructor(options: GroupBackupsOptions) {
    this.#options = options;
    this.savepoints = new Savepoints(options.clock);
  }

  /** Bytes of states that were stored since the start. */
  get storedBytes(): number {
    return this.#storedBytes;
  }

  /** Starts to save an up-to-date replica's state, or returns the progress of that save. */
  step(group: Group, { backup, last, tables = [], savepoint }: BackupFields): BackupStep {
    const nowMs = this.#options.clock.monotonicMs();
    const name = `${backup}/${group.id}`;
    const known = this.#savings.get(name);
    if (known !== undefined) return known.step;
    for (const [other, { beganMs, step }] of this.#savings) {
      const isOld = nowMs - beganMs > REMEMBERED_MS && step.progress !== "running";
      if (isOld) this.#savings.delete(other);
    }
    const saving: Saving = { beganMs: nowMs, step: this.#stepOf(group, { progress: "running" }) };
    if (this.#isUnchanged(group, last) && hasSameTables(group, tables)) {
      return { ...saving.step, progress: "unchanged" };
    }
    this.#savings.set(name, saving);
    this.#tail = this.#tail.then(async () => {
      try {
        saving.step = await this.#save(group, tables, savepoint);
      } catch (reason) {
        const error = messageOf(reason);
        saving.step = this.#stepOf(group, { progress: "failed", error });
      }
    });
    return saving.step;
  }

  /**
   * Returns a range of a stored file, truncated at the end of the file, and the file's size.
   *
   * @param length at most `FETCH_BYTES_MAX`
   */
  async read(
    group: number,
    { key, offset, length }: { key: string; offset: number; length: number },
  ): Promise<StoredBytes> {
    const { store, own } = this.#options;
    own?.use(group);
    try {
      const size = await storedSize(store, key);
      const bytes = await store.get(key, offset, Math.max(0, Math.min(length, size - offset)));
      return { size, bytes };
    } catch (reason) {
      if (reason instanceof ColdError) return { failed: reason.kind, message: reason.message };
      throw reason;
    }
  }

  /** Lists the objects that a saved state refers to. @param key the state's first file */
  async objects(key: string): Promise<StoredObjectList> {
    const { store, own, formation } = this.#options;
    const name = statePartOf(key);
    if (name === undefined) return { failed: "not_found", message: `${key} is not a state` };
    own?.use(name.group);
    const parts = async function* () {
      for (let part = name.part;; part++) {
        const next = statePartKey({ ...name, part });
        const size = await storedSize(store, next);
        for (let at = 0; at < size; at += READ_BYTES) {
          yield await store.get(next, at, Math.min(READ_BYTES, size - at));
        }
      }
    };
    try {
      const scope = { formation, group: name.group };
      const needed = (await objectsIn(parts()))
        .filter(({ number }) => own?.isPinned(name, number) !== true)
        .map(({ number, term, length }) => ({ ...scope, number, term, bytes: length }));
      const compressed = new Set(needed.filter(mayBeCompressed).map(objectKey));
      const sizes = await sizesOf(store, groupPrefix(scope), compressed);
      const objects = [];
      for (const object of needed) {
        const key = objectKey(object);
        objects.push({ key, size: sizes.get(key) ?? await sizeByHead(store, object) });
      }
      return { objects };
    } catch (reason) {
      if (reason instanceof ColdError) return { failed: reason.kind, message: reason.message };
      throw reason;
    }
  }

  /** Aborts the saves in progress and waits for them to end. */
  async stop(): Promise<void> {
    this.#stopping.abort(new Error("the node is stopping"));
    this.savepoints.stop();
    await Promise.all([this.#tail, this.#options.own?.stop()]);
  }

  #stepOf(group: Group, step: Pick<BackupStep, "progress"> & Partial<BackupStep>): BackupStep {
    const { clock, keepsMs, store } = this.#options;
    const isOwn = !store.isShared;
    return {
      atMs: Math.floor(clock.wallMs()),
      keepsMs,
      index: group.status().appliedIndex,
      stampMs: Math.floor(group.state.stampMs),
      streams: group.state.streamCount,
      files: [],
      ...isOwn && { nodeId: nodeOf(group.member) },
      ...step,
    };
  }

  /**
   * Whether the group is unchanged since its last saved state. This compares log indexes, which
   * is only valid if that state was saved in the cluster's current life.
   */
  #isUnchanged(group: Group, last: string | undefined): boolean {
    const name = last === undefined ? undefined : statePartOf(last);
    const { users, formation } = this.#options;
    return name !== undefined && users?.life !== undefined &&
      name.formation === formation && name.group === group.id &&
      name.life === lifeInKey(users.life) && name.index === group.status().appliedIndex;
  }

  async #save(
    group: Group,
    known: readonly BackupFile[],
    wanted: BackupFields["savepoint"],
  ): Promise<BackupStep> {
    const { clock, users, own, formation, random } = this.#options;
    const { signal } = this.#stopping;
    // The name of the saved state includes the id of the cluster's current life, to show later who
    // wrote it. Refresh the list of the store's users to get that id.
    await users?.refresh(signal);
    const untilMs = clock.monotonicMs() + LIFE.waitMsMax;
    while (users !== undefined && users.life === undefined) {
      if (clock.monotonicMs() > untilMs) throw new Error("the store doesn't know this node yet");
      await pause(clock, LIFE.pollMs, signal);
      signal.throwIfAborted();
      await users.refresh(signal);
    }
    const follows = known.length > 0 && !group.leads, askedMs = Math.floor(clock.wallMs());
    const failure = follows && await unlessAborted(Promise.resolve(group.catchUp()), signal);
    while (group.exports.underWay !== undefined) {
      await unlessAborted(group.exports.underWay, signal);
    }
    if (follows ? failure || !group.caughtUp : !leadsNow(group)) {
      throw new Error("the leader of the group has changed");
    }
    const savepoint = wanted && this.savepoints.get(group, wanted.name, wanted.indexMax);
    if (wanted && !savepoint && group.state.cursorSets.size > 0) {
      // mark: a replica lacks the cursors from the beginning of a backup
      return this.#stepOf(group, { progress: "failed", lacksSavepoint: true });
    }
    const step = this.#stepOf(group, { progress: "done", ...follows && { atMs: askedMs } });
    const name = {
      formation,
      group: group.id,
      // If the savepoint's older cursors are saved, name the state after the savepoint's index, so
      // that `#isUnchanged()` doesn't mistake the saved state for the current one.
      index: savepoint?.cursors.isEmpty === false ? savepoint.index : step.index,
      life: users?.life ?? "",
      random: Buffer.from(random.bytes(8)).toString("hex"),
    };
    own?.hold(group, name);
    const files = new StateFiles(this.#options, name, signal, (bytes) => {
      this.#storedBytes += bytes;
    });
    const slices = new TimeSlices(clock);
    const { chunks, tables } = group.snapshot(undefined, savepoint?.cursors);
    const release = retainTables(tables);
    try {
      for (const chunk of chunks) {
        // `files.add()` indexes the chunk, which takes about as long as exporting it did. So let
        // other work run between the two if the time slice is used up.
        if (slices.isOver) await slices.yieldToEventLoop();
        await files.add(chunk);
        if (slices.isOver) await slices.yieldToEventLoop();
        signal.throwIfAborted();
      }
      const all = [...await files.end()];
      for (const table of tables) all.push(...await files.addTable(table, known));
      return { ...step, files: all, ...tables.length > 0 && { savedBy: nodeOf(group.member) } };
    } finally {
      release();
    }
  }
}

/**
 * Whether `files` contain exactly the group's current tables. Tables can change without a log
 * entry, for example to erase deleted streams.
 */
function hasSameTables({ state: { streams } }: Group, files: readonly BackupFile[]): boolean {
  return new Set(files.map(({ key }) => tablePartOf(key)?.id)).size === streams.tables.length &&
    streams.tables.every((table) => isWhole(table, files));
}

/**
 * Reads an object's size from its header. Used for objects that are uncompressed, or are still in
 * the folder of the cluster that this one was recovered from.
 */
async function sizeByHead(store: ColdStore, object: ColdObject): Promise<number> {
  try {
    return (await readLayout(store, object)).size;
  } catch (reason) {
    // Don't fail on a damaged object, because the backup's folder may have a copy already. If it
    // doesn't, the damage is reported when the object is copied.
    if (isDamage(reason)) return plainBytes(object);
    throw reason;
  }
}

/**
 * Returns the size of a stored file. After a recovery, an object may still be in the old cluster's
 * folder; its size is then read from its header.
 */
async function storedSize(store: ColdStore, key: string): Promise<number> {
  const stat = await store.stat(key);
  if (stat !== undefined) return stat.size;
  const header = objectNameOf(key) && decodeHeader(await store.get(key, 0, HEADER_BYTES));
  if (header !== undefined) return (await readLayout(store, header)).size;
  throw new ColdError("not_found", store.name, key, "the file is missing");
}
