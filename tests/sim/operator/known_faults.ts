/**
 * Faults that the product has today. By default, a run avoids each situation, or excuses exactly
 * that violation. `--show NAME` or `--show all` lets them fail. Delete a row with its fix.
 *
 * @module
 */

import type { Trace } from "../trace.ts";

/** Each `seed` fails with `deno task sim --operator --seed SEED --show NAME`, if one is known. */
export const KNOWN_FAULTS = {
  given_up_without_successor: {
    seed: 67,
    what: "After --replace-after, a node is given up although none can take its place.",
  },
  lost_disk_counts: {
    seed: 4,
    what: "A change counts a member whose disk is lost as a copy, and lets a real one go.",
  },
  third_copy_dropped: {
    seed: 160,
    what: "A leader drops a complete learner as incomplete if an order kept it from looking.",
  },
  copy_of_itself: {
    seed: 119,
    what: "After quick restarts, a node is taken for a copy of itself, and doesn't start.",
  },
  refused_after_learners: {
    seed: 50,
    what: "A request for voters adds them as learners, and then gets not_leader or node_absent.",
  },
  refused_after_proposal: {
    seed: 86,
    what: "A leader proposes the voters, stops leading, and says not_leader. They take effect.",
  },
  two_lost_disks: {
    seed: 144,
    what: "With two empty voters in a group, replace-node gives up on each because of the other.",
  },
  id_of_removed_node: {
    seed: undefined,
    what: "A new machine gets the id of a removed one, which has it too if it boots again.",
  },
} as const satisfies Record<string, { readonly seed: number | undefined; readonly what: string }>;

/** A row of {@linkcode KNOWN_FAULTS}. */
export type KnownFault = keyof typeof KNOWN_FAULTS;

/** Decides which known faults a run puts up with. */
export class Excuses {
  /** The faults that the run has met or avoided. */
  readonly used = new Set<KnownFault>();
  readonly #shown: string | undefined;
  readonly #trace: Trace;

  /** @param shown a fault that isn't excused, or `all` */
  constructor(shown: string | undefined, trace: Trace) {
    if (shown !== undefined && shown !== "all" && !(shown in KNOWN_FAULTS)) {
      throw new Error(`${shown} isn't known; there are ${Object.keys(KNOWN_FAULTS).join(", ")}`);
    }
    this.#shown = shown;
    this.#trace = trace;
  }

  /** Call this only in the situation of the fault. Returns whether to excuse or avoid it. */
  covers(fault: KnownFault | undefined): boolean {
    if (fault === undefined || this.#shown === fault || this.#shown === "all") return false;
    if (!this.used.has(fault)) this.#trace.line(`known fault: ${fault}`);
    this.used.add(fault);
    return true;
  }
}
