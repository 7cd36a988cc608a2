/**
 * Tells the homes of subscriptions about lost events, see `stream/subscriptions/losses.ts`.
 *
 * @module
 */

import { type Group, isUnavailable } from "../../group/mod.ts";
import { pause } from "../../io/mod.ts";
import { bucketOf, type LostMessages } from "../../protocol/mod.ts";
import { type CursorSet, type Loss, pathIn, type SubscriptionView } from "../../stream/mod.ts";
import type { DeadLettersOptions } from "./dead_letters.ts";

/** Pause between two reports of lost messages from a group to a subscription's home group. */
const PAUSE_MS = 1_000;

type LossReportsOptions = Pick<DeadLettersOptions, "access" | "clock" | "signal" | "once">;

/**
 * Tells each subscription's home group about events that were deleted before a worker processed
 * them. Covers the groups that this node leads. A repeated report changes nothing.
 */
export class LossReports {
  /** Number of lost messages that this shard has reported to home groups since startup. */
  count = 0;
  readonly #options: LossReportsOptions;
  readonly #reported = new WeakSet<Loss>();

  constructor(options: LossReportsOptions) {
    this.#options = options;
  }

  /**
   * Starts a report if the cursor set has lost events that aren't reported yet, or deleted events
   * that a worker may still finish (`atRisk`).
   */
  startDueWork(group: Group, cursorSet: CursorSet): void {
    const { once, clock, signal } = this.#options;
    const { id, loss, atRisk } = cursorSet;
    if (atRisk === undefined && (loss === undefined || this.#reported.has(loss))) return;
    once(`${group.id} ${id} report losses`, async () => {
      await this.#settleEndedLeases(group, cursorSet);
      await this.#report(group, cursorSet);
      await pause(clock, PAUSE_MS, signal);
    });
  }

  /**
   * Asks the subscription's home group which leases have ended, and records that in `group`.
   * Without `concurrency`, only the home group learns when a lease ends.
   */
  async #settleEndedLeases(group: Group, { id, version, home, atRisk }: CursorSet): Promise<void> {
    if (atRisk === undefined) return;
    const { access } = this.#options;
    const generations = [...atRisk.keys()];
    const found = await access.ask(home, "subscription", { id, brief: true });
    if (isUnavailable(found) || found.subscription?.version !== version) return;
    for (const generation of generations) {
      if (mayHaveLease(found.subscription, generation)) continue;
      const end = { as: "expired" } as const;
      await access.submit(group.id, { type: "ack", id, version, generation, end, acks: [] });
    }
  }

  async #report(group: Group, { id, version, home, loss }: CursorSet): Promise<void> {
    if (loss === undefined || this.#reported.has(loss)) return;
    const dated = { ...loss, atMs: Math.max(0, Math.round(group.time.dateOf(loss.atMs))) };
    const report = { type: "report_loss", id, version, group: group.id, loss: dated } as const;
    const result = await this.#options.access.submit(home, report);
    if (!("ok" in result) || result.ok !== "counted") return;
    // mark: the home of a subscription learns of lost events
    this.#reported.add(loss);
    this.count += result.messages;
  }
}

function mayHaveLease(view: SubscriptionView, generation: number): boolean {
  if (view.workers !== undefined) return view.workers > 0;
  return view.phase !== "idle" && view.generation === generation;
}

/** Describes for clients the messages that a subscription has lost. */
export function describeLoss({ id, loss }: SubscriptionView): LostMessages {
  return {
    messages_lost: loss?.messages ?? 0,
    last_lost_at: loss === undefined ? null : new Date(loss.atMs).toISOString(),
    last_lost_stream: loss === undefined ? null : pathIn(bucketOf(id), loss.key) ?? loss.key,
  };
}
