/**
 * Durations, sizes, switches and lists, as people type them. Flags, files, queries and `ursulactl` all
 * read them here, so a value means the same everywhere. What could mean two things is refused.
 *
 * A number without a unit is left to the caller, because its meaning depends on the place.
 *
 * @module
 */

const DURATION_UNITS: readonly (readonly [name: RegExp, ms: number])[] = [
  [/^(?:ms|msecs?|milliseconds?)$/i, 1],
  [/^(?:s|secs?|seconds?)$/i, 1_000],
  // Case-sensitive, because a capital M could mean months.
  [/^m$/, 60_000],
  [/^(?:mins?|minutes?)$/i, 60_000],
  [/^(?:h|hrs?|hours?)$/i, 3_600_000],
  [/^(?:d|days?)$/i, 86_400_000],
  [/^(?:w|weeks?)$/i, 604_800_000],
];

/** A number and its unit. */
const AMOUNT = /^(\d{1,16}(?:\.\d{1,9})?)\s*([A-Za-z]+)$/;
/** Longer input can't be valid, so it is rejected without parsing. */
const LENGTH_MAX = 64;
const PREFIXES = "kmgtp";

/** Parses `500ms`, `1.5 h`, `10 minutes`, `7d` or `1h30m`. Returns milliseconds, or undefined. */
export function parseDuration(text: string): number | undefined {
  if (text.length > LENGTH_MAX) return undefined;
  let total = 0;
  let unitBefore = Infinity;
  for (const part of text.trim().split(/(?<=[A-Za-z])\s*(?=\d)/)) {
    const [, amount, name = ""] = AMOUNT.exec(part) ?? [];
    const unit = DURATION_UNITS.find(([pattern]) => pattern.test(name))?.[1];
    if (unit === undefined || unit >= unitBefore) return undefined;
    total += Number(amount) * unit;
    unitBefore = unit;
  }
  return whole(total);
}

/**
 * Parses `512B`, `10MB`, `10 MiB`, `10Mi` or `1.5GiB`. Returns bytes, or undefined. A kB has 1,000 bytes,
 * and a KiB 1,024. {@linkcode sizeHint} explains what is refused.
 */
export function parseSize(text: string): number | undefined {
  if (text.length > LENGTH_MAX || sizeHint(text) !== undefined) return undefined;
  const [, amount, name = ""] = AMOUNT.exec(text.trim()) ?? [];
  if (/^(?:b|bytes?)$/i.test(name)) {
    return amount?.includes(".") ? undefined : whole(Number(amount));
  }
  const [, prefix, binary] = /^([kmgtp])(?:(ib?)|b)$/.exec(name.toLowerCase()) ?? [];
  if (prefix === undefined) return undefined;
  return whole(Number(amount) * (binary ? 1024 : 1000) ** (PREFIXES.indexOf(prefix) + 1));
}

/** Formats a size for people, as `512 bytes`, `2.0 KiB`, `34.1 MiB` or `256 MiB`. */
export function formatSize(bytes: number): string {
  const whole = Math.round(bytes);
  if (whole < 1024) return `${whole} ${whole === 1 ? "byte" : "bytes"}`;
  const amountIn = (unit: number) => Number((bytes / 1024 ** (unit + 1)).toFixed(1));
  let unit = 0;
  while (amountIn(unit) >= 1024 && unit < PREFIXES.length - 1) unit++;
  const amount = amountIn(unit);
  return `${amount < 10 ? amount.toFixed(1) : amount} ${PREFIXES.charAt(unit).toUpperCase()}iB`;
}

/** Returns advice on how to rewrite an ambiguous size, or undefined for any other text. */
export function sizeHint(text: string): string | undefined {
  const [, amount, name = ""] = AMOUNT.exec(text.trim()) ?? [];
  const prefix = name.charAt(0).toUpperCase();
  const either = `write ${amount}${prefix}B or ${amount}${prefix}iB`;
  // Docker reads `512m` as 512 MiB. Kubernetes reads `512M` as 512 MB, and `512m` as half a byte.
  if (/^[kmgtp]$/i.test(name)) return `programs disagree on what ${name} alone means: ${either}`;
  if (/^[KMGTP]b$/.test(name) || /^[kmgtp]i?bits?$/i.test(name)) {
    return `sizes are in bytes, not bits: ${either}`;
  }
}

/** Parses `on`, `true`, `yes` or `1`, and their opposites, in any case. Otherwise returns undefined. */
export function parseSwitch(text: string): boolean | undefined {
  if (/^\s*(?:on|true|yes|1)\s*$/i.test(text)) return true;
  return /^\s*(?:off|false|no|0)\s*$/i.test(text) ? false : undefined;
}

/**
 * Splits a list whose items can't contain white space, at commas or white space. Empty items stay,
 * because they often come from a variable that isn't set.
 */
export function splitList(text: string): string[] {
  return text.trim() === "" ? [] : text.split(",").flatMap((part) => part.trim().split(/\s+/));
}

/**
 * Rounds a value to an integer. Returns undefined if a nonzero value would become 0, because 0
 * often means "no limit".
 */
function whole(value: number): number | undefined {
  const rounded = Math.round(value);
  return Number.isSafeInteger(rounded) && (rounded > 0 || value === 0) ? rounded : undefined;
}

/** The longest TTL, maximum age or delay: 100 years, so that times in ms stay exact. */
export const DURATION_SECONDS_MAX = 3_155_760_000;
