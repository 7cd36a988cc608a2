import { createHash } from "node:crypto";
import { skipping } from "./pieces.ts";
import type { SourceStream } from "./source.ts";

/**
 * Reads both streams again, and returns whether they have the same messages up to a position. Limits
 * can have deleted more on one side, so it begins where both still have them.
 *
 * @param withEnds whether the messages must also end at the same positions
 */
export async function hasSameMessages(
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

/** A checksum of the messages between two positions, as far as the stream has them. */
export async function digestOf(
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
    let end = at;
    const positions = Float64Array.from(withEnds ? lengths : [], (length) => end += length);
    ends.update(new Uint8Array(positions.filter((position) => position <= to).buffer));
    at += bytes.length;
    if (at >= to) break;
  }
  return data.digest("hex") + ends.digest("hex");
}
