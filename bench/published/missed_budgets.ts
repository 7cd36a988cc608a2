/** The table of the budgets that the saved runs miss. @module */

import { BUDGETS, keeps } from "../budgets.ts";
import type { SavedVerdicts } from "../results.ts";
import { format } from "./figures.ts";

/** Enough significant digits for a narrow miss to differ from its limit. */
const DIGITS = 3;

export const MISSED_HEAD = ["Scenario", "Rounds", "Budget", "Limit", "Missed", "Worst"];

/** Returns a row for each budget that one of its results misses. */
export function missedBudgets(verdicts: Record<string, SavedVerdicts>): string[][] {
  return Object.values(BUDGETS).flatMap(({ name, work, sense, must }) => {
    // If several scenarios measure a budget, the longest run counts.
    const [scenario, run] = Object.entries(verdicts).filter(([, { values }]) => name in values)
      .sort(([, one], [, other]) => other.rounds - one.rounds)[0] ?? [];
    if (run === undefined) throw new Error(`the budget ${name} hasn't been measured`);
    const all = Object.values(run.values[name] ?? {});
    const missed = all.filter((value) => !keeps(value, sense, must));
    if (missed.length === 0) return [];
    const isUpper = sense === "at most";
    return [[
      `\`${scenario}\``,
      `${run.rounds}`,
      work,
      `${isUpper ? "≤" : "≥"} ${format(must, DIGITS)}`,
      `${missed.length} of ${all.length}`,
      format(isUpper ? Math.max(...missed) : Math.min(...missed), DIGITS),
    ]];
  });
}
