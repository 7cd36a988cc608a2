import { joinBytes } from "../client/encoding/content.ts";
import { arrivalsOf } from "./arrivals.ts";
import { CliError } from "./errors.ts";

const encoder = new TextEncoder();
const LF = 0x0a;
/** Maximum number of lines in a batch. */
export const BATCH_LINES_MAX = 512;
/** Maximum size of a batch, unless it is a single line. */
export const BATCH_BYTES_MAX = 1 << 20;
/** No server accepts a longer line, so stop buffering the input at this size. */
const LINE_BYTES_MAX = 128 << 20;
/** What to do about input that is too large for one message. */
export const SPLIT_ADVICE = "to append it as many messages, use --stream or --lines";

/**
 * Splits input into lines, including their line ends. Each batch has the lines that are available:
 * many from a fast writer, one from a person who types.
 *
 * @param stop see {@linkcode arrivalsOf}
 */
export async function* batchesOfLines(
  source: ReadableStream<Uint8Array>,
  stop?: AbortSignal,
): AsyncGenerator<Uint8Array<ArrayBuffer>[]> {
  let rest: Uint8Array[] = [];
  let restBytes = 0;
  let batch: Uint8Array<ArrayBuffer>[] = [];
  let batchBytes = 0;
  const take = () => {
    const taken = batch;
    batch = [];
    batchBytes = 0;
    return taken;
  };
  for await (const bytes of arrivalsOf(source, stop)) {
    let start = 0;
    for (let end = bytes.indexOf(LF); end >= 0; end = bytes.indexOf(LF, start)) {
      let line = bytes.subarray(start, end + 1);
      if (restBytes > 0) line = joinBytes([...rest, line]);
      rest = [];
      restBytes = 0;
      start = end + 1;
      if (batchBytes + line.length > BATCH_BYTES_MAX && batch.length > 0) yield take();
      batch.push(line);
      batchBytes += line.length;
      if (batch.length === BATCH_LINES_MAX) yield take();
    }
    if (batch.length > 0) yield take();
    if (start < bytes.length) rest.push(bytes.subarray(start));
    restBytes += bytes.length - start;
    if (restBytes > LINE_BYTES_MAX) {
      throw new CliError(`the next line is longer than ${LINE_BYTES_MAX} bytes; use --stream`);
    }
  }
  if (restBytes > 0) yield [joinBytes(rest)];
}

/** Converts input to UTF-8 if its byte order mark is that of UTF-16, which PowerShell uses. */
export function inUtf8(source: ReadableStream<Uint8Array>): ReadableStream<Uint8Array> {
  let head: Uint8Array | undefined = new Uint8Array();
  let decoder: TextDecoder | undefined;
  return source.pipeThrough(
    new TransformStream<Uint8Array, Uint8Array>({
      transform(piece, controller) {
        if (head !== undefined) {
          piece = joinBytes([head, piece]);
          head = piece.length < 2 && (piece[0] ?? 0xff) >= 0xfe ? piece : undefined;
          if (head !== undefined) return;
          const mark = `${piece.subarray(0, 2)}`;
          if (mark === "255,254") decoder = new TextDecoder("utf-16le", { fatal: true });
          if (mark === "254,255") decoder = new TextDecoder("utf-16be", { fatal: true });
        }
        const text = decoder?.decode(piece, { stream: true });
        controller.enqueue(text === undefined ? piece : encoder.encode(text));
      },
      flush(controller) {
        // Throws if the input ends in the middle of a character.
        decoder?.decode();
        if (head !== undefined && head.length > 0) controller.enqueue(head);
      },
    }),
  );
}

/** Reads all of the input. @throws {CliError} if it is larger than `bytesMax` */
export async function wholeOf(
  source: ReadableStream<Uint8Array>,
  bytesMax: number,
): Promise<Uint8Array<ArrayBuffer>> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  for await (const piece of source) {
    pieces.push(piece);
    bytes += piece.length;
    if (bytes > bytesMax) {
      throw new CliError(`standard input is larger than ${bytesMax} bytes; ${SPLIT_ADVICE}`);
    }
  }
  return joinBytes(pieces);
}
