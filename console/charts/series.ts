import type { NodeSample } from "../../protocol/admin/schemas/monitoring.ts";

/** Lines of a chart: times in seconds, then the values of each line. */
export type ChartData = [times: number[], ...lines: (number | null)[][]];

/** Returns the value of a line for a sample. `seconds` is the time since the previous sample. */
export type SampleValue = (sample: NodeSample, seconds: number) => number | null;

const EVERY_S = 5;

/** Combines the samples of several nodes, which have different times, on one time axis. */
export function chartData(
  nodes: readonly (readonly NodeSample[])[],
  valueOf: SampleValue,
): ChartData {
  const slotOf = ({ at_ms }: NodeSample) => Math.round(at_ms / 1000 / EVERY_S);
  const slots = nodes.flatMap((samples) => samples.map(slotOf));
  if (slots.length === 0) return [[], ...nodes.map(() => [])];
  const first = Math.min(...slots);
  const length = Math.max(...slots) - first + 1;
  const times = Array.from({ length }, (_, slot) => (first + slot) * EVERY_S);
  const lines = nodes.map((samples) => {
    const line = new Array<number | null>(length).fill(null);
    samples.forEach((sample, index) => {
      const before = samples[index - 1];
      const seconds = before === undefined ? EVERY_S : (sample.at_ms - before.at_ms) / 1000;
      const value = valueOf(sample, Math.max(seconds, 1));
      const slot = slotOf(sample) - first;
      line[slot] = value;
      // A sample that is only a little late isn't a gap.
      if (before !== undefined && slotOf(before) - first === slot - 2) line[slot - 1] = value;
    });
    return line;
  });
  return [times, ...lines];
}

/** Returns the last existing value of a line. */
export function lastOf(line: readonly (number | null)[] | undefined): number | null {
  return line?.findLast((value) => value !== null) ?? null;
}
