/**
 * The inputs of an output: a stream with answers to the events of other streams. It remembers up to
 * where the events of each input are answered, so that no answer is stored twice.
 *
 * A position can have an _owner_: the subscription that has last moved it. Otherwise, a worker of
 * another subscription would take these answers for its own. Both are stored as one text.
 *
 * @module
 */

import { SINCE } from "../codec/codec.ts";
import type { AppendId, InputStep } from "../commands.ts";
import type { GroupData } from "../group_data.ts";
import type { Outcome } from "../outcomes.ts";
import { factsOf, rareOf, type Stream } from "../stream.ts";

/** Maximum number of inputs of a stream. Forgetting one could lead to answers that come twice. */
export const INPUTS_PER_STREAM_MAX = 100_000;

/** The position in an input without answers. */
export const NO_POSITION = "-1";

/** Memory for an input in addition to its texts. */
export const INPUT_OVERHEAD_BYTES = 100;

/** No header can contain this. The progress of an older copy is an input too, and has spaces. */
const BEFORE_OWNER = "\n";

/** Up to where the events of an input are answered, and for which subscription, if that is known. */
export interface InputPosition {
  readonly position: string;
  readonly owner?: string | undefined;
}

/** Parses a value of a stream's inputs. */
export function parseInputPosition(stored: string = NO_POSITION): InputPosition {
  const [position = "", owner] = stored.split(BEFORE_OWNER);
  return owner === undefined ? { position } : { position, owner };
}

/** Returns the value to store. Without an owner, the position keeps the one that it has. */
export function formatInputPosition(
  { commandVersion }: GroupData,
  stream: Stream,
  input: string,
  { position, owner = positionIn(stream, input).owner }: InputPosition,
): string {
  return owner === undefined || commandVersion < SINCE.inputOwners
    ? position
    : position + BEFORE_OWNER + owner;
}

/** Returns up to where the events of an input are answered. */
export function positionIn(stream: Stream, input: string): InputPosition {
  return parseInputPosition(stream.rare?.inputs?.get(input));
}

/** Whether an append is the repetition of one that was stored. */
export function isAnswered(stream: Stream, { input, inputOwner }: AppendId): boolean {
  if (input === undefined) return false;
  const { position, owner = inputOwner } = positionIn(stream, input.input);
  return position === input.to && owner === (inputOwner ?? owner);
}

/** Returns why an append can't be an answer to these events; undefined if it can. */
export function refuseInput(stream: Stream, { input, from }: InputStep): Outcome | undefined {
  const { position } = positionIn(stream, input);
  if (position !== from) {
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
