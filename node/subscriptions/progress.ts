import type { ResultOf } from "../../shard/mod.ts";
import type { SubscriptionView } from "../../stream/mod.ts";

/** A subscription's backlog and failures, summed over its groups. */
export interface Progress {
  /** Number of streams with new events. */
  readonly open: number;
  /** Messages that workers still have to process. Undefined if a group hasn't counted them. */
  readonly messages: { readonly waiting: number; readonly running: number } | undefined;
  /** With `concurrency`: the number of streams whose next event has failed. */
  readonly failing: number;
  readonly givenUp: number;
  /** Unresolved dead letters, also those that are being retried. Only counted for one subscription. */
  readonly openLetters: number;
  /** The error of one of the failing streams, or why workers can't be reached. */
  readonly error: string | undefined;
  /** Wall time in ms since which the subscription has been failing, if known. */
  readonly failingMs: number | undefined;
}

/** One group's report on the events of a subscription. */
type PartOfProgress = Omit<ResultOf<"linked">, "streams">;

/** Adds up the groups' reports on a subscription's events. */
export function progressOf(
  { phase, workers, problem, failingMs }: SubscriptionView,
  groups: readonly PartOfProgress[],
): Progress {
  const sum = (countOf: (group: PartOfProgress) => number | undefined) =>
    groups.reduce((sum, group) => sum + (countOf(group) ?? 0), 0);
  // Without `concurrency`, groups aren't told when a lease ends. Their `claimed` counts are
  // then only valid while a worker holds the subscription's lease.
  const running = workers !== undefined || phase === "held" ? sum(({ claimed }) => claimed) : 0;
  const isKnown = groups.every(({ open, messages }) => open === 0 || messages !== undefined);
  const sinceMs = Math.min(...[failingMs, ...groups.map((group) => group.failingMs)]
    .map((ms) => ms ?? Infinity));
  return {
    open: sum(({ open }) => open),
    messages: isKnown ? { waiting: sum(({ messages }) => messages) - running, running } : undefined,
    failing: sum(({ failing }) => failing),
    givenUp: sum(({ givenUp }) => givenUp),
    openLetters: sum(({ openLetters }) => openLetters),
    error: problem || groups.find(({ error }) => error)?.error,
    failingMs: sinceMs === Infinity ? undefined : sinceMs,
  };
}
