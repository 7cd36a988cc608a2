import type { Waiting } from "../../client/mod.ts";
import type { Context } from "../context.ts";
import { CliError, UsageError } from "../errors.ts";
import { plural } from "../output.ts";
import { parseStreamName } from "../streams.ts";
import { DRY_RUN, flag, type Verb } from "../verb.ts";

/** Options of {@linkcode later}. */
export interface LaterOptions {
  /** Cancel the message with `key` or `id`, instead of showing messages. */
  readonly cancel?: boolean;
  readonly key?: string;
  readonly id?: string;
  readonly dryRun?: boolean;
}

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export const LATER_VERB: Verb = {
  synopsis: "later <place>",
  description: "show the scheduled messages of a stream or bucket, or cancel one",
  options: [
    flag("--key <key>", "only the message with this key"),
    flag("--id <id>", "only the message with this id"),
    flag("--cancel", "cancel that message"),
    DRY_RUN,
  ],
  run: later,
};

/** Shows or cancels a stream's scheduled messages, or lists a bucket's streams that have some. */
async function later(context: Context, place: string, options: LaterOptions): Promise<void> {
  const { cancel = false, key, id } = options, { screen } = context;
  if (cancel && (key === undefined) === (id === undefined)) {
    throw new UsageError("--cancel needs either --key or --id");
  }
  const name = place.replace(/^\//, "").replace(/\/$/, "");
  if (!name.includes("/") && (key ?? id) === undefined) return await showBucket(context, name);
  const stream = (await context.streams())
    .stream<string | Uint8Array>(parseStreamName(place).key, { json: "text" });
  if (cancel && options.dryRun !== true) {
    if (!await stream.cancel(key ?? { id: id ?? "" })) throw new CliError(NOT_WAITING);
    await screen.result({ stream: `/${name}`, cancelled: true });
    return await screen.line("the message is cancelled");
  }
  let count = 0;
  for await (const waiting of stream.waiting({ key })) {
    if ((id ?? waiting.id) !== waiting.id) continue;
    count++;
    await show(context, waiting);
  }
  if (cancel && count === 0) throw new CliError(NOT_WAITING);
  if (cancel) await screen.line("dry run: this message would be cancelled");
  else if (count === 0) await screen.line("no scheduled messages");
}

const NOT_WAITING = "no such message is scheduled; it may have been delivered already";

async function show({ screen }: Context, waiting: Waiting<string | Uint8Array>): Promise<void> {
  const { id, key, held, messages } = waiting, at = waiting.deliverAt.toISOString();
  const [first = ""] = messages;
  const body = typeof first === "string" ? `[${messages}]` : textOf(first);
  const data = body ??
    btoa(Array.from(first as Uint8Array, (n) => String.fromCharCode(n)).join(""));
  const field = body === undefined ? "body_base64" : "body";
  await screen.result({ id, key: key ?? null, deliver_at: at, held, [field]: data });
  const shown = typeof first === "string" ? messages.join(" ") : body ?? `(base64) ${data}`;
  await screen.line(`${at}${held ? " (held)" : ""}  ${id}  ${key ?? "-"}  ${shown}`);
}

/** Returns undefined if the bytes aren't UTF-8. */
function textOf(bytes: Uint8Array): string | undefined {
  try {
    return decoder.decode(bytes);
  } catch {
    return undefined;
  }
}

async function showBucket(context: Context, bucket: string): Promise<void> {
  const { screen } = context;
  let isEmpty = true;
  for await (const { name, waiting } of (await context.streams()).bucket(bucket).streams()) {
    if (waiting === undefined) continue;
    isEmpty = false;
    await screen.result({ stream: `/${name}`, messages_for_later: waiting });
    await screen.line(`/${name}: ${plural(waiting, "message")}`);
  }
  if (isEmpty) await screen.line("no scheduled messages");
}
