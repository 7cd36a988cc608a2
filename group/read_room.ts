/**
 * Lets a read return its plan without its bytes if the caller couldn't keep them. Only the shard
 * that plans a read knows its length, so the caller sends its room along with the request.
 *
 * @module
 */

/** A result up to this size always has its bytes, however little room there is. */
export const SMALL_READ_BYTES: number = 64 * 1024;

/** The most bytes that a shard reads from the cold store at a time: 16 of the largest results. */
export const COLD_READ_BYTES_MAX: number = 64 << 20;
/** Timeout of a cold read, including the time that it waits. Few clients wait longer. */
export const COLD_READ_TIMEOUT_MS: number = 20_000;

/** The sources of a read's bytes, apart from other nodes; see {@linkcode sourceOfNode}. */
export const READ_SOURCE = {
  /** A replica of the same shard, which replies at once. */
  memory: "memory",
  /** A replica of this node that is on another shard, or has to ask its leader first. */
  replica: "replica",
  /** Cold storage. */
  store: "store",
} as const;

/** The source of bytes that another node sends. */
export function sourceOfNode(node: number): string {
  return `node ${node}`;
}

/** What the caller of a read has room for. */
export interface ReadRoom {
  /** The most bytes that may be on their way from one source, including those of this read. */
  readonly bytes: number;
  /** The sources for which earlier reads already wait. This read mustn't overtake them. */
  readonly queuedSources: readonly string[];
}

/**
 * Whether a read should get all of its bytes now.
 *
 * @param room undefined if the caller needs them in any case
 * @param bytesUnderWay what the source is already reading for others
 */
export function fitsRoom(
  room: ReadRoom | undefined,
  source: string,
  bytes: number,
  bytesUnderWay: number,
): boolean {
  if (room === undefined || bytes <= SMALL_READ_BYTES) return true;
  return bytesUnderWay + bytes <= room.bytes && !room.queuedSources.includes(source);
}
