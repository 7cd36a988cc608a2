/**
 * A subscription from the beginning that is created late, and rebuilds the state of each stream.
 *
 * @module
 */

import { type Events, GiveUp } from "../../../client/mod.ts";
import type { AckResult, Claim } from "../../../client/workers/claim.ts";
import { pause } from "../../../io/mod.ts";
import { Violation } from "../violation.ts";
import { Caller, unless } from "./caller.ts";
import type { History } from "./history.ts";
import { ARRIVED_MS, LOOK_MS } from "./progress.ts";
import { BUCKET, type Scene, type Trait } from "./scene.ts";

const LEASE_MS = 3_000;
/** The subscription begins once a stream has this many messages, so that some may be replaced. */
const MESSAGES_MIN = 20;
const GIVE_UP_CHANCE = 0.4;
const GONE = /not_found|stream_gone|incarnation_mismatch/;

/**
 * The worker gets all that a stream has had, as messages or as a snapshot, which it may give up.
 * Otherwise, its claim says that the beginning is missing.
 */
export function replays(scene: Scene): Trait {
  const { world, random } = scene;
  /** For the streams from before the subscription: how many messages the worker has covered. */
  let counts: Map<History, number> | undefined;

  /** The streams that had lost messages before the subscription, until the worker gets them. */
  const cut = new Set<History>();
  /** The incarnations that a claim has said to lack their beginning. */
  const warned = new Set<string>();

  function noteClaim(body: string): void {
    const { streams, next }: Partial<Claim> & AckResult = JSON.parse(body);
    for (const { incarnation, lacks_beginning, path } of next?.streams ?? streams ?? []) {
      if (!lacks_beginning) continue;
      warned.add(incarnation);
      const history = scene.living.find(({ owner }) => owner.incarnation === incarnation);
      if (history?.name === path && !history.wasLimited) {
        world.fail(history.violation("a replay is told that it lacks the beginning"));
      }
    }
  }

  function handle({ stream, incarnation, messages, snapshot, offset }: Events): void {
    if (snapshot !== undefined && !world.draining && random.chance(GIVE_UP_CHANCE)) {
      throw new GiveUp("no use");
    }
    for (const [history, count] of counts ?? []) {
      if (history.name !== stream || history.owner.incarnation !== incarnation) continue;
      const to = history.countBefore(offset), from = to - messages.length;
      if (snapshot !== undefined) history.checkState(snapshot.state, from);
      else if (from > count && !history.wasLimited) {
        throw history.violation(`a replay misses the messages from ${count} to ${from}`);
      }
      if (cut.delete(history) && snapshot === undefined && !warned.has(incarnation ?? "")) {
        throw history.violation(`a replay begins at message ${from}, and isn't told so`);
      }
      counts?.set(history, Math.max(count, to));
    }
  }

  async function begin(): Promise<void> {
    counts = new Map(scene.living.map((history) => [history, 0]));
    for (const history of scene.living.filter(({ wasLimited }) => wasLimited)) {
      if (await unless(GONE, history.countDeleted())) cut.add(history);
    }
    const settings = { pattern: `${BUCKET}/*`, wakeStream: "wakes/replay", leaseMs: LEASE_MS };
    await scene.clerk.ursula.subscription("replay").create({ ...settings, since: "beginning" });
    const onError = (error: unknown) => error instanceof Violation && world.fail(error);
    const { ursula } = Object.assign(new Caller(world, "worker"), { onPosted: noteClaim });
    scene.spawn(ursula.subscription("replay").work(handle, { signal: scene.signal, onError }));
  }

  return {
    actions: {
      async replay({ stored }) {
        if (counts === undefined && stored >= MESSAGES_MIN) await begin();
      },
    },
    async audit() {
      // In later audits, the worker has stopped.
      if (scene.signal.aborted) return;
      if (counts === undefined) await begin();
      const { clock } = world, untilMs = clock.monotonicMs() + ARRIVED_MS;
      for (const history of scene.living.filter(({ wasLimited }) => !wasLimited)) {
        for (let count; (count = counts?.get(history) ?? Infinity) < history.stored;) {
          if (clock.monotonicMs() > untilMs) {
            throw history.violation(`a replay only gets ${count} of ${history.stored} messages`);
          }
          await pause(clock, LOOK_MS);
        }
      }
    },
  };
}
