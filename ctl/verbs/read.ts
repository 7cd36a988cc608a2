import type { Option } from "commander";
import { isJson, toBytes } from "../../client/encoding/content.ts";
import { STREAM_DELETED } from "../../client/errors.ts";
import { hasCode, type ListedStream, type Stream, type Ursula } from "../../client/mod.ts";
import { parseOffset } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { BrokenPipe, CliError, UsageError } from "../errors.ts";
import { AS_STORED, AsObjects } from "../messages.ts";
import { checkSince, parsePositive } from "../options.ts";
import { parseStreamName, whyFailed } from "../streams.ts";
import { flag, type Verb } from "../verb.ts";

/** Where to start reading: `--from`, or `--last` or `--since` in its place. */
interface Start {
  readonly from: string;
  readonly last?: number;
  readonly since?: string;
}

type Messages = Stream<string | Uint8Array>;

/** How {@linkcode print} reads and writes. */
interface Printing {
  /** If given, follows the stream until this is aborted. Otherwise, stops at the tail. */
  readonly signal?: AbortSignal;
  /** Whether the stream is one of several, so that JSON output says where a message is from. */
  readonly isOneOfMany?: boolean;
  /** Replaces the write to standard output. */
  readonly write?: (bytes: Uint8Array) => Promise<void>;
}

const LF = 0x0a;

const LAST = flag("-n, --last <n>", "start at this many of the newest messages")
  .argParser(parsePositive).conflicts("from");
const SINCE = flag("--since <time>", "start at a time, such as 2030-01-31T14:05:00Z, or 10m ago")
  .argParser(checkSince).conflicts(["from", "last"]);

function fromFlag(place: string): Option {
  return flag("--from <place>", "where to start: beginning, now, or an offset").default(place);
}

export const CAT_VERB: Verb = {
  synopsis: "cat <stream>",
  description: "print a stream up to its end, or all below a prefix such as /runs/17/",
  options: [
    fromFlag("beginning"),
    LAST,
    SINCE,
    flag("-f, --follow", "then print new messages as they arrive"),
  ],
  run: cat,
};

/**
 * Prints a stream from an offset to its tail, or with `follow` until it ends. A name that ends in
 * `/` stands for all streams below it.
 */
async function cat(
  context: Context,
  name: string,
  { follow, ...start }: Start & { readonly follow?: boolean },
): Promise<void> {
  if (follow === true) return await tail(context, name, start);
  if (name.endsWith("/")) return await printAll(context, name, start);
  if (parseFrom(start.from) === "now") {
    throw new UsageError("--from now prints nothing with cat; use tail instead");
  }
  await print(context, await streamNamed(context, name), start);
}

export const TAIL_VERB: Verb = {
  synopsis: "tail <stream>",
  description: "print new messages as they arrive",
  options: [fromFlag("now"), LAST, SINCE],
  run: tail,
};

/** Prints new messages of a stream until it is closed or the user presses Ctrl-C. */
async function tail(context: Context, name: string, start: Start): Promise<void> {
  if (name.endsWith("/")) {
    throw new UsageError(`only one stream can be followed, not all of ${name}`);
  }
  const stop = new AbortController();
  const unlisten = context.machine.onInterrupt(() => stop.abort());
  try {
    await print(context, await streamNamed(context, name), start, { signal: stop.signal });
  } catch (error) {
    if (!stop.signal.aborted) throw error;
  } finally {
    unlisten();
  }
}

async function streamNamed(context: Context, name: string): Promise<Messages> {
  const { key } = parseStreamName(name);
  return (await context.streams()).stream(key, { json: "text" });
}

/** Prints the streams below a prefix, in the order of their names. */
async function printAll(context: Context, place: string, start: Start): Promise<void> {
  const { machine, screen } = context;
  if (!isBeginning(start.from)) {
    throw new UsageError(`--from: an offset belongs to one stream; for ${place}, use --since`);
  }
  const ursula = await context.streams();
  let isEmpty = true;
  let isInLine = false;
  for await (const { name, contentType } of streamsBelow(ursula, place)) {
    isEmpty = false;
    let hasPrinted = false;
    const write = async (bytes: Uint8Array) => {
      // Bytes are printed as they are, but a JSON message has a line of its own.
      if (isInLine && isJson(contentType)) await machine.stdout.write(toBytes("\n"));
      await machine.stdout.write(bytes);
      isInLine = bytes.at(-1) !== LF;
      hasPrinted = true;
    };
    try {
      const stream: Messages = ursula.stream(name, { json: "text" });
      await print(context, stream, start, { isOneOfMany: true, write });
    } catch (error) {
      if (error instanceof BrokenPipe) throw error;
      if (!hasCode(error, ...STREAM_DELETED, "bucket_not_found")) {
        throw new CliError(`/${name}: ${whyFailed(error)}`);
      }
      if (hasPrinted) await screen.note(`/${name} was deleted before all of it was printed`);
    }
  }
  if (isEmpty) await screen.note(`there are no streams below ${place}`);
}

/** Lists the streams below `/demo/runs/`, `/demo/` or `/`. */
async function* streamsBelow(ursula: Ursula, place: string): AsyncGenerator<ListedStream> {
  const [bucket = "", ...path] = place.replace(/^\//, "").split("/");
  for await (const name of place === "/" ? ursula.buckets() : [bucket]) {
    yield* ursula.bucket(name).streams({ prefix: path.join("/") });
  }
}

/** Prints the messages of a stream. */
async function print(
  { machine, screen }: Context,
  stream: Messages,
  { from, last, since }: Start,
  { signal, isOneOfMany = false, write = (bytes) => machine.stdout.write(bytes) }: Printing = {},
): Promise<void> {
  const name = `/${stream.name}`;
  const offset = parseFrom(from);
  // Send the stream's incarnation with the reads, so that the offset isn't applied to a stream that
  // was deleted and created again.
  const incarnation = last !== undefined || Number(offset) > 0
    ? (await stream.info({ signal }))?.incarnation
    : undefined;
  const start = last === undefined ? offset : await startOfLast(stream, last, signal);
  const format = screen.json ? new AsObjects(isOneOfMany ? name : undefined) : AS_STORED;
  const show = async (bytes: Uint8Array) => {
    if (bytes.length === 0) return;
    await screen.settle();
    await write(bytes);
  };
  // For a reader that has a position, a snapshot is a gap.
  let hasPosition = !isBeginning(from) && (last ?? since) === undefined;
  const meetSnapshot = async (end: string) => {
    if (hasPosition) throw new CliError(`data before offset ${end} is no longer available`);
    await screen.note(`${name} begins with a snapshot of the messages before offset ${end}`);
  };
  // Reading a compacted stream from the start returns its rows, not the appended messages.
  // Read by time instead.
  const isCompacted = start === "-1" && since === undefined &&
    (await stream.fold.info({ signal }).catch((error) => {
      // Ignore other errors: some tokens and servers can't report the fold, and the read below
      // reports any real problem.
      if (error?.code === "unreachable") throw error;
    }))?.compact;
  if (isCompacted) since = new Date(0).toISOString();
  const place = since === undefined ? { from: start, incarnation } : { since };
  const times = isOneOfMany && screen.json;
  const reader = stream.open({ ...place, times, live: signal !== undefined, signal });
  // A read by time or by count starts after a snapshot without saying so.
  let mayHideSnapshot = (last ?? since) !== undefined;
  try {
    for await (const batch of reader.batches()) {
      const first = batch.offsets?.[0] ?? batch.offset;
      const isAfterSnapshot = mayHideSnapshot && Number(first) > 0 &&
        (await stream.info({ signal }))?.snapshotOffset === first;
      if (batch.snapshot !== undefined || isAfterSnapshot) await meetSnapshot(first);
      mayHideSnapshot = false;
      hasPosition ||= batch.messages.length > 0;
      if (batch.truncatedOffset !== undefined) {
        await screen.note(
          "the cluster was recovered from a backup, " +
            `and what was printed after offset ${batch.truncatedOffset} is lost`,
        );
      }
      if (batch.skipped === true) {
        await screen.note(`retention has deleted messages of ${name} before they were read`);
      }
      await show(format.encode(batch));
    }
  } finally {
    await show(format.end());
  }
}

/** Whether `--from` means wherever a stream begins. The offset 0 doesn't. */
function isBeginning(text: string): boolean {
  return text === "beginning" || text === "start" || parseOffset(text) === "start";
}

/** Parses `--from`. @throws {UsageError} */
function parseFrom(text: string): string {
  const offset = isBeginning(text) ? "start" : parseOffset(text);
  if (offset === undefined) {
    throw new UsageError(`--from: expected beginning, now or an offset, got ${text}`);
  }
  return offset === "start" || offset === 0 ? "-1" : `${offset}`;
}

/** Returns the offset at which the last `count` messages begin. */
async function startOfLast(
  stream: Messages,
  count: number,
  signal: AbortSignal | undefined,
): Promise<string> {
  let page = await stream.last(count, { signal });
  // Responses are limited in size, so page backwards.
  for (let left = count - page.messages.length; left > 0 && page.hasEarlier;) {
    page = await stream.last(left, { before: page.start, signal });
    left -= page.messages.length;
  }
  return page.start;
}

/** Width of the column for sizes. */
const SIZE_WIDTH = 13;

export const LS_VERB: Verb = {
  synopsis: "ls [place]",
  description: "list buckets, or a bucket's streams (/demo, or a prefix such as /demo/se)",
  options: [flag("-l, --long", "also show status, size, time of the last write, and content type")],
  run: ls,
};

/** Lists the buckets, the streams in `/demo`, or those that start with `/demo/se`. */
async function ls(
  context: Context,
  place: string | undefined,
  { long }: { readonly long?: boolean },
): Promise<void> {
  const { screen } = context;
  const ursula = await context.streams();
  const key = (place ?? "").replace(/^\//, "");
  const slash = key.indexOf("/");
  if (key === "") {
    for await (const bucket_id of ursula.buckets({ prefix: key })) {
      await screen.result({ bucket_id });
      await screen.line(`/${bucket_id}`, "bold");
    }
    return;
  }
  const bucket = slash < 0 ? key : key.slice(0, slash);
  const prefix = slash < 0 ? "" : key.slice(slash + 1);
  for await (const stream of ursula.bucket(bucket).streams({ prefix })) {
    await screen.result({
      bucket_id: bucket,
      stream_id: stream.name.slice(bucket.length + 1),
      status: statusOf(stream),
      content_type: stream.contentType,
      tail_offset: Number(stream.offset),
      bytes: stream.bytes,
      created_at_ms: stream.createdAt.getTime(),
      last_write_at_ms: stream.lastWriteAt.getTime(),
    });
    await screen.line(`${long === true ? `${facts(stream)}  ` : ""}/${stream.name}`);
  }
}

function statusOf({ closed }: ListedStream): string {
  return closed ? "Closed" : "Open";
}

function facts(stream: ListedStream): string {
  const written = stream.lastWriteAt.toISOString().replace(/\.\d+Z$/, "Z");
  const size = String(stream.bytes).padStart(SIZE_WIDTH);
  const status = statusOf(stream).toLowerCase().padEnd(6);
  return `${status}  ${size}  ${written}  ${stream.contentType.padEnd(24)}`;
}
