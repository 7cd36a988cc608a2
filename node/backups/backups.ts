import type { MaybePromise } from "../../group/mod.ts";
import { BackgroundTask, backoffMs, logFailure, type LogLine, messageOf } from "../../io/mod.ts";
import { Serial } from "../../io/serial.ts";
import { FITNESS } from "../../peer/mod.ts";
import {
  type BackupManifest,
  type BackupSummary,
  backupSummary,
  isBackupId,
  type Operation,
} from "../../protocol/mod.ts";
import {
  type BackupRounds,
  EarlyRetries,
  type GroupAccess,
  type OpenShard,
  type ShardSetup,
  type StoreOutage,
} from "../../shard/mod.ts";
import {
  BackupPruner,
  heldBackups,
  holdBackup,
  holdKey,
  listBackups,
  manifestKey,
  readManifest,
  releaseBackup,
  timeOfBackup,
  verifyBackup,
  writeEndMarks,
} from "../../storage/backups/mod.ts";
import { ColdError, isIncomplete, type Life } from "../../storage/cold/mod.ts";
import { Operations } from "../operations.ts";
import { withDeadline } from "../routing/retry.ts";
import { type BackupKind, type BackupParts, makeBackup, type NewBackup } from "./make_backup.ts";
import { VerificationTurns } from "./shared_files.ts";
import { StoredFiles } from "./stored_files.ts";

/** Maximum time between two checks of whether this node has to make a backup now. */
const CHECK_MS = 5_000;
/** Time until the first backup of a new cluster. */
const FIRST_MS = 60_000;
/** Pause after a failed automatic backup. It doubles with each failure, up to the interval. */
const RETRY_MS = 5_000;
const IMPAIRED_POLL_MS = 1_000;
/** Timeout for a backup if each node has its own store. */
const OWN_BACKUP_MS_MAX = 3_600_000;

/**
 * What backups need to know about the shared cold store: whether an older clone of this
 * cluster uses it, too, and which time limits apply to backups.
 */
export interface BackupUsers {
  refresh(signal: AbortSignal): Promise<void>;
  readonly older: Life | undefined;
  readonly backupMs: number;
  readonly retentionMs?: number;
}

/** Maximum number of holds that a node remembers. A reader that is killed never releases its own. */
const KNOWN_HOLDS_MAX = 16;

/** How far this node's clock may be ahead of the cold store's clock. */
const SKEW_MS_MAX = 15 * 60_000;

/** Options of {@linkcode Backups}. */
export interface BackupsOptions extends BackupParts {
  /** Access to this node's own replicas. Requests are never forwarded to another node. */
  readonly local: GroupAccess;
  /** Tracks who else uses the shared cold store; undefined if each node has its own store. */
  readonly users: BackupUsers | undefined;
  /** Returns whether the store fails on this node, although it works on others. */
  readonly failsHere?: () => boolean;
  /** Knows when the store is back after a failure. */
  readonly outage?: StoreOutage | undefined;
}

/**
 * Makes backups: regularly if all nodes share a store, and when an operator asks for one.
 *
 * The node that leads group 0 makes the regular ones. While the leader changes, two nodes may do
 * this at the same time, which only costs a few requests.
 */
export class Backups {
  readonly #options: BackupsOptions;
  readonly #operations: Operations;
  readonly #pruner: BackupPruner | undefined;
  /** Ids of backups deleted by this node, so that a retried delete succeeds. */
  readonly #removed = new Set<string>();
  readonly #turns: VerificationTurns;
  readonly #task: BackgroundTask;
  readonly #retries: Readonly<Record<"made" | "pruned", EarlyRetries>>;
  /** Whether this node leads group 0, and so makes the regular backups. */
  #leads = false;
  /** When the cluster's next backup is due. */
  #dueMs: number;
  /** Monotonic time at which to list the backups in the store again. */
  #readMs = -Infinity;
  /** Monotonic time before which this node doesn't attempt another automatic backup. */
  #tryMs = -Infinity;
  /** Automatic backups that have failed since the last complete backup. */
  #failuresInRow = 0;
  /** This node only makes one backup at a time. */
  readonly #serial = new Serial();
  /** Wall time at which the last backup completed; undefined if there is none or it is unknown. */
  #lastMs: number | undefined;
  /** Errors of the last automatic backup (`made`) and of the last pruning (`pruned`). */
  #problems: { made?: string | undefined; pruned?: string | undefined } = {};
  /** Whether the last pruning found that the store's listing is incomplete. */
  #hasGap = false;
  #hasEndMarks = false;
  /** Ids of the backups that this node has made since it last pruned. Listings must have them. */
  readonly #made = new Set<string>();
  /** Keys of the latest holds that this node has written. Listings must have them, too. */
  readonly #holds = new Set<string>();
  #completed = 0;
  #failed = 0;
  #hasLoggedOlder = false;

  constructor(options: BackupsOptions) {
    this.#options = options;
    const { clock, random, store, setup, users, outage } = options;
    this.#retries = { made: new EarlyRetries(outage), pruned: new EarlyRetries(outage) };
    this.#operations = new Operations(clock, random);
    this.#turns = new VerificationTurns(random);
    this.#dueMs = clock.monotonicMs() + Math.min(FIRST_MS, setup.intervalMs);
    this.files = new StoredFiles(options.local, setup.formation);
    this.#pruner = store &&
      new BackupPruner(
        store,
        setup.formation,
        users?.backupMs ?? OWN_BACKUP_MS_MAX,
        setup.retentionMs,
      );
    this.#task = new BackgroundTask({
      step: () => this.#backUpIfDue(),
      onError: logFailure(options.log, "cannot make backups", "error"),
      repeat: { clock: options.clock, everyMs: Math.min(CHECK_MS, setup.intervalMs / 4) },
    });
    if (store !== undefined && setup.intervalMs > 0) this.#task.start();
    else if (setup.retentionMs) {
      const needs = "--cold-backend s3 and a --backup-interval";
      options.log(`--backup-retention has no effect: automatic backups need ${needs}`, "warn");
    }
  }

  /**
   * Runs an operator's request, and gives up once the shared store is found to fail on this node
   * alone, so that the caller can ask another node.
   *
   * @throws ColdError
   */
  async unlessImpaired<T>(work: () => MaybePromise<T>): Promise<T> {
    const { clock, store, failsHere } = this.#options;
    if (store === undefined) return await work();
    let running: Promise<[T]> | undefined;
    while (!failsHere?.()) {
      running ??= Promise.all([work()]);
      const done = await withDeadline(clock, clock.monotonicMs() + IMPAIRED_POLL_MS, running);
      if (done !== undefined) return done[0];
    }
    const detail = "the store only fails on this node; ask another one, with --url or --config";
    throw new ColdError("unavailable", store.name, "", detail);
  }

  /** Returns this node's backup counters, and the times of the last and the next backup. */
  facts(): BackupRounds {
    const { store, setup: { intervalMs, retentionMs }, clock, users } = this.#options;
    const isRegular = store !== undefined && intervalMs > 0;
    return {
      intervalMs: isRegular ? intervalMs : 0,
      retentionMs: isRegular ? retentionMs ?? users?.retentionMs ?? 0 : 0,
      lastMs: this.#leads ? this.#lastMs : undefined,
      dueMs: this.#leads ? clock.wallMs() + this.#dueMs - clock.monotonicMs() : undefined,
      problem: this.#problems.made ?? this.#problems.pruned,
      isFailing: this.#leads && (this.#problems.made !== undefined || this.#hasGap),
      completed: this.#completed,
      failed: this.#failed,
    };
  }

  /** The files of backups in this node's store. */
  readonly files: StoredFiles;

  /** Returns the progress of an operation; undefined if there is none with this id. */
  operation(id: string): Operation | undefined {
    return this.#operations.get(id);
  }

  /**
   * Starts a backup that an operator requested. It doesn't replace an automatic backup.
   *
   * @param request idempotency key: a retry gets the same backup, and a new request a new one
   */
  begin(kind: Exclude<BackupKind, "automatic"> = "kept", request = ""): Operation {
    return this.#operations.begin(`${kind} backup ${request}`, async (onProgress) => {
      const total = this.#options.access.groupCount;
      onProgress({ done: 0, total });
      return { backup: await this.#make(kind, (done) => onProgress({ done, total })) };
    });
  }

  /** Backups in the store, the newest first. @throws ColdError */
  async list(): Promise<BackupSummary[]> {
    const { store, setup: { formation } } = this.#options;
    const { signal } = this.#task;
    if (store === undefined) return [];
    const found: BackupSummary[] = [];
    for (const id of await listBackups(store, formation, signal, this.#made)) {
      const manifest = await this.#read(id);
      if (manifest !== undefined) found.push(backupSummary({ id, manifest }));
    }
    return found;
  }

  /**
   * Puts a temporary hold on a backup, and returns its manifest; undefined if it doesn't exist.
   *
   * @param reader unique id of the backup's reader, in hex digits
   * @throws ColdError
   */
  async hold(id: string, reader: string): Promise<BackupManifest | undefined> {
    const { store, setup: { formation } } = this.#options;
    if (store === undefined || !isBackupId(id)) return undefined;
    await holdBackup(store, { formation, id, reader }, this.#task.signal);
    this.#holds.add(holdKey({ formation, id, reader }));
    const [oldest = ""] = this.#holds;
    if (this.#holds.size > KNOWN_HOLDS_MAX) this.#holds.delete(oldest);
    const manifest = await this.#read(id);
    if (manifest === undefined) await this.release(id, reader);
    return manifest;
  }

  /**
   * Ends the hold that `reader` has on a backup. A hold keeps a backup from being deleted
   * while it is being read.
   *
   * @throws ColdError
   */
  async release(id: string, reader: string): Promise<void> {
    const { store, setup: { formation } } = this.#options;
    if (store === undefined || !isBackupId(id)) return;
    await releaseBackup(store, { formation, id, reader }, this.#task.signal);
    this.#holds.delete(holdKey({ formation, id, reader }));
  }

  /** Whether any reader has a hold that protects the backup from deletion. @throws ColdError */
  async isHeld(id: string): Promise<boolean> {
    const { store, setup: { formation }, clock } = this.#options;
    const nowMs = clock.wallMs() - SKEW_MS_MAX;
    return store !== undefined &&
      (await heldBackups(store, formation, nowMs, this.#task.signal, false, this.#holds)).has(id);
  }

  /**
   * Deletes a backup, and later its unreferenced files. Returns whether it existed. Idempotent.
   *
   * @throws ColdError
   */
  async remove(id: string): Promise<boolean> {
    const { store, setup: { formation } } = this.#options;
    if (store === undefined || !isBackupId(id)) return false;
    if (this.#removed.has(id)) return true;
    const { signal } = this.#task;
    if (await store.stat(manifestKey(formation, id), signal) === undefined) return false;
    // mark: an operator deletes a backup
    await store.delete(manifestKey(formation, id), signal);
    this.#removed.add(id);
    void this.#pruneInTurn();
    return true;
  }

  /** Begins to read all files of a backup; undefined if there is none with this id. @throws ColdError */
  async verify(id: string): Promise<Operation | undefined> {
    const { store, clock } = this.#options;
    const manifest = store && isBackupId(id) ? await this.#read(id) : undefined;
    if (store === undefined || manifest === undefined) return undefined;
    const { signal } = this.#task;
    return this.#operations.begin(`verify ${id}`, async (report) => {
      const onProgress = (done: number, total: number) => report({ done, total });
      const problems = await verifyBackup(manifest, { store, clock, signal, onProgress });
      if (problems.length > 0 && await this.#read(id) === undefined) {
        throw new Error("the backup was deleted or replaced in the meantime");
      }
      return { problems };
    });
  }

  /** Stops everything in progress. */
  stop(): void {
    void this.#task.stop();
  }

  /** The manifest of a backup; undefined if there is none. @throws ColdError */
  async #read(id: string): Promise<BackupManifest | undefined> {
    const { store, setup: { formation } } = this.#options;
    try {
      return store && await readManifest(store, formation, id, this.#task.signal);
    } catch (reason) {
      if (reason instanceof ColdError && reason.kind === "not_found") return undefined;
      throw reason;
    }
  }

  /** Makes a backup if one is due and this node has to make it. Never throws. */
  async #backUpIfDue(): Promise<void> {
    const { clock, local, setup: { intervalMs }, log } = this.#options;
    this.#leads = !("unavailable" in await local.ask(0, "time", {}));
    const nowMs = clock.monotonicMs();
    const mayRetry = (work: "made" | "pruned") =>
      this.#retries[work].take(this.#problems[work] !== undefined, nowMs);
    if (mayRetry("made")) this.#tryMs = this.#readMs = nowMs;
    if (mayRetry("pruned")) await this.#pruneInTurn();
    const isDue = () => this.#leads && nowMs >= Math.max(this.#dueMs, this.#tryMs);
    try {
      // After a failure, check whether an operator has made a backup through another node.
      const hasFailed = this.#leads && this.#problems.made !== undefined;
      if (isDue() || nowMs >= this.#readMs || hasFailed) await this.#readLast();
      if (!isDue()) return;
      this.#tryMs = nowMs + intervalMs;
      this.#retries.made.began(nowMs);
      if (await this.#isFirstUser()) await this.#make("automatic");
      this.#problems.made = undefined;
    } catch (reason) {
      if (this.#task.signal.aborted) return;
      this.#problems.made = `the backup failed: ${messageOf(reason)}`;
      const pauseMs = backoffMs({ minMs: RETRY_MS, maxMs: intervalMs }, ++this.#failuresInRow);
      this.#tryMs = Math.min(this.#tryMs, clock.monotonicMs() + pauseMs);
      // The early retries would flood the log.
      if (this.#failuresInRow > 1 && pauseMs < intervalMs) return;
      log(`${this.#problems.made}; the next one is due in ${pauseMs / 1_000} s`, "warn");
    }
  }

  /** Finds out when the last backup was made, perhaps by another node. Never throws. */
  async #readLast(): Promise<void> {
    const { store, setup: { formation, intervalMs }, clock } = this.#options;
    if (store === undefined) return;
    this.#readMs = clock.monotonicMs() + intervalMs;
    try {
      const [newest] = await listBackups(store, formation, this.#task.signal);
      if (newest !== undefined) this.#madeAt(timeOfBackup(newest));
    } catch {
      // Ignore the error. If a backup is due, that backup fails, too, and reports the cause.
    }
  }

  /** Records a complete backup. */
  #madeAt(lastMs: number): void {
    if (this.#lastMs !== undefined && lastMs <= this.#lastMs) return;
    const { clock, setup: { intervalMs } } = this.#options;
    this.#lastMs = lastMs;
    this.#failuresInRow = 0;
    this.#problems.made = undefined;
    // Cap the delay, because `lastMs` may come from another node's wrong clock.
    const leftMs = Math.min(lastMs + intervalMs - clock.wallMs(), intervalMs);
    this.#dueMs = clock.monotonicMs() + leftMs;
  }

  /**
   * Whether no other copy of the cluster makes backups in this store. Otherwise, a recovery could
   * mistake the backup of a copy for the newest one.
   */
  async #isFirstUser(): Promise<boolean> {
    const { users, log } = this.#options;
    await users?.refresh(this.#task.signal);
    const older = users?.older;
    if (older === undefined) {
      this.#hasLoggedOlder = false;
      return true;
    }
    if (!this.#hasLoggedOlder) {
      log(
        `a copy of this cluster that began earlier (${older.id}) uses the same cold storage; while it ` +
          "runs, this cluster only makes backups when asked to",
        "warn",
      );
    }
    this.#hasLoggedOlder = true;
    return false;
  }

  /** Waits for any backup in progress, then makes a new backup and removes old ones. */
  async #make(kind: BackupKind, onGroup?: (count: number) => void): Promise<NewBackup> {
    return await this.#serial.run(() => this.#makeNow(kind, onGroup));
  }

  async #makeNow(kind: BackupKind, onGroup?: (count: number) => void): Promise<NewBackup> {
    const { clock, users } = this.#options;
    const late = new AbortController();
    const timer = clock.setTimer(users?.backupMs ?? OWN_BACKUP_MS_MAX, () => {
      late.abort(new Error("it took too long"));
    });
    const signal = AbortSignal.any([this.#task.signal, late.signal]);
    try {
      const made = await makeBackup(this.#options, kind, this.#turns, signal, onGroup);
      this.#completed++;
      this.#madeAt(timeOfBackup(made.id));
      const { store, setup: { formation } } = this.#options;
      if (store !== undefined) this.#made.add(made.id);
      const stat = await store?.stat(manifestKey(formation, made.id), signal);
      await this.#prune(stat?.modifiedMs ?? 0, signal);
      return made;
    } catch (reason) {
      this.#failed++;
      // Prune anyway, or the state files of failed backups pile up until one succeeds.
      // Skip this if the store itself failed, because pruning would fail, too.
      if (!(reason instanceof ColdError)) {
        await this.#prune(clock.wallMs() - SKEW_MS_MAX, this.#task.signal);
      }
      throw reason;
    } finally {
      timer.cancel();
    }
  }

  /** Prunes after any backup in progress has ended, which may reuse files of a deleted one. */
  #pruneInTurn(): Promise<void> {
    const { clock } = this.#options;
    return this.#serial.run(() => this.#prune(clock.wallMs() - SKEW_MS_MAX, this.#task.signal));
  }

  /** Removes old backups. Never throws, because the next backup triggers another attempt. */
  async #prune(nowMs: number, signal: AbortSignal): Promise<void> {
    const { store, setup: { formation }, clock } = this.#options;
    this.#retries.pruned.began(clock.monotonicMs());
    try {
      if (store !== undefined && !this.#hasEndMarks) await writeEndMarks(store, formation, signal);
      this.#hasEndMarks = true;
      const made = Array.from(this.#made, (id) => manifestKey(formation, id));
      await this.#pruner?.prune(nowMs, signal, [...made, ...this.#holds]);
      this.#made.clear();
      this.#problems.pruned = undefined;
      this.#hasGap = false;
    } catch (reason) {
      if (signal.aborted) return;
      this.#hasGap ||= isIncomplete(reason);
      this.#problems.pruned = `cannot remove old backups: ${messageOf(reason)}`;
      this.#options.log(`${this.#problems.pruned}; will try again after the next backup`, "warn");
    }
  }
}

/** Creates `Backups` on shard 0, which runs group 0 and serves operators; else undefined. */
export function backupsOf(
  { index, backups: setup }: ShardSetup,
  { clock, random }: Pick<BackupsOptions, "clock" | "random">,
  { tier, shard }: OpenShard,
  access: GroupAccess,
  local: GroupAccess,
  log: LogLine,
): Backups | undefined {
  if (index !== 0 || setup === undefined) return undefined;
  const store = tier?.store.isShared === true ? tier.store : undefined;
  const { users, outage } = tier ?? {};
  const failsHere = (): boolean => shard.fitness.has(FITNESS.coldStore);
  return new Backups({ access, local, store, users, failsHere, outage, setup, clock, random, log });
}
