/**
 * Times in headers, as in RFC 3339.
 *
 * @module
 */

const DATE_TIME =
  /^(\d{4})-(\d\d)-(\d\d)[Tt ](\d\d):(\d\d):(\d\d)(?:\.(\d+))?(?:[Zz]|([+-])(\d\d):(\d\d))$/;

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
/**
 * The last time with a four-digit year. Later times are clamped to it, because responses must be
 * able to state them in RFC 3339.
 */
const LAST_MS = Date.UTC(9999, 11, 31, 23, 59, 59, 999);

/**
 * Parses an RFC 3339 time to ms since the Unix epoch. Returns undefined for other formats and for
 * times that don't exist, which `Date.parse()` may accept.
 *
 * `T` and `Z` can be in lower case, a space can replace the `T`, and a fraction can have any number
 * of digits (section 5.6). Second 60 only exists at the end of a month in UTC (section 5.7). As in
 * Unix time, it is the same as the first moment of the next month.
 */
export function parseTimestamp(text: string): number | undefined {
  const found = DATE_TIME.exec(text);
  if (found === null) return undefined;
  const [year, month, day, hour, minute, second] = found.slice(1, 7).map(Number) as [
    ...[number, number, number, number, number, number],
  ];
  const [fraction = "", sign, offsetHour = "0", offsetMinute = "0"] = found.slice(7);
  if (hour > 23 || minute > 59 || second > 60) return undefined;
  if (Number(offsetHour) > 23 || Number(offsetMinute) > 59) return undefined;
  const date = new Date(0);
  date.setUTCFullYear(year, month - 1, day);
  if (date.getUTCMonth() !== month - 1 || date.getUTCDate() !== day) return undefined;
  const offset = (Number(offsetHour) * 60 + Number(offsetMinute)) * (sign === "-" ? -1 : 1);
  const minuteMs = date.getTime() + (hour * 60 + minute - offset) * MINUTE_MS;
  const isLeap = second === 60;
  if (isLeap && !endsMonth(minuteMs + MINUTE_MS)) return undefined;
  const ms = isLeap ? 0 : Number(fraction.slice(0, 3).padEnd(3, "0"));
  return Math.min(minuteMs + second * 1_000 + ms, LAST_MS);
}

/** Whether this time is the boundary between two months in UTC, where a leap second can be. */
function endsMonth(ms: number): boolean {
  return ms % DAY_MS === 0 && new Date(ms).getUTCDate() === 1;
}

/** Rewrites `2030-01-31 14:05:00 UTC`, as `ursulactl` prints a time, in the form of RFC 3339. */
export function withZuluZone(text: string): string {
  return text.replace(/ UTC$/, "Z");
}
