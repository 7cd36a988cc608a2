import { BackgroundTask, type Clock, logFailure, type LogLine } from "../io/mod.ts";
import type { RefusedFor, ShardFacts } from "../shard/mod.ts";

/** How long a refusal counts as recent. */
const RECENT_MS = 60_000;
/** Maximum time between two comparisons of the counters. */
const REFRESH_MS = 15_000;

/** A shard's status report, which has counters of the requests that it has refused. */
type Counted = Omit<ShardFacts, "refusedLately">;

/** Finds out what a shard refused recently, from counters that only grow. */
export class RecentRefusals {
  readonly #clock: Clock;
  readonly #facts: () => Counted;
  readonly #counts = new Map<RefusedFor, number>();
  readonly #grewMs = new Map<RefusedFor, number>();
  readonly #task: BackgroundTask;

  /** @param facts returns the current status */
  constructor(clock: Clock, facts: () => Counted, log: LogLine) {
    this.#clock = clock;
    this.#facts = facts;
    this.#task = new BackgroundTask({
      step: () => void this.refresh(),
      onError: logFailure(log, "cannot count refusals", "error"),
      repeat: { clock, everyMs: REFRESH_MS },
    }).start();
  }

  /** Returns the reasons for refusals of the last minute. */
  refresh(facts: Counted = this.#facts()): RefusedFor[] {
    const nowMs = this.#clock.monotonicMs();
    for (const [reason, count] of Object.entries(countsOf(facts)) as [RefusedFor, number][]) {
      if (count > (this.#counts.get(reason) ?? 0)) this.#grewMs.set(reason, nowMs);
      this.#counts.set(reason, count);
    }
    return Array.from(this.#grewMs).filter(([, atMs]) => nowMs - atMs < RECENT_MS)
      .map(([reason]) => reason);
  }

  /** Stops comparing the counters. */
  stop(): void {
    void this.#task.stop();
  }
}

function countsOf(
  { hotBytes, memory, disk, writes, writesRefusedAsFull = 0, plane, kept, groups, cold }: Counted,
): Record<RefusedFor, number> {
  // Some counters have several causes. Each cause gets its own share, to be named in the warning.
  const readers = plane?.readersRefusedFor ?? { memory: 0, handles: 0 };
  const { refusedAsLow = 0 } = disk;
  return {
    hot_bytes: hotBytes.refused,
    state_bytes: memory?.refused ?? 0,
    memory_room: plane?.room?.refused ?? 0,
    disk_free_bytes: disk.refused - refusedAsLow,
    own_disk: refusedAsLow,
    writes_in_flight: writes.refused - writesRefusedAsFull,
    write_queue: writesRefusedAsFull,
    body_bytes_in_flight: plane?.bodies.refused ?? 0,
    live_readers: (plane?.liveReaders.refused ?? 0) - readers.memory - readers.handles,
    reader_memory: readers.memory,
    reader_handles: readers.handles,
    bootstrap_kept_bytes: kept.refused,
    proposals_in_flight: groups.reduce((sum, { overloads }) => sum + overloads, 0),
    cold_backlog: cold?.refusals ?? 0,
  };
}
