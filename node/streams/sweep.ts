import type { Group } from "../../group/mod.ts";
import { BackgroundTask, type Clock, inParallel, logFailure, type LogLine } from "../../io/mod.ts";
import type { GroupAccess } from "../../shard/mod.ts";
import { type BucketView, type GroupState, viewOf } from "../../stream/mod.ts";
import type { Folds } from "../folds/folds.ts";
import type { SubscriptionChanges } from "../subscriptions/changes.ts";
import type { Buckets } from "./buckets.ts";
import type { Forks } from "./forks.ts";

/** Pause between two sweeps. */
const SWEEP_MS = 1_000;
/** Changes to finish concurrently per group, because one may have to wait for another group. */
const CHANGES_AT_ONCE = 10;

/** Options of {@linkcode Sweep}. */
export interface SweepOptions {
  /** Access to this node's own replicas, so that the node only sweeps groups that it leads. */
  readonly access: Pick<GroupAccess, "ask">;
  readonly clock: Pick<Clock, "setTimer">;
  readonly log: LogLine;
  readonly buckets: Pick<Buckets, "finish" | "removeLeftovers">;
  readonly folds: Pick<Folds, "finish">;
  readonly forks: Pick<Forks, "finishReservation" | "removeLinks">;
  readonly subscriptions: Pick<SubscriptionChanges, "propagate">;
  /** This node's replicas of the groups to sweep. */
  readonly groups: readonly SweptGroup[];
}

type SweptGroup = Pick<Group, "id" | "leads" | "state">;

/**
 * Finishes operations on several groups that a crash has interrupted: changes of buckets, their folds
 * and subscriptions that not all groups know of, linking new forks, and removing the links of ended
 * ones.
 *
 * Each group is swept by the node that leads it. While the leader changes, two nodes may do this at
 * the same time, which is harmless because all steps can be repeated.
 */
export class Sweep {
  readonly #options: SweepOptions;
  /** By group: the log index at which a sweep last found nothing to do. */
  readonly #doneAt = new Map<number, number>();
  /** By group, the unfinished changes that the last sweep found. */
  readonly #changesSeen = new Map<number, ReadonlySet<string>>();
  readonly #task: BackgroundTask;

  constructor(options: SweepOptions) {
    this.#options = options;
    this.#task = new BackgroundTask({
      step: () => this.#sweep(),
      onError: logFailure(options.log, "cannot finish interrupted changes", "error"),
      repeat: { clock: options.clock, everyMs: SWEEP_MS },
    }).start();
  }

  /** Stops sweeping. */
  stop(): void {
    void this.#task.stop();
  }

  /** Sweeps all groups at the same time, so that a slow one doesn't delay the others. */
  async #sweep(): Promise<void> {
    const groups = this.#options.groups.filter(({ id, leads, state }) =>
      leads && state.index !== this.#doneAt.get(id)
    );
    await Promise.all(groups.map((group) => this.#sweepGroup(group)));
  }

  async #sweepGroup(group: SweptGroup): Promise<void> {
    const { access, buckets, forks } = this.#options;
    const { id, state: { index } } = group;
    const errands = await access.ask(id, "errands", {});
    if ("unavailable" in errands) return;
    const { intents, reservations, unlinks, leftovers = [] } = errands;
    const changes = this.#changesIn(group.state, intents);
    // A group with paths reserved for forks isn't done, because a reservation expires without a
    // new log entry, which is what would trigger the next sweep.
    const isDone = changes.size + unlinks.length + leftovers.length === 0 &&
      group.state.pendingReservations(Infinity).length === 0;
    if (isDone) this.#doneAt.set(id, index);
    const before = this.#changesSeen.get(id);
    this.#changesSeen.set(id, new Set(changes.keys()));
    // Skip changes seen for the first time, whose request is probably still running. If the sweep
    // finished one first, that request might see the next change, and lose its own outcome.
    const abandoned = [...changes].filter(([name]) => before?.has(name));
    await inParallel(abandoned, CHANGES_AT_ONCE, async ([, finish]) => {
      // mark: the sweep finishes a change that a node has abandoned
      await finish();
    });
    for (const reservation of reservations) {
      // mark: the sweep finishes the reservation of a fork
      await forks.finishReservation(reservation);
    }
    await forks.removeLinks(id, unlinks);
    await buckets.removeLeftovers(leftovers);
  }

  /** Returns the unfinished changes by name and version, each with a function that finishes it. */
  #changesIn(
    { folds, subscriptions }: GroupState,
    intents: readonly BucketView[],
  ): Map<string, () => Promise<unknown>> {
    const options = this.#options;
    const changes = new Map<string, () => Promise<unknown>>();
    for (const { bucket, intent } of intents) {
      if (intent === undefined) continue;
      const { action, version } = intent;
      const finish = () => options.buckets.finish(bucket, action, version);
      changes.set(`${bucket} ${version}`, finish);
    }
    for (const change of folds.unsettled()) {
      const module = folds.modules.get(change.settings?.fold ?? "")?.bytes;
      const finish = () => options.folds.finish(change, module);
      changes.set(`fold of ${change.bucket} ${change.version}`, finish);
    }
    for (const subscription of subscriptions.all()) {
      const { id, revision, isSettled, isDeleted } = subscription;
      if (isSettled) continue;
      const view = viewOf(subscription);
      changes.set(`${id} ${revision}`, () => options.subscriptions.propagate(view, isDeleted));
    }
    return changes;
  }
}
