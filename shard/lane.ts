import type { CommandPayload, Group, GroupOptions } from "../group/mod.ts";
import type { Clock, CoreTime, Timer } from "../io/mod.ts";
import type { Ready } from "../raft/mod.ts";
import type { RecordLog } from "../storage/types.ts";

/** Batches that can wait for their sync while the next one is collected. */
const FLUSHES_IN_FLIGHT_MAX = 2;

/** What a lane provides for its groups. */
export type LaneOfGroups = Pick<GroupOptions, "onDirty" | "turnNowMs">;

/** The groups and their Raft output that one write to the journal makes durable. */
interface Turn {
  readonly groups: Group[];
  readonly readies: (readonly Ready<CommandPayload>[])[];
}

/**
 * Runs the turns of a journal's groups: everything that they have to write is one batch, and what
 * depends on it continues once the batch is durable.
 *
 * A turn has two synchronous halves around an asynchronous write. `collect` gathers the work of all
 * dirty groups and adds it to the journal's batch. `complete` marks it as stable, applies committed
 * entries and completes requests.
 */
export class Lane {
  readonly log: RecordLog;
  readonly groups: readonly Group[];
  /** Groups with recent activity, see {@linkcode GroupTicks}. */
  readonly active = new Set<Group>();
  readonly #clock: Clock;
  readonly #contention: Pick<CoreContention, "gapMs"> | undefined;
  readonly #onFatal: (reason: Error) => void;
  readonly #sendMessages: (() => void) | undefined;
  #dirty: Group[] = [];
  /** Work that is not being written yet, because there were too many writes in progress. */
  #collected: Turn = { groups: [], readies: [] };
  #scheduled = false;
  #inFlight = 0;
  /** Number of writes that were started. */
  #begun = 0;
  #wroteMs = -Infinity;
  /** Pending while the minimum gap since the last write hasn't passed. */
  #gapTimer: Timer | undefined;
  /** The monotonic clock, as read for this turn's first command; -1 before that. */
  #nowMs = -1;
  #failed = false;
  #nudged = false;
  #drained: (() => void) | undefined;

  constructor(options: {
    log: RecordLog;
    clock: Clock;
    /** Sets the pause between writes; undefined if there is none. */
    contention: Pick<CoreContention, "gapMs"> | undefined;
    groups: (lane: LaneOfGroups) => readonly Group[];
    /** Called when a write or fsync fails. The lane can't guarantee durability after that. */
    onFatal: (reason: Error) => void;
    /** Sends the groups' messages to other nodes; undefined if there are none. */
    sendMessages?: () => void;
  }) {
    this.log = options.log;
    this.#clock = options.clock;
    this.#contention = options.contention;
    this.#onFatal = options.onFatal;
    this.#sendMessages = options.sendMessages;
    this.groups = options.groups({
      onDirty: (group) => {
        this.#dirty.push(group);
        this.#schedule();
      },
      turnNowMs: () => {
        if (this.#nowMs < 0) this.#nowMs = this.#clock.monotonicMs();
        return this.#nowMs;
      },
    });
  }

  /**
   * Requests a turn even if no group has anything to write, because the log has a mark to write.
   */
  nudge(): void {
    this.#nudged = true;
    this.#schedule();
  }

  /**
   * Stores how much of each group is known to be committed. After a restart, no leader can then make the
   * replica remove it.
   */
  storeCommitIndexes(): void {
    // Use the applied index, because applied entries are both committed and durable here.
    this.log.putCommitIndexes?.(this.groups.map(({ id, core }) => [id, core.appliedIndex]));
  }

  /** Resolves when nothing is waiting to be written. */
  async drain(): Promise<void> {
    while (!this.#failed && (this.#dirty.length > 0 || this.#writing || this.#nudged)) {
      await new Promise<void>((resolve) => this.#drained = resolve);
    }
  }

  /** Sequence number of the oldest write in flight, or 0; see `DiskPace`. Writes end in order. */
  get oldestWrite(): number {
    return this.#inFlight === 0 ? 0 : this.#begun - this.#inFlight + 1;
  }

  get #writing(): boolean {
    return this.#inFlight > 0 || this.#collected.groups.length > 0;
  }

  #schedule(): void {
    if (this.#scheduled || this.#failed) return;
    this.#scheduled = true;
    // With a single writer, don't wait for the event loop to collect more writes.
    if (this.log.hasOneWriter) queueMicrotask(this.#turn);
    else this.#clock.defer(this.#turn);
  }

  readonly #turn = (): void => {
    this.#scheduled = false;
    this.#nowMs = -1;
    if (this.#failed) return;
    const nudged = this.#nudged;
    this.#nudged = false;
    try {
      this.#collect();
      this.#sendMessages?.();
      if (nudged || this.#collected.groups.length > 0) this.#write(nudged);
      else this.#scheduleOrIdle();
    } catch (reason) {
      this.#fail(reason);
    }
  };

  /** Starts to write the collected batch. Messages and reads continue in the meantime. */
  #write(nudged: boolean): void {
    if (this.#inFlight >= FLUSHES_IN_FLIGHT_MAX || this.#isTooSoon()) {
      this.#nudged ||= nudged;
      return;
    }
    const batch = this.#collected;
    this.#collected = { groups: [], readies: [] };
    if (this.log.needsCommitIndexes) this.storeCommitIndexes();
    const flushed = this.log.flush();
    if (flushed === undefined) return this.#complete(batch);
    this.#inFlight++;
    this.#begun++;
    flushed.then(() => {
      this.#inFlight--;
      if (!this.#failed) this.#complete(batch);
    }, this.#fail).catch(this.#fail);
  }

  /**
   * Whether the last write was too recent, see {@linkcode CoreContention}. When the pause is over,
   * there is another turn.
   */
  #isTooSoon(): boolean {
    if (this.#gapTimer !== undefined) return true;
    const gapMs = this.#contention?.gapMs ?? 0;
    if (gapMs === 0) return false;
    const nowMs = this.#clock.monotonicMs();
    const leftMs = this.#wroteMs + gapMs - nowMs;
    if (leftMs > 0) {
      this.#gapTimer = this.#clock.setTimer(leftMs, () => {
        this.#gapTimer = undefined;
        this.#schedule();
      });
      return true;
    }
    this.#wroteMs = nowMs;
    return false;
  }

  #collect(): void {
    const dirty = this.#dirty;
    this.#dirty = [];
    const { groups, readies } = this.#collected;
    for (const group of dirty) {
      const ofGroup = group.absorb();
      if (ofGroup.length > 0) {
        groups.push(group);
        readies.push(ofGroup);
      }
      // Apply what is already committed and durable now, instead of after this turn's write.
      group.advance();
      this.active.add(group);
    }
  }

  #complete({ groups, readies }: Turn): void {
    for (let i = 0; i < groups.length; i++) {
      const group = groups[i] as Group;
      group.complete(readies[i] as Turn["readies"][number]);
      this.active.add(group);
    }
    this.#sendMessages?.();
    this.#scheduleOrIdle();
  }

  /** Requests the next turn if there is work left. Otherwise, {@linkcode Lane.drain} resolves. */
  #scheduleOrIdle(): void {
    const waiting = this.#nudged || this.#collected.groups.length > 0;
    const mayWrite = this.#inFlight < FLUSHES_IN_FLIGHT_MAX && this.#gapTimer === undefined;
    if (this.#dirty.length > 0 || (waiting && mayWrite)) return this.#schedule();
    if (this.#drained !== undefined && !this.#writing && !this.#nudged) this.#release();
  }

  /** After an error, a group's state can't be trusted, so this lane stops. */
  readonly #fail = (reason: unknown): void => {
    if (this.#failed) return;
    this.#failed = true;
    this.#release();
    this.#onFatal(reason instanceof Error ? reason : new Error(String(reason)));
  };

  #release(): void {
    const drained = this.#drained;
    this.#drained = undefined;
    drained?.();
  }
}

/** How often the thread's CPU time is checked. */
const CHECK_MS = 100;
/**
 * A thread counts as saturated if it runs, or waits for its core, for more than this fraction of
 * the time.
 */
const BUSY_MIN = 0.88;
/**
 * A thread has spare capacity if it spends less than this fraction of the time running or waiting
 * for a core.
 */
const RESTED_MAX = 0.8;
/**
 * The core counts as contended if the time that the thread waits for it is at least this fraction
 * of the time that the thread runs.
 */
const WAITED_MIN = 0.5;
/** How much the pause between two writes to a journal changes after each check. */
const GAP_STEP_MS = 1;
const GAP_MS_MAX = 8;

/**
 * Detects contention for a shard's core, and spaces out journal writes while it lasts.
 *
 * Each write to a journal costs a sync, two thread switches and, on a follower, an acknowledgement.
 * If a thread has its core to itself, it pays for this with idle time. If other threads wait for
 * the core, it pays with their time, and it may depend on their work. So journals are then written
 * less often, with more data each time, until the thread has a little idle time: three nodes on one
 * core then take a fifth more appends. Longer pauses would only make everybody wait. On a core of its
 * own, even a pause of 1 ms costs 5 % of the appends.
 */
export class CoreContention {
  /** Minimum time between two writes to a journal, in ms; 0 without contention. */
  gapMs = 0;
  readonly #clock: Clock;
  #before: CoreTime | undefined;
  #checkedMs: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#checkedMs = clock.monotonicMs();
    this.#before = clock.coreTime?.();
  }

  /** Measures the thread's CPU time and adjusts `gapMs`, at most once per `CHECK_MS`. */
  tick(nowMs: number): void {
    const tookMs = nowMs - this.#checkedMs;
    if (tookMs < CHECK_MS) return;
    const before = this.#before;
    const now = this.#clock.coreTime?.();
    this.#checkedMs = nowMs;
    this.#before = now;
    if (before === undefined || now === undefined) return;
    const ranMs = now.ranMs - before.ranMs;
    const waitedMs = now.waitedMs - before.waitedMs;
    const busy = (ranMs + waitedMs) / tookMs;
    if (waitedMs < ranMs * WAITED_MIN || busy < RESTED_MAX) {
      this.gapMs = Math.max(0, this.gapMs - GAP_STEP_MS);
    } else if (busy > BUSY_MIN) {
      this.gapMs = Math.min(GAP_MS_MAX, this.gapMs + GAP_STEP_MS);
    }
  }
}
