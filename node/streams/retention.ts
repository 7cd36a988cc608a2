import type { Group } from "../../group/mod.ts";
import { BackgroundTask, type Clock, logFailure, type LogLine, pause } from "../../io/mod.ts";
import type { Shard } from "../../shard/mod.ts";
import {
  type GroupState,
  neededFrom,
  type StreamSeek,
  type TrimStreams,
} from "../../stream/mod.ts";

/** How often to look for streams that exceed their retention limits. */
const CHECK_MS = 1_000;

/** Maximum number of streams to trim with one command. */
const CUTS_MAX = 500;

/**
 * Deletes the oldest messages of streams that have reached a limit, in the groups that this shard
 * leads. See `stream/write/retention.ts`.
 */
export class RetentionDriver {
  readonly #shard: Pick<Shard, "groups" | "group" | "submit" | "read">;
  readonly #clock: Clock;
  readonly #task: BackgroundTask;

  constructor(
    shard: Pick<Shard, "groups" | "group" | "submit" | "read" | "ticker">,
    clock: Clock,
    log: LogLine,
  ) {
    this.#shard = shard;
    this.#clock = clock;
    this.#task = new BackgroundTask({
      step: () => this.#trimAll(),
      onError: logFailure(log, "cannot delete old messages", "error"),
      repeat: { clock: shard.ticker, everyMs: CHECK_MS },
    }).start();
  }

  /** Stops trimming. */
  stop(): void {
    void this.#task.stop();
  }

  /** Trims all groups concurrently, so that their commands share one fsync. */
  async #trimAll(): Promise<void> {
    const groups = Array.from(this.#shard.groups, (id) => this.#shard.group(id));
    const used = groups.filter(({ state }) => state.retention.isUsed);
    await Promise.all(used.map((group) => this.#trim(group)));
  }

  async #trim(group: Group): Promise<void> {
    const { time } = group;
    for (let hasMore = true; hasMore && !this.#task.signal.aborted && group.leads && group.ready;) {
      const clock = time.asOf(this.#clock.monotonicMs());
      // Don't trim while the group has no date yet. Shortly after a start, the clock may be
      // wrong, and trimming by age could then delete everything.
      if (clock.dateMs === 0) return;
      const { state } = group;
      const due = state.retention.due(state, clock, CUTS_MAX);
      const cuts = [...due.cuts];
      for (const seek of due.seeks) cuts.push(...await this.#find(group, seek));
      if (cuts.length > 0) {
        const result = await this.#shard.submit(group.id, { type: "trim", cuts });
        if ("unavailable" in result) return requeue(state, cuts);
      }
      hasMore = due.hasMore;
      if (hasMore) await pause(this.#clock, 0);
    }
  }

  /** Finds a stream's trim position in cold data. After a failure, a later check retries. */
  async #find(group: Group, seek: StreamSeek): Promise<TrimStreams["cuts"]> {
    const { key, incarnation, since, last } = seek;
    const result = await this.#shard.read(group.id, {
      ...{ key, incarnation, since, last },
      from: "now",
      maxBytes: last?.bytesMax ?? 1,
      omitBytes: true,
      touch: false,
    });
    const { streams, folds } = group.state;
    const stream = streams.get(key);
    if (!("plan" in result) || stream === undefined) return [];
    return [{ key, incarnation, to: Math.min(result.plan.from, neededFrom(folds, stream)) }];
  }
}

/** Requeues the streams of a failed trim, so that the next check finds them again. */
function requeue({ streams, retention }: GroupState, cuts: TrimStreams["cuts"]): void {
  for (const { key } of cuts) {
    const stream = streams.resident.get(key);
    if (stream !== undefined) retention.refresh(stream, true);
  }
}
