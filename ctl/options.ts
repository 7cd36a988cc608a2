import { InvalidArgumentError } from "commander";
import {
  parseDuration as parseWithUnit,
  parseSince,
  parseSize,
  splitList,
  withZuluZone,
} from "../protocol/mod.ts";

/** Parses `30s`, `500ms`, `5 min`, or seconds without a unit. Returns ms. */
export function parseDuration(text: string): number {
  const ms = parseWithUnit(text) ?? parseWithUnit(/^[\d.]+$/.test(text) ? `${text}s` : "");
  if (ms === undefined) throw new InvalidArgumentError("Expected a duration such as 30s or 5m.");
  return ms;
}

/** A duration in ms or a size in bytes, and whether it was written with a unit. */
export interface Amount {
  readonly value: number;
  readonly hasUnit: boolean;
}

/** In a script, a shorter age needs a unit even without messages, because it runs before they come. */
export const BARE_AGE_MS_MIN = 3_600_000;

/**
 * Like {@linkcode parseDuration}, but also returns whether a unit was given. For options where a
 * forgotten unit can delete data.
 */
export function parseAge(text: string): Amount {
  return { value: parseDuration(text), hasUnit: parseWithUnit(text) !== undefined };
}

/** A size such as `10MB`, or a number of bytes. */
export function parseBytes(text: string): Amount {
  if (/^\d+$/.test(text)) return { value: parseCount(text), hasUnit: false };
  const value = parseSize(text);
  if (value === undefined) throw new InvalidArgumentError("Expected a size such as 500kB or 10MB.");
  return { value, hasUnit: true };
}

/** A retention limit, or `inherit` to remove the setting. */
export type Limit = Amount | "inherit";

/** Returns a parser that also accepts `inherit`, and the server's `unlimited` for 0. */
export function orInherit(parse: (text: string) => Amount): (text: string) => Limit {
  return (text) => text === "inherit" ? text : parse(text === "unlimited" ? "0" : text);
}

/** Checks a time, such as `2030-01-31T14:05:00Z` or `10m`. */
export function checkSince(text: string): string {
  const time = withZuluZone(text);
  if (parseSince(time) !== undefined) return time;
  throw new InvalidArgumentError(
    "Expected a time such as 2030-01-31T14:05:00Z, or 10m. A time needs its seconds and zone.",
  );
}

/** A node's id. */
export function parseNodeId(text: string): number {
  const id = parseCount(text);
  if (id === 0) throw new InvalidArgumentError("Node ids begin at 1.");
  return id;
}

/** A whole number, 1 or more. */
export function parsePositive(text: string): number {
  const count = parseCount(text);
  if (count === 0) throw new InvalidArgumentError("Expected 1 or more.");
  return count;
}

/** A whole number, 0 or more. */
export function parseCount(text: string): number {
  if (!/^\d{1,15}$/.test(text)) throw new InvalidArgumentError("Expected a whole number.");
  return Number(text);
}

/** Comma-separated node ids. A repeated option adds more. */
export function parseNodeIds(text: string, before: readonly number[] = []): readonly number[] {
  return [...before, ...itemsOf(text).map(parseNodeId)];
}

/** Comma-separated group numbers. A repeated option adds more. */
export function parseGroups(text: string, before: readonly number[] = []): readonly number[] {
  return [...before, ...itemsOf(text).map(parseCount)];
}

/** Comma-separated texts. A repeated option adds more. */
export function parseTexts(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, ...itemsOf(text)];
}

/**
 * Splits a comma-separated list. Rejects an empty list, as from an unset shell variable, because it
 * must not select the default, which is everything.
 */
function itemsOf(text: string): string[] {
  const items = splitList(text);
  return items.length === 0 ? [""] : items;
}

const TIMEOUT = "--timeout";

/**
 * Returns a note if a timeout on the command line has no unit. ursulactl reads such a number as
 * seconds, whereas the server reads it as milliseconds.
 */
export function unitNote(args: readonly string[]): string | undefined {
  const at = args.findLastIndex((arg) => arg === TIMEOUT || arg.startsWith(`${TIMEOUT}=`));
  const value = args[at] === TIMEOUT ? args[at + 1] : args[at]?.split("=")[1];
  if (value === undefined || !/^[\d.]*[1-9][\d.]*$/.test(value)) return undefined;
  return `${TIMEOUT} ${value} means ${value}s`;
}

/** Maps option names of the older `ursulactl`, written in Rust, to the current names. */
const NAMES: ReadonlyMap<string, string> = new Map([["--only", "--nodes"]]);
/** Older spellings of `--timeout`, whose value is in seconds. */
const SECONDS: readonly string[] = ["--timeout-secs", "--ready-timeout-secs"];
/** An older option that is ignored, because `--timeout` also covers a stalled drain. */
const GONE = "--drain-timeout-secs";
/**
 * The option whose value is a shell command. That value must be left as it is, even if it looks
 * like an older option name.
 */
const COMMAND = "--restart-cmd";

/** Rewrites older option names in a command line to the current ones. */
export function translateOptions(args: readonly string[]): string[] {
  const translated: string[] = [];
  for (let at = 0; at < args.length; at++) {
    const arg = args[at] as string;
    const [name = "", ...value] = arg.split("=");
    if (name === GONE) {
      if (value.length === 0) at++;
      continue;
    }
    if (SECONDS.includes(name)) {
      const seconds = value[0] ?? args[++at];
      if (seconds === undefined) translated.push(TIMEOUT);
      else translated.push(`${TIMEOUT}=${seconds.replace(/\d$/, "$&s")}`);
      continue;
    }
    translated.push([NAMES.get(name) ?? name, ...value].join("="));
    if (arg === COMMAND && at + 1 < args.length) translated.push(args[++at] as string);
    if (arg === "--") return [...translated, ...args.slice(at + 1)];
  }
  return translated;
}
