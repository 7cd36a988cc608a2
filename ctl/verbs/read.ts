import type { ListedStream, Stream } from "../../client/mod.ts";
import { parseOffset } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { CliError, UsageError } from "../errors.ts";
import { AS_STORED, AsObjects } from "../messages.ts";
import { parseStreamName } from "../streams.ts";

/** Where to start reading: `--from`, or `--last` or `--since` in its place. */
interface Start {
  readonly from: string;
  readonly last?: number;
  readonly since?: string;
}

type Messages = Stream<string | Uint8Array>;

/** Prints a stream from an offset to its tail, or with `follow` until it ends. */
export async function cat(
  context: Context,
  name: string,
  { follow, ...start }: Start & { readonly follow?: boolean },
): Promise<void> {
  if (follow === true) return await tail(context, name, start);
  if (parseFrom(start.from) === "now") {
    throw new UsageError("--from now prints nothing with cat; use tail instead");
  }
  await print(context, name, start);
}

/** Prints new messages of a stream until it is closed or the user presses Ctrl-C. */
export async function tail(context: Context, name: string, start: Start): Promise<void> {
  const stop = new AbortController();
  const unlisten = context.machine.onInterrupt(() => stop.abort());
  try {
    await print(context, name, start, stop.signal);
  } catch (error) {
    if (!stop.signal.aborted) throw error;
  } finally {
    unlisten();
  }
}

/**
 * Prints the messages of a stream.
 *
 * @param signal if given, follows the stream until this is aborted; otherwise stops at the tail
 */
async function print(
  context: Context,
  name: string,
  { from, last, since }: Start,
  signal?: AbortSignal,
): Promise<void> {
  const { machine, screen } = context;
  const { key } = parseStreamName(name);
  const offset = parseFrom(from);
  const stream: Messages = (await context.streams()).stream(key, { json: "text" });
  // Send the stream's incarnation with the reads, so that the offset isn't applied to a stream that
  // was deleted and created again.
  const incarnation = last !== undefined || Number(offset) > 0
    ? (await stream.info({ signal }))?.incarnation
    : undefined;
  const start = last === undefined ? offset : await startOfLast(stream, last, signal);
  const format = screen.json ? new AsObjects() : AS_STORED;
  const write = async (bytes: Uint8Array) => {
    if (bytes.length === 0) return;
    await screen.settle();
    await machine.stdout.write(bytes);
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
  const reader = stream.open({ ...place, live: signal !== undefined, signal });
  try {
    for await (const batch of reader.batches()) {
      if (batch.snapshot !== undefined) {
        throw new CliError(`data before offset ${batch.offset} is no longer available`);
      }
      if (batch.truncatedOffset !== undefined) {
        await screen.note(
          "the cluster was recovered from a backup, " +
            `and what was printed after offset ${batch.truncatedOffset} is lost`,
        );
      }
      if (batch.skipped === true) {
        await screen.note(`retention has deleted messages of /${key} before they were read`);
      }
      await write(format.encode(batch));
    }
  } finally {
    await write(format.end());
  }
}

/** Parses `--from`. @throws {UsageError} */
function parseFrom(text: string): string {
  const offset = text === "beginning" || text === "start" ? "start" : parseOffset(text);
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

/** Lists the buckets, the streams in `/demo`, or those that start with `/demo/se`. */
export async function ls(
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
