import { isJson } from "../../client/encoding/content.ts";
import { hasStatus, ignoreErrors } from "../../client/errors.ts";
import { hasCode, type LaterOptions, type Stream } from "../../client/mod.ts";
import { DURATION_SECONDS_MAX, parseTimestamp, withZuluZone } from "../../protocol/mod.ts";
import { Interruption } from "../append/interruption.ts";
import { pipe } from "../append/pipe.ts";
import { Writer } from "../append/writer.ts";
import type { Context } from "../context.ts";
import { CliError, UsageError } from "../errors.ts";
import { parseJson } from "../http.ts";
import { inUtf8, SPLIT_ADVICE, wholeOf } from "../lines.ts";
import { type Amount, BARE_AGE_MS_MIN, parseAge, parseDuration } from "../options.ts";
import { parseStreamName, whyFailed } from "../streams.ts";
import { DRY_RUN, flag, type Verb } from "../verb.ts";

/** Options of {@linkcode append}. */
export interface AppendOptions {
  /** Append each line as a separate message. */
  readonly lines?: boolean;
  /** Append the input as it arrives, without looking for lines. */
  readonly stream?: boolean;
  /** Close the stream at the end of the input. */
  readonly close?: boolean;
  /** Create the stream if it does not exist. */
  readonly create?: boolean;
  readonly contentType?: string;
  /** When a stream that this command creates is deleted, in ms from now. */
  readonly expiresIn?: Amount;
  /** When to deliver the message: `delay` is in ms from now, and `at` is an RFC 3339 time. */
  readonly delay?: number;
  readonly at?: string;
  readonly key?: string;
  readonly dryRun?: boolean;
}

/** Content type of a new stream. */
const DEFAULT_TYPE = "application/octet-stream";
/** No server accepts a larger message. */
const BODY_BYTES_MAX = 128 << 20;

export const APPEND_VERB: Verb = {
  synopsis: "append <stream>",
  description: "append standard input to a stream",
  options: [
    flag("--lines", "append each line as a separate message"),
    flag("--stream", "append the input as it arrives, in messages of up to 64 KiB")
      .conflicts("lines"),
    flag("--close", "close the stream at the end of the input, but not after an error"),
    flag("--create", "create the stream if it does not exist"),
    flag(
      "--content-type <type>",
      "content type of a new stream, or of one that the token can't read " +
        "(default: application/octet-stream)",
    ),
    flag("--expires-in <duration>", "if --create creates the stream: delete it after this time")
      .argParser(parseAge),
    flag("--delay <duration>", "schedule the message for delivery after this delay, such as 10m")
      .argParser(parseDuration),
    flag("--at <time>", "schedule the message for this time, such as 2030-01-31T14:05:00Z"),
    flag("--key <key>", "with --delay or --at: replace the scheduled message that has this key"),
    DRY_RUN,
  ],
  run: append,
};

/** Appends standard input to a stream: as one message, as one for each line, or as it arrives. */
async function append(
  context: Context,
  name: string,
  options: AppendOptions,
): Promise<void> {
  const { screen } = context;
  const { key } = parseStreamName(name);
  const later = laterOf(options);
  checkExpiry(options);
  context.refuseManifestFromStdin();
  // This can throw, so it comes before a stream is created.
  const input = options.dryRun === true ? undefined : context.machine.stdin;
  const ursula = await context.streams();
  const contentType = await prepare(ursula.stream(key), options);
  if (input === undefined) {
    await screen.result({ stream: name, content_type: contentType, dry_run: true });
    return await screen.line(`dry run: would append to ${name} as ${contentType}`);
  }
  const writer = new Writer(ursula, key, contentType, options.stream !== true);
  if (later !== undefined) {
    const body = await wholeInput(context, input, contentType, options);
    const { id = null, deliverAt } = await writer.stream.append(body, later);
    const at = deliverAt?.toISOString() ?? null;
    await screen.result({ stream: name, messages: 1, id, deliver_at: at });
    return await screen.line(
      at === null ? "the message is scheduled" : `the message is scheduled for ${at}`,
    );
  }
  let lines: number | undefined;
  if (options.lines === true) lines = await pipe(context, input, writer, "line");
  else if (options.stream === true) await pipe(context, input, writer, "byte");
  else await sendWhole(writer, await wholeInput(context, input, contentType, options));
  const nextOffset = options.close === true ? await writer.close() : writer.offset ?? "";
  const messages = lines ?? writer.messages;
  await screen.result({ stream: name, messages, next_offset: nextOffset });
  if (nextOffset !== "") await screen.line(nextOffset);
}

/** Reads the input as one message. It may only be empty if there is a stream to close. */
async function wholeInput(
  context: Context,
  input: ReadableStream<Uint8Array>,
  contentType: string,
  { close }: AppendOptions,
): Promise<Uint8Array<ArrayBuffer>> {
  using interruption = new Interruption(context);
  const read = input.pipeThrough(new TransformStream(), { signal: interruption.stop });
  const body = await wholeOf(isJson(contentType) ? inUtf8(read) : read, BODY_BYTES_MAX)
    .finally(() => interruption.throwIfReceived("nothing was appended"));
  if (body.length > 0 || close === true) return body;
  throw new CliError("standard input is empty; nothing was appended");
}

async function sendWhole(writer: Writer, body: Uint8Array<ArrayBuffer>): Promise<void> {
  const failure = body.length > 0 && await writer.send([body]);
  if (!failure) return;
  const { error } = failure;
  if (hasCode(error, "invalid_json") && isJsonLines(body)) {
    throw new CliError("the input has several JSON values; to append one per line, add --lines");
  }
  throw hasStatus(error, 413) ? new CliError(`${whyFailed(error)}; ${SPLIT_ADVICE}`) : error;
}

/** Whether the first two lines that aren't blank are JSON values. */
function isJsonLines(body: Uint8Array): boolean {
  const lines = new TextDecoder().decode(body).trim().split(/\n\s*/, 2);
  return lines.length === 2 && lines.every((line) => parseJson(line) !== undefined);
}

/** @throws {UsageError} */
function checkExpiry({ expiresIn, create }: AppendOptions): void {
  if (expiresIn === undefined) return;
  if (create !== true) throw new UsageError("--expires-in requires --create");
  const { value: ms, hasUnit } = expiresIn;
  if (ms <= 0 || ms > DURATION_SECONDS_MAX * 1_000 || (!hasUnit && ms < BARE_AGE_MS_MIN)) {
    throw new UsageError("--expires-in: expected up to 100 years with a unit, such as 7d");
  }
}

/** Returns the scheduling options, or undefined for an immediate append. @throws {UsageError} */
function laterOf(options: AppendOptions): LaterOptions | undefined {
  const { delay, at, key } = options;
  if ((delay ?? at ?? key) === undefined) return undefined;
  const other = (["lines", "stream", "close"] as const).find((name) => options[name] === true);
  if (other) throw new UsageError(`a scheduled message can't be appended with --${other}`);
  if ((delay === undefined) === (at === undefined)) {
    throw new UsageError("a scheduled message needs either --delay or --at");
  }
  if (at === undefined) return { delayMs: delay ?? 0, key };
  const atMs = parseTimestamp(withZuluZone(at));
  if (atMs === undefined) {
    throw new UsageError(
      "--at: expected a time such as 2030-01-31T14:05:00Z, with seconds and a zone",
    );
  }
  return { deliverAt: new Date(atMs), key };
}

/** Creates the stream if requested, and returns the content type to append with. */
async function prepare(stream: Stream, options: AppendOptions): Promise<string> {
  const { create, contentType, expiresIn, dryRun } = options;
  // A token that may only write can't look. Its first append then reports what doesn't fit.
  const found = await ignoreErrors([403], stream.info().then((info) => ({ info })));
  const info = found?.info;
  if (found && !info && create !== true) throw new CliError("the stream does not exist");
  const type = contentType ?? info?.contentType ?? DEFAULT_TYPE;
  if (info && dryRun !== true && mediaTypeOf(type) !== mediaTypeOf(info.contentType)) {
    throw new CliError(`Content-Type is ${type}, but the stream has ${info.contentType}`);
  }
  if (options.stream === true && isJson(type)) {
    throw new UsageError("--stream would cut JSON values apart; use --lines for a JSON stream");
  }
  if (!info && create === true && dryRun !== true) {
    const expiresAt = expiresIn && new Date(Date.now() + expiresIn.value);
    // A stream that exists after all keeps its settings.
    await ignoreErrors(["stream_exists"], stream.create({ contentType: type, expiresAt }));
  }
  return type;
}

function mediaTypeOf(contentType: string): string {
  return contentType.replace(/;[^]*/, "").trim().toLowerCase();
}
