/**
 * Messages and snapshots that depend on a name and a number, so that a model can compare them
 * without storing them. Each character stands for one byte.
 *
 * @module
 */

import { random } from "../crash/random.ts";

const BLOCK_CHARACTERS = 1 << 20;
const LETTERS = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.,;:!?()/+*= ";
const SNAPSHOT_CHARACTERS_MAX = 48 << 10;

/** Lengths of messages. Most are short, and a few are longer than a frame or page. */
const LENGTHS: readonly { readonly share: number; readonly max: number }[] = [
  { share: 0.7, max: 4 << 10 },
  { share: 0.28, max: 24 << 10 },
  { share: 0.02, max: 320 << 10 },
];

/** The source of all texts. */
const BLOCK = makeBlock((chance) => LETTERS.charAt(chance * LETTERS.length));
const NOISE = makeBlock((chance) => String.fromCharCode(chance * 256));

/** The messages of a stream. */
export interface Content {
  readonly type: "application/json" | "text/plain" | "application/octet-stream";
  /** Returns message `n` of an incarnation. JSON has its stored form without the comma. */
  message(life: string, n: number): string;
}

/** Messages of all lengths. */
export function mixedContent(json: boolean): Content {
  return textContent(json, (life, n) => {
    const next = random(hashOf(`${life}/${n}`));
    return cut(next, lengthOf(next));
  });
}

/** Messages of a few hundred bytes. */
export function shortContent(json: boolean): Content {
  return textContent(json, (_, n) => "x".repeat((n * 37) % 300));
}

/** Random bytes, which don't compress. */
export function binaryContent(bytesMax: number): Content {
  return {
    type: "application/octet-stream",
    message(life, n) {
      const next = random(hashOf(`${life}/${n}`));
      return cut(next, 1 + Math.floor(next() * bytesMax), NOISE);
    },
  };
}

function textContent(json: boolean, pad: Content["message"]): Content {
  return json
    ? {
      type: "application/json",
      message: (life, n) => `{"in":"${life}","n":${n},"text":"${pad(life, n)}"}`,
    }
    : { type: "text/plain", message: (life, n) => `${life}/${n}:${pad(life, n)};` };
}

/** Returns the snapshot for an offset of an incarnation. */
export function snapshotOf(life: string, offset: number): string {
  const next = random(hashOf(`${life}@${offset}`));
  return `${life}@${offset}:${cut(next, Math.floor(next() * SNAPSHOT_CHARACTERS_MAX))}`;
}

function lengthOf(next: () => number): number {
  let chance = next();
  const kind = LENGTHS.find(({ share }) => (chance -= share) < 0) ?? { max: 1 };
  return Math.floor(next() * kind.max);
}

function cut(next: () => number, length: number, block = BLOCK): string {
  const from = Math.floor(next() * (BLOCK_CHARACTERS - length));
  return block.slice(from, from + length);
}

/** FNV-1a. */
function hashOf(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) {
    hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  }
  return hash >>> 0;
}

function makeBlock(characterOf: (chance: number) => string): string {
  const next = random(1);
  return Array.from({ length: BLOCK_CHARACTERS }, () => characterOf(next())).join("");
}
