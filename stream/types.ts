/**
 * Basic types: memory, keys, bodies, and reasons to refuse a request.
 *
 * @module
 */

/** Memory that many slices share. It is freed when there are no more references to it. */
export interface Slab {
  readonly bytes: Uint8Array;
}

/** The bytes `start` to `end` (exclusive) of a slab. Never changed once it is shared. */
export interface Slice {
  readonly slab: Slab;
  readonly start: number;
  readonly end: number;
}

/** `bucket + "/" + stream id`. The bucket contains no slash. */
export type StreamKey = string;

/**
 * Data in stored form. JSON messages have no insignificant white space and end with a comma. Other
 * data is unchanged. It is one message, or one for each item of a batch.
 */
export interface Body {
  readonly data: Slice;
  /** Stored length of each message, including the separator. undefined if `data` is one message. */
  readonly lengths?: readonly number[] | Uint32Array;
}

/** Error codes. `protocol/errors.ts` has their status and text. */
export type Refusal =
  | "bucket_not_found"
  | "bucket_busy"
  | "bucket_full"
  | "stream_not_found"
  | "stream_gone"
  | "stream_exists"
  | "path_reserved"
  | "incarnation_mismatch"
  | "stream_closed"
  | "producer_epoch_stale"
  | "producer_epoch_start"
  | "producer_gap"
  | "producer_limit"
  | "content_type_mismatch"
  | "offset_mismatch"
  | "stream_seq_conflict"
  | "input_mismatch"
  | "input_limit"
  | "stream_expires_first"
  | "message_not_found"
  | "forbidden"
  | "offset_trimmed"
  | "offset_not_boundary"
  | "fork_source_not_found"
  | "fork_source_gone"
  | "fork_offset_beyond_tail"
  | "fork_sub_offset_invalid"
  | "fork_too_late"
  | "snapshot_beyond_tail"
  | "snapshot_conflict"
  | "invalid_subscription"
  | "subscription_not_found"
  | "subscription_exists"
  | "subscription_busy"
  | "subscription_limit"
  | "subscription_fenced"
  | "subscription_claimed"
  | "fold_not_found"
  | "fold_exists"
  | "fold_limit"
  | "fold_publishes"
  | "history_limited"
  | "empty_body"
  | "fold_state_needed"
  | "upgrade_unfinished";
