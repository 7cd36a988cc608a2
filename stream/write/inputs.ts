/**
 * The inputs of an _output_, which is a stream with results for the events of other streams. It
 * stores its position in each input, so that no result is stored twice.
 *
 * A position can have an _owner_: the subscription that last moved it. Without that, a worker of
 * another subscription would mistake these results for its own. It can also name the recovery that
 * its offset is from (see `copies/lineage.ts`). All three are stored as one string.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { AppendId } from "../commands.ts";
import type { GroupData } from "../group_data.ts";
import type { Outcome } from "../outcomes.ts";
import { factsOf, rareOf, type Stream } from "../stream.ts";

/**
 * Maximum number of input streams that a stream can track. Old inputs aren't evicted to make room,
 * because their results could then be stored twice.
 */
export const INPUTS_PER_STREAM_MAX = 100_000;

/** A stream's position in an input stream for which it hasn't stored any results yet. */
export const NO_POSITION = "-1";

/** Memory for an input in addition to its texts. */
export const INPUT_OVERHEAD_BYTES = 100;

/**
 * Separates the parts of the stored string. No HTTP header can contain a newline.
 * A space wouldn't work, because the progress of older copies contains spaces.
 */
const SEPARATOR = "\n";

/** The position up to which an input is processed, and what is known about it. */
export interface InputPosition {
  readonly position: string;
  readonly owner?: string | undefined;
  readonly recovery?: string | undefined;
}

/** Splits a stored input position into its parts. */
export function parseInputPosition(stored: string = NO_POSITION): InputPosition {
  const [position = "", owner, recovery] = stored.split(SEPARATOR);
  if (recovery) return { position, owner: owner || undefined, recovery };
  return owner === undefined ? { position } : { position, owner };
}

/** Encodes a position for storage. If no owner is given, the current owner is kept. */
export function formatInputPosition(
  { commandVersion }: GroupData,
  stream: Stream,
  input: string,
  { position, owner = positionIn(stream, input).owner, recovery }: InputPosition,
): string {
  if (recovery && commandVersion >= SINCE.recoveryIds) {
    return [position, owner, recovery].join(SEPARATOR);
  }
  return owner === undefined || commandVersion < SINCE.inputOwners
    ? position
    : position + SEPARATOR + owner;
}

/** Returns a stream's position in one of its inputs. */
export function positionIn(stream: Stream, input: string): InputPosition {
  return parseInputPosition(stream.rare?.inputs?.get(input));
}

/** Whether an append's input position is already stored, so that the append is a duplicate. */
export function isInputProcessed(state: GroupData, stream: Stream, append: AppendId): boolean {
  const { input, inputOwner, inputRecovery } = append;
  if (input === undefined) return false;
  const stored = positionIn(stream, input.input), { owner = inputOwner } = stored;
  const onlyAddsId = state.commandVersion >= SINCE.recoveryIds && input.from === input.to &&
    stored.recovery !== inputRecovery?.to;
  return !onlyAddsId && isAt(stored, append, "to") && owner === (inputOwner ?? owner);
}

/** Whether the stored position is one end of an append's step. An append may name no recovery. */
function isAt(
  { position, recovery }: InputPosition,
  { input, inputRecovery }: AppendId,
  end: "from" | "to",
): boolean {
  return position === input?.[end] &&
    (recovery === undefined || inputRecovery === undefined || recovery === inputRecovery[end]);
}

/** Returns a refusal if `from` isn't the stored position, or the stream has too many inputs. */
export function refuseInput(stream: Stream, append: AppendId): Outcome | undefined {
  if (append.input === undefined) return undefined;
  const { input } = append.input, stored = positionIn(stream, input), { position } = stored;
  if (!isAt(stored, append, "from")) {
    return { refused: "input_mismatch", facts: { ...factsOf(stream), input: position } };
  }
  const inputs = stream.rare?.inputs;
  const isFull = inputs !== undefined && inputs.size >= INPUTS_PER_STREAM_MAX && !inputs.has(input);
  return isFull ? { refused: "input_limit", facts: factsOf(stream) } : undefined;
}

/**
 * Stores a position in an input. Both texts must have their own memory. Returns how much more memory
 * the inputs need.
 */
export function setPosition(stream: Stream, input: string, position: string): number {
  const rare = rareOf(stream), inputs = rare.inputs ??= new Map();
  const before = inputs.get(input);
  inputs.set(input, position);
  const added = position.length +
    (before === undefined ? INPUT_OVERHEAD_BYTES + input.length : -before.length);
  rare.inputBytes += added;
  return added;
}

/** Returns the memory for all inputs of a stream. */
export function inputBytes({ rare }: Stream): number {
  return rare?.inputBytes ?? 0;
}
