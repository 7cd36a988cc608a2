import { EXEMPT } from "../../protocol/exemption.ts";
import { formatSize } from "../../protocol/values.ts";
import { plural } from "./numbers.ts";

/** Retention limits, in seconds and bytes. */
export interface Limits {
  readonly max_age?: number | undefined;
  readonly max_bytes?: number | undefined;
}

/**
 * Describes a stream's limit and where it comes from. Returns undefined if it has none.
 *
 * @param bucket the limits of its bucket, if they are known
 */
export function formatLimit(
  name: keyof Limits,
  stream: Limits,
  bucket?: Limits,
): string | undefined {
  const limit = stream[name];
  if (limit === undefined) return undefined;
  if (limit === EXEMPT[name]) return "None (exempt)";
  const text = name === "max_age" ? formatSeconds(limit) : formatSize(limit);
  if (bucket === undefined) return text;
  return `${text} (${bucket[name] === limit ? "as in its bucket" : "its own limit"})`;
}

const UNITS = [["day", 86_400], ["hour", 3_600], ["minute", 60]] as const;

/** Formats a time without rounding, in the largest unit that allows that. */
export function formatSeconds(seconds: number): string {
  const [unit, size] = UNITS.find(([, size]) => seconds % size === 0) ?? ["second", 1];
  return plural(seconds / size, unit);
}
