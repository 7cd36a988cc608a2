/**
 * One command that a driver runs.
 *
 * @module
 */

import assert from "node:assert/strict";
import { eventually } from "../http/expect.ts";
import type { Batch, CallEvent, Failure, Outcome } from "./protocol.ts";

/** Longer than the 30 seconds for which clients repeat a request. What takes longer is a hang. */
export const WAIT_MS_MAX = 40_000;
/** Some scenarios run hundreds of short commands in a row. */
const END_POLL_MS = 4;

/** What a driver has reported about a command so far. */
export class Call {
  readonly id: number;
  readonly events: CallEvent[] = [];
  /** Undefined while the call runs. */
  outcome: Outcome | undefined;
  readonly #op: string;

  constructor(id: number, op: string) {
    this.id = id;
    this.#op = op;
  }

  get batches(): Batch[] {
    return this.events.flatMap((event) => "batch" in event ? [event.batch] : []);
  }

  get messages(): unknown[] {
    return this.batches.flatMap(({ messages }) => messages);
  }

  /** The code of the reason for which the reader waits now, or null. */
  get waitReason(): string | null {
    return this.events.findLast((event) => "wait" in event)?.wait ?? null;
  }

  /** The codes of the errors that the worker has reported. */
  get reported(): string[] {
    return this.events.flatMap((event) => "report" in event ? [event.report] : []);
  }

  /** Waits until the worker has reported an error with this code. */
  reports(code: string): Promise<void> {
    return this.runsUntil(`it reports ${code}`, () => this.reported.includes(code));
  }

  /** Waits for the end, whatever the outcome is. */
  ended(): Promise<Outcome> {
    return eventually(() => this.outcome, `${this.#op} ends`, WAIT_MS_MAX, END_POLL_MS);
  }

  /** Waits for success, and returns the value. */
  async succeeds(): Promise<unknown> {
    const { value, error } = await this.ended();
    assert.ok(!error, `${this.#op} has failed: ${JSON.stringify(error)}`);
    return value;
  }

  /** Waits for an error with these fields, by default of the client's own type. */
  async fails(expected: Partial<Failure> = {}): Promise<void> {
    const { value, error } = await this.ended();
    assert.ok(error, `${this.#op} has succeeded with ${JSON.stringify(value)}`);
    assert.deepEqual(error, { ...error, kind: "client", ...expected });
  }

  /** Waits for a condition, and fails if the call ends before. */
  async runsUntil(what: string, check: () => unknown): Promise<void> {
    await eventually(
      async () => {
        const { outcome } = this;
        if (await check()) return true;
        assert.ok(!outcome, `${this.#op} has ended before ${what}: ${JSON.stringify(outcome)}`);
      },
      what,
      WAIT_MS_MAX,
    );
  }

  /** Waits until the reader has got exactly these messages since its start. */
  async receives(expected: readonly unknown[]): Promise<void> {
    const { length } = expected;
    await this.runsUntil(`it has ${length} messages`, () => this.messages.length >= length);
    assert.deepEqual(this.messages, expected);
  }

  /** Waits until the reader has ended without an error, after exactly these messages. */
  async completes(expected: readonly unknown[]): Promise<void> {
    await this.succeeds();
    assert.deepEqual(this.messages, expected);
  }
}
