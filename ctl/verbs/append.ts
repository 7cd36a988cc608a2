import { type LaterOptions, type Stream, UrsulaError } from "../../client/mod.ts";
import { parseTimestamp, withZuluZone } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { CliError, UsageError } from "../errors.ts";
import { batchesOfLines, inUtf8, wholeOf } from "../lines.ts";
import { plural } from "../output.ts";
import { parseStreamName, whyFailed } from "../streams.ts";

/** Options of {@linkcode append}. */
export interface AppendOptions {
  /** Append each line as a separate message. */
  readonly lines?: boolean;
  /** Send lines in append batches, which are not retried. */
  readonly batch?: boolean;
  /** Create the stream if it does not exist. */
  readonly create?: boolean;
  readonly contentType?: string;
  /** When to deliver the message: `delay` is in ms from now, and `at` is an RFC 3339 time. */
  readonly delay?: number;
  readonly at?: string;
  readonly key?: string;
  readonly dryRun?: boolean;
}

type Messages = Stream<string | Uint8Array>;

/** Content type of a new stream. */
const DEFAULT_TYPE = "application/octet-stream";
/** No server accepts a larger message. */
const BODY_BYTES_MAX = 128 << 20;

const encoder = new TextEncoder();
/**
 * Decodes UTF-8. It drops a leading byte order mark, so that the input can be several concatenated
 * files that each begin with one.
 */
const decoder = new TextDecoder("utf-8", { fatal: true });

/** Appends standard input to a stream, as one message or as one for each line. */
export async function append(
  context: Context,
  name: string,
  options: AppendOptions,
): Promise<void> {
  const { machine, screen } = context;
  const { key } = parseStreamName(name);
  if (options.batch === true && options.lines !== true) {
    throw new UsageError("--batch requires --lines");
  }
  const later = laterOf(options);
  context.refuseManifestFromStdin();
  const stream: Messages = (await context.streams()).stream(key, { json: "text", whole: true });
  const contentType = await typeOf(stream, options);
  if (options.dryRun === true) {
    await screen.result({ stream: name, content_type: contentType, dry_run: true });
    return await screen.line(`dry run: would append to ${name} as ${contentType}`);
  }
  const isJson = mediaTypeOf(contentType) === "application/json";
  let messages = 0;
  let nextOffset = "";
  if (options.lines === true) {
    // Lines for a JSON stream can always be sent in one request, as an array. Other lines need
    // `--batch` for that.
    const areTogether = isJson || options.batch === true;
    for await (const all of batchesOfLines(inUtf8(machine.stdin))) {
      for (const lines of areTogether ? [all] : all.map((line) => [line])) {
        const first = messages + 1;
        try {
          const items = isJson ? await jsonOf(stream, lines, first) : lines;
          nextOffset = await appendAll(stream, items, options.batch) ?? nextOffset;
          messages += lines.length;
        } catch (error) {
          const range = lines.length === 1
            ? `line ${first}`
            : `lines ${first} to ${first + lines.length - 1}`;
          const unsure = isUnsure(error) ? `${range} may or may not have been appended: ` : "";
          throw new CliError(`after ${plural(messages, "line")}: ${unsure}${whyFailed(error)}`);
        }
        screen.progress(`${plural(messages, "line")} appended`);
      }
    }
  } else {
    const body = await wholeOf(isJson ? inUtf8(machine.stdin) : machine.stdin, BODY_BYTES_MAX);
    if (body.length === 0) throw new CliError("standard input is empty; nothing was appended");
    if (later !== undefined) {
      const { id = null, deliverAt } = await stream.append(body, later);
      const at = deliverAt?.toISOString() ?? null;
      await screen.result({ stream: name, messages: 1, id, deliver_at: at });
      return await screen.line(
        at === null ? "the message is scheduled" : `the message is scheduled for ${at}`,
      );
    }
    nextOffset = (await stream.append(body)).offset;
    messages = 1;
  }
  await screen.result({ stream: name, messages, next_offset: nextOffset });
  if (nextOffset !== "") await screen.line(nextOffset);
}

/** Returns the scheduling options, or undefined for an immediate append. @throws {UsageError} */
function laterOf({ delay, at, key, lines }: AppendOptions): LaterOptions | undefined {
  if ((delay ?? at ?? key) === undefined) return undefined;
  if (lines === true) throw new UsageError("a scheduled message can't be appended with --lines");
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

/** The content type of the stream. Creates the stream if requested. */
async function typeOf(
  stream: Messages,
  { create, contentType, dryRun }: AppendOptions,
): Promise<string> {
  const info = await stream.info();
  if (info === undefined) {
    if (create !== true) throw new CliError("the stream does not exist");
    const type = contentType ?? DEFAULT_TYPE;
    if (dryRun !== true) await stream.create({ contentType: type });
    return type;
  }
  const type = contentType ?? info.contentType;
  if (dryRun !== true && mediaTypeOf(type) !== mediaTypeOf(info.contentType)) {
    throw new CliError(`Content-Type is ${type}, but the stream has ${info.contentType}`);
  }
  return type;
}

function mediaTypeOf(contentType: string): string {
  return contentType.replace(/;[^]*/, "").trim().toLowerCase();
}

/** Appends items, atomically unless `isBatch`. Returns the new tail; undefined without items. */
async function appendAll(
  stream: Messages,
  items: readonly (string | Uint8Array)[],
  isBatch: boolean | undefined,
): Promise<string | undefined> {
  const [first] = items;
  if (first === undefined) return undefined;
  if (isBatch === true) return (await stream.appendBatch(items)).at(-1)?.offset;
  // Send a single message without an array, whose brackets would make the body longer.
  const isArray = items.length > 1 && typeof first === "string";
  const body = isArray ? encoder.encode(`[${items}]`) : first;
  return (await stream.append(body)).offset;
}

/** Whether the append may have been applied despite this error. */
function isUnsure(error: unknown): boolean {
  if (!(error instanceof UrsulaError)) return false;
  const errors = error.results?.filter((result) => result instanceof UrsulaError) ?? [error];
  return errors.some(({ maybeApplied }) => maybeApplied);
}

/** Returns the JSON text of each non-blank line. @throws {CliError} for the first invalid line */
async function jsonOf(
  stream: Messages,
  lines: readonly Uint8Array[],
  first: number,
): Promise<string[]> {
  const texts: string[] = [];
  for (const [at, line] of lines.entries()) {
    try {
      const text = decoder.decode(line);
      if (text.trim() === "") continue;
      JSON.parse(text);
      texts.push(text.trim());
    } catch {
      throw new CliError(`line ${first + at} is not valid JSON${await causeIn(stream, line)}`);
    }
  }
  return texts;
}

/**
 * Sends a line that isn't JSON to the server, and returns the error message, because the server
 * explains common mistakes.
 */
async function causeIn(stream: Messages, line: Uint8Array): Promise<string> {
  // This precondition never matches, so the request can only return an error, and can't store
  // anything.
  const ifMatch = `${Number.MAX_SAFE_INTEGER}`;
  const error: unknown = await stream.append(line, { ifMatch }).catch((reason) => reason);
  if (!(error instanceof UrsulaError) || error.code !== "invalid_json") return "";
  // Drop the text before the colon: it refers to the request body, which the user hasn't seen.
  return /: .*/.exec(whyFailed(error))?.[0] ?? "";
}
