/** Paths with 16 × 16 pixels. */
const PATHS = {
  append: "M8 3v10M3 8h10",
  back: "M10 3.5 5.5 8l4.5 4.5",
  check: "M3.5 8.5l3 3 6-7",
  close: "M4 4l8 8M12 4l-8 8",
  copy: "M5.5 5.5h7v7h-7zM10.5 3.5h-7v7",
  down: "M4 6.5 8 10.5l4-4",
  download: "M8 3v7M5 7.5l3 3 3-3M3.5 13h9",
  key: "M9.5 9a3 3 0 1 0-2.6-1.5L2.5 12v1.5h2V12H6v-1.5h1.5L8 9.4M10.3 5.7h.01",
  more: "M3.5 8h.01M8 8h.01M12.5 8h.01",
  pause: "M5.5 3.5v9M10.5 3.5v9",
  play: "M5 3.5v9l7-4.5z",
  right: "M6.5 4 10.5 8l-4 4",
  search: "M7 11.5a4.5 4.5 0 1 0 0-9 4.5 4.5 0 0 0 0 9zM10.3 10.3l3.2 3.2",
  warning: "M8 2.5 14 13H2zM8 6.5v3M8 11.3v.01",
} as const;

export type IconName = keyof typeof PATHS;

/** An icon next to a text. Screen readers skip it. */
export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}

/** The Little Bear, Ursa Minor. */
export function Logo() {
  const stars: [number, number][] = [
    [3, 4],
    [6.5, 6.6],
    [9.2, 9.6],
    [12, 13],
    [16.4, 11.8],
    [18.6, 15.8],
    [13.6, 17.4],
  ];
  const line = [...stars, stars[3]].map((star) => star?.join(" ")).join("L");
  return (
    <svg class="logo" viewBox="0 0 22 22" aria-hidden="true">
      <path d={`M${line}`} />
      {stars.map(([x, y], index) => <circle key={index} cx={x} cy={y} r={index === 0 ? 2 : 1.5} />)}
    </svg>
  );
}
