import type { PeerMemory } from "./types.ts";

/**
 * The state of a node. Each node sends it about every second, and more often if it is idle.
 *
 * | bytes | |
 * | --- | --- |
 * | 8 | wall clock, in ms since the Unix epoch, as a little-endian float |
 * | 1 | 1 if the node is being drained, plus 4 for each 1/32 of its memory in use |
 * | 1 | the newest command version in use, minus 1 |
 * | 2 | 1024 log2(bytes of that memory), little-endian; 0 if it doesn't say |
 * | 4 each | ids of the nodes to which it is connected, little-endian |
 */
export interface Ping {
  readonly wallMs: number;
  /** Whether the node is being drained: it hands over its groups and must not get new ones. */
  readonly draining: boolean;
  readonly memory?: PeerMemory | undefined;
  /** The newest command version that a group uses, as far as the node knows. */
  readonly versionUsed: number;
  readonly reaches: readonly number[];
}

const WALL_BYTES = 8;
const VERSION_AT = WALL_BYTES + 1;
const MEMORY_AT = VERSION_AT + 1;
const LOG_STEPS = 1024;
const USED_STEPS = 32;
const USED_MAX = 63;
const HEAD_BYTES = WALL_BYTES + 4;
const ID_BYTES = 4;

export function encodePing(ping: Ping): Uint8Array {
  const { wallMs, draining, memory, versionUsed, reaches } = ping;
  const bytes = new Uint8Array(HEAD_BYTES + ID_BYTES * reaches.length);
  const view = new DataView(bytes.buffer);
  view.setFloat64(0, wallMs, true);
  const used = Math.min(Math.floor(USED_STEPS * (memory?.usedPart ?? 0)), USED_MAX);
  bytes[WALL_BYTES] = (draining ? 1 : 0) + 4 * used;
  view.setUint16(MEMORY_AT, Math.floor(LOG_STEPS * Math.log2(memory?.bytesMax ?? 1)), true);
  bytes[VERSION_AT] = versionUsed - 1;
  reaches.forEach((id, at) => view.setUint32(HEAD_BYTES + ID_BYTES * at, id, true));
  return bytes;
}

/** Returns undefined if the bytes aren't a ping. */
export function decodePing(bytes: Uint8Array): Ping | undefined {
  const count = (bytes.length - HEAD_BYTES) / ID_BYTES;
  if (count < 0 || !Number.isInteger(count)) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const wallMs = view.getFloat64(0, true);
  if (!Number.isFinite(wallMs)) return undefined;
  const flags = view.getUint8(WALL_BYTES);
  const bytesMax = Math.floor(2 ** (view.getUint16(MEMORY_AT, true) / LOG_STEPS));
  const idOf = (_: unknown, at: number) => view.getUint32(HEAD_BYTES + ID_BYTES * at, true);
  return {
    wallMs,
    draining: (flags & 1) !== 0,
    ...bytesMax > 1 && { memory: { bytesMax, usedPart: (flags >> 2) / USED_STEPS } },
    versionUsed: view.getUint8(VERSION_AT) + 1,
    reaches: Array.from({ length: count }, idOf),
  };
}
