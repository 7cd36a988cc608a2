import type { Group } from "../../group/mod.ts";
import { BackgroundTask, type Clock, logFailure, type LogLine, pause } from "../../io/mod.ts";
import type { Shard } from "../../shard/mod.ts";
import { duePromotions } from "../../stream/mod.ts";

/** How often to look for pending snapshots that nobody holds up any more. */
const CHECK_MS = 250;

/** Maximum number of streams to check at once, and so to promote with one command. */
const STREAMS_MAX = 500;

type LedShard = Pick<Shard, "groups" | "group" | "submit" | "ticker">;

/**
 * Promotes pending StreamSnapshots in the groups that this shard leads. See
 * `stream/write/pending_snapshots.ts`.
 */
export class PromotionDriver {
  readonly #shard: LedShard;
  readonly #clock: Clock;
  readonly #task: BackgroundTask;

  constructor(shard: LedShard, clock: Clock, log: LogLine) {
    this.#shard = shard;
    this.#clock = clock;
    this.#task = new BackgroundTask({
      step: () => this.#promoteAll(),
      onError: logFailure(log, "cannot promote pending snapshots", "error"),
      repeat: { clock: shard.ticker, everyMs: CHECK_MS },
    }).start();
  }

  /** Stops promoting. */
  stop(): void {
    void this.#task.stop();
  }

  /** Doesn't wait for one group's command before it checks the next, so they share an fsync. */
  async #promoteAll(): Promise<void> {
    const promoting: Promise<unknown>[] = [];
    for (const id of [...this.#shard.groups]) {
      const group = this.#shard.group(id);
      if (this.#task.signal.aborted || !hasWork(group)) continue;
      const cuts = duePromotions(group.state, group.nowMs, STREAMS_MAX);
      // After a failure, the streams are still due at their next check.
      if (cuts.length > 0) promoting.push(this.#shard.submit(id, { type: "promote", cuts }));
      await pause(this.#clock, 0);
    }
    await Promise.all(promoting);
  }
}

function hasWork({ state, leads, ready }: Group): boolean {
  return state.withPending.size > 0 && leads && ready;
}
