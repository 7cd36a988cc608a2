/**
 * Subscriptions: `/v1/stream/__ds/…`, and `/{bucket}/__ds/…` for subscriptions of one bucket
 * (protocol §6, §7).
 *
 * @module
 */

import { UNKNOWN } from "../../group/mod.ts";
import { callbackRoot, describeStream } from "../../node/subscriptions/delivery.ts";
import { describeLoss } from "../../node/subscriptions/losses.ts";
import { STREAMS_PER_WAKE_MAX } from "../../node/subscriptions/subscriptions.ts";
import {
  COPY_OF,
  DEFAULT_BUCKET,
  DEMOTED,
  type Query,
  type Route,
  streamKeyOf,
} from "../../protocol/mod.ts";
import type { CommandOf } from "../../stream/commands.ts";
import {
  DELIVERIES,
  isJson,
  LINKS_MAX,
  sizeOfSettings,
  sizeOfTexts,
  type StreamKey,
  type SubscriptionView,
} from "../../stream/mod.ts";
import { type Credentials, missingWritePermission, respondForbidden } from "../auth/mod.ts";
import type { Exchange } from "../exchange.ts";
import { refuseNewStream } from "../limits/new_streams.ts";
import type { Addition } from "../limits/subscription_sizes.ts";
import { locationOf } from "../location.ts";
import { type Reply, respond, respondFailure, respondJson } from "../reply.ts";
import type { HttpRequest } from "../request.ts";
import type { SubscriptionsContext } from "./context.ts";
import { refuseLosingLetters } from "./open_letters.ts";
import {
  NOT_VALID,
  parallelOf,
  parseStreams,
  readJson,
  refuse,
  respondRefusal,
  streamsOf,
  trimmed,
  type Values,
} from "./requests.ts";
import {
  covered,
  creatorOf,
  missingPermissionFor,
  missingPermissionToUse,
  refusalFor,
  refusalToUse,
} from "./permissions.ts";
import { describeConflict, ignoredIn, parseChange, parseSubscription } from "./settings.ts";

/** PUT: creates a subscription, or confirms that it already exists with the same settings. */
export async function putSubscription(
  context: SubscriptionsContext,
  exchange: Exchange,
  route: Route,
): Promise<Reply> {
  const { request, credentials } = exchange;
  const body = await readJson(context, request);
  if ("status" in body) return body;
  exchange.noteBody(body.values);
  const { bucket, key: id } = route;
  const root = rootOf(context, request, route);
  const nowMs = context.clock.wallMs();
  const command = parseSubscription(id, bucket, body.values, root, nowMs);
  if ("status" in command) return command;
  const failures = command.parallel?.deadLetters;
  const missing = missingPermissionFor(credentials, bucket, command, command.links);
  if (missing !== undefined) return respondForbidden(missing);
  const unwritable = refuseOutput(credentials, command.wakeStream) ??
    refuseOutput(credentials, failures);
  if (unwritable !== undefined) return unwritable;
  const copied = await asCopy(context, exchange, route);
  if (copied !== undefined && "status" in copied) return copied;
  if (command.url !== undefined) {
    const problem = await context.webhooks.check(command.url);
    if (problem?.failure === "refused") return refuse("webhook_url_rejected", problem.detail);
  }
  const create = async (creator: string | undefined): Promise<Reply> => {
    const unready = failures && await createDeadLetterStream(context, exchange, bucket, failures);
    if (unready) return unready;
    let result = await context.subscriptions.change({ ...command, ...copied, creator });
    if ("refused" in result && result.refused === "subscription_exists") {
      const known = await context.subscriptions.find(id, true);
      const { settings, copyOf, version } = "subscription" in known && known.subscription || {};
      // If the existing subscription is a copy, this request may take it over even with other
      // settings: scripts create their subscriptions again, perhaps with a new webhook URL.
      const adopts = copyOf === undefined ? undefined : version;
      if (settings === undefined) return respondRefusal(result);
      // Clients that don't support `concurrency` omit it. Fill in the existing subscription's
      // values, so that the omission doesn't count as a conflict.
      const values = { ...body.values, ...(!command.parallel && parallelOf(bucket, settings)) };
      const whole = parseSubscription(id, bucket, values, root, nowMs);
      if ("status" in whole) return respondRefusal(result);
      if (whole.digest !== settings.digest) {
        const maySee = await refusalFor(context, credentials, bucket, id) === undefined;
        if (!maySee || adopts === undefined) {
          return refuse(result.refused, maySee ? describeConflict(settings, whole) : undefined);
        }
      }
      result = await context.subscriptions.change({ ...whole, creator, adopts });
    }
    if (!("created" in result)) return respondRefusal(result);
    // Pass the credentials, so that `describe()` checks permissions again. The response lists the
    // subscription's streams, and other callers may have added some.
    const status = result.created ? 201 : 200;
    return afterChange(
      await describe(context, bucket, id, status, { credentials, sent: body.values }),
    );
  };
  const { limiter } = context, { usage } = exchange;
  const name = credentials && creatorOf(credentials);
  const bytes = sizeOfSettings(id, command) + sizeOfTexts(command.links);
  return await ifRoom(
    context,
    exchange,
    { id, bytes, isCreation: true },
    () =>
      limiter && usage ? limiter.subscribe(exchange, usage, id, name ?? "", create) : create(name),
  );
}

/** Calls `change` if what it adds to a subscription fits into the caller's quota. */
function ifRoom(
  { limiter }: SubscriptionsContext,
  exchange: Exchange,
  addition: Addition,
  change: () => Promise<Reply>,
): Promise<Reply> {
  const name = exchange.credentials && creatorOf(exchange.credentials);
  return limiter?.addToSubscription(exchange, name ?? "", addition, change) ?? change();
}

const COPY = /^(\d{1,15}) ([\da-f]{64}) ([!-~]{1,128})$/;

/**
 * Parses the `Stream-Copy-Of` header, which marks a subscription as a copy of another one. Returns
 * the extra fields for the command, an error response, or undefined without the header.
 */
async function asCopy(
  context: SubscriptionsContext,
  { request, credentials }: Exchange,
  { bucket, key: id }: Route,
): Promise<Pick<CommandOf<"subscribe">, "copy" | "digest"> | Reply | undefined> {
  const header = request.headers.get(COPY_OF);
  if (header === null) return undefined;
  const [, generation, digest, of] = COPY.exec(header) ?? [];
  if (!digest || !of) return NOT_VALID("Stream-Copy-Of must be GENERATION DIGEST SOURCE");
  return await refusalFor(context, credentials, bucket, id) ??
    {
      digest,
      copy: { of, generation: Number(generation), demotes: of.endsWith(DEMOTED) || undefined },
    };
}

/** PATCH: changes a subscription's settings. Pending events are kept. */
export async function changeSubscription(
  context: SubscriptionsContext,
  exchange: Exchange,
  { bucket, key: id }: Route,
): Promise<Reply> {
  const { request, credentials } = exchange;
  const body = await readJson(context, request);
  if ("status" in body) return body;
  exchange.noteBody(body.values);
  const refusal = await refusalFor(context, credentials, bucket, id);
  if (refusal !== undefined) return refusal;
  const { values } = body;
  // Refuse a wrong change before it creates a dead-letter stream.
  const known = await context.subscriptions.find(id, true);
  if ("unavailable" in known) return respondFailure(known);
  if (known.subscription === undefined) return refuse("subscription_not_found");
  const checked = parseChange(bucket, known.subscription, [], values);
  if ("status" in checked) return checked;
  const url = (values["webhook"] as { url?: unknown } | null | undefined)?.url;
  if (typeof url === "string") {
    const problem = await context.webhooks.check(url);
    if (problem?.failure === "refused") return refuse("webhook_url_rejected", problem.detail);
  }
  const path = values["dead_letter_stream"];
  const failures = typeof path === "string" ? streamKeyOf(bucket, trimmed(path)) : undefined;
  if (failures !== undefined) {
    const missing = missingPermissionFor(credentials, bucket, {
      parallel: { deadLetters: failures },
    }, []);
    if (missing !== undefined) return respondForbidden(missing);
    const unwritable = refuseOutput(credentials, failures);
    if (unwritable !== undefined) return unwritable;
  }
  const lossy = await refuseLosingLetters(context, known.subscription, checked.parallel);
  if (lossy !== undefined) return lossy;
  const unready = failures && await createDeadLetterStream(context, exchange, bucket, failures);
  if (unready) return unready;
  const bytes = sizeOfTexts([url, ...Object.values(values)]);
  return await ifRoom(context, exchange, { id, bytes }, async () => {
    const result = await context.subscriptions.configure<Reply>(
      id,
      (subscription, links) => parseChange(bucket, subscription, links, values),
    );
    if ("status" in result) return result;
    if (!("created" in result)) return respondRefusal(result);
    return afterChange(await describe(context, bucket, id, 200, { sent: values }));
  });
}

/** Keeps an outage that only affects the response from saying that nothing was changed. */
function afterChange(reply: Reply): Reply {
  return reply.status === 503 ? respondFailure(UNKNOWN) : reply;
}

/** Creates the dead-letter stream unless it exists. Returns an error if it can't be used. */
async function createDeadLetterStream(
  context: SubscriptionsContext,
  exchange: Exchange,
  bucket: string,
  key: StreamKey,
): Promise<Reply | undefined> {
  const full = await refuseNewStream(context, exchange, key);
  if (full !== undefined) return full;
  const contentType = "application/json";
  const command = { type: "create", key, contentType, closed: false, body: undefined } as const;
  const result = await context.streams.create(command, bucket === "" ? "make" : "refuse");
  if ("unavailable" in result) return respondFailure(result);
  if ("ok" in result) return undefined;
  const { refused, facts } = result;
  if (refused !== "stream_exists") return refuse(refused);
  return facts === undefined || !isJson(facts.contentType)
    ? NOT_VALID("dead_letter_stream must have the type application/json")
    : undefined;
}

/** GET: returns a subscription and its streams. */
export async function getSubscription(
  context: SubscriptionsContext,
  { credentials }: Exchange,
  { bucket, key: id }: Route,
  { prefix, limit }: Query,
): Promise<Reply> {
  if (limit === "0") return await describeBriefly(context, credentials, bucket, id);
  const start = prefix &&
    (bucket !== "" ? `${bucket}/` : prefix.includes("/") ? "" : `${DEFAULT_BUCKET}/`) + prefix;
  return await describe(context, bucket, id, 200, { credentials, prefix: start });
}

/** DELETE: deletes a subscription. */
export async function deleteSubscription(
  context: SubscriptionsContext,
  { credentials }: Exchange,
  { bucket, key: id }: Route,
): Promise<Reply> {
  const refusal = await refusalFor(context, credentials, bucket, id);
  if (refusal !== undefined) return refusal;
  const result = await context.subscriptions.change({ type: "unsubscribe", id });
  const isGone = "refused" in result && result.refused === "subscription_not_found";
  return "created" in result || isGone ? respond(204, {}) : respondRefusal(result);
}

/** POST …/streams: adds streams by name. */
export async function linkStreams(
  context: SubscriptionsContext,
  exchange: Exchange,
  { bucket, key: id }: Route,
): Promise<Reply> {
  const { request, credentials } = exchange;
  const body = await readJson(context, request);
  if ("status" in body) return body;
  exchange.noteBody(body.values);
  const keys = parseStreams(bucket, body.values["streams"]);
  if (typeof keys === "string") return NOT_VALID(keys);
  const link = (): Promise<Reply> => relink(context, credentials, id, keys, true);
  return await refusalFor(context, credentials, bucket, id, keys) ??
    await ifRoom(context, exchange, { id, bytes: sizeOfTexts(keys) }, link);
}

/** DELETE …/streams/{path}: removes a stream that was added by name. */
export async function unlinkStream(
  context: SubscriptionsContext,
  { credentials }: Exchange,
  { bucket, key: id, offset: path }: Route,
): Promise<Reply> {
  const key = streamKeyOf(bucket, path);
  if (key === undefined) return NOT_VALID("the path is not that of a stream");
  return await refusalFor(context, credentials, bucket, id, [key]) ??
    await relink(context, credentials, id, [key], false);
}

/** GET …/jwks.json: returns the public keys for verifying webhooks. */
export async function webhookKeys({ keys, clock }: SubscriptionsContext): Promise<Reply> {
  const ring = await keys.get(true);
  if ("unavailable" in ring) return respondFailure(ring);
  const headers = {
    "content-type": "application/jwk-set+json",
    "cache-control": "public, max-age=300",
  };
  return respond(200, headers, JSON.stringify(ring.publicKeys(clock.wallMs())));
}

/** Returns the URL of the server or bucket, without `/__ds/…`. */
function rootOf(context: SubscriptionsContext, request: HttpRequest, { bucket }: Route): string {
  const asked = locationOf(request, context.settings.publicUrl);
  // Replace `/v1/state` with `/v1/stream`. Both have the same subscriptions, which store this URL.
  const url = bucket === "" ? asked.replace("/v1/state/__ds/", "/v1/stream/__ds/") : asked;
  const root = bucket === "" ? "/v1/stream" : `/${encodeURIComponent(bucket)}`;
  return url.slice(0, url.indexOf(`${root}/__ds/`)) + root;
}

async function relink(
  context: SubscriptionsContext,
  credentials: Credentials | undefined,
  id: string,
  keys: readonly StreamKey[],
  linked: boolean,
): Promise<Reply> {
  const links = keys.map((key) => ({ key, linked }));
  const result = await context.subscriptions.change({ type: "relink", id, links });
  if ("created" in result) {
    // If the caller's cached permission check was for the revision just before this change, it
    // also holds for the new revision.
    const known = credentials && covered.get(credentials);
    if (known?.get(id) === result.since) known?.set(id, result.subscription.revision);
    return respond(204, {});
  }
  if ("refused" in result && result.refused === "subscription_limit") {
    return refuse("subscription_limit", `a subscription can name up to ${LINKS_MAX} streams`);
  }
  return respondRefusal(result);
}

interface DescribeOptions {
  /** The caller's credentials, which must cover every stream in the response. */
  readonly credentials?: Credentials | undefined;
  /** Only streams whose keys have this prefix are listed. */
  readonly prefix?: string | undefined;
  /** The settings in the request. */
  readonly sent?: Values;
}

async function describe(
  context: SubscriptionsContext,
  bucket: string,
  id: string,
  status: number,
  { credentials, prefix, sent = {} }: DescribeOptions,
): Promise<Reply> {
  const found = await context.subscriptions.get(id, STREAMS_PER_WAKE_MAX, prefix);
  if (!("streams" in found)) return respondRefusal(found);
  const { subscription } = found;
  const { settings } = subscription;
  const missing = missingPermissionToUse(credentials, bucket, settings, [
    ...found.links,
    ...found.streams.map(({ key }) => key),
  ]);
  if (missing !== undefined) return respondForbidden(missing);
  const progress = {
    ...streamsOf(bucket, found),
    streams_pending: found.open,
    messages_waiting: found.messages?.waiting,
    messages_running: found.messages?.running,
    workers: subscription.workers ?? (subscription.phase === "held" ? 1 : 0),
    streams_failing: found.failing,
    given_up: found.givenUp,
    last_error: found.error ?? null,
    failing_since: found.failingMs === undefined ? null : new Date(found.failingMs).toISOString(),
  };
  return await respondSubscription(context, bucket, subscription, status, progress, sent);
}

/**
 * Describes a subscription without its streams. All workers poll this, so it only asks the one
 * group that stores the subscription.
 */
async function describeBriefly(
  context: SubscriptionsContext,
  credentials: Credentials | undefined,
  bucket: string,
  id: string,
): Promise<Reply> {
  const found = await context.subscriptions.poll(id);
  if ("unavailable" in found) return respondFailure(found);
  if (found.subscription === undefined) return refuse("subscription_not_found");
  return await refusalToUse(context, credentials, bucket, found.subscription) ??
    await respondSubscription(context, bucket, found.subscription, 200, { streams: [] });
}

async function respondSubscription(
  context: SubscriptionsContext,
  bucket: string,
  subscription: SubscriptionView,
  status: number,
  progress: Values,
  sent: Values = {},
): Promise<Reply> {
  const { id, settings } = subscription;
  const { url, origin } = settings;
  const root = callbackRoot(origin, context.settings.publicUrl);
  const ring = DELIVERIES[settings.delivery].showsWebhook ? await context.keys.get() : undefined;
  if (ring !== undefined && "unavailable" in ring) return respondFailure(ring);
  const name = id.slice(bucket.length + 1);
  const ignored = ignoredIn(sent, settings);
  if (ignored.length > 0) {
    const [which, names] = [JSON.stringify(name), JSON.stringify(ignored)];
    context.log(`the subscription ${which} was given settings without effect: ${names}`, "warn");
  }
  return respondJson(status, {
    id: name,
    subscription_id: name,
    type: settings.delivery,
    pattern: settings.pattern ?? null,
    ...progress,
    webhook: ring === undefined ? null : {
      url,
      signing: { alg: "ed25519", kid: ring.kid, jwks_url: `${root}/__ds/jwks.json` },
    },
    wake_stream: settings.wakeStream === undefined
      ? null
      : describeStream(bucket, { key: settings.wakeStream, explicit: true, acked: 0, tail: 0 })
        .path,
    lease_ttl_ms: settings.leaseMs,
    ...parallelOf(bucket, settings),
    ...describeLoss(subscription),
    created_at: new Date(subscription.createdAtMs).toISOString(),
    status: subscription.failures > 0 ? "failed" : "active",
    description: settings.description ?? null,
    ...(ignored.length > 0 && { ignored_settings: ignored }),
  });
}

/** Refuses a wake stream or a dead-letter stream to which the token can't append. */
function refuseOutput(
  credentials: Credentials | undefined,
  stream: string | undefined,
): Reply | undefined {
  const missing = stream && missingWritePermission(credentials, stream, true, false);
  if (!missing) return undefined;
  return respondForbidden(missing, {
    type: "permission",
    target: { stream, permissions: ["append"] },
  });
}
