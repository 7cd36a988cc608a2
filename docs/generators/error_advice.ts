import type { RefusalCode } from "../../http/proxy/refusals.ts";
import type { ErrorCode } from "../../protocol/mod.ts";

const RETRY = "Wait for `Retry-After`, and retry.";
const LIMIT = `${RETRY} See [rate limits](security.md#rate-limits-and-quotas).`;
const READ_MESSAGE = "Correct what the message names.";

/** What to do about the errors whose message doesn't say it, or says too little. Markdown. */
export const ADVICE: { readonly [Code in ErrorCode]?: string } = {
  bad_request: READ_MESSAGE,
  invalid_path: "Encode each name, for example with `encodeURIComponent()`.",
  path_too_long: "Use a shorter name, such as a hash.",
  reserved_name: "Use another name.",
  invalid_stream_id: "The server sends `invalid_path` instead.",
  json_too_deep: "The server sends `invalid_json` instead.",
  invalid_query: "Encode each value, for example with `URLSearchParams`.",
  invalid_header: READ_MESSAGE,
  header_too_long: "Send a shorter one, or raise the option that the message names.",
  invalid_retention: "Send a value such as `7d` or `10MB`, `unlimited`, or `inherit`.",
  invalid_stream_seq: "Send a value, or leave the header out.",
  invalid_fork: READ_MESSAGE,
  invalid_json: "Correct the place that the message names.",
  body_broken_off: "Retry the request.",
  too_many_messages: "Split it into several appends.",
  payload_too_large: "Split it, or raise the [limit](configuration.md#limits) on every node.",
  request_timeout: "Retry without long pauses in the request body.",
  bucket_not_found: "Create it with `PUT /{bucket}`, or create the stream below `/v1/stream/`.",
  overloaded: `${RETRY} If the error persists, see [UrsulaOverloaded](alerts.md#ursulaoverloaded).`,
  unauthorized: "The message names the failed check. [Find its cause](access.md#troubleshooting).",
  forbidden:
    "Use a token with the [scope, bucket and permission](access.md) that the message names.",
  not_found: "Check the path and the port. Admin routes are only at `--admin-listen`.",
  method_not_allowed: "Use a method from the `Allow` header.",
  invalid_subscription: READ_MESSAGE,
  webhook_url_rejected: "Use a public address, or allow a private one with `--webhook-allow`.",
  subscription_not_found: "Create it, or check whether it is below a bucket or `/v1/stream`.",
  subscription_exists: "Change it with `PATCH`, or use another id.",
  subscription_busy: RETRY,
  subscription_limit:
    "The [limit](limits.md#subscriptions) on subscriptions is for each group. Delete some whose jobs are done, or use one with a pattern instead of many.",
  subscription_fenced: "Stop working on these events, because another worker gets them.",
  subscription_claimed: "Wait for the next wake. For several workers, set `concurrency`.",
  subscription_idle: "Wait for the next wake.",
  dead_letters_open: "List them with `ursulactl subscriptions failed NAME`.",
  invalid_delivery: "Leave them out. For scheduled messages, the message names what is wrong.",
  stream_expires_first: "Choose an earlier time, or a stream that lasts longer.",
  message_not_found: "Read the stream to see whether the message was delivered.",
  batch_item_empty: "Leave that item out.",
  batch_truncated: "Check that each length counts bytes, in big-endian order.",
  batch_header_not_allowed: "Send a single append instead.",
  batch_too_large: "Split it, or raise `--max-batch-items` or `--max-batch-bytes`.",
  bucket_not_empty: "Delete its streams and their forks first.",
  stream_gone: "Treat it as deleted. Its path is free once its last fork is deleted.",
  stream_exists: "Send the same settings, or delete the stream first.",
  precondition_failed:
    "Use the stream that exists. After a retry, it can be your own. A range of " +
    "a snapshot or checkpoint also gets this if `If-Match` names another version: start again.",
  incarnation_mismatch: "Discard your saved offset and state for the stream, and start over.",
  stream_closed: "Write to another stream. A stream can't be opened again.",
  producer_epoch_stale: "Stop writing. Another writer has taken over this `Producer-Id` (fencing).",
  producer_epoch_start: "Count from 0 whenever you raise the epoch.",
  producer_gap: "Send the missing requests first, and then this one again.",
  connection_limit:
    "Close some live reads, or read [many streams at once](http-api.md#many-streams-at-once).",
  request_limit:
    `${LIMIT} Behind a proxy, set \`--trusted-proxy\`, or all anonymous clients count as one.`,
  byte_limit: LIMIT,
  bucket_full:
    "Delete streams or old messages, or raise the [quota](security.md#rate-limits-and-quotas).",
  content_type_mismatch:
    "Send the type that `HEAD` returns. Without `-H`, `curl -d` sends a type of its own.",
  offset_mismatch: "Read what others have appended, and retry if your write still applies " +
    "(optimistic concurrency). With `Stream-Expected-Offset` instead of `If-Match`, the status is " +
    "409.",
  stream_seq_conflict:
    "Send a later value than `Stream-Seq` of the response. Pad numbers with zeros.",
  offset_trimmed:
    "Load the [bootstrap](http-api.md#bootstrap), or continue at `Stream-Earliest-Offset`.",
  fork_source_not_found: "Check its path.",
  fork_source_gone: "Fork one of its forks instead.",
  fork_offset_beyond_tail: "Send an offset from a response of the source.",
  fork_sub_offset_invalid: "Send a smaller number.",
  snapshot_not_found: "Ask `…/snapshot` for the current one. Without any, read from the start.",
  snapshot_beyond_tail: "Publish it at the `Stream-Next-Offset` of your read.",
  snapshot_conflict: "Use the existing snapshot, or publish yours at a later offset.",
  history_limited: "Use a [snapshot](http-api.md#snapshots), or a stream without retention.",
  range_not_satisfiable: "Ask for a range within the size in `Content-Range`.",
  invalid_fold: READ_MESSAGE,
  invalid_update: "Send whole updates in the format V1, each after its length.",
  fold_not_found: "Add a [fold](folds.md) first.",
  fold_publishes: "Leave snapshots to the fold, or delete it first.",
  fold_failed: "To repair it, see [folds](folds.md#if-a-message-cant-be-folded).",
  invalid_group: "Use a number below `--raft-group-count`.",
  invalid_node: "Use an id from `GET /__ursula/nodes`.",
  not_a_voter: "Choose a voter, or make the node one first.",
  address_forbidden: "Call it from a private network, or [require tokens](security.md).",
  origin_forbidden: "Add the frontend's origin to [`--cors-origin`](security.md#cors). " +
    "A local file has no origin to add, so serve it from `http://localhost`.",
  host_forbidden: "For a [mounted node](embedding.md), add the origin to `corsOrigin`.",
  not_leader: "Send the request to the leader.",
  no_cluster: "Add nodes first. A single node has nothing to place.",
  node_absent: "Start the node or repair its connection, and retry.",
  no_cold_store: "Start the server with [cold storage](cold-storage.md).",
  disk_full: "Free space or enlarge the disk, and retry.",
  directory_gone: "See [Health codes](reference/operations.md#health-codes).",
  memory_full: "See [When memory is full](operations.md#when-memory-is-full).",
  cold_damaged: "Restore the object that the message names. See [Errors and alerts](alerts.md).",
  outcome_unknown: "With an idempotent producer, retry the request. Without one, the status is " +
    "424, so that clients and proxies don't retry automatically: [check " +
    "first](consistency.md#when-a-write-is-safe-to-retry).",
  internal: "Report it, with the log. A write may have been applied, so check before you retry.",
};

/** The same for the codes of the proxy. */
export const PROXY_ADVICE: { readonly [Code in RefusalCode]?: string } = {
  INVALID_UPSTREAM_METHOD: "Send one of them.",
  ATTEMPT_NOT_FOUND: "Send the request with this name.",
  ATTEMPT_STOPPED: "Use a new name to ask again.",
  INVALID_ACTION: "Send `action=abort`.",
  REDIRECT_NOT_ALLOWED: "Send the final URL in `Upstream-URL`.",
  INVALID_SECRET: "Get a new token.",
  MISSING_SIGNATURE: "Use that URL with its query.",
  SIGNATURE_EXPIRED: "Read it with a token, or send the request again.",
  SIGNATURE_INVALID: "Use the URL exactly as you got it.",
  UPSTREAM_NOT_ALLOWED: "Add it to `--proxy-allow`, and to the token's `upstreams`.",
  UPSTREAM_ERROR: "Check the URL and the upstream server, and retry.",
  STORAGE_ERROR: "Retry. The upstream server receives the request a second time.",
  UPSTREAM_TIMEOUT: "Retry. The upstream server may already have received the request.",
};
