/**
 * `docs/limits.md`, from the constants and options that enforce each limit.
 *
 * @module
 */

import * as fold from "../../folds/bounds.ts";
import { TOKEN_LENGTH_MAX } from "../../http/auth/gate.ts";
import { URL_TOKEN_MS_MAX } from "../../http/auth/checks.ts";
import { STREAM_PATTERNS_MAX } from "../../http/auth/stream_permissions.ts";
import { FILLED_PATTERNS_MAX } from "../../http/auth/stream_templates.ts";
import { LATER_BYTES_MAX } from "../../http/later/request.ts";
import { KEY_LENGTH_MAX } from "../../http/later/waiting.ts";
import { WAIT_MS_MAX as WRITE_WAIT_MS_MAX } from "../../http/limits/write_queue.ts";
import * as multiplex from "../../http/live/multiplex/request.ts";
import { NAMES_LENGTH_MAX } from "../../http/logged_names.ts";
import { ITEMS_MAX } from "../../http/multi_write/request.ts";
import { BODY_BYTES_MAX as MULTI_WRITE_BYTES_MAX } from "../../http/multi_write/write.ts";
import * as proxy from "../../http/proxy/copy.ts";
import { CHANNEL_BYTES_MAX } from "../../http/signals/send.ts";
import { WAIT_MS_MAX as PAGE_WAIT_MS_MAX } from "../../http/streams/read.ts";
import { RESPONSE_BYTES_MAX } from "../../http/streams/read_request.ts";
import { CONTENT_TYPE_BYTES_MAX, MESSAGES_MAX } from "../../http/streams/write_request.ts";
import { STREAMS_PER_REQUEST_MAX } from "../../http/subscriptions/requests.ts";
import { ATTEMPTS_MAX, CONCURRENCY_MAX, LEASE_MS } from "../../http/subscriptions/settings.ts";
import { PAUSED_MS_MAX, STALL_MS } from "../../http/transport/body.ts";
import { HTTP2_STREAMS_MAX } from "../../http/transport/nodejs_server.ts";
import * as webhook from "../../io/egress/client.ts";
import { nameOf, type OptionKey, OPTIONS } from "../../node/config/options.ts";
import { defaultText } from "../../node/config/print.ts";
import { WEBHOOKS_MAX } from "../../node/owner_limits.ts";
import * as signals from "../../node/signals/room.ts";
import { SIGNAL_BYTES_MAX } from "../../node/signals/signals.ts";
import { STREAMS_PER_WAKE_MAX } from "../../node/subscriptions/subscriptions.ts";
import { WEBHOOK_STREAMS_BYTES_MAX } from "../../node/subscriptions/webhook_size.ts";
import { ID_LENGTH_MAX } from "../../protocol/control_path.ts";
import * as names from "../../protocol/names.ts";
import { LIST_LIMIT_MAX, TIMEOUT_MS_MAX } from "../../protocol/query.ts";
import { DURATION_SECONDS_MAX } from "../../protocol/values.ts";
import { APPEND_WAIT_MS_MAX } from "../../shard/load/admission.ts";
import { MODULE_BYTES_MAX as ALL_MODULES_BYTES_MAX } from "../../stream/folds/folds.ts";
import { JSON_DEPTH_MAX } from "../../stream/hot/json.ts";
import {
  DISCARDS_MAX,
  RETRY_ERROR_LENGTH_MAX,
  RETRY_FAILURES_MAX,
} from "../../stream/subscriptions/letters.ts";
import { PATTERN_LENGTH_MAX } from "../../stream/subscriptions/pattern.ts";
import { LINKS_MAX, SUBSCRIPTIONS_MAX } from "../../stream/subscriptions/subscriptions.ts";
import { INPUTS_PER_STREAM_MAX } from "../../stream/write/inputs.ts";
import { PRODUCERS_PER_STREAM_MAX } from "../../stream/write/producers.ts";
import { GENERATED } from "./generated_mark.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const WASM_PAGE_BYTES = 64 * KIB;
const YEAR_SECONDS = 365.25 * 86_400;

const count = (number: number): string => number.toLocaleString("en");
const characters = (number: number): string => `${count(number)} characters`;
const time = (ms: number): string => ms > 60_000 ? `${ms / 60_000} min` : `${ms / 1_000} s`;

function size(bytes: number): string {
  if (bytes % MIB === 0) return `${bytes / MIB} MiB`;
  return bytes % KIB === 0 ? `${bytes / KIB} KiB` : `${count(bytes)} B`;
}

/** The default of a configurable limit, with its flag. */
function option(key: OptionKey): string {
  const [, number, unit] = /^(\d+)(.*)/.exec(defaultText(key)) ?? [];
  return `${count(Number(number))} ${unit}`.trim() + ` (\`${nameOf(OPTIONS[key])}\`)`;
}

/** The default for the total wait of a write, followed by its fixed and its configurable part. */
function writeWait(): string {
  const total = time(WRITE_WAIT_MS_MAX + APPEND_WAIT_MS_MAX);
  return `${total}: a fixed ${time(WRITE_WAIT_MS_MAX)}, plus ${option("maxAppendWaitMs")}`;
}

/** Built-in folds get more time for a large message. */
function builtInFoldTime(): string {
  const perMessage = time(fold.MESSAGE_MS);
  return `${perMessage}, or ${perMessage} per ${size(fold.MESSAGE_BYTES)} for larger messages`;
}

/** For each section, the limits and their values. */
const LIMITS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  "Streams": {
    "Bucket name (doesn't apply to paths under `/v1/stream/`)": `${names.BUCKET_ID_LENGTH_MIN} to ${
      characters(names.BUCKET_ID_LENGTH_MAX)
    }`,
    "Bucket and stream name together": size(names.STREAM_KEY_BYTES_MAX),
    "Stream name pattern": characters(PATTERN_LENGTH_MAX),
    "Content type": size(CONTENT_TYPE_BYTES_MAX),
    "TTL, retention period, or delay of a scheduled message": `${
      DURATION_SECONDS_MAX / YEAR_SECONDS
    } years`,
    "Producers that a stream remembers for deduplication": `the last ${
      count(PRODUCERS_PER_STREAM_MAX)
    }`,
    "Input streams whose results workers can write to one output stream": count(
      INPUTS_PER_STREAM_MAX,
    ),
    "Snapshot size": option("maxSnapshotBytes"),
  },
  "Writes": {
    "Size of a message, or of the body of an append or create request": option("maxAppendBytes"),
    "JSON messages per request": count(MESSAGES_MAX),
    "JSON nesting depth": count(JSON_DEPTH_MAX),
    "Batch size": option("maxBatchBytes"),
    "Appends per batch": option("maxBatchItems"),
    "Multi-write size": size(MULTI_WRITE_BYTES_MAX),
    "Items per multi-write": count(ITEMS_MAX),
    "Scheduled message size": size(LATER_BYTES_MAX),
    "Scheduled message key": characters(KEY_LENGTH_MAX),
    "`Producer-Id` header": option("maxProducerIdBytes"),
    "`Stream-Seq` header": option("maxStreamSeqBytes"),
    "Total size of the request bodies in flight, per node": option("maxBodyBytesInFlight"),
    "Total wait for memory and in the queue, before a write gets 503": writeWait(),
    "Additional time that a large upload pauses while memory is short": time(PAUSED_MS_MAX),
    "Idle timeout of a request body": time(STALL_MS),
  },
  "Reads": {
    "Response size, unless the request has `max_bytes=all` or one message is larger": size(
      RESPONSE_BYTES_MAX,
    ),
    "Time that a response waits in the queue for memory or cold storage": time(PAGE_WAIT_MS_MAX),
    "Long-poll `timeout_ms`": time(TIMEOUT_MS_MAX),
    "Concurrent live readers (SSE and long-poll), per node": option("maxLiveReaders"),
    "Concurrent requests per HTTP/2 connection": `${count(HTTP2_STREAMS_MAX)} on Node, which may ` +
      "refuse a client that replaces over half of them at once; 200 on Deno",
    "Entries per page of a listing": count(LIST_LIMIT_MAX),
    "Multiplexed read: streams named in the URL": count(multiplex.URL_STREAMS_MAX),
    "Multiplexed read: streams named in the body": count(multiplex.BODY_STREAMS_MAX),
    "Multiplexed read: streams matched by patterns, with `ids=first` or `follow()`": count(
      multiplex.KNOWN_STREAMS_MAX,
    ),
    "Multiplexed read: patterns": count(multiplex.PATTERNS_MAX),
    "Multiplexed read: parameters in the URL or body": count(multiplex.PARAMETERS_MAX),
    "Names in a line of the access log": characters(NAMES_LENGTH_MAX),
  },
  "Signals": {
    "Signal size": size(SIGNAL_BYTES_MAX),
    "Channel name": size(CHANNEL_BYTES_MAX),
    "Signals per second, per stream": count(signals.SIGNALS_PER_SECOND),
    "Signal data per second, per stream": size(signals.SIGNALS_PER_SECOND * signals.COUNTED_BYTES),
  },
  "Subscriptions": {
    "Subscriptions per Raft group": count(SUBSCRIPTIONS_MAX),
    "Subscription id": characters(ID_LENGTH_MAX),
    "Streams added by name instead of a pattern, per subscription": count(LINKS_MAX),
    "Streams added by name in one request": count(STREAMS_PER_REQUEST_MAX),
    "Streams per webhook or claim": count(STREAMS_PER_WAKE_MAX),
    "Size of the list of streams in a webhook's body": size(WEBHOOK_STREAMS_BYTES_MAX),
    "Dead letters marked as discarded, per subscription and Raft group": count(DISCARDS_MAX),
    "Dead letters with the error of a failed retry, per subscription and Raft group": count(
      RETRY_FAILURES_MAX,
    ),
    "Characters of that error": count(RETRY_ERROR_LENGTH_MAX),
    "Concurrent workers per subscription": count(CONCURRENCY_MAX),
    "Attempts per event (`max_attempts`)": count(ATTEMPTS_MAX),
    "Lease duration": `${time(LEASE_MS.min)} to ${time(LEASE_MS.max)}`,
    "Concurrent webhooks per node": count(WEBHOOKS_MAX),
    "Concurrent webhooks from a node to one host": count(WEBHOOKS_MAX * webhook.HOST_PART),
    "Webhook timeout": time(webhook.REQUEST_MS_MAX),
    "Webhook response size": size(webhook.BODY_BYTES_MAX),
  },
  "Folds": {
    "State size": size(fold.STATE_BYTES_MAX),
    "Processing time per message, in a WebAssembly fold": time(fold.MESSAGE_MS),
    "Processing time per message, in a built-in fold": builtInFoldTime(),
    "WebAssembly module size": size(fold.MODULE_BYTES_MAX),
    "WebAssembly memory": size(fold.MEMORY_PAGES_MAX * WASM_PAGE_BYTES),
    "Total size of the WebAssembly modules in a Raft group": size(ALL_MODULES_BYTES_MAX),
  },
  "Proxy": {
    "Upstream response size": size(proxy.RESPONSE_BYTES_MAX),
    "Upstream response duration": time(proxy.RESPONSE_MS_MAX),
    "Upstream idle timeout": time(proxy.SILENCE_MS_MAX),
  },
  "Tokens": {
    "Token length": characters(TOKEN_LENGTH_MAX),
    "Stream patterns per token": count(STREAM_PATTERNS_MAX),
    "Patterns generated from one issuer pattern by list claims, such as `{orgs}`": count(
      FILLED_PATTERNS_MAX,
    ),
    "Lifetime of a JWT in a URL": time(URL_TOKEN_MS_MAX),
  },
  "Cluster": {
    "Raft groups, fixed at the first start": `${OPTIONS.raftGroupCount.kind.range}`,
    "Replication factor": `${OPTIONS.replicas.kind.range}`,
    "Data waiting for cold storage, per Raft group": option("coldMaxHotBytesPerGroup"),
  },
};

/** The text of `docs/limits.md`, before formatting. */
export function limitsPage(): string {
  return [
    "# Limits",
    "",
    GENERATED,
    "",
    "These are the maximum sizes, counts and durations. A value with a flag is a default that you " +
    "can [configure](configuration.md#limits), and [profiles](configuration.md#profiles) change " +
    "some of these defaults. All other values are fixed. Only a single server can raise the " +
    "maximum size of appends and batches; in a cluster, you can only lower it.",
    "",
    "The number of streams and their length depend only on your " +
    "[memory and storage](operations.md#sizing-how-much-cpu-memory-and-disk). " +
    "[Rate limits and quotas](security.md#rate-limits-and-quotas) are set separately, for each caller or folder.",
    ...Object.entries(LIMITS).flatMap(([heading, limits]) => [
      "",
      `## ${heading}`,
      "",
      "| Limit | Value |",
      "| - | - |",
      ...Object.entries(limits).map(([name, value]) => `| ${name} | ${value} |`),
    ]),
    "",
  ].join("\n");
}
