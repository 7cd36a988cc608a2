import { useEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import { formatClock } from "../text/numbers.ts";
import { type ChartData, lastOf } from "./series.ts";

/** Number of colors for nodes. With more nodes, they repeat. */
const COLORS = 6;
const HEIGHT = 140;

/** The time range of a chart. */
const SECONDS = 15 * 60;

/** Possible steps between the numbers next to a chart of integers. */
export const STEPS: readonly number[] = Array.from(
  { length: 40 },
  (_, i) => [1, 2, 5][i % 3] as number * 10 ** Math.floor(i / 3),
);
/** Like {@linkcode STEPS}, for a chart of sizes. */
export const SIZE_STEPS: readonly number[] = Array.from({ length: 50 }, (_, i) => 2 ** i);

/** A line of a chart. */
export interface ChartLine {
  readonly name: string;
  /** Time of the last value in ms since the Unix epoch, if there should be newer ones. */
  readonly oldSinceMs: number | undefined;
}

/** A chart of the last minutes, with the value at the cursor or the latest one. */
export function Chart(
  { title, lines, data, format, steps }: {
    readonly title: string;
    readonly lines: readonly ChartLine[];
    readonly data: ChartData;
    readonly format: (value: number) => string;
    readonly steps?: readonly number[] | undefined;
  },
) {
  const place = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | undefined>(undefined);
  const [at, setAt] = useState<number | undefined>(undefined);
  const isDark = useDark();
  const nodes = lines.map(({ name }) => name);
  const names = JSON.stringify(nodes);

  useEffect(() => {
    const element = place.current;
    if (element === null) return;
    const width = element.clientWidth;
    const colors = colorsOf(element);
    const options = optionsOf(nodes, colors, width, format, steps);
    options.hooks = { setCursor: [({ cursor }) => setAt(cursor.idx ?? undefined)] };
    const drawn = plot.current = new uPlot(options, data, element);
    const observer = new ResizeObserver(() => {
      drawn.setSize({ width: element.clientWidth, height: HEIGHT });
    });
    observer.observe(element);
    return () => {
      observer.disconnect();
      drawn.destroy();
    };
  }, [names, isDark]);
  useEffect(() => plot.current?.setData(data), [data]);

  return (
    <figure class="chart">
      <figcaption>
        <h2>{title}</h2>
        <ul>
          {lines.map(({ name, oldSinceMs }, node) => {
            const line = data[node + 1];
            const value = at === undefined ? lastOf(line) : line?.[at] ?? null;
            const isOld = oldSinceMs !== undefined && at === undefined;
            return (
              <li
                key={name}
                class={`color${node % COLORS}${isOld ? " old" : ""}`}
                data-time={isOld && value !== null ? formatClock(oldSinceMs) : undefined}
              >
                <span class="minor">{name}</span> {value === null ? "–" : format(value)}
              </li>
            );
          })}
        </ul>
      </figcaption>
      <div ref={place} class="plot" aria-hidden="true" />
    </figure>
  );
}

interface ChartColors {
  readonly lines: readonly string[];
  readonly text: string;
  readonly grid: string;
}

/** Reads the colors from elements, because a canvas has no style sheet. */
function colorsOf(place: HTMLElement): ChartColors {
  const probe = document.createElement("span");
  place.append(probe);
  const colorOf = (name: string) => {
    probe.className = `probe ${name}`;
    return getComputedStyle(probe).color;
  };
  const lines = Array.from({ length: COLORS }, (_, color) => colorOf(`color${color}`));
  const colors = { lines, text: colorOf("minor"), grid: colorOf("line") };
  probe.remove();
  return colors;
}

function optionsOf(
  nodes: readonly string[],
  { lines: colors, text, grid }: ChartColors,
  width: number,
  format: (value: number) => string,
  steps: readonly number[] | undefined,
): uPlot.Options {
  const axis = {
    stroke: text,
    font: "11px system-ui, sans-serif",
    grid: { stroke: grid, width: 1 },
    ticks: { show: false },
  };
  return {
    width,
    height: HEIGHT,
    legend: { show: false },
    cursor: { sync: { key: "time" }, y: false, drag: { setScale: false }, points: { size: 6 } },
    padding: [8, 0, 0, 0],
    scales: {
      // Without a value, uPlot has no maximum.
      x: {
        range: (_, __, max) => [(max ?? Date.now() / 1000) - SECONDS, max ?? Date.now() / 1000],
      },
      y: { range: (_, __, max) => [0, max > 0 ? max * 1.1 : 1] },
    },
    axes: [
      { ...axis, grid: { show: false }, size: 24, space: 80, values: clockTimes },
      {
        ...axis,
        side: 1,
        size: 56,
        space: 30,
        values: (_, splits) => splits.map(format),
        ...steps === undefined ? {} : { incrs: [...steps] },
      },
    ],
    series: [
      {},
      ...nodes.map((_, node) => ({
        stroke: colors[node % COLORS] ?? text,
        width: 1.5,
        points: { show: false },
      })),
    ],
  };
}

const CLOCK = new Intl.DateTimeFormat("en-GB", { hour: "2-digit", minute: "2-digit" });

/** Labels for full minutes. One at the edge would be cut off. */
function clockTimes({ scales }: uPlot, seconds: number[]): string[] {
  const first = (scales["x"]?.min ?? 0) + SECONDS / 20;
  return seconds.map((at) => at % 60 === 0 && at > first ? CLOCK.format(at * 1000) : "");
}

function useDark(): boolean {
  const [query] = useState(() => matchMedia("(prefers-color-scheme: dark)"));
  const [isDark, setDark] = useState(query.matches);
  useEffect(() => {
    const onChange = () => setDark(query.matches);
    query.addEventListener("change", onChange);
    return () => query.removeEventListener("change", onChange);
  }, []);
  return isDark;
}
