/**
 * The actions of `subscriptions` for dead letters.
 *
 * @module
 */

import { offsetFor } from "../../client/encoding/offsets.ts";
import type { DeadLetter } from "../../protocol/mod.ts";
import type { Context } from "../context.ts";
import { CliError } from "../errors.ts";
import { LongCommand } from "../long_command.ts";
import { plural } from "../output.ts";
import { askInTurn } from "../round_robin.ts";

/** The flags of `subscriptions`. */
export interface LetterOptions {
  readonly dryRun?: boolean;
  readonly bucket?: string;
  readonly from?: string;
  readonly replay?: boolean;
}

/** Prints the dead letters of a subscription, with their errors. */
export async function failed(context: Context, id: string, options: LetterOptions): Promise<void> {
  const { screen } = context, { bucket, from } = options;
  if (bucket !== undefined) {
    // The client library can't address a subscription that belongs to a bucket. So use the admin
    // API, which returns the dead letters without their messages.
    for await (const { letter } of lettersOf(context, id, options)) {
      await screen.result(letter);
      await screen.line(`${letter.id} ${statusOf(letter)} ${letter.stream}: ${errorsOf(letter)}`);
    }
    return;
  }
  for await (const found of (await context.streams()).subscription(id).failed({ from })) {
    const { retryError, retryFailedAt, ...rest } = found, { stream, message } = rest;
    const event = {
      ...rest,
      retry_error: retryError,
      retry_failed_at: retryFailedAt?.toISOString(),
    };
    const text = message instanceof Uint8Array ? new TextDecoder().decode(message) : undefined;
    await screen.result({ ...event, message: text ?? message });
    const shown = message === undefined ? "(deleted)" : text ?? JSON.stringify(message);
    await screen.line(`${event.id} ${statusOf(event)} ${stream}: ${errorsOf(event)}: ${shown}`);
  }
}

function errorsOf(letter: Pick<DeadLetter, "error" | "retry_error" | "retry_failed_at">): string {
  const { error, retry_error, retry_failed_at } = letter;
  if (retry_failed_at === undefined) return error;
  return `${error}; the last retry failed at ${retry_failed_at}: ${retry_error}`;
}

/** Redelivers dead letters to workers. */
export async function retry(context: Context, id: string, options: LetterOptions): Promise<void> {
  const { screen } = context, { bucket = null, from = "-1", replay = false, dryRun } = options;
  if (dryRun === true) return await countRetries(context, id, options);
  const { nodes } = await context.cluster();
  let events = 0, gone = 0, resolved = 0, isRecorded = true, next = offsetFor(from);
  using _command = new LongCommand(context, {
    nextStep: () => `to retry the rest, run this again with --from ${next}`,
  });
  for (let more = true; more;) {
    const part = await askInTurn(nodes, (node) => node.retryEvents(bucket, id, next, replay));
    events += part.events;
    gone += part.gone;
    resolved += part.resolved ?? 0;
    isRecorded &&= part.resolved !== undefined;
    next = part.next_offset;
    more = part.more;
    screen.progress(`${plural(events, "event")} retried`);
  }
  await screen.result({ events, gone, resolved, next_offset: next });
  await screen.line(`workers get ${plural(events, "event")} again`);
  if (resolved > 0) await screen.line(`skipped ${plural(resolved, "resolved event")}`);
  if (gone > 0) {
    await screen.line(
      `skipped ${plural(gone, "event")}: already waiting, or deleted, such as by trim or retention`,
    );
  }
  if (isRecorded) return;
  await screen.line("their dead letters stay open, because the cluster's upgrade isn't finished");
  await screen.line(`to retry only later ones next time, use --from ${next}`);
}

async function countRetries(context: Context, id: string, options: LetterOptions): Promise<void> {
  // Count distinct ids, because an event can have several dead letters.
  const ids = new Set<string>();
  for await (const { letter } of lettersOf(context, id, options)) {
    if (letter.retryable && (options.replay || letter.status === "open")) ids.add(letter.id);
  }
  await context.screen.result({ events: ids.size, given_up: ids.size, dry_run: true });
  await context.screen.line(`${plural(ids.size, "event")} would be retried`);
}

/** Redelivers one dead letter to workers. */
export async function retryOne(
  context: Context,
  id: string,
  event: string,
  options: LetterOptions,
): Promise<void> {
  const { screen } = context, { dryRun } = options;
  const { isChanged, letter } = await change(context, "retryEvent", id, event, options);
  await screen.result({ id: event, retried: isChanged, dry_run: dryRun });
  if (isChanged) return await screen.line(`${event} ${dryRun ? "would be" : "is"} retried`);
  const state = letter.status === "open" ? "waiting or running" : statusOf(letter);
  await screen.line(`${event} is not retried, because it is already ${state}`);
}

/** Marks a failed event's dead letter as resolved, without delivering the event again. */
export async function discard(
  context: Context,
  id: string,
  event: string,
  options: LetterOptions,
): Promise<void> {
  const { screen } = context, { dryRun } = options;
  const { isChanged, letter } = await change(context, "discardEvent", id, event, options);
  await screen.result({ id: event, discarded: isChanged, dry_run: dryRun });
  if (isChanged) return await screen.line(`${event} ${dryRun ? "would be" : "is"} discarded`);
  await screen.line(`${event} is already resolved${letter.discarded ? ": it was discarded" : ""}`);
}

function statusOf({ status, discarded }: Pick<DeadLetter, "status" | "discarded">): string {
  return discarded ? "discarded" : status;
}

/**
 * Retries or discards an event. Returns its last dead letter, as it was before.
 *
 * @throws {CliError} if it has none
 */
async function change(
  context: Context,
  action: "retryEvent" | "discardEvent",
  id: string,
  event: string,
  options: LetterOptions,
): Promise<{ readonly isChanged: boolean; readonly letter: DeadLetter }> {
  const { bucket = null, dryRun } = options;
  const { nodes } = await context.cluster();
  let last: DeadLetter | undefined, isChanged = false;
  for await (const { letter, page } of lettersOf(context, id, options)) {
    if (letter.id !== event) continue;
    last = letter;
    if (letter.status !== "open" || action === "retryEvent" && !letter.retryable) continue;
    const { events } = dryRun
      ? { events: 1 }
      : await askInTurn(nodes, (node) => node[action](bucket, id, page, event));
    isChanged ||= events > 0;
    // The event can have another letter, and its retry may already have failed.
    if (isChanged && action === "retryEvent") break;
  }
  if (last !== undefined) return { isChanged, letter: last };
  throw new CliError(`${id} has no dead letter ${event}; subscriptions failed shows their ids`);
}

/** Yields each dead letter of a subscription, with the offset of the page that lists it. */
async function* lettersOf(
  context: Context,
  id: string,
  { bucket, from = "-1" }: LetterOptions,
): AsyncGenerator<{ readonly letter: DeadLetter; readonly page: string }, void, void> {
  const { nodes } = await context.cluster();
  for (let page = offsetFor(from), more = true; more;) {
    const part = await askInTurn(nodes, (node) => node.deadLetters(bucket ?? null, id, page));
    for (const letter of part.letters) yield { letter, page };
    ({ next_offset: page, more } = part);
  }
}
