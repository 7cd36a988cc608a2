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
/** The pause between two requests that check a condition. Up to ten scenarios wait at a time. */
export const POLL_MS = 100;

/** What a driver has reported about a command so far. */
export class Call {
  readonly id: number;
  readonly events: CallEvent[] = [];
  readonly #op: string;
  readonly #end = Promise.withResolvers<void>();
  #outcome: Outcome | undefined;

  constructor(id: number, op: string) {
    this.id = id;
    this.#op = op;
  }

  /** Undefined while the call runs. */
  get outcome(): Outcome | undefined {
    return this.#outcome;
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

  /** Records the outcome, unless the call already has one. */
  end(outcome: Outcome): void {
    this.#outcome ??= outcome;
    this.#end.resolve();
  }

  /** Waits until the worker has reported an error with this code. */
  reports(code: string): Promise<void> {
    return this.runsUntil(`it reports ${code}`, () => this.reported.includes(code));
  }

  /** Waits for the end, whatever the outcome is. */
  ended(): Promise<Outcome> {
    const outcomeSoon = () => this.#pause(500).then(() => this.outcome);
    return eventually(outcomeSoon, `${this.#op} ends`, WAIT_MS_MAX, 0);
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
      POLL_MS,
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

  /** Resolves after this time, or as soon as the call has ended. */
  async #pause(ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>(), timer = setTimeout(resolve, ms);
    await Promise.race([this.#end.promise, promise]);
    clearTimeout(timer);
  }
}
