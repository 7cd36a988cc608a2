/**
 * Checks that the server's state is always the result of all messages, whatever happens to the
 * stream.
 *
 * @module
 */

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { assertStatus } from "../http/expect.ts";
import { bind, type Binding, History, type Send, type Sending } from "./histories.ts";
import type { Kind } from "./kinds.ts";

/** Something that happens to a stream. */
type Step =
  | {
    readonly do: "append";
    readonly messages: readonly Uint8Array[];
    readonly sending: Sending;
  }
  | { readonly do: "check" | "delete" | "rebind" | "trouble" }
  /** At the end of a message, which the number selects. */
  | { readonly do: "fork" | "publish"; readonly at: number };

/** A server or cluster for tests. */
export interface Target {
  readonly send: Send;
  /** Restarts the server, or changes the leaders. */
  readonly trouble: () => Promise<void>;
}

/** The extent of a test. */
export interface Effort {
  readonly runs: number;
  /** Number of incidents per 1,000 steps. */
  readonly troubles: number;
}

let buckets = 0;

/** Tests a fold with its own buckets. */
export async function testStates(target: Target, kind: Kind, effort: Effort): Promise<void> {
  const at = fc.nat(100);
  const append = fc.record({
    do: fc.constant("append" as const),
    messages: kind.messages.map(shown),
    sending: fc.constantFrom<Sending>("one by one", "together", "batch"),
  });
  const simple = <Name extends "check" | "delete" | "rebind" | "trouble">(name: Name) =>
    fc.constant({ do: name });
  const step: fc.Arbitrary<Step> = fc.oneof(
    { weight: 500, arbitrary: append },
    { weight: 250, arbitrary: simple("check") },
    { weight: 60, arbitrary: fc.record({ do: fc.constant("fork" as const), at }) },
    { weight: 60, arbitrary: fc.record({ do: fc.constant("publish" as const), at }) },
    { weight: 20, arbitrary: simple("delete") },
    { weight: 40, arbitrary: simple("rebind") },
    { weight: effort.troubles, arbitrary: simple("trouble") },
  );
  const binding: fc.Arbitrary<Binding> = fc.record({
    of: fc.constantFrom("stream", "bucket"),
    every: fc.constantFrom(1, 100, 10_000, 1 << 20),
    trims: fc.boolean(),
  });
  const steps = fc.array(fc.tuple(step, fc.nat(5)), { minLength: 5, maxLength: 40, size: "max" });
  const property = fc.property(binding, steps, (how, all) => run(target, kind, how, all));
  await fc.assert(property, { numRuns: effort.runs, endOnFailure: true });
}

/** Shortens error messages. The seed is enough to repeat a failure. */
function shown(messages: readonly Uint8Array[]): readonly Uint8Array[] {
  const toText = () => `messages of ${messages.map(({ length }) => length)} bytes`;
  return Object.defineProperty(messages, fc.toStringMethod, { value: toText });
}

async function run(
  { send, trouble }: Target,
  kind: Kind,
  binding: Binding,
  steps: readonly (readonly [Step, number])[],
): Promise<void> {
  const bucket = `folds-${++buckets}`;
  assertStatus(await send("PUT", `/${bucket}`), 201);
  if (binding.of === "bucket") {
    assertStatus(await bind(send, `/${bucket}/streams`, kind, binding), 201);
  }
  let made = 0;
  const begin = async () => {
    const history = new History(send, kind, binding, bucket, `stream-${++made}`);
    assertStatus(await history.create(), 201);
    return history;
  };
  const histories = [await begin()];
  for (const [step, number] of steps) {
    const index = number % histories.length;
    const history = histories[index];
    assert.ok(history !== undefined);
    switch (step.do) {
      case "append":
        await history.append(step.messages, step.sending);
        break;
      case "check":
        await history.check();
        break;
      case "fork": {
        const fork = await history.fork(`stream-${++made}`, step.at);
        if (fork !== undefined) histories.push(fork);
        break;
      }
      case "publish":
        await history.publish(step.at);
        break;
      case "delete":
        histories[index] = await history.delete() ? await history.again() : await begin();
        break;
      case "rebind":
        await history.rebind();
        break;
      case "trouble":
        await trouble();
    }
  }
  for (const history of histories) {
    await history.check();
    await history.follow();
  }
}
