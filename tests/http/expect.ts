/**
 * Assertions about responses.
 *
 * @module
 */

import assert from "node:assert/strict";
import { PROTOCOL_CODES } from "../../http/subscriptions/requests.ts";
import { type ErrorCode, ERRORS } from "../../protocol/errors.ts";
import { eventually } from "../eventually.ts";

export { eventually };

/** Ursula's own error codes, by the protocol's codes for subscriptions. */
const OWN_CODES = new Map(Object.entries(PROTOCOL_CODES).map(([own, code]) => [code, own]));

/** A response for an assertion, either an `Answer` or a `RawAnswer`. */
interface Answered {
  readonly status: number;
  readonly text: string;
  readonly headers: { get(name: string): string | null | undefined };
}

/** Checks that the response is the error `code` with its status and the right format. */
export function assertError(answer: Answered | undefined, code: ErrorCode, context = ""): void {
  assert.ok(answer, `${context}: no answer`);
  assertErrorShape(answer, context);
  assert.equal(JSON.parse(answer.text).error.code, code, `${context} ${answer.text}`);
}

/** Checks that the response is any error of the table, with the matching status. */
export function assertErrorShape(answer: Answered, context = ""): void {
  assert.ok(answer.status >= 400, `${context}: ${answer.status} is no error`);
  assert.match(answer.headers.get("content-type") ?? "", /^application\/json\b/, context);
  let body: { error?: { code?: unknown; message?: unknown } };
  try {
    body = JSON.parse(answer.text);
  } catch {
    assert.fail(`${context}: ${answer.status} whose body is no JSON: ${answer.text.slice(0, 200)}`);
  }
  const given = body.error?.code;
  const code = OWN_CODES.get(`${given}`) ?? given;
  const message = body.error?.message;
  assert.ok(
    typeof code === "string" && Object.hasOwn(ERRORS, code),
    `${context}: ${JSON.stringify(code)} is not in the table`,
  );
  const entry = ERRORS[code as ErrorCode];
  const statuses = code === "outcome_unknown" ? [503, 424] : [entry.status];
  assert.ok(statuses.includes(answer.status), `${context}: ${code} came as ${answer.status}`);
  assert.ok(typeof message === "string" && /^[^\r\n]+$/.test(message), `${context}: no message`);
  if (answer.status === 503) {
    assert.ok(answer.headers.get("retry-after"), `${context}: Retry-After`);
  }
}

/** Checks the status. Shows the body if it is wrong. */
export function assertStatus(
  answer: Answered | undefined,
  status: number,
  context = "",
): asserts answer is Answered {
  assert.equal(answer?.status, status, `${context} ${answer?.text.slice(0, 300)}`);
}

/** Waits for the state of a stream. The first response can be 503 on a busy machine. */
export async function hasState(get: () => Promise<{ readonly status: number }>): Promise<void> {
  await eventually(async () => (await get()).status === 200, "the stream has a state");
}

/** Waits until a server has exactly this many live readers. No other test may have any there. */
export async function hasLiveReaders(server: { adminUrl: string }, count: number): Promise<void> {
  await eventually(async () => {
    const response = await fetch(`${server.adminUrl}/__ursula/metrics`);
    const { cores }: { cores: { live_readers: number }[] } = await response.json();
    return cores.reduce((sum, core) => sum + core.live_readers, 0) === count;
  }, `${count} live readers wait`);
}

/** Resolves after this many milliseconds. */
export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
