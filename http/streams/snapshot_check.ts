import type { RequestProblem } from "../reply.ts";
import { joinBytes, JsonCheck, mediaType } from "../../stream/mod.ts";
import { markLength } from "./json_cause.ts";
import { invalidJson } from "./write_request.ts";

/** The media types that promise one JSON value (RFC 6839). */
const JSON_TYPES = /^application\/json$|\+json$/;
/** The types that curl and other tools send unless they are told otherwise. */
const FORM_TYPES = /^(application\/x-www-form-urlencoded|multipart\/form-data)$/;
/** A text that is cut inside a character ends with at most this many of its bytes. */
const CUT_CHARACTER_BYTES = 3;
const SPACES = [0x09, 0x0a, 0x0d, 0x20], OPENINGS = [0x5b, 0x7b];

/** What a client stores as the state at an offset. */
export type StateKind = "snapshot" | "checkpoint";

/** Why a snapshot must not be published. */
export interface SnapshotProblem extends RequestProblem {
  /** Set if it only applies to a JSON stream, because the snapshot's type may be forgotten. */
  readonly isForJsonStream?: true;
}

/** Checks a snapshot's body block by block, so that a cut file doesn't replace any messages. */
export class SnapshotCheck {
  /** The bytes to store, in order. */
  readonly pieces: Uint8Array[] = [];
  length = 0;
  /** Undefined if the request has no type. */
  readonly #type: string | undefined;
  readonly #kind: StateKind;
  readonly #isJson: boolean;
  #json: JsonCheck | undefined;
  /** The bytes of a byte order mark that are stored, but not checked. */
  #uncheckedBytes = 0;

  constructor(contentType: string | undefined, kind: StateKind = "snapshot") {
    this.#kind = kind;
    this.#type = contentType && mediaType(contentType);
    this.#isJson = JSON_TYPES.test(this.#type ?? "");
  }

  /** Checks the next block, and returns the part of it that is stored. */
  add(block: Uint8Array): Uint8Array {
    const isFirst = this.pieces.length === 0;
    const text = isFirst ? block.subarray(markLength(block)) : block;
    if (isFirst && (this.#isJson || (this.#type === undefined && beginsLikeJson(text)))) {
      this.#json = new JsonCheck();
    }
    this.#json?.add(text);
    // As in an append, JSON loses its byte order mark, because many parsers reject it.
    const piece = this.#isJson ? text : block;
    this.#uncheckedBytes += piece.length - text.length;
    this.pieces.push(piece);
    this.length += piece.length;
    return piece;
  }

  /** Call this after the last block. An empty body is valid JSON: it only trims the stream. */
  end(): SnapshotProblem | undefined {
    if (FORM_TYPES.test(this.#type ?? "")) {
      const message = `the ${this.#kind} of a JSON stream has the type of a form: send ` +
        "Content-Type: application/json, or application/octet-stream for other data";
      return { error: "invalid_content_type", message, isForJsonStream: true };
    }
    const [first] = this.pieces, fault = this.#json?.end();
    if (first === undefined || fault === undefined) return undefined;
    const problem = invalidJson(this.#kind, first.subarray(this.#uncheckedBytes), fault);
    if (this.#isJson) return problem;
    if (!this.#endsAt(this.#uncheckedBytes + fault.position)) return undefined;
    const message = `${problem.message}; if it isn't meant to be JSON, send Content-Type: ` +
      "application/octet-stream";
    return { ...problem, message, isForJsonStream: true };
  }

  /** Whether nothing follows this position, except for the beginning of one character. */
  #endsAt(position: number): boolean {
    const left = this.length - position;
    if (left === 0 || left > CUT_CHARACTER_BYTES) return left === 0;
    const ends = this.pieces.slice(-left).map((piece) => piece.subarray(-left));
    const rest = joinBytes(ends).subarray(-left);
    return new TextDecoder("utf-8", { ignoreBOM: true }).decode(rest, { stream: true }) === "";
  }
}

function beginsLikeJson(text: Uint8Array): boolean {
  return OPENINGS.includes(text.find((byte) => !SPACES.includes(byte)) ?? 0);
}
