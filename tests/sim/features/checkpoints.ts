/**
 * Checkpoints, right and wrong ones. The checkers of all other features don't know about them, and
 * so show that they change nothing else.
 *
 * @module
 */

import { isDeepStrictEqual } from "node:util";
import { UrsulaError } from "../../../client/mod.ts";
import { Caller, unless } from "./caller.ts";
import type { History } from "./history.ts";
import type { Scene, Trait } from "./scene.ts";

/** A state, and the number of messages before its offset. The right state is the list of those. */
interface Saved {
  readonly count: number;
  readonly state: unknown;
}

/** Who saves the checkpoints of one stream. */
interface Saver {
  readonly caller: Caller;
  /** The result of the last change. Missing if that is unknown, as for a new fork. */
  last?: Saved | "none";
}

/** The owner saves, replaces, deletes and loads checkpoints. */
export function checkpoints(scene: Scene): Trait {
  const { random } = scene, savers = new Map<History, Saver>();
  const wrongStates: unknown[] = [];

  function onStream(history: History): void {
    const caller = new Caller(scene.world, "owner");
    caller.incarnation = history.owner.incarnation;
    savers.set(history, { caller, ...!history.isForked && { last: "none" } });
  }

  function saverOf(history: History): Saver {
    const saver = savers.get(history);
    if (saver === undefined) throw history.violation("it was never adopted");
    return saver;
  }

  /** Whether a snapshot or retention can have taken a checkpoint's messages, or the checkpoint. */
  function mayBeDropped(history: History, count: number): boolean {
    return scene.hadTrim || scene.trims || scene.compacts || history.wasLimited ||
      !history.isSettled || history.published >= count || history.hadEmptySnapshot;
  }

  async function save(history: History): Promise<void> {
    const saver = saverOf(history), count = Math.max(0, history.stored - random.below(4));
    const isWrong = random.chance(0.25);
    const state = isWrong ? { wrong: wrongStates.length } : history.messages.slice(0, count);
    if (isWrong) wrongStates.push(state);
    const stream = saver.caller.ursula.stream(history.name);
    const saving = stream.saveCheckpoint(state, history.offsetAfter(count));
    const isSaved = await unless(/history_limited/, saving);
    const { last } = saver;
    if (isSaved) return void (saver.last = { count, state });
    // An earlier attempt can have been stored.
    if (!saver.caller.isSettled) return void delete saver.last;
    const isFree = last === "none" || (last !== undefined && last.count <= count);
    if (isSaved === false && isFree && !mayBeDropped(history, count)) {
      throw history.violation(`the checkpoint after ${count} messages is refused`);
    }
  }

  async function remove(history: History): Promise<void> {
    const saver = saverOf(history);
    await saver.caller.ursula.stream(history.name).deleteCheckpoint();
    saver.last = "none";
  }

  async function find(history: History): Promise<Saved | "none"> {
    try {
      const { headers, body } = await history.owner.connect().send(`/${history.name}/checkpoint`);
      const count = history.countBefore(headers.get("stream-next-offset") ?? "");
      return { count, state: JSON.parse(new TextDecoder().decode(body)) };
    } catch (error) {
      if (error instanceof UrsulaError && error.code === "snapshot_not_found") return "none";
      throw error;
    }
  }

  async function check(history: History): Promise<void> {
    const { caller, last } = saverOf(history), found = await find(history);
    if (found !== "none") {
      const states = [history.messages.slice(0, found.count), ...wrongStates];
      if (!states.some((state) => isDeepStrictEqual(state, found.state))) {
        throw history.violation(`nobody has saved the checkpoint ${JSON.stringify(found)}`);
      }
    }
    if (last === undefined || !caller.isSettled || isDeepStrictEqual(found, last)) return;
    if (found === "none" && last !== "none" && mayBeDropped(history, last.count)) return;
    const [is, was] = [found, last].map((one) => JSON.stringify(one));
    throw history.violation(`the checkpoint is ${is} instead of ${was}`);
  }

  /** A load from the checkpoint must go on with exactly the messages after it. */
  async function load(history: History): Promise<void> {
    await check(history);
    if (scene.compacts) return;
    const { incarnation } = history.owner, ignore = (): void => {};
    const options = { incarnation, live: false, onSnapshot: ignore, onGap: ignore } as const;
    const stream = scene.clerk.ursula.stream(history.name), { stored } = history;
    let end = 0;
    for await (const batch of stream.open({ ...options, from: "checkpoint" }).batches()) {
      end = history.countBefore(batch.offset);
      const wanted = history.messages.slice(end - batch.messages.length, end);
      if (!isDeepStrictEqual(batch.messages, wanted)) {
        throw history.violation(`a load from the checkpoint has other messages before ${end}`);
      }
    }
    if (end < stored && !history.wasLimited) {
      throw history.violation(`a load from the checkpoint ends after ${end} of ${stored} messages`);
    }
  }

  return {
    onStream,
    actions: { save, saveAgain: save, removeCheckpoint: remove, load },
    audit: () => Promise.all(scene.living.map(load)),
  };
}
