/** Each recovery from a backup makes new offsets this much higher: see `stream/gaps.ts`. */
const GAP_BYTES = 2 ** 40;

/**
 * Returns how many bytes are between two offsets of a stream. After a recovery, that is less than
 * their difference.
 *
 * @param streamBytes the size of the stream, if it is known. Without it, a distance of more than a
 * TiB is taken for a recovery
 */
export function bytesBetween(
  from: number,
  to: number,
  streamBytes: number = GAP_BYTES - 1,
): number {
  const difference = Math.max(0, to - from);
  return difference <= streamBytes ? difference : Math.min(difference % GAP_BYTES, streamBytes);
}
