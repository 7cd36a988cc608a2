import { createHash } from "node:crypto";
import { type CapturedStream, type CopiedSettings, EXEMPT } from "../../protocol/mod.ts";
import { skipping } from "./source/pieces.ts";
import { isCopyOf, sharedLength } from "./target/plan.ts";
import { progressOf } from "./target/progress.ts";
import { checkPolicy, hasLostMessages } from "./target/retention.ts";
import { Conflict, type SourceStream } from "./source/source.ts";
import type { Target } from "./target/target.ts";
import { ursulaStream } from "./source/ursula_reader.ts";

/**
 * Compares a copy with its source without changing either. Returns a remark for the operator, if
 * there is one.
 *
 * @param checksPolicy whether the target must not delete messages that the source keeps
 * @throws {Conflict} if the messages differ, or are deleted
 */
export async function compareCopy(
  source: SourceStream,
  isExact: boolean,
  target: Target,
  name: string,
  checksPolicy: boolean = false,
): Promise<string | undefined> {
  const { stream: present } = await target.describe(name), original = source.description;
  const progress = present && isCopyOf(present, original) ? progressOf(present) : undefined;
  const copied = progress?.tail ?? (present ? sharedLength(original, present) : undefined);
  if (!present || copied === undefined) {
    return "it was not compared, because it was created or deleted after the copy";
  }
  // Another command may have copied more messages since we fetched the source's description. So
  // only compare up to the tail in that description.
  const tail = Math.min(copied, original.tail_position ?? Infinity);
  const copy = ursulaStream(target.remote, name, present);
  const isSame = present.tail_position >= tail &&
    await hasSameMessages(source, copy, tail, isExact);
  if (!isSame) throw new Conflict("its messages differ from those in the source");
  if (checksPolicy) await checkKept(source, isExact, copy, present);
  const isBehind = original.tail_position === undefined
    ? (progress?.offset ?? "") < original.tail_offset
    : tail < original.tail_position;
  if (isBehind && !original.has_wakes) return "the source has got more messages since the copy";
  const keepsAsMuch = (["max_age", "max_bytes"] as const)
    .every((name) => (present[name] ?? EXEMPT[name]) >= (original[name] ?? EXEMPT[name]));
  const foldOf = ({ fold }: CopiedSettings): string =>
    `${[fold?.builtin, fold?.trim, !fold?.numeric_keys, !fold?.decimal_strings]}`;
  return keepsAsMuch && foldOf(present) === foldOf(original)
    ? undefined
    : "its retention policy or its fold differ from those in the source, for example because of " +
      "its bucket";
}

/**
 * Checks that the target keeps the messages of a copy that its source keeps, without comparing them.
 *
 * @throws {Conflict}
 */
export async function checkCopy(
  source: SourceStream,
  isExact: boolean,
  target: Target,
  name: string,
): Promise<void> {
  const { stream: present } = await target.describe(name);
  if (present === null) return;
  await checkKept(source, isExact, ursulaStream(target.remote, name, present), present);
}

async function checkKept(
  source: SourceStream,
  isExact: boolean,
  copy: SourceStream,
  present: CapturedStream,
): Promise<void> {
  const original = source.description;
  // Other servers show no sizes and times. Their messages are as old as the copy.
  const oldest_ms = present.first_position > original.first_position
    ? present.created_ms
    : undefined;
  const description = { tail_position: progressOf(present)?.tail, oldest_ms, ...original };
  // Nor do they show where messages end, so the copy's boundaries count.
  const read: SourceStream["read"] = (offset) =>
    isExact ? source.read(offset) : copy.read(present.first_offset);
  await checkPolicy({ description, read }, present);
  if (!hasLostMessages(present, original)) return;
  throw new Conflict(
    "the target has deleted messages that the source keeps; to bring them back, copy only this " +
      "stream with --overwrite",
    "deleted",
  );
}

/**
 * Rereads both streams, and returns whether their messages are equal up to position `to`. Retention
 * may have deleted more on one side, so this starts at the first position that both still have.
 *
 * @param withEnds whether the messages must also end at the same positions
 */
async function hasSameMessages(
  one: SourceStream,
  other: SourceStream,
  to: number,
  withEnds: boolean,
): Promise<boolean> {
  const from = Math.max(one.description.first_position, other.description.first_position);
  const digests = await Promise.allSettled(
    [one, other].map((it) => digestOf(it, from, to, withEnds)),
  );
  const [first, second] = digests.map((result) => {
    if (result.status === "rejected") throw result.reason;
    return result.value;
  });
  return first === second;
}

/** Returns a checksum of the messages that the stream has between two positions. */
async function digestOf(
  stream: SourceStream,
  from: number,
  to: number,
  withEnds: boolean,
): Promise<string> {
  const { first_offset, first_position } = stream.description;
  const [data, ends] = [createHash("sha256"), createHash("sha256")];
  if (from >= to) return "";
  let at = from;
  for await (
    const { bytes, lengths } of skipping(stream.read(first_offset), from - first_position)
  ) {
    data.update(bytes.subarray(0, to - at));
    const positions = new Float64Array(withEnds ? lengths.length : 0);
    let count = 0;
    for (let end = at; count < positions.length; count++) {
      end += lengths[count] as number; // in bounds
      if (end > to) break;
      positions[count] = end;
    }
    ends.update(positions.subarray(0, count));
    at += bytes.length;
    if (at >= to) break;
  }
  return data.digest("hex") + ends.digest("hex");
}
