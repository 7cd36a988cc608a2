import { formatSize } from "../../protocol/values.ts";

const SECOND = 1000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

// Creating these takes longer than rendering a table row.
const COUNT = new Intl.NumberFormat("en-US");
const CLOCK = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const MOMENT = new Intl.DateTimeFormat("en-GB", {
  day: "numeric",
  month: "short",
  hour: "2-digit",
  minute: "2-digit",
});
const TIME = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium", timeStyle: "long" });
const DATE = new Intl.DateTimeFormat("en-GB", { dateStyle: "medium" });

/** Formats a number with separators, such as `1,234,567`. */
export function formatCount(count: number): string {
  return COUNT.format(count);
}

/** Formats a count that can be an estimate, such as `~1,234`. Such a count is only 0 if that is so. */
export function formatEstimate(count: number): string {
  return count === 0 ? "0" : `~${formatCount(count)}`;
}

/** Formats a duration with its largest unit, such as `5 min`. */
export function formatDuration(ms: number): string {
  if (ms < SECOND) return `${Math.max(0, Math.round(ms))} ms`;
  if (ms < MINUTE) return `${Math.floor(ms / SECOND)} s`;
  if (ms < HOUR) return `${Math.floor(ms / MINUTE)} min`;
  if (ms < 2 * DAY) return `${Math.floor(ms / HOUR)} h`;
  return `${Math.floor(ms / DAY)} days`;
}

/** Formats the time since a moment, such as `5 min ago`. */
export function formatAgo(atMs: number, nowMs: number): string {
  const ago = nowMs - atMs;
  return ago < SECOND ? "now" : `${formatDuration(ago)} ago`;
}

/** Formats a date and time in the user's time zone, and names that. */
export function formatTime(atMs: number): string {
  return TIME.format(atMs);
}

/** Formats a time in the user's time zone, such as `16:45:12`. */
export function formatClock(atMs: number): string {
  return CLOCK.format(atMs);
}

/** Formats a time: `16:45:12` today, `31 Jan, 16:45` this year, and `31 Jan 2030` otherwise. */
export function formatMoment(atMs: number, nowMs: number): string {
  const [at, now] = [new Date(atMs), new Date(nowMs)];
  if (at.getFullYear() !== now.getFullYear()) return DATE.format(atMs);
  return at.toDateString() === now.toDateString() ? CLOCK.format(atMs) : MOMENT.format(atMs);
}

/** Formats how fast something grows, such as `+12 KiB/s`. Empty if that isn't known yet. */
export function formatGrowth(bytesPerSecond: number | undefined): string {
  if (bytesPerSecond === undefined) return "";
  const size = formatSize(Math.ceil(Math.abs(bytesPerSecond)));
  return bytesPerSecond === 0 ? "–" : `${bytesPerSecond < 0 ? "−" : "+"}${size}/s`;
}

/** Returns a number with the singular or plural of a word. */
export function plural(count: number, one: string, many = `${one}s`): string {
  return `${formatCount(count)} ${count === 1 ? one : many}`;
}
