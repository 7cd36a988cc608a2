/**
 * All error codes of responses.
 *
 * A message says what is wrong and what would be right. It never contains data of streams or
 * requests, which may be secret, because messages end up in logs.
 *
 * @module
 */

export interface ErrorEntry {
  readonly status: number;
  /** Whether the same request can succeed later. */
  readonly retryable: boolean;
  /** Whether it is certain that the request has changed nothing. */
  readonly nothingApplied: boolean;
  /** Default message, in one line. */
  readonly message: string;
}

/** Defines a permanent error, which persists until the request or the stream changes. */
function refused(status: number, message: string): ErrorEntry {
  return { status, retryable: false, nothingApplied: true, message };
}

/** Defines a transient error, after which the request can be retried. */
function refusedForNow(status: number, message: string): ErrorEntry {
  return { status, retryable: true, nothingApplied: true, message };
}

/** An error of the server. The request has changed nothing. */
function failed(status: number, message: string): ErrorEntry {
  return { status, retryable: false, nothingApplied: true, message };
}

/** An error after which the server doesn't know whether the request has changed anything. */
function unsure(status: number, message: string): ErrorEntry {
  return { status, retryable: false, nothingApplied: false, message };
}

const TABLE = {
  // Invalid requests, regardless of the stream's state.
  bad_request: refused(400, "the request is malformed"),
  invalid_path: refused(
    400,
    "the path is not valid: each segment must be percent-encoded UTF-8, must not be empty, . or " +
      ".., and must not contain a NUL byte",
  ),
  path_too_long: refused(
    400,
    "the path is too long: bucket and stream name together can have up to 1024 bytes",
  ),
  invalid_bucket_id: refused(
    400,
    "the bucket name is not valid: use 4 to 64 characters from a-z, 0-9, _ and -",
  ),
  reserved_name: refused(
    400,
    "the bucket name is reserved: it starts with __, or is metrics, healthz or readyz",
  ),
  invalid_stream_id: refused(
    400,
    "the stream name is not valid: use UTF-8 without NUL bytes and without . or .. segments",
  ),
  invalid_query: refused(400, "the query string is not valid percent-encoded UTF-8"),
  repeated_parameter: refused(400, "the offset parameter occurs more than once; send it once"),
  invalid_offset: refused(
    400,
    "the offset is not valid: send -1 (the start), now (the end), or a value from a " +
      "Stream-Next-Offset header",
  ),
  offset_required: refused(
    400,
    "a live read needs an offset: send -1 (the start), now (the end), or the last " +
      "Stream-Next-Offset",
  ),
  invalid_live: refused(400, "live is not valid: send long-poll or sse"),
  invalid_cursor: refused(400, "cursor is not valid: send the last Stream-Cursor, or leave it out"),
  invalid_timeout: refused(
    400,
    "timeout_ms is not valid: send 0 to 60000, or a duration such as 30s",
  ),
  invalid_max_bytes: refused(
    400,
    "max_bytes is not valid: send a whole number greater than 0, a size such as 1MiB, or all",
  ),
  invalid_last: refused(400, "last is not valid: send a whole number greater than 0"),
  invalid_since: refused(
    400,
    "since is not valid: send a time such as 2030-01-31T14:05:00Z, or 10m for the last 10 minutes, " +
      "and no last",
  ),
  invalid_until: refused(
    400,
    "until is not valid: send it together with last, with an offset from a response, and without " +
      "offset and live",
  ),
  invalid_limit: refused(400, "limit is not valid: send a whole number from 1 to 1000"),
  invalid_header: refused(400, "a request header is not valid"),
  header_too_long: refused(400, "a request header is too long"),
  missing_content_type: refused(
    400,
    "the body needs a Content-Type header: send the content type of the stream",
  ),
  invalid_content_type: refused(
    400,
    "Content-Type is not valid: send a media type, such as application/json",
  ),
  invalid_retention: refused(400, "Stream-Max-Age or Stream-Max-Bytes is not valid"),
  invalid_ttl: refused(
    400,
    "Stream-TTL is not valid: send a whole number of seconds, without a sign or leading zeros",
  ),
  invalid_expires_at: refused(
    400,
    "Stream-Expires-At is not valid: send an RFC 3339 time such as 2030-01-31T12:00:00Z",
  ),
  ttl_and_expires_at: refused(400, "send either Stream-TTL or Stream-Expires-At, not both"),
  invalid_producer: refused(
    400,
    "the producer headers are not valid: send Producer-Id (not empty), Producer-Epoch and " +
      "Producer-Seq together, the last two as whole numbers from 0 to 2^53-1",
  ),
  invalid_stream_seq: refused(400, "Stream-Seq must not be empty"),
  invalid_if_match: refused(
    400,
    "If-Match or Stream-Expected-Offset is not valid, or they differ: send the Stream-Next-Offset that you expect the stream to be at",
  ),
  invalid_input: refused(
    400,
    "Stream-Input is not valid: send the path of the other stream, the position that this stream " +
      "has for it (-1 for none), and the new one as OFFSET~INCARNATION; an owner is /ID or BUCKET/ID, " +
      "and Stream-Input-Recovery has an id or - for each position",
  ),
  invalid_fork: refused(400, "a fork header is missing or not valid"),
  empty_body: refused(
    400,
    "the body is empty: send data to append, or Stream-Closed: true to close the stream",
  ),
  invalid_json: refused(
    400,
    "the body is not valid JSON, which the stream's content type requires",
  ),
  json_too_deep: refused(400, "the JSON in the body is nested too deeply"),
  empty_json_array: refused(400, "the body is an empty JSON array: send at least one element"),
  body_broken_off: refused(400, "the connection ended before the whole body arrived"),
  too_many_messages: refused(413, "the body has too many JSON messages for one request"),
  payload_too_large: refused(413, "the body is too large"),
  body_encoded: refused(
    415,
    "the body has a Content-Encoding, which the server does not store: send it unencoded",
  ),
  request_timeout: refusedForNow(408, "no more of the body arrived for 30 seconds"),
  unauthorized: refused(
    401,
    "the access token is missing, expired or invalid: send Authorization: Bearer TOKEN",
  ),
  keys_unavailable: refusedForNow(
    503,
    "the server cannot get the current keys of the token's issuer, and so cannot check the token yet; try again",
  ),
  forbidden: refused(
    403,
    "the access token lacks the scope for this request, or does not cover the bucket",
  ),
  not_found: refused(404, "there is nothing at this path"),
  method_not_allowed: refused(
    405,
    "this path does not support the request method; the Allow header lists those it does",
  ),

  // Subscriptions.
  invalid_subscription: refused(400, "the subscription is not valid"),
  webhook_url_rejected: refused(400, "webhooks can't be sent to this URL"),
  subscription_not_found: refused(404, "there is no such subscription"),
  subscription_exists: refused(409, "a subscription with this ID but different settings exists"),
  subscription_busy: refusedForNow(503, "another change of the subscription is in progress"),
  subscription_limit: refused(
    409,
    "there are too many subscriptions, or this one names too many streams",
  ),
  subscription_fenced: refused(409, "another worker has the subscription, or the lease has ended"),
  subscription_claimed: refused(409, "another worker has the subscription"),
  subscription_idle: refused(409, "the subscription has no new events"),
  dead_letters_open: refused(
    409,
    "another dead_letter_stream, or no concurrency, would lose open dead letters; discard them, or retry them and wait until they are resolved",
  ),
  upgrade_unfinished: refused(
    409,
    "this needs data formats that older nodes can't read; run ursulactl upgrade --finish first",
  ),

  // Scheduled messages.
  invalid_delivery: refused(
    400,
    "only an append to one stream can have Stream-Deliver-At, Stream-Delay or Stream-Message-Key, " +
      "so nothing was changed",
  ),
  stream_expires_first: refused(
    409,
    "the message would never appear: its time is after the Stream-Expires-At of the stream",
  ),
  message_not_found: refused(
    404,
    "no such message is scheduled: it was delivered, cancelled or replaced, or was never sent",
  ),

  // Append batch.
  batch_empty: refused(
    400,
    "the batch is empty: send each item as its length (4 bytes, big-endian), then its bytes",
  ),
  batch_item_empty: refused(
    400,
    "the batch has an item of length 0; each item needs at least 1 byte",
  ),
  batch_truncated: refused(
    400,
    "the batch ends in the middle of an item: the body is shorter than the item lengths in it",
  ),
  batch_header_not_allowed: refused(
    400,
    "a batch cannot have Stream-Closed, If-Match, Stream-Seq or Stream-Input headers",
  ),
  batch_too_large: refused(413, "the batch has too many items or bytes"),

  // Buckets.
  bucket_not_found: refused(404, "the bucket does not exist; create it with PUT /{bucket}"),
  bucket_not_empty: refused(
    409,
    "the bucket still has streams; a deleted stream counts until its last fork is deleted",
  ),
  bucket_busy: refusedForNow(409, "another request is creating or deleting this bucket; try again"),

  // Streams.
  stream_not_found: refused(404, "the stream does not exist; create it with PUT"),
  stream_gone: refused(410, "the stream was deleted; its data remains only for its forks"),
  stream_exists: refused(409, "a stream with different settings already exists at this path"),
  precondition_failed: refused(
    412,
    "the stream already exists, and If-None-Match: * only creates a new one",
  ),
  path_reserved: refusedForNow(409, "another request is creating a fork at this path; try again"),
  incarnation_mismatch: refused(
    412,
    "the stream has been deleted, and perhaps created again, since this incarnation",
  ),
  stream_closed: refused(409, "the stream is closed and accepts no more appends"),
  producer_epoch_stale: refused(403, "the producer has already used a higher Producer-Epoch"),
  producer_epoch_start: refused(400, "a new Producer-Epoch must start with Producer-Seq 0"),
  producer_gap: refusedForNow(
    409,
    "Producer-Seq is not the next number, which is in Producer-Expected-Seq",
  ),
  producer_limit: refusedForNow(
    429,
    "the stream cannot take more producers until all nodes run the new release: reuse a " +
      "Producer-Id, or try again later",
  ),
  signal_limit: refusedForNow(
    429,
    "the stream gets too many signals: send fewer, or smaller ones",
  ),
  connection_limit: refusedForNow(429, "the caller has reached its limit of concurrent live reads"),
  request_limit: refusedForNow(429, "the caller has reached its rate limit for requests"),
  byte_limit: refusedForNow(429, "the caller has reached its rate limit for bytes"),
  bucket_full: refused(
    507,
    "the quota of the folder, or the caller's quota for the bucket, is reached",
  ),
  content_type_mismatch: refused(409, "Content-Type differs from the content type of the stream"),
  offset_mismatch: refused(
    412,
    "If-Match does not match the end of the stream, which is in Stream-Next-Offset",
  ),
  stream_seq_conflict: refused(
    409,
    "sequence conflict: Stream-Seq must sort, as text, after the last accepted value",
  ),
  input_mismatch: refused(
    409,
    "the stream has another position for the input, which is in Stream-Input: continue there",
  ),
  input_limit: refused(
    409,
    "the stream remembers 100,000 inputs and takes no new ones: append the results of further inputs to another stream",
  ),
  offset_trimmed: refused(
    410,
    "the data at this offset is no longer available; see Stream-Earliest-Offset",
  ),
  offset_not_boundary: refused(
    400,
    "the offset is in the middle of a message: send a value from a Stream-Next-Offset header; if this " +
      "is one, the stream was created again, or the server's disk was put back to an earlier state",
  ),
  offset_beyond_tail: refused(
    400,
    "the stream ends before this offset, so the server's data is older than this reader: its disk " +
      "was put back to an earlier state, it was recovered from the same backup again (see " +
      "docs/recovery.md), or the stream was created again; drop what you have read, and start over",
  ),

  // Forks (protocol §4.2).
  fork_source_not_found: refused(404, "the stream in Stream-Forked-From does not exist"),
  fork_source_gone: refused(409, "the stream in Stream-Forked-From was deleted"),
  fork_offset_beyond_tail: refused(400, "Stream-Fork-Offset is past the end of the source stream"),
  fork_sub_offset_invalid: refused(
    400,
    "Stream-Fork-Sub-Offset is too large: the source has no such position",
  ),
  fork_too_late: refusedForNow(503, "creating the fork took too long and was given up; try again"),

  // StreamSnapshots.
  snapshot_not_found: refused(404, "the stream has no snapshot at this offset"),
  snapshot_beyond_tail: refused(409, "the offset of the snapshot is past the end of the stream"),
  snapshot_conflict: refused(
    409,
    "the stream already has a different snapshot at this offset, or a pending one after it",
  ),
  snapshot_published: refused(
    409,
    "the current snapshot cannot be deleted; publish a newer one to replace it",
  ),
  history_limited: refused(
    409,
    "the stream has retention or lacks its beginning, so a checkpoint couldn't be computed again",
  ),
  range_not_satisfiable: refused(416, "the requested range is outside the snapshot"),

  // Folds.
  invalid_fold: refused(400, "the fold is not valid"),
  invalid_update: refused(400, "a Yjs update is cut off or can't be read"),
  fold_not_found: refused(404, "there is no fold for this stream or bucket"),
  fold_exists: refused(409, "there is another fold; send Stream-Replace: true to replace it"),
  fold_state_needed: refused(
    409,
    "a fold's state may be all that remains of deleted messages; send Stream-Replace: true with " +
      "the same kind of fold to keep it, or Stream-Discard-State: true to give it up",
  ),
  fold_failed: refused(
    409,
    "the fold has stopped at a message; for the state before it, send Prefer: handling=lenient",
  ),
  fold_limit: refused(409, "there are too many different modules; delete folds that use them"),
  fold_publishes: refused(409, "the fold of this stream publishes its snapshots"),
  fold_behind: refusedForNow(503, "the state doesn't have all messages yet; try again"),

  // Admin API.
  invalid_group: refused(
    400,
    "there is no Raft group with this number; groups are numbered from 0",
  ),
  invalid_node: refused(400, "no peer with this node id is configured"),
  invalid_voters: refused(
    400,
    "voters is not valid: send node ids separated by commas, each once, such as 1,2,3",
  ),
  not_a_voter: refused(
    400,
    "only a voter of the group can become its leader, and this node is not one",
  ),
  address_forbidden: refused(
    403,
    "this server has no tokens, so it only serves private networks: set --auth-file, list your " +
      "proxy in --trusted-proxy, or let anyone in with --allow-public-callers",
  ),
  origin_forbidden: refused(
    403,
    "web pages of other sites can't do this here: the admin address only accepts its own " +
      "console, and the other one those of --cors-origin",
  ),
  host_forbidden: refused(
    403,
    "this address does not accept this Host header: use an IP or localhost, or list the name in " +
      "--admin-host or, for the client address, --public-url",
  ),
  not_leader: refusedForNow(
    409,
    "this node does not lead the group; if the leader is known, leader_id names it",
  ),
  invalid_replicas: refused(400, "replicas is not valid: send a number from 1 to 9"),
  no_cluster: refused(409, "this node is not part of a cluster"),
  too_few_nodes: refused(
    409,
    "too few nodes would be left for all replicas of a group: add a node first, keep one that is leaving, or set fewer replicas",
  ),
  node_absent: refusedForNow(409, "the leader of the group has no connection to the node"),
  node_unreachable: refusedForNow(503, "this node has no connection to the other node; try again"),
  node_outdated: refused(
    409,
    "the node runs an older release that cannot apply the log of the group: start it with the " +
      "release of the other nodes",
  ),
  backup_held: refused(
    409,
    "a restore is reading this backup; try again when it has ended, or half an hour after it was killed",
  ),
  membership_busy: refusedForNow(
    409,
    "another membership change of this group is in progress; try again",
  ),
  transfer_failed: refusedForNow(
    503,
    "the leadership did not move: the node may be down or behind; try again",
  ),
  not_caught_up: unsure(
    503,
    "a node that should vote did not catch up in time; repeat the request to continue",
  ),
  no_cold_store: refused(
    409,
    "cold storage is off (--cold-backend none), so there is nowhere to flush to",
  ),

  // State of the server.
  overloaded: refusedForNow(
    503,
    "the server is overloaded; try again after the number of seconds in Retry-After",
  ),
  disk_full: refusedForNow(
    503,
    "the disk is almost full, so the server only accepts reads and deletes until there is space",
  ),
  directory_gone: refusedForNow(
    503,
    "the data directory has vanished, so the server only serves reads; move the original back, or " +
      "copy the streams out before a restart",
  ),
  memory_full: refusedForNow(
    503,
    "the memory of a node is full, so the server accepts nothing new; the message says what helps",
  ),
  no_leader: refusedForNow(503, "the Raft group has no leader that this node can reach; try again"),
  cold_unavailable: refusedForNow(503, "cold storage did not respond in time; try again"),
  cold_damaged: failed(
    500,
    "an object in cold storage is damaged or missing, so its data cannot be read",
  ),
  table_damaged: refusedForNow(
    503,
    "a file with idle streams is damaged on a node; try again, and see the log of the node",
  ),
  not_ready: refusedForNow(503, "the server is not ready yet; try again"),
  shutting_down: refusedForNow(503, "the server is shutting down; try again"),
  outcome_unknown: unsure(
    503,
    "the server does not know whether the change was applied; check before you repeat it",
  ),
  internal: unsure(500, "the server failed to handle the request; its log has the cause"),
} as const satisfies Record<string, ErrorEntry>;

export type ErrorCode = keyof typeof TABLE;

/** All errors by code. */
export const ERRORS: Readonly<Record<ErrorCode, ErrorEntry>> = TABLE;

/** All codes, in the order of the table. */
export const ERROR_CODES: readonly ErrorCode[] = Object.keys(TABLE) as ErrorCode[];

const defaultBodies = new Map<ErrorCode, string>(
  ERROR_CODES.map((code) => [code, body(code, TABLE[code].message)]),
);

/**
 * Returns the JSON body of an error: `{"error":{"code","message"}}`.
 *
 * @param message replaces the default. One line without stored or secret data
 */
export function renderError(code: ErrorCode, message?: string): string {
  if (message !== undefined) return body(code, message);
  return defaultBodies.get(code) ?? body(code, TABLE[code].message);
}

/**
 * The status of `outcome_unknown`: 503 if the write names a producer, because the same request can
 * then be repeated safely. Without a producer, a repeat could append twice. So the status is one
 * that no client, browser or proxy retries by itself; `errors_test.ts` lists those.
 */
export function outcomeUnknownStatus(hasProducer: boolean): 503 | 424 {
  return hasProducer ? 503 : 424;
}

/**
 * The status of `offset_mismatch` for a write with `Stream-Expected-Offset` and no `If-Match`. The
 * clients that send this header were written for servers that use this status.
 */
export const EXPECTED_OFFSET_STATUS = 409;

function body(code: ErrorCode, message: string): string {
  return JSON.stringify({ error: { code, message } });
}
