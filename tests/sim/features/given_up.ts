/**
 * Events that workers give up, and the dead-letter stream that notes them.
 *
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import { pause } from "../../../io/mod.ts";
import { Violation } from "../violation.ts";
import { Caller, unless } from "./caller.ts";
import { ARRIVED_MS, LOOK_MS } from "./progress.ts";
import type { Scene, Trait } from "./scene.ts";

/** Settings of a subscription that only gives an event up if a worker says so. */
export const DEAD_LETTERS = { dead_letter_stream: "letters/dead", max_attempts: 1_000 } as const;

/** One in so many offsets ends an event that no worker can process. */
const HOPELESS_EVERY = 7;
const DELETE_CHANCE = 0.3;
const MISSING_MS_MAX = 2_000;

/** Whether workers give up the event that ends at this offset. */
export function isHopeless(offset: string): boolean {
  return Number(offset) % HOPELESS_EVERY === 0;
}

/**
 * The owner lists the events that a subscription has given up, retries or discards them, and deletes the
 * dead-letter stream for a while.
 */
export function givenUpEvents(scene: Scene, id: string): Trait {
  const { clerk, random, world } = scene;
  const subscription = clerk.ursula.subscription(id);
  const letters = clerk.ursula.stream(DEAD_LETTERS.dead_letter_stream);
  const retries = random.chance(0.5);
  const resolved = new Set<string>(), mayBeDiscarded = new Set<string>();

  /** Returns the ids of the open letters. */
  async function list(): Promise<Set<string>> {
    const seen = new Set<string>(), open = new Set<string>(), resolvedBefore = new Set(resolved);
    for await (const letter of subscription.failed()) {
      const { id, status, discarded, stream, message, retryError } = letter;
      if (retryError !== undefined && (!retries || status !== "open")) {
        throw new Violation(
          "features",
          `the ${status} letter ${id} has the retry error ${retryError}`,
        );
      }
      if (discarded && !mayBeDiscarded.has(id)) {
        throw new Violation("features", `nobody has discarded the letter ${id} of ${stream}`);
      }
      (status === "open" ? open : resolved).add(id);
      if (status === "open" && resolvedBefore.has(id)) {
        throw new Violation("features", `the resolved letter ${id} of ${stream} is open again`);
      }
      if (message === undefined) continue;
      const event = `${JSON.stringify(message)} of ${stream}`;
      const count =
        scene.histories.filter(({ name }) => name === stream).flatMap((history) =>
          history.messages.filter((one, at) =>
            isDeepStrictEqual(one, message) && isHopeless(history.offsetAfter(at + 1))
          )
        ).length;
      if (count === 0) throw new Violation("features", `no worker has given up ${event}`);
      if (count === 1 && !retries && seen.has(event)) {
        throw new Violation("features", `${event} is given up twice`);
      }
      seen.add(event);
    }
    return open;
  }

  async function discard(): Promise<void> {
    const [id] = await list();
    if (id === undefined) return;
    mayBeDiscarded.add(id);
    if (await unless(/ALREADY_CLAIMED/, subscription.discard(id))) resolved.add(id);
  }

  async function retryOne(): Promise<void> {
    const id = [...await list()].at(-1), [done] = resolved;
    if (id !== undefined) await subscription.retryOne(id);
    if (done !== undefined && await subscription.retryOne(done)) {
      throw new Violation("features", `the resolved letter ${done} is retried`);
    }
  }

  /** Waits until `givenUp` counts the open letters, except those that workers get again. */
  async function audit(): Promise<void> {
    const { clock } = world;
    for (const untilMs = clock.monotonicMs() + ARRIVED_MS;; await pause(clock, LOOK_MS)) {
      const { size } = await list();
      const { failed = 0, waiting = 0, running = 0 } = (await subscription.info())?.messages ?? {};
      if (failed <= size && size <= failed + waiting + running) return;
      if (clock.monotonicMs() < untilMs) continue;
      throw new Violation("features", `${size} letters are open, but ${failed} are given up`);
    }
  }

  async function deleteForAWhile(): Promise<void> {
    if (!random.chance(DELETE_CHANCE)) return;
    world.mayLoseLetters = true;
    const owner = new Caller(world, "owner");
    owner.incarnation = (await letters.info())?.incarnation;
    await unless(/incarnation_mismatch/, owner.ursula.stream(letters.name).delete());
    await scene.pause(MISSING_MS_MAX);
    await letters.create();
  }

  return {
    actions: {
      "list the events that are given up": list,
      "discard a dead letter": discard,
      "delete the dead-letter stream for a while": deleteForAWhile,
      ...retries && {
        "retry the events that are given up": () => subscription.retry(),
        "retry one dead letter": retryOne,
      },
    },
    audit,
  };
}
