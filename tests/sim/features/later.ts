/**
 * Scheduled messages, in the streams that all features share. Readers, workers and folds check that each
 * appears once, like any other message, and that none appears that was replaced or cancelled. A
 * close must not drop one that is due.
 *
 * @module
 */

import type { Stream } from "../../../client/mod.ts";
import { oneOf } from "../plan.ts";
import { Violation } from "../violation.ts";
import { Caller } from "./caller.ts";
import type { History } from "./history.ts";
import type { Scene, Trait } from "./scene.ts";

/** The bucket of the streams that are closed. */
const DECISIONS = "decisions";
const DELAY_MS_MAX = 2_500;
const LOOK_MS_MAX = 400;
/** Leaders' clocks differ by up to this, so a delay can end earlier than it should. */
const SKEW_MS = 1_000;
/** A clock that has jumped can hold a message up for an hour. Its sender gives up after this time. */
const PATIENCE_MS = 10_000;
/** No clock in a run gets this far. */
const NEVER = new Date("2200-01-01T00:00:00Z");

/** The owner appends scheduled messages, and leaves, replaces or cancels others that are never due. */
export function messagesForLater(scene: Scene): Trait {
  const { random, world } = scene, { clock } = world;
  /** The keys of the messages that are never due. */
  const left = new Map<History, string[]>();
  let keys = 0;

  function streamOf({ name, owner }: History): Stream {
    const caller = new Caller(world, "owner");
    caller.incarnation = owner.incarnation;
    return caller.ursula.stream(name, { contentType: "application/json" });
  }

  async function appendLater(history: History): Promise<void> {
    await history.appending;
    const stream = streamOf(history), key = `${keys++}`;
    const fate = oneOf(random, ["alone", "replaces", "cancels", "leaves"]);
    if (fate !== "alone") await stream.append(`never ${key}`, { deliverAt: NEVER, key });
    if (fate === "cancels") return void await stream.cancel(key);
    if (fate === "leaves") return void left.set(history, [...left.get(history) ?? [], key]);
    const message = scene.nextMessage(), delayMs = random.below(DELAY_MS_MAX);
    const dueMs = clock.monotonicMs() + delayMs;
    history.add([message]);
    await stream.append(message, { delayMs, key });
    history.appending = awaitMessage(history, stream, key, dueMs).catch((why) => world.fail(why));
  }

  async function awaitMessage(history: History, stream: Stream, key: string, dueMs: number) {
    const count = history.messages.length;
    const hasAppeared = async () =>
      (await stream.info())?.offset !== history.offsetAfter(count - 1);
    while (!await hasAppeared()) {
      await scene.pause(LOOK_MS_MAX);
      if (!world.hadWrongClock || clock.monotonicMs() < dueMs + PATIENCE_MS) continue;
      const isCancelled = await stream.cancel(key);
      if (!await hasAppeared()) await stream.append(history.messages[count - 1]);
      else if (isCancelled) throw history.violation(`message ${count} was cancelled, but appeared`);
    }
    const earlyMs = dueMs - clock.monotonicMs();
    if (earlyMs > SKEW_MS && !world.hadWrongClock) {
      throw history.violation(`message ${count} has appeared ${earlyMs} ms early`);
    }
    const { offset } = await stream.info() ?? {};
    if (offset !== history.offsetAfter(count)) {
      throw history.violation(`after message ${count} for later, it ends at ${offset}`);
    }
    history.stored = count;
  }

  /** Closes a stream of its own, right after a message that is due on any clock. */
  async function decideAndClose(): Promise<void> {
    const stream = scene.clerk.ursula.stream<string>(`${DECISIONS}/${keys++}`);
    await stream.create();
    await stream.append("expired", { deliverAt: NEVER });
    await stream.append("approved", { deliverAt: new Date(0) });
    await stream.close();
    const found = await Array.fromAsync(stream.open({ live: false }));
    if (`${found}` !== "approved") {
      throw new Violation("features", `${stream.name} was closed with [${found}]`);
    }
  }

  async function audit(): Promise<void> {
    for (const history of scene.living) {
      const found = (await Array.fromAsync(history.stream.waiting())).map(({ key }) => key);
      const expected = left.get(history) ?? [];
      if (`${found}` !== `${expected}`) throw history.violation(`${found} wait, not ${expected}`);
    }
  }
  return {
    begin: () => scene.clerk.ursula.bucket(DECISIONS).create(),
    actions: {
      "append for later": appendLater,
      "decide and close": decideAndClose,
    },
    audit,
  };
}
