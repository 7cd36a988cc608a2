import assert from "node:assert/strict";
import { ERRORS } from "../protocol/mod.ts";
import type { Refusal, StreamFacts } from "../stream/mod.ts";
import { factsOf } from "../tests/fixtures/facts.ts";
import {
  type Failure,
  type RefusalDetails,
  refusalMessage,
  type Reply,
  respondError,
  respondFailure,
  respondUnexpected,
} from "./reply.ts";

/** All refusals of the state machine and of buckets. TypeScript complains if one is missing. */
const STATUSES: Record<Refusal | "bucket_not_empty", number> = {
  bucket_not_found: 404,
  bucket_not_empty: 409,
  bucket_busy: 409,
  bucket_full: 507,
  stream_not_found: 404,
  stream_gone: 410,
  stream_exists: 409,
  path_reserved: 409,
  incarnation_mismatch: 412,
  stream_closed: 409,
  producer_epoch_stale: 403,
  producer_epoch_start: 400,
  producer_gap: 409,
  producer_limit: 429,
  content_type_mismatch: 409,
  offset_mismatch: 412,
  stream_expires_first: 409,
  message_not_found: 404,
  forbidden: 403,
  stream_seq_conflict: 409,
  input_mismatch: 409,
  input_limit: 409,
  offset_trimmed: 410,
  offset_not_boundary: 400,
  fork_source_not_found: 404,
  fork_source_gone: 409,
  fork_offset_beyond_tail: 400,
  fork_sub_offset_invalid: 400,
  fork_too_late: 503,
  snapshot_beyond_tail: 409,
  snapshot_conflict: 409,
  invalid_subscription: 400,
  subscription_not_found: 404,
  subscription_exists: 409,
  subscription_busy: 503,
  subscription_limit: 409,
  subscription_fenced: 409,
  subscription_claimed: 409,
  fold_not_found: 404,
  fold_exists: 409,
  fold_limit: 409,
  history_limited: 409,
  fold_publishes: 409,
  empty_body: 400,
  fold_state_needed: 409,
  upgrade_unfinished: 409,
};

function codeOf({ body }: Reply): string {
  assert.ok(typeof body === "string");
  return JSON.parse(body).error.code;
}

Deno.test("respondFailure() uses the error table for every refusal", () => {
  for (const [refused, status] of Object.entries(STATUSES)) {
    const reply = respondFailure({ refused } as Failure);
    assert.deepEqual([reply.status, codeOf(reply)], [status, refused]);
    assert.equal(reply.headers["cache-control"], "no-store");
  }
});

Deno.test("respondFailure() has a response for every reason without a result", () => {
  const producer = { id: "p", epoch: 0, seq: 0 };
  const replies = [
    ["no_leader", 503, "no_leader", "1"],
    ["overloaded", 503, "overloaded", "1"],
    ["stopping", 503, "shutting_down", "1"],
    ["cold_unavailable", 503, "cold_unavailable", "1"],
    ["cold_damaged", 500, "cold_damaged", undefined],
  ] as const;
  for (const [unavailable, status, code, retryAfter] of replies) {
    const reply = respondFailure({ unavailable });
    assert.deepEqual([reply.status, codeOf(reply)], [status, code]);
    assert.equal(reply.headers["retry-after"], retryAfter);
  }
  const full = respondFailure({ unavailable: "overloaded", isDiskFull: true });
  assert.deepEqual(
    [full.status, codeOf(full), full.headers["retry-after"]],
    [503, "disk_full", "1"],
  );
  const unknown = respondFailure({ unavailable: "outcome_unknown" });
  assert.deepEqual([unknown.status, codeOf(unknown)], [424, "outcome_unknown"]);
  assert.equal(unknown.headers["retry-after"], undefined, "nobody shall append twice");
  const safe = respondFailure({ unavailable: "outcome_unknown" }, { producer });
  assert.deepEqual([safe.status, safe.headers["retry-after"]], [503, "1"]);
});

Deno.test("respondFailure() only creates valid headers", () => {
  const reply = respondFailure({
    refused: "stream_seq_conflict",
    lastStreamSeq: "a\r\nb: c\u{1f600}é",
  });
  assert.doesNotThrow(() => new Headers(reply.headers));
  assert.match(reply.headers["stream-seq"] ?? "", /^a\?\?b: c\?+é$/);
});

Deno.test("respondError() only has Retry-After for temporary errors", () => {
  for (const [code, { status, retryable }] of Object.entries(ERRORS)) {
    const { headers } = respondError(code as keyof typeof ERRORS);
    assert.equal(headers["retry-after"], retryable && status >= 429 ? "1" : undefined, code);
  }
});

const TEXT_FACTS: StreamFacts = factsOf({ tail: 7, earliest: 3, contentType: "text/plain" });

Deno.test("refusalMessage() contains the values that differ", () => {
  const producer = { id: "secret", epoch: 2, seq: 9 };
  const rows: [RefusalDetails, Parameters<typeof refusalMessage>[1], RegExp][] = [
    [{ refused: "producer_gap", expectedSeq: 5 }, { producer }, /is 9, but .* next number is 5$/],
    [{ refused: "producer_epoch_stale", producerEpoch: 4 }, { producer }, /is 2, but .* uses 4$/],
    [
      { refused: "content_type_mismatch", facts: TEXT_FACTS },
      { contentType: "text/html" },
      /^Content-Type is text\/html, but the stream has text\/plain$/,
    ],
    [{ refused: "content_type_mismatch" }, {}, /^a fork has the content type of its source/],
    [{ refused: "offset_mismatch", facts: TEXT_FACTS }, {}, /ends at offset 0{19}7,/],
    [{ refused: "offset_trimmed", facts: TEXT_FACTS }, {}, /before offset 0{19}3 /],
    [{ refused: "snapshot_beyond_tail", facts: TEXT_FACTS }, {}, /ends at 0{19}7,/],
    [{ refused: "stream_exists" }, { closed: false }, /^a deleted stream holds this path/],
    [
      { refused: "stream_exists", facts: TEXT_FACTS },
      { contentType: "application/json", closed: false },
      /with content type text\/plain instead of application\/json$/,
    ],
    [
      { refused: "stream_exists", facts: { ...TEXT_FACTS, closed: true } },
      { contentType: "text/plain; charset=utf-8", closed: false },
      /^a closed stream already exists/,
    ],
  ];
  for (const [why, asked, message] of rows) {
    const found = refusalMessage(why, asked);
    assert.match(found ?? "", message);
    assert.doesNotMatch(found ?? "", /secret|\.$|\n/);
  }
});

Deno.test("refusalMessage() is undefined without such values", () => {
  assert.equal(refusalMessage({ refused: "stream_closed", facts: TEXT_FACTS }, {}), undefined);
  assert.equal(
    refusalMessage({ refused: "stream_exists", facts: TEXT_FACTS }, { closed: false }),
    undefined,
  );
  assert.equal(refusalMessage({ refused: "stream_not_found" }, {}), undefined);
});

Deno.test("an unexpected shortage of file descriptors counts as overload", () => {
  const statusOf = (code: string) => respondUnexpected(Object.assign(new Error(), { code })).status;
  assert.deepEqual(["EMFILE", "EIO"].map(statusOf), [503, 500]);
});
