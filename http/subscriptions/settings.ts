import { createHash } from "node:crypto";
import type { Settings } from "../../node/subscriptions/changes.ts";
import { parseSince, streamKeyOf } from "../../protocol/mod.ts";
import {
  type Command,
  DELIVERY_KINDS,
  isPattern,
  type ParallelSettings,
  PAST_BEGINNING,
  PAST_TIME_MIN,
  pathIn,
  PATTERN_LENGTH_MAX,
  type StreamKey,
  type SubscriptionView,
} from "../../stream/mod.ts";
import type { Reply } from "../reply.ts";
import {
  NOT_VALID,
  parallelOf,
  parseStreams,
  TEXT_LENGTH_MAX,
  trimmed,
  type Values,
} from "./requests.ts";

/** The limits and the default of `lease_ttl_ms`. */
export const LEASE_MS = { min: 1_000, max: 600_000, fallback: 30_000 };

/** Maximum number of workers of a subscription. */
export const CONCURRENCY_MAX = 1_000;
const ATTEMPTS = 5;
/** The highest `max_attempts`. */
export const ATTEMPTS_MAX = 1_000;

type Subscribe = Extract<Command, { type: "subscribe" }>;

/** Returns the command for a new subscription, or an error. */
export function parseSubscription(
  id: string,
  bucket: string,
  values: Values,
  origin: string,
  nowMs: number,
): Subscribe | Reply {
  const { type, lease_ttl_ms: leaseMs = LEASE_MS.fallback, description } = values;
  const delivery = DELIVERY_KINDS.find((kind) => kind === type);
  if (delivery === undefined) return NOT_VALID(`type must be ${DELIVERY_KINDS.join(" or ")}`);
  const pattern = typeof values["pattern"] === "string" ? trimmed(values["pattern"]) : undefined;
  const hasPattern = (values["pattern"] ?? undefined) !== undefined;
  const isValid = pattern !== undefined && pattern.length <= PATTERN_LENGTH_MAX &&
    isPattern(pattern);
  if (hasPattern && !isValid) {
    const path = `a path of up to ${PATTERN_LENGTH_MAX} characters`;
    return NOT_VALID(`pattern must be ${path} whose segments can be * or **`);
  }
  if (origin.length > TEXT_LENGTH_MAX || !URL.canParse(origin)) {
    return NOT_VALID("workers can't call back to the host of this request");
  }
  const links = values["streams"] === undefined ? [] : parseStreams(bucket, values["streams"]);
  if (typeof links === "string") return NOT_VALID(links);
  if (pattern === undefined && values["streams"] === undefined) {
    return NOT_VALID("pattern or streams is required");
  }
  const { min, max } = LEASE_MS;
  if (typeof leaseMs !== "number" || !Number.isInteger(leaseMs) || leaseMs < min || leaseMs > max) {
    return NOT_VALID(`lease_ttl_ms must be a whole number from ${min} to ${max}`);
  }
  const isText = typeof description === "string" && description.length <= TEXT_LENGTH_MAX;
  if ((description ?? undefined) !== undefined && !isText) {
    return NOT_VALID(`description must be a text of up to ${TEXT_LENGTH_MAX} characters`);
  }
  const url = (values["webhook"] as Values | null | undefined)?.["url"];
  const path = values["wake_stream"];
  const wakeStream = typeof path === "string" ? streamKeyOf(bucket, trimmed(path)) : undefined;
  const target: Pick<Subscribe, "url" | "wakeStream"> | string = {
    "webhook": typeof url === "string" ? { url } : "webhook.url is required",
    "pull-wake": wakeStream === undefined
      ? "wake_stream must be the path of a stream"
      : { wakeStream },
  }[delivery];
  if (typeof target === "string") return NOT_VALID(target);
  if (wakeStream !== undefined && links.includes(wakeStream)) {
    return NOT_VALID("the wake stream can't be one of the streams");
  }
  const parallel = parseParallel(bucket, values);
  if (typeof parallel === "string") return NOT_VALID(parallel);
  const failures = parallel?.deadLetters;
  if (failures !== undefined && (failures === wakeStream || links.includes(failures))) {
    return NOT_VALID(FAILURES_LINKED);
  }
  const described: Omit<Subscribe, "type" | "id" | "digest" | "origin" | "links"> = {
    delivery,
    pattern,
    url: target.url,
    wakeStream: target.wakeStream,
    leaseMs,
    description: isText ? description : undefined,
    parallel,
  };
  const past = parsePast(values["since"] ?? undefined, nowMs);
  if (typeof past === "string") return NOT_VALID(past);
  const digest = digestOf(described, links);
  return { type: "subscribe", id, digest, ...described, origin, past, links };
}

/** Parses `since`. Returns the time from which to deliver existing messages, or an error text. */
function parsePast(since: unknown, nowMs: number): number | undefined | string {
  if (since === undefined) return undefined;
  if (since === "beginning") return PAST_BEGINNING;
  const time = typeof since === "string" ? parseSince(since) : undefined;
  if (time === undefined) return "since must be beginning, a time or a duration such as 10m";
  return Math.max(PAST_TIME_MIN, time.isAgo ? nowMs - time.ms : time.ms);
}

/** Hashes the settings, to recognize a repeated request. `since` isn't part of them. */
function digestOf(described: object, links: readonly StreamKey[]): string {
  return createHash("sha256").update(JSON.stringify([described, links])).digest("hex");
}

const CHANGEABLE = new Set([
  ...["webhook", "lease_ttl_ms", "description"],
  ...["concurrency", "max_attempts", "dead_letter_stream"],
]);

const AGAIN = "use another id, and only delete this subscription when its jobs are done";

/** The settings that PATCH can't change, each with advice for the error message. */
const FIXED: ReadonlyMap<string, string> = new Map([
  ...["type", "pattern", "wake_stream", "since"].map((name) => [name, AGAIN] as const),
  ["streams", "add and remove them at …/streams"],
]);

/** Maximum number of ignored settings to report for a request. Their names are also logged. */
const IGNORED_MAX = 20;
const NAME_LENGTH_MAX = 100;

/** Returns the names of the settings in a request that have no effect, such as `webhook.headers`. */
export function ignoredIn(values: Values, { delivery }: SubscriptionView["settings"]): string[] {
  const namesOf = (object: unknown) =>
    Object.entries(object ?? {}).flatMap(([name, value]) => value === null ? [] : name);
  const unused = delivery === "webhook" ? "wake_stream" : "webhook";
  return namesOf(values).flatMap((name) => {
    if (name === unused || !(CHANGEABLE.has(name) || FIXED.has(name))) return name;
    if (name !== "webhook") return [];
    return namesOf(values[name]).flatMap((part) => part === "url" ? [] : `webhook.${part}`);
  }).slice(0, IGNORED_MAX).map((name) => name.slice(0, NAME_LENGTH_MAX).toWellFormed());
}

/** Returns a message that lists the conflicting settings and says how to change them. */
export function describeConflict(
  known: SubscriptionView["settings"],
  wanted: Subscribe,
): string | undefined {
  const { delivery, pattern, url, wakeStream, leaseMs, description, parallel } = known;
  const described = { delivery, pattern, url, wakeStream, leaseMs, description, parallel };
  const has = byName(known), wants = byName(wanted);
  const names = Object.keys(has).filter((name) => has[name] !== wants[name]);
  // The streams that the subscription was created with are only known through its digest. So
  // hash the stored settings with the requested streams, and compare.
  if (digestOf(described, wanted.links) !== known.digest) names.push("streams");
  if (names.length === 0) return undefined;
  const fixed = names.find((name) => FIXED.has(name));
  const help = fixed === undefined
    ? "change them with PATCH, or with the client's createOrUpdate()"
    : cannotChange(fixed);
  return `the subscription exists with other settings (${names.join(", ")}); ${help}`;
}

function byName(settings: SubscriptionView["settings"]): Values {
  const { delivery, pattern, wakeStream, url, leaseMs, description, parallel } = settings;
  return {
    ...{ type: delivery, pattern, wake_stream: wakeStream, "webhook.url": url },
    ...{ lease_ttl_ms: leaseMs, description, concurrency: parallel?.concurrency },
    ...{ dead_letter_stream: parallel?.deadLetters, max_attempts: parallel?.maxAttempts },
  };
}

function cannotChange(name: string): string {
  const help = FIXED.get(name);
  return help === undefined
    ? `${name.slice(0, NAME_LENGTH_MAX)} is no setting; these can change: ${
      [...CHANGEABLE].join(", ")
    }`
    : `${name} can't change: ${help}`;
}

/** Returns the settings of a subscription after a change, or an error. */
export function parseChange(
  bucket: string,
  { id, settings }: SubscriptionView,
  links: readonly StreamKey[],
  changes: Values,
): Settings | Reply {
  const unknown = Object.keys(changes).find((name) => !CHANGEABLE.has(name));
  if (unknown !== undefined) return NOT_VALID(cannotChange(unknown));
  const { delivery, pattern, url, wakeStream, leaseMs, description, origin } = settings;
  if (delivery !== "webhook" && changes["webhook"]) {
    return NOT_VALID(`a pull subscription can't get a webhook: ${AGAIN}`);
  }
  const values = {
    type: delivery,
    pattern,
    streams: [],
    webhook: { url },
    wake_stream: wakeStream && pathIn(bucket, wakeStream),
    lease_ttl_ms: leaseMs,
    description,
    ...parallelOf(bucket, settings),
    // Removing the dead-letter stream also removes `max_attempts`, which requires it.
    ...(changes["dead_letter_stream"] === null && { max_attempts: null }),
    ...changes,
    ...(changes["lease_ttl_ms"] === null && { lease_ttl_ms: undefined }),
  };
  const command = parseSubscription(id, bucket, values, origin, 0);
  if ("status" in command) return command;
  const { parallel } = command;
  const failures = parallel?.deadLetters;
  if (failures !== undefined && links.includes(failures)) return NOT_VALID(FAILURES_LINKED);
  const changed = {
    delivery,
    pattern,
    url: command.url,
    wakeStream,
    leaseMs: command.leaseMs,
    description: command.description,
    parallel,
  };
  const { delivery: _, pattern: _pattern, wakeStream: _wakeStream, ...rest } = changed;
  return { ...rest, digest: digestOf(changed, [...links].sort()) };
}

const FAILURES_LINKED = "the stream for failures can't be the wake stream or one of the streams";

/** Parses `concurrency` and the dead-letter settings. Returns an error text if invalid. */
function parseParallel(bucket: string, values: Values): ParallelSettings | undefined | string {
  const { concurrency, max_attempts: attempts, dead_letter_stream: path } = values;
  const hasFailures = (path ?? undefined) !== undefined;
  if ((attempts ?? undefined) !== undefined && !hasFailures) {
    return "max_attempts needs a dead_letter_stream";
  }
  if ((concurrency ?? undefined) === undefined) {
    return hasFailures ? "dead_letter_stream needs concurrency" : undefined;
  }
  if (!isWithin(concurrency, CONCURRENCY_MAX)) {
    return `concurrency must be a whole number from 1 to ${CONCURRENCY_MAX}`;
  }
  if (!hasFailures) return { concurrency };
  const deadLetters = typeof path === "string" ? streamKeyOf(bucket, trimmed(path)) : undefined;
  if (deadLetters === undefined) return "dead_letter_stream must be the path of a stream";
  const maxAttempts = attempts ?? ATTEMPTS;
  if (!isWithin(maxAttempts, ATTEMPTS_MAX)) {
    return `max_attempts must be a whole number from 1 to ${ATTEMPTS_MAX}`;
  }
  return { concurrency, maxAttempts, deadLetters };
}

function isWithin(value: unknown, max: number): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= 1 && value <= max;
}
