/** Looks up and formats the figures of `results.json`. @module */

import { readResults } from "../results.ts";
import { median } from "../samples.ts";

const RESULTS = readResults();

/** The servers of `latency`: each label, and its subject in the results. */
export const CLUSTERS = {
  "On Node": "this server, Node",
  "On Deno": "this server, Deno",
  "Ursula in Rust": "Ursula in Rust, three nodes, to leaders",
} as const;

/** The value of a figure in each round. @throws if the results don't have it */
export function roundsOf(scenario: string, subject: string, figure: string): number[] {
  const rounds = RESULTS[scenario]?.values[subject]?.[figure];
  if (rounds !== undefined) return rounds;
  throw new Error(
    `results.json has no "${figure}" for "${subject}": run \`deno task bench --save ${scenario}\``,
  );
}

/** Two significant digits by default, because rounds don't agree on more. */
export function format(value: number, digits = 2): string {
  return value.toLocaleString("en-US", { maximumSignificantDigits: digits });
}

/** The median, and the range if the rounds differ. */
export function cellOf(rounds: number[]): string {
  const [least, most] = [Math.min(...rounds), Math.max(...rounds)].map((one) => format(one));
  return format(median(rounds)) + (least === most ? "" : ` (${least}–${most})`);
}
