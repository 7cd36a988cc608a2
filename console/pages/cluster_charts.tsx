import { useMemo } from "preact/hooks";
import { formatSize } from "../../protocol/values.ts";
import type { NodeHistory } from "../api/cluster.ts";
import { Chart, SIZE_STEPS, STEPS } from "../charts/chart.tsx";
import { chartData, type SampleValue } from "../charts/series.ts";
import { formatCount } from "../text/numbers.ts";

interface ChartSpec {
  readonly title: string;
  readonly value: SampleValue;
  readonly format: (value: number) => string;
  readonly steps?: readonly number[];
}

/** Formats a number per second. */
export const formatRate = (value: number): string => formatCount(Math.round(value * 10) / 10);
/** Formats a duration that is compared with others. */
export const formatMs = (value: number): string =>
  value < 1000 ? `${formatRate(value)} ms` : `${formatRate(value / 1000)} s`;

const CHARTS: readonly ChartSpec[] = [
  { title: "Appends per second", value: (at, seconds) => at.appends / seconds, format: formatRate },
  {
    title: "Append errors per second",
    value: (at, seconds) => at.append_errors / seconds,
    format: formatRate,
  },
  { title: "Append latency, p99", value: (at) => at.append_ms_p99, format: formatMs },
  { title: "Reads per second", value: (at, seconds) => at.reads / seconds, format: formatRate },
  {
    title: "Read errors per second",
    value: (at, seconds) => at.read_errors / seconds,
    format: formatRate,
  },
  { title: "Append latency, p50", value: (at) => at.append_ms_p50, format: formatMs },
  {
    title: "Live readers",
    value: (at) => at.live_readers,
    format: formatCount,
    steps: STEPS,
  },
  {
    title: "Busiest shard",
    value: ({ busy }) => busy === undefined ? null : 100 * busy,
    format: (percent) => `${Math.round(percent)} %`,
  },
  { title: "Memory", value: (at) => at.memory_bytes, format: formatSize, steps: SIZE_STEPS },
];

/** Charts of the nodes' activity in the last 15 minutes. */
export function Charts({ history }: { history: ReadonlyMap<number, NodeHistory> }) {
  return (
    <div class="charts">
      {CHARTS.map((chart) => <HistoryChart key={chart.title} {...chart} history={history} />)}
    </div>
  );
}

function HistoryChart(
  { title, value, format, steps, history }: ChartSpec & {
    readonly history: ReadonlyMap<number, NodeHistory>;
  },
) {
  const all = Array.from(history.values());
  const data = useMemo(() => chartData(all.map(({ samples }) => samples), value), [history]);
  const lines = Array.from(history, ([id, { samples, isOld }]) => ({
    name: `Node ${id}`,
    oldSinceMs: isOld ? samples.at(-1)?.at_ms : undefined,
  }));
  return <Chart title={title} lines={lines} data={data} format={format} steps={steps} />;
}
