/**
 * Names of HTTP headers. They are in lower case, as in HTTP/2 and `Headers`.
 *
 * @module
 */

/** Content type of a stream. Errors have `application/json`. */
export const CONTENT_TYPE = "content-type";
/** Absolute URL of a created resource. */
export const LOCATION = "location";
/** Entity tag of a read (protocol §10.1). */
export const ETAG = "etag";
/** Entity tags that the client already has. `*` creates a stream only if there is none. */
export const IF_NONE_MATCH = "if-none-match";
/** The offset that a writer expects at the end of the stream. */
export const IF_MATCH = "if-match";
/** The name that other servers have for {@linkcode IF_MATCH}. */
export const STREAM_EXPECTED_OFFSET = "stream-expected-offset";
/** A precondition that no write supports, because no resource has a `Last-Modified`. */
export const IF_UNMODIFIED_SINCE = "if-unmodified-since";
/** How long a response can be cached, and by whom. */
export const CACHE_CONTROL = "cache-control";
/** Seconds after which a refused request should be repeated. */
export const RETRY_AFTER = "retry-after";
/** `return=minimal` shortens the response to a batch. */
export const PREFER = "prefer";
/** The preferences that the server has followed (RFC 7240 section 3). */
export const PREFERENCE_APPLIED = "preference-applied";
/** Requested part of a body (RFC 9110 section 14.2). */
export const RANGE = "range";
/** `Range` only applies if the body still has this entity tag (RFC 9110 section 13.1.5). */
export const IF_RANGE = "if-range";
/** The part of the body in a response. */
export const CONTENT_RANGE = "content-range";
/** `bytes` if parts of the body can be requested. */
export const ACCEPT_RANGES = "accept-ranges";
/** What kind of token is needed, with 401 and 403 (RFC 6750 section 3). */
export const WWW_AUTHENTICATE = "www-authenticate";
/** When a browser reconnects, the `id` of the last event that it received (HTML, 9.2.4). */
export const LAST_EVENT_ID = "last-event-id";
/** Where an incomplete response continues (RFC 8288). */
export const LINK = "link";
/** What a page can do if a browser displays the response. */
export const CONTENT_SECURITY_POLICY = "content-security-policy";
/** Allowed methods, with 405. */
export const ALLOW = "allow";

/** The offset at which to continue reading. In the response to a write, the stream's new end. */
export const STREAM_NEXT_OFFSET = "stream-next-offset";
/** Live readers send this back, so that caches can combine their requests (protocol §10.1). */
export const STREAM_CURSOR = "stream-cursor";
/** `true` if the response reaches the end of the stream. */
export const STREAM_UP_TO_DATE = "stream-up-to-date";
/**
 * In a request, `true` closes the stream. In a response, it means that the stream is closed
 * (protocol §4.1).
 */
export const STREAM_CLOSED = "stream-closed";
/** A sequence value that the writer chooses. Values are compared byte by byte (protocol §5.2). */
export const STREAM_SEQ = "stream-seq";
/** Time to live in seconds. Reads and writes extend it (protocol §5.1). */
export const STREAM_TTL = "stream-ttl";
/** When the stream expires, as an RFC 3339 time (protocol §5.1). */
export const STREAM_EXPIRES_AT = "stream-expires-at";
/** Age in seconds at which messages are deleted. */
export const STREAM_MAX_AGE = "stream-max-age";
/** Retention limit: the total size of the messages that a stream keeps. */
export const STREAM_MAX_BYTES = "stream-max-bytes";
/** A bucket's default TTL, for new streams that are created without a lifetime. */
export const STREAM_DEFAULT_TTL = "stream-default-ttl";
/** A bucket's storage quota for each of its top-level folders. */
export const STREAM_FOLDER_QUOTA = "stream-folder-quota";
/** Path of the stream that a new stream is forked from (protocol §4.2). */
export const STREAM_FORKED_FROM = "stream-forked-from";
/** Offset in the source where a fork begins (protocol §4.2). */
export const STREAM_FORK_OFFSET = "stream-fork-offset";
/** How many messages or bytes past `Stream-Fork-Offset` a fork begins (protocol §4.2). */
export const STREAM_FORK_SUB_OFFSET = "stream-fork-sub-offset";
/** `base64` if events of a binary stream are encoded (protocol §5.8). */
export const STREAM_SSE_DATA_ENCODING = "stream-sse-data-encoding";
/**
 * If `true` when creating a stream, a producer with a higher epoch replaces the existing stream,
 * unless that is closed. For a fold, it replaces the one that is bound.
 */
export const STREAM_REPLACE = "stream-replace";
/** Incarnation of the stream in a response, or the one that a request is for. */
export const STREAM_INCARNATION = "stream-incarnation";
/** In the response to `HEAD`: the size of the messages that can still be read. */
export const STREAM_BYTES = "stream-bytes";
/** The earliest offset that can still be read. */
export const STREAM_EARLIEST_OFFSET = "stream-earliest-offset";
/**
 * Offset of the first message, with `last`, or if the beginning was deleted. Send it as `until` to
 * get the messages before it.
 */
export const STREAM_FIRST_OFFSET = "stream-first-offset";
/** Offset of the current snapshot. */
export const STREAM_SNAPSHOT_OFFSET = "stream-snapshot-offset";
/** Offset of the newest snapshot that waits for a subscription. Only in a stream's `HEAD`. */
export const STREAM_PENDING_SNAPSHOT_OFFSET = "stream-pending-snapshot-offset";
/** Length of the whole snapshot, before any compression. */
export const STREAM_SNAPSHOT_LENGTH = "stream-snapshot-length";
/** The stream's content type, in a 204 response. nginx removes `Content-Type` from those. */
export const STREAM_CONTENT_TYPE = "stream-content-type";
/** The offset at which a recovery has truncated the stream, so that clients know what is lost. */
export const STREAM_TRUNCATED_OFFSET = "stream-truncated-offset";

/**
 * In an append: the input stream whose events produced it, with the previous and the new position
 * in that input. In responses: the stored position.
 */
export const STREAM_INPUT = "stream-input";
/** The subscription that the position in `Stream-Input` belongs to. In responses, `-` for none. */
export const STREAM_INPUT_OWNER = "stream-input-owner";
/** For each position in `Stream-Input`, the id of the recovery that it is from, or `-`. */
export const STREAM_INPUT_RECOVERY = "stream-input-recovery";

/** When an append should appear in its stream, as an RFC 3339 time. The response confirms it. */
export const STREAM_DELIVER_AT = "stream-deliver-at";
/** Seconds after which an append should appear in its stream. */
export const STREAM_DELAY = "stream-delay";
/** Name of a scheduled message, with which it can be replaced or cancelled. */
export const STREAM_MESSAGE_KEY = "stream-message-key";
/** Id of a scheduled message, in the response that accepts it. */
export const STREAM_MESSAGE_ID = "stream-message-id";
/** `true` if a scheduled message is held until an operator releases it. */
export const STREAM_HELD = "stream-held";

/** `true` lets a change of a fold discard its state, even if that replaces deleted messages. */
export const STREAM_DISCARD_STATE = "stream-discard-state";
/** Why a fold can't process all messages. */
export const STREAM_FOLD_ERROR = "stream-fold-error";

/** Name of an idempotent producer (protocol §5.2.1). */
export const PRODUCER_ID = "producer-id";
/** The producer's epoch. In a 403 response, the epoch that is current (protocol §5.2.1). */
export const PRODUCER_EPOCH = "producer-epoch";
/** Sequence number of the producer. In responses, the highest accepted one (protocol §5.2.1). */
export const PRODUCER_SEQ = "producer-seq";
/** After a gap in `Producer-Seq`: the next sequence number that the server accepts. */
export const PRODUCER_EXPECTED_SEQ = "producer-expected-seq";
/** After a gap in `Producer-Seq`: the sequence number in the request. */
export const PRODUCER_RECEIVED_SEQ = "producer-received-seq";

/** Response headers that pages of other origins can read (`Access-Control-Expose-Headers`). */
export const EXPOSED_HEADERS: readonly string[] = [
  STREAM_NEXT_OFFSET,
  STREAM_CURSOR,
  STREAM_UP_TO_DATE,
  STREAM_CLOSED,
  STREAM_SEQ,
  STREAM_TTL,
  STREAM_EXPIRES_AT,
  STREAM_MAX_AGE,
  STREAM_MAX_BYTES,
  STREAM_DEFAULT_TTL,
  STREAM_FOLDER_QUOTA,
  STREAM_FORKED_FROM,
  STREAM_FORK_OFFSET,
  STREAM_FORK_SUB_OFFSET,
  STREAM_SSE_DATA_ENCODING,
  STREAM_INCARNATION,
  STREAM_BYTES,
  STREAM_EARLIEST_OFFSET,
  STREAM_FIRST_OFFSET,
  STREAM_SNAPSHOT_OFFSET,
  STREAM_PENDING_SNAPSHOT_OFFSET,
  STREAM_SNAPSHOT_LENGTH,
  STREAM_CONTENT_TYPE,
  STREAM_TRUNCATED_OFFSET,
  STREAM_INPUT,
  STREAM_INPUT_OWNER,
  STREAM_INPUT_RECOVERY,
  STREAM_DELIVER_AT,
  STREAM_MESSAGE_ID,
  STREAM_FOLD_ERROR,
  PRODUCER_EPOCH,
  PRODUCER_SEQ,
  PRODUCER_EXPECTED_SEQ,
  PRODUCER_RECEIVED_SEQ,
  CONTENT_TYPE,
  ETAG,
  LINK,
  LOCATION,
  RETRY_AFTER,
  CONTENT_RANGE,
  ACCEPT_RANGES,
  ALLOW,
  PREFERENCE_APPLIED,
  WWW_AUTHENTICATE,
];

/** Headers that pages of other origins can send (`Access-Control-Allow-Headers`). */
export const ALLOWED_REQUEST_HEADERS: readonly string[] = [
  CONTENT_TYPE,
  "authorization",
  CACHE_CONTROL,
  IF_MATCH,
  STREAM_EXPECTED_OFFSET,
  IF_NONE_MATCH,
  LAST_EVENT_ID,
  PREFER,
  RANGE,
  IF_RANGE,
  STREAM_SEQ,
  STREAM_TTL,
  STREAM_EXPIRES_AT,
  STREAM_MAX_AGE,
  STREAM_MAX_BYTES,
  STREAM_DEFAULT_TTL,
  STREAM_FOLDER_QUOTA,
  STREAM_CLOSED,
  STREAM_CURSOR,
  STREAM_FORKED_FROM,
  STREAM_FORK_OFFSET,
  STREAM_FORK_SUB_OFFSET,
  STREAM_REPLACE,
  STREAM_DISCARD_STATE,
  STREAM_INCARNATION,
  STREAM_INPUT,
  STREAM_INPUT_OWNER,
  STREAM_INPUT_RECOVERY,
  STREAM_DELIVER_AT,
  STREAM_DELAY,
  STREAM_MESSAGE_KEY,
  STREAM_HELD,
  PRODUCER_ID,
  PRODUCER_EPOCH,
  PRODUCER_SEQ,
  // Tracing adds these to the requests of a page (W3C Trace Context and Baggage).
  "traceparent",
  "tracestate",
  "baggage",
];
