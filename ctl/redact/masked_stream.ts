/**
 * Replaces a secret with `*` while a stream is read. No message changes its length.
 *
 * @module
 */

import { Buffer } from "node:buffer";
import { joinBytes } from "../../client/encoding/content.ts";
import { isBinary, isBinaryAfterText } from "../binary.ts";
import { isJsonType, type Piece, PIECE_BYTES } from "../copy/source/pieces.ts";
import type { SourceStream } from "../copy/source/source.ts";
import { CliError } from "../errors.ts";
import { parseJson } from "../http.ts";
import type { Secret } from "./secret.ts";

const STAR = 0x2a;

/** Masks a sequence of byte arrays in place, also where a match spans several of them. */
class Masker {
  matches = 0;
  /** How many bytes have been added. */
  length = 0;
  readonly #secret: Secret;
  /** The last bytes, as they were before masking. A match that ends later can begin in them. */
  #recent: Uint8Array = new Uint8Array();
  /** The arrays that have those bytes, with their positions. */
  #open: { readonly bytes: Uint8Array; readonly at: number }[] = [];
  /** Where the matches end that a later one can overlap. The whole of a key overlaps its lines. */
  #ends: number[] = [];

  constructor(secret: Secret) {
    this.#secret = secret;
  }

  /** The position up to which the bytes can't change any more. */
  get settledTo(): number {
    return this.length - this.#recent.length;
  }

  add(bytes: Uint8Array): this {
    this.#open = this.#open.filter(({ bytes, at }) => at + bytes.length > this.settledTo);
    this.#open.push({ bytes, at: this.length });
    for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
      const slice = bytes.subarray(at, at + PIECE_BYTES), from = this.settledTo;
      const searched = joinBytes([this.#recent, slice]);
      // Earlier matches are masked already, and would be misread if an escape was cut before them.
      const found = this.#secret.findIn(searched).filter(([, end]) => end > this.#recent.length);
      this.#ends = this.#ends.filter((end) => end > from);
      this.#recent = searched.slice(-this.#secret.reach);
      this.length += slice.length;
      for (const [start, end] of found) this.#mask(from + start, from + end);
    }
    return this;
  }

  #mask(start: number, end: number): void {
    const overlapped = this.#ends.splice(this.#ends.findLastIndex((other) => other <= start) + 1);
    this.matches += 1 - overlapped.length;
    this.#ends.push(end);
    for (const { bytes, at } of this.#open) {
      bytes.fill(STAR, Math.max(0, start - at), Math.max(0, end - at));
    }
  }
}

/** A stream without a secret. */
export interface MaskedStream extends SourceStream {
  /** How many matches have been masked so far, and whether one was in binary data. */
  readonly matches: { inMessages: number; inBase: number; isInBinary: boolean };
}

/**
 * Returns a stream whose messages and base are masked. It must be read from its first offset.
 * Reading throws a {@linkcode CliError} if masking would make JSON invalid.
 */
export function maskedStream(plain: SourceStream, secret: Secret): MaskedStream {
  const { content_type, base, fold } = plain.description;
  const matches = { inMessages: 0, inBase: 0, isInBinary: false };
  const isJson = isJsonType(content_type), hasJson = /json/i.test(content_type);

  function* messagesOf({ lengths }: Piece): Generator<[start: number, end: number]> {
    let at = 0;
    // A comma follows each message of a JSON stream.
    for (const length of lengths) yield [at, (at += length) - Number(isJson)];
  }

  /** A file can span many messages, of which only the first has its header. */
  let beginsAsBinary: boolean | undefined;

  function checked(piece: Piece, before: Uint8Array): Piece {
    if (!isJson && before.length > 0) {
      beginsAsBinary ??= isBinary(before.subarray(0, piece.lengths[0]), content_type);
    }
    if (isSame(before, piece.bytes)) return piece;
    for (const range of messagesOf(piece)) {
      const old = before.subarray(...range), masked = piece.bytes.subarray(...range);
      if (isSame(old, masked)) continue;
      if (hasJson) checkJson(old, masked, "a message");
      matches.isInBinary ||= beginsAsBinary || isBinaryAfterText(old, content_type);
    }
    return piece;
  }

  async function* readJson(offset: string): AsyncGenerator<Piece> {
    for await (const piece of plain.read(offset)) {
      const { bytes } = piece;
      // Most pieces have no match, and one search is much faster than one for each message.
      if (secret.findIn(bytes).length === 0) yield piece;
      else {
        const before = bytes.slice();
        for (const range of messagesOf(piece)) {
          matches.inMessages += new Masker(secret).add(bytes.subarray(...range)).matches;
        }
        yield checked(piece, before);
      }
    }
  }

  async function* readBytes(offset: string): AsyncGenerator<Piece> {
    const masker = new Masker(secret);
    const held: { piece: Piece; before: Uint8Array; end: number }[] = [];
    for await (const piece of plain.read(offset)) {
      const before = piece.bytes.slice();
      held.push({ piece, before, end: masker.add(piece.bytes).length });
      matches.inMessages = masker.matches;
      const settled = held.splice(0, held.findLastIndex(({ end }) => end <= masker.settledTo) + 1);
      for (const { piece, before } of settled) yield checked(piece, before);
    }
    for (const { piece, before } of held) yield checked(piece, before);
  }

  async function maskedBase(): Promise<Uint8Array> {
    const bytes = await plain.base();
    // A stored state has no content type, and a fold reads a snapshot of any type as JSON.
    const mayBeJson = fold !== undefined || /json/i.test(base?.content_type ?? "json");
    const before = mayBeJson ? bytes.slice() : undefined;
    const isBinaryBase = isBinary(bytes, base?.content_type);
    matches.inBase = new Masker(secret).add(bytes).matches;
    matches.isInBinary ||= isBinaryBase && matches.inBase > 0;
    if (before) checkJson(before, bytes, "the snapshot or the fold's state");
    return bytes;
  }

  return { ...plain, matches, read: isJson ? readJson : readBytes, base: maskedBase };
}

function isSame(one: Uint8Array, other: Uint8Array): boolean {
  return Buffer.compare(one, other) === 0;
}

function checkJson(before: Uint8Array, after: Uint8Array, what: string): void {
  if (isSame(before, after) || parseJson(after) !== undefined) return;
  if (parseJson(before) === undefined) return;
  throw new CliError(
    `${what} would become invalid JSON, because a match is outside a string, or begins or ends ` +
      "within an escape",
  );
}
