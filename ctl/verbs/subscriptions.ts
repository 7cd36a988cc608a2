import { Argument } from "commander";
import type { SubscriptionStatus } from "../../protocol/mod.ts";
import { CallError, type NodeClient } from "../client.ts";
import type { Context } from "../context.ts";
import { StreamSelection } from "../copy/stream_selection.ts";
import { releaseBucket } from "../copy/target/release.ts";
import { Remote } from "../copy/remote.ts";
import { CliError, messageOf, UsageError } from "../errors.ts";
import { LongCommand } from "../long_command.ts";
import { duration, plural, type Screen, table } from "../output.ts";
import { askInTurn } from "../round_robin.ts";
import { DRY_RUN, flag, type Verb } from "../verb.ts";
import { discard, failed, type LetterOptions, retry, retryOne } from "./dead_letters.ts";

/** What `subscriptions` can do besides listing. */
const SUBSCRIPTION_ACTIONS = ["resume", "failed", "retry", "discard"] as const;

interface ChangeOptions {
  readonly dryRun?: boolean;
}

const HEAD = ["SUBSCRIPTION", "BUCKET", "TYPE", "STATE", " PENDING", " MESSAGES", "WAITING"];
const LAST = ["HOLDER", "NEXT ATTEMPT", "LAST ERROR"];

export const SUBSCRIPTIONS_VERB: Verb = {
  synopsis: "subscriptions",
  description: "show subscriptions with their backlog and workers, or manage dead letters",
  options: [
    new Argument(
      "[action]",
      "resume: release what a recovery, a restore or a copy holds; failed: list the dead-letter " +
        "queue; retry: redeliver one or all open dead letters; discard: resolve a dead letter " +
        "without processing it",
    ).choices(SUBSCRIPTION_ACTIONS),
    new Argument("[subscription]", "with failed, retry and discard: the subscription's name"),
    new Argument("[event]", "with retry and discard: the id that failed shows"),
    flag(
      "--bucket <bucket>",
      "with failed, retry and discard: the bucket of the subscription, if it has one; " +
        "with resume: only release what is held in this bucket",
    ),
    flag(
      "--from <offset>",
      "with failed and retry: start at this offset of the dead-letter queue",
    ),
    flag("--replay", "with retry: also redeliver resolved dead letters"),
    DRY_RUN,
  ],
  run: subscriptions,
};

/** Lists all subscriptions, manages dead letters, or resumes held work. */
async function subscriptions(
  context: Context,
  action: typeof SUBSCRIPTION_ACTIONS[number] | undefined,
  id: string | undefined,
  event: string | undefined,
  options: LetterOptions,
): Promise<void> {
  const { screen } = context;
  const { dryRun } = options;
  if ((action !== undefined && action !== "resume") !== (id !== undefined)) {
    throw new UsageError(
      id === undefined
        ? `${action} needs the name of a subscription`
        : "only failed, retry and discard take the name of a subscription",
    );
  }
  if (action !== "retry" && (action === "discard") !== (event !== undefined)) {
    throw new UsageError("discard needs the id of an event, and only retry can also take one");
  }
  if (options.replay && (action !== "retry" || event !== undefined)) {
    throw new UsageError("--replay: only for retry, without the id of an event");
  }
  if (id !== undefined && event !== undefined) {
    return await (action === "retry" ? retryOne : discard)(context, id, event, options);
  }
  if (action === "retry" && id !== undefined) return await retry(context, id, options);
  if (action === "failed" && id !== undefined) return await failed(context, id, options);
  if (action === "resume" && options.bucket !== undefined) {
    return await resumeBucket(context, options.bucket, dryRun === true);
  }
  const { nodes } = await context.cluster();
  if (action === "resume" && dryRun !== true) return await resume(screen, nodes);
  const { subscriptions, held_messages, held_streams } = await askInTurn(
    nodes,
    (node) => node.subscriptions(),
  );
  if (action === "resume") {
    const paused = subscriptions.filter(({ state }) => state === "paused").length;
    await screen.result({ subscriptions: paused, held_messages, held_streams, dry_run: true });
    await sayJobs(screen, 0, held_streams, true);
    if (held_messages) {
      await screen.line(`${plural(held_messages, "held message")} would be released`);
    }
    return await screen.line(`${plural(paused, "subscription")} would send webhooks again`);
  }
  await screen.result({ subscriptions });
  const rows = subscriptions.map(cellsOf);
  for (const line of table([...HEAD, ...LAST], rows)) await screen.line(line);
  for (const line of subscriptions.flatMap(snapshotLinesOf)) await screen.line(line);
}

/** Says which streams aren't compacted, because their snapshots wait for a subscription. */
function snapshotLinesOf(subscription: SubscriptionStatus): string[] {
  const { id, bucket, snapshots_pending = 0, pending_snapshots = [] } = subscription;
  const start = `${id}${bucket === null ? "" : ` of bucket ${bucket}`} holds up`;
  const more = snapshots_pending - pending_snapshots.length;
  return [
    ...pending_snapshots.map(({ stream, offset }) =>
      `${start} the pending snapshot of /${stream} at offset ${offset}`
    ),
    ...more > 0 ? [`${start} the pending snapshots of ${plural(more, "more stream")}`] : [],
  ];
}

async function resume(screen: Screen, nodes: readonly NodeClient[]): Promise<void> {
  const resumed = await askInTurn(nodes, (node) => node.resumeWebhooks());
  await screen.result(resumed);
  const { subscriptions, held_messages, held_streams, recovered, beside } = resumed;
  const isOnlyCopies = !recovered && beside === null;
  await sayJobs(screen, isOnlyCopies ? subscriptions : 0, held_streams, false);
  if (held_messages) await screen.line(releasedText(held_messages));
  if (isOnlyCopies && (subscriptions || held_streams)) return;
  if (isOnlyCopies) return await screen.line("no webhooks were held back");
  await screen.line(`${plural(subscriptions, "subscription")} can send webhooks again`);
  const again = "receivers can get events that they have processed before";
  if (recovered) {
    await screen.line(`the cluster was recovered from a backup, so ${again}`);
  }
  if (beside !== null) {
    await screen.line(`a clone of this cluster (life ${beside}) still runs, so ${again}`);
  }
}

async function sayJobs(
  screen: Screen,
  subscriptions: number,
  streams: number | undefined,
  isDry: boolean,
): Promise<void> {
  const run = isDry ? "would run" : "can run now";
  if (subscriptions > 0) await screen.line(`${plural(subscriptions, "subscription")} ${run}`);
  if (streams) await screen.line(`the held jobs of ${plural(streams, "stream")} ${run}`);
}

/**
 * Releases the subscriptions, jobs and scheduled messages of one bucket that are held for an
 * operator. Webhooks that are held after a recovery stay held.
 */
async function resumeBucket(context: Context, bucket: string, isDry: boolean): Promise<void> {
  const { screen } = context;
  if (!/^\/?[^/]+\/?$/.test(bucket)) {
    throw new UsageError(
      `--bucket: expected a bucket, such as users, got ${JSON.stringify(bucket)}`,
    );
  }
  const remote = new Remote(
    (await context.addresses()).map(({ httpUrl }) => httpUrl),
    context.token,
  );
  const again = "to continue, run this again";
  using _command = new LongCommand(context, { nextStep: () => again });
  const { released, withoutKey, subscriptions, streams } = await releaseBucket(
    remote,
    new StreamSelection(bucket),
    isDry,
    ({ released }) => {
      screen.progress(plural(released, "held message"));
    },
  ).catch((error) => {
    const isFinal = error instanceof CallError && [401, 403, 404].includes(error.status);
    throw isFinal ? error : new CliError(`${messageOf(error)}; ${again}`);
  });
  await screen.result({
    held_messages: released,
    still_held: withoutKey,
    subscriptions: subscriptions || undefined,
    held_streams: streams || undefined,
    dry_run: isDry || undefined,
  });
  await sayJobs(screen, subscriptions, streams, isDry);
  await screen.line(
    isDry ? `${plural(released, "held message")} would be released` : releasedText(released),
  );
  if (withoutKey === 0) return;
  await screen.line(
    `${plural(withoutKey, "message")} without a key can only be released without --bucket`,
  );
}

function releasedText(count: number): string {
  return `${plural(count, "scheduled message")} can be delivered now, or when due`;
}

export const ROTATE_WEBHOOK_KEY_VERB: Verb = {
  synopsis: "rotate-webhook-key",
  description: "rotate the key that signs webhooks",
  options: [DRY_RUN],
  run: rotateWebhookKey,
};

/** Signs webhooks with a new key. */
async function rotateWebhookKey(context: Context, { dryRun }: ChangeOptions): Promise<void> {
  const { screen } = context;
  const { nodes } = await context.cluster();
  if (dryRun === true) {
    await screen.result({ dry_run: true });
    return await screen.line("webhooks would be signed with a new key");
  }
  const { kid } = await askInTurn(nodes, (node) => node.rotateWebhookKey());
  await screen.result({ kid });
  await screen.line(`webhooks are signed with the key ${kid}; the old one stays valid for a day`);
}

function cellsOf(subscription: SubscriptionStatus): string[] {
  const { bucket, id, type, state, streams_pending, oldest_event_ms, holder } = subscription;
  const { next_attempt_at, last_error, concurrency, workers = 0, given_up = 0 } = subscription;
  const { messages_waiting, messages_running = 0, failing_since } = subscription;
  const since = failing_since === null ? "" : ` (since ${withoutMs(failing_since)})`;
  const problems = [
    ...(last_error === null ? [] : [last_error + since]),
    ...(given_up === 0 ? [] : [`${plural(given_up, "event")} dead-lettered`]),
    ...lossOf(subscription),
  ];
  return [
    id,
    bucket ?? "-",
    type,
    state,
    `${streams_pending}`,
    messages_waiting === undefined ? "-" : estimate(messages_waiting + messages_running),
    streams_pending === 0 ? "-" : duration(oldest_event_ms),
    concurrency === undefined ? holder ?? "-" : `${workers} of ${concurrency}`,
    next_attempt_at === null ? "-" : withoutMs(next_attempt_at),
    problems.join(", ") || "-",
  ];
}

/** The server estimates how many messages cold storage has, but knows whether there are any. */
function estimate(count: number): string {
  return count === 0 ? "0" : `~${count}`;
}

function lossOf({ messages_lost, last_lost_at, last_lost_stream }: SubscriptionStatus): string[] {
  if (!messages_lost || !last_lost_at) return [];
  const last = `last in ${last_lost_stream} at ${withoutMs(last_lost_at)}`;
  return [`~${plural(messages_lost, "event")} lost (${last})`];
}

function withoutMs(date: string): string {
  return date.replace(/\.\d+Z$/, "Z");
}
