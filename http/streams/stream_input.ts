import {
  formatEventId,
  formatOffset,
  parseEventId,
  parseOffset,
  parseStreamReference,
} from "../../protocol/mod.ts";
import { type AppendStream, GAP_BYTES, type StreamKey } from "../../stream/mod.ts";

/** Matches an incarnation, whether this server or another one has issued it. */
const INCARNATION = /^[\w.-]{1,128}$/;
const NONE = "-1";
/** Matches `BUCKET/ID[/OFFSET]`. Bucket and id are percent-encoded; the bucket can be empty. */
const OWNER = /^[!-.0-~]{0,256}\/[!-.0-~]{1,3072}(\/\d{20})?$/;

/** Whether a text is valid as `Stream-Input-Owner`. */
export function isInputOwner(text: string): boolean {
  return OWNER.test(text);
}

/** Whether a text can be the id of a recovery. */
export function isRecoveryId(text: string): boolean {
  return /^[0-9a-z]{1,16}$/.test(text);
}

/** Parses the `Stream-Input-Recovery` header. Returns undefined if it is missing or isn't valid. */
export function parseInputRecovery(text: string | undefined): AppendStream["inputRecovery"] {
  const ids = text?.split(" ").map((id) => id === "-" ? undefined : id);
  const isValid = ids?.length === 2 && ids.every((id) => id === undefined || isRecoveryId(id));
  return isValid ? { from: ids[0], to: ids[1] } : undefined;
}

/** Parses a position, and returns it in canonical form so that it can be compared as text. */
function parsePosition(text: string): string | undefined {
  const { offset, incarnation } = parseEventId(text);
  const position = parseOffset(offset);
  const isValid = typeof position === "number" && INCARNATION.test(incarnation ?? "");
  return isValid ? formatEventId(formatOffset(position), incarnation ?? "") : undefined;
}

/**
 * Returns the key of an input: a path below `/v1/stream/`, or one with a slash at its start.
 * Undefined if it isn't valid.
 */
export function parseInputPath(text: string): StreamKey | undefined {
  return parseStreamReference(text.startsWith("/") ? text : `/v1/stream/${text}`);
}

/**
 * Parses the `Stream-Input` header: the path of an input stream, followed by the writer's old and
 * new position in that stream. Returns undefined if it isn't valid.
 */
export function parseInput(
  text: string,
  recovery?: AppendStream["inputRecovery"],
): AppendStream["input"] {
  const [path = "", old = "", next = "", ...others] = text.split(" ");
  const input = parseInputPath(path);
  const from = old === NONE ? old : parsePosition(old);
  const to = parsePosition(next);
  if (input === undefined || from === undefined || to === undefined) return undefined;
  return others.length > 0 || isBack(from, to, recovery) ? undefined : { input, from, to };
}

/**
 * Whether `to` fails to advance. Offsets of different incarnations or recoveries have no order: a
 * second recovery from one backup can get lower offsets than the first.
 */
function isBack(from: string, to: string, recovery: AppendStream["inputRecovery"]): boolean {
  const originOf = (position: string): string => {
    const { offset, incarnation } = parseEventId(position);
    return `${incarnation} ${Math.floor(Number(offset) / GAP_BYTES)}`;
  };
  return to <= from && originOf(from) === originOf(to) && recovery?.from === recovery?.to;
}
