/**
 * Maps streams to groups, groups to journals, and journals to shards.
 *
 * @module
 */

import { finalKeyOf, type StreamKey } from "../stream/mod.ts";

/** The standard constants (offset basis and prime) of the 32-bit FNV-1a hash. */
const FNV_BASIS = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

const encoder = new TextEncoder();

/**
 * The group of a stream's path or a bucket's id: FNV-1a over its UTF-8 bytes, then the last step of
 * MurmurHash3 to mix the bits, modulo the group count. This must never change. A draft has the
 * same home as its final path.
 */
export function groupOf(key: StreamKey, groupCount: number): number {
  key = finalKeyOf(key);
  let hash = FNV_BASIS;
  for (let i = 0; i < key.length; i++) {
    const code = key.charCodeAt(i);
    if (code > 0x7f) return mix(hashBytes(encoder.encode(key))) % groupCount;
    hash = Math.imul(hash ^ code, FNV_PRIME);
  }
  return mix(hash) % groupCount;
}

function hashBytes(bytes: Uint8Array): number {
  let hash = FNV_BASIS;
  for (const byte of bytes) hash = Math.imul(hash ^ byte, FNV_PRIME);
  return hash;
}

function mix(hash: number): number {
  hash ^= hash >>> 16;
  hash = Math.imul(hash, 0x85ebca6b);
  hash ^= hash >>> 13;
  hash = Math.imul(hash, 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

/**
 * Returns the voter that leads a group unless a placement names one. Nodes of all releases must agree
 * on it, or they would hand the group back and forth.
 *
 * @param voters in the order of their node ids
 */
export function usualLeaderOf<T>(group: number, voters: readonly T[]): T | undefined {
  return voters[group % voters.length];
}

/** The journal that has a group's records. The number of journals is fixed with the data. */
export function journalOf(group: number, journalCount: number): number {
  return group % journalCount;
}

/**
 * Returns the shard that owns a journal and its groups.
 *
 * @param ownerCount the number of shards that own journals
 */
export function shardOf(journal: number, ownerCount: number): number {
  return journal % ownerCount;
}
