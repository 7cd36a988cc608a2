/**
 * Sends commands to a driver, and collects what it reports.
 *
 * @module
 */

import assert from "node:assert/strict";
import { Call } from "./call.ts";
import type { Command, Outcome, Output } from "./protocol.ts";

/** Carries lines to a running driver. Disposing of it ends the driver. */
export interface Channel extends AsyncDisposable {
  send(line: string): void;
}

/** Gets what comes from a driver. */
export interface Listener {
  onLine(line: string): void;
  onCrash(reason: string): void;
}

/** Starts a driver. */
export type Launch = (listener: Listener) => Channel | Promise<Channel>;

/** A running driver. */
export class Driver implements AsyncDisposable {
  readonly #calls: Call[] = [];
  #channel: Channel | undefined;
  #crash: Outcome | undefined;

  static async launch(launch: Launch): Promise<Driver> {
    const driver = new Driver();
    driver.#channel = await launch({
      onLine: (line) => driver.#receive(line),
      onCrash: (reason) => driver.#fail(reason),
    });
    return driver;
  }

  /** Starts a command. */
  start(command: Command): Call {
    const call = new Call(this.#calls.length, command.op);
    this.#calls.push(call);
    if (this.#crash) call.end(this.#crash);
    else this.#channel?.send(JSON.stringify({ id: call.id, ...command }));
    return call;
  }

  /** Runs a command that has to succeed, and returns its value. */
  run(command: Command): Promise<unknown> {
    return this.start(command).succeeds();
  }

  /** Runs commands that all have to succeed, without waiting between them. */
  async runTogether(commands: readonly Command[]): Promise<void> {
    const outcomes = await this.run({ op: "together", commands }) as Outcome[];
    const failed = outcomes.filter(({ error }) => error);
    assert.ok(!failed.length, `${failed.length} calls have failed: ${JSON.stringify(failed[0])}`);
  }

  /** Cancels a call, which has to end as cancelled. */
  async cancel(call: Call): Promise<void> {
    await this.run({ op: "cancel", call: call.id });
    await call.fails({ kind: "cancelled" });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#channel?.[Symbol.asyncDispose]();
  }

  #receive(line: string): void {
    try {
      const output: Output = JSON.parse(line);
      const call = this.#calls[output.id];
      assert.ok(call);
      if ("event" in output) call.events.push(output.event);
      else call.end(output.outcome);
    } catch {
      this.#fail(`unexpected output: ${line}`);
    }
  }

  #fail(reason: string): void {
    this.#crash ??= { error: { kind: "other", message: `the driver has crashed: ${reason}` } };
    for (const call of this.#calls) call.end(this.#crash);
  }
}
