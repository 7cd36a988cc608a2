/**
 * Decides whether a leader has room for a small object (`stream/cold/small_objects.ts`).
 *
 * Small objects are hot data, and would take the memory that appends need. So they only get half of
 * each limit. At that point, flushes take all that they can, and soon make room again.
 *
 * @module
 */

import {
  carriesObject,
  type Command,
  type GroupState,
  type ObjectName,
  pendingOf,
  planPublish,
  type Stream,
} from "../../stream/mod.ts";

/** The messages and the objects that a command replaces. */
interface Replaced {
  readonly stream: Stream;
  /** The messages before this position. */
  readonly position: number;
  readonly objects: readonly (ObjectName | undefined)[];
}

/** Returns how many more bytes are hot after a command with a small object; 0 for other commands. */
export function smallObjectGrowth(state: GroupState, command: Command): number {
  if (!carriesObject(command)) return 0;
  const length = command.body.data.end - command.body.data.start;
  if (command.type === "begin_copy") return length;
  const replaced = replacedBy(state, command);
  return replaced === undefined ? 0 : length - hotBytesOf(state, replaced);
}

/** Returns undefined if the command will be refused. */
function replacedBy(
  state: GroupState,
  command: Extract<Command, { type: "publish" | "checkpoint" | "store_state" }>,
): Replaced | undefined {
  const stream = state.streams.get(command.key);
  if (stream === undefined) return undefined;
  const { snapshot, folded, spare, checkpoint } = stream.rare ?? {};
  if (command.type === "checkpoint") return { stream, position: 0, objects: [checkpoint] };
  if (command.type === "store_state") {
    return state.folds.of(stream)?.settings.trims && !command.isUnused
      ? { stream, position: command.position, objects: [snapshot, folded?.stored] }
      : { stream, position: 0, objects: [folded?.stored] };
  }
  // An offset in cold data is only proven later, so assume that it is a boundary.
  const plan = planPublish(state, { ...command, provenIn: stream.incarnation });
  if (!("waits" in plan)) return undefined;
  const { position } = plan, pending = pendingOf(stream);
  if (plan.waits) return { stream, position: 0, objects: pending.slice(1) };
  const earlier = pending.filter(({ offset }) => offset <= position);
  return { stream, position, objects: [snapshot, folded?.stored, spare, ...earlier] };
}

function hotBytesOf({ cold }: GroupState, { stream, position, objects }: Replaced): number {
  const { log, rare } = stream;
  // Forks may keep the messages.
  let bytes = log === undefined || rare?.forks ? 0 : Math.max(0, position - log.start);
  for (const object of objects) {
    const small = object && cold.objects.small.get(object.number);
    if (small?.hot !== undefined && small.references === 1) bytes += small.length;
  }
  return bytes;
}
