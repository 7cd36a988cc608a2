import { parseDuration } from "../../protocol/values.ts";

const CLOCK = /^(\d{1,2}):(\d{2})(?::(\d{2}))?$/;

/**
 * Understands a time as people write it, in their time zone: `14:05`, `2030-01-31 14:05` or `10m`
 * (ago). A time of day is in the last 24 hours.
 *
 * @returns what `since` accepts, or undefined if the text isn't a time
 */
export function sinceOf(text: string, now: Date): string | undefined {
  const entry = text.trim().toLowerCase();
  if (parseDuration(entry) !== undefined) return entry.replaceAll(" ", "");
  const clock = CLOCK.exec(entry);
  const [hour = 0, minute = 0, second = 0] = clock?.slice(1).map((part) => Number(part ?? 0)) ?? [];
  // Without a time, `Date` would take midnight in UTC.
  const dated = text.trim().replace(/ +/, "T").replace(/^[\d-]{10}$/, "$&T00:00");
  const moment = clock === null
    ? new Date(/^\d{4}-\d\d-\d\d/.test(entry) ? dated : NaN)
    : new Date(now.getFullYear(), now.getMonth(), now.getDate(), hour, minute, second);
  if (clock !== null && moment > now) moment.setDate(moment.getDate() - 1);
  return Number.isNaN(moment.getTime()) ? undefined : moment.toISOString();
}
