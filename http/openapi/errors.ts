/**
 * The errors of an operation: its own, and those that follow from its row in the table of routes.
 *
 * @module
 */

import { type ErrorCode, ERRORS, outcomeUnknownStatus } from "../../protocol/mod.ts";
import { type Description, header, type Parameter, type SentError } from "./description.ts";
import {
  integer,
  named,
  nullable,
  object,
  optional,
  type Schema,
  text,
} from "../../protocol/schema.ts";
import { EARLIEST_OFFSET, TAIL, TRUNCATED_OFFSET } from "./terms.ts";

/** The body of all errors. */
export const ERROR: Schema = named(
  "Error",
  object({
    error: object({
      code: text(
        "A machine-readable code. Each response lists its codes, and releases can add more.",
      ),
      message: text("A human-readable description of the problem and its remedy."),
      current_holder: optional(text("With `ALREADY_CLAIMED`: the worker that has the lease.")),
      generation: optional(integer("With `ALREADY_CLAIMED`: the generation of that lease.")),
      leader_id: optional(nullable(integer("With `not_leader`: the leader, if it is known."))),
      formation: optional(object({
        reason: text("A human-readable explanation."),
        backup: optional(text("The time of a backup that the cluster could be recovered from.")),
      }, "With `not_ready`: why the cluster has not formed.")),
    }),
  }),
);

/** Errors that any request can get, because of its URL or the state of the server. */
const OF_ALL: readonly ErrorCode[] = [
  ...["invalid_path", "invalid_query", "repeated_parameter", "not_found"] as const,
  ...["method_not_allowed", "request_limit", "byte_limit", "internal", "cold_damaged"] as const,
  ...["overloaded", "no_leader", "cold_unavailable", "not_ready", "shutting_down"] as const,
  "table_damaged",
];
const OF_NAMES: readonly ErrorCode[] = ["path_too_long", "invalid_bucket_id", "reserved_name"];
const OF_TOKENS: readonly ErrorCode[] = ["unauthorized", "forbidden", "keys_unavailable"];
/** Errors that keep strangers away from the admin address, and from a server without tokens. */
const OF_STRANGERS: readonly ErrorCode[] = [
  "origin_forbidden",
  "host_forbidden",
  "address_forbidden",
];
const OF_CHANGES: readonly ErrorCode[] = [
  ...["invalid_header", "upgrade_unfinished", "disk_full", "memory_full"] as const,
  ...["directory_gone", "invalid_delivery", "outcome_unknown"] as const,
];
const OF_BODIES: readonly ErrorCode[] = [
  ...["body_broken_off", "request_timeout", "payload_too_large", "body_encoded"] as const,
];

/** Errors that are not specific to an operation. */
export const GENERAL_ERRORS: ReadonlySet<string> = new Set([
  ...[...OF_ALL, ...OF_NAMES, ...OF_TOKENS, ...OF_STRANGERS, ...OF_CHANGES, ...OF_BODIES],
  ...["connection_limit", "bucket_full"],
]);

/** What the errors of an operation depend on, besides its description. */
export interface ErrorFacts {
  readonly method: string;
  readonly path: string;
  readonly staysOpen: boolean;
  readonly stores: boolean;
}

/** All errors that an operation can respond with. */
export function errorsOf(facts: ErrorFacts, description: Description): SentError[] {
  const { errors = [], body, translate } = description;
  const isChange = facts.method !== "GET" && facts.method !== "HEAD";
  const all = [
    ...errors,
    ...[...OF_ALL, ...OF_TOKENS, ...OF_STRANGERS],
    ...facts.path.includes("{") ? OF_NAMES : [],
    ...isChange ? OF_CHANGES : [],
    ...body === undefined ? [] : OF_BODIES,
    ...facts.staysOpen ? ["connection_limit" as const] : [],
    ...facts.stores ? ["bucket_full" as const] : [],
  ].map(sentError);
  if (isChange) all.push({ ...sentError("outcome_unknown"), status: outcomeUnknownStatus(false) });
  if (translate === undefined) return all;
  // Also list the general errors untranslated, because server-sent events and the admin
  // address report them with our own codes.
  const translated = all.map((error) => ({ ...error, code: translate(error.code, error.status) }));
  return [...translated, ...all.filter(({ own }) => own && GENERAL_ERRORS.has(own))];
}

/** Expands an error code to the code, status and message that clients see. */
export function sentError(error: ErrorCode | SentError): SentError {
  if (typeof error !== "string") return error;
  const { status, message } = ERRORS[error];
  return { code: error, status, message, own: error };
}

const RETRY_AFTER = header("Retry-After", integer("Seconds to wait before you retry."));
const AUTHENTICATE = header("WWW-Authenticate", text("What kind of token is needed."));

const LAST_SEQ = header("Stream-Seq", text("The last value that was accepted."));

/** The response headers of each error, which help the client to recover. */
const HEADERS: { readonly [Code in ErrorCode]?: readonly Parameter[] } = {
  unauthorized: [AUTHENTICATE],
  forbidden: [AUTHENTICATE],
  method_not_allowed: [header("Allow", text("The methods of this path."))],
  stream_exists: TAIL,
  precondition_failed: TAIL,
  stream_closed: [...TAIL, LAST_SEQ],
  offset_beyond_tail: TAIL,
  snapshot_beyond_tail: TAIL,
  offset_mismatch: [...TAIL, TRUNCATED_OFFSET],
  offset_trimmed: [EARLIEST_OFFSET],
  producer_epoch_stale: [header("Producer-Epoch", integer("The producer's current epoch."))],
  producer_gap: [
    header("Producer-Expected-Seq", integer("The next sequence number that the server accepts.")),
    header("Producer-Received-Seq", integer("The sequence number in the request.")),
    TRUNCATED_OFFSET,
  ],
  stream_seq_conflict: [LAST_SEQ],
  input_mismatch: [header("Stream-Input", text("The last position of the input."))],
  range_not_satisfiable: [header("Content-Range", text("The size of the snapshot."))],
};

/** The headers that an error can have. */
export function headersOf({ own, status }: SentError): readonly Parameter[] {
  return status === 429 || status === 503 ? [RETRY_AFTER] : HEADERS[own ?? "internal"] ?? [];
}
