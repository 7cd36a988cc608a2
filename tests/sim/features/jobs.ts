/**
 * Chats that are erased while workers answer them.
 *
 * @module
 */

import type { Events } from "../../../client/mod.ts";
import { Violation } from "../violation.ts";
import { Caller, unless } from "./caller.ts";
import type { Scene, Trait } from "./scene.ts";

const BUCKET = "chats";
const WORKERS = 2;
const CHATS_MAX = 12;
const WORDS = 3;
const THINK_MS_MAX = 800;

/** No word of an answer may outlast its chat. After a fault, an empty stream can stay. */
export function cancelledJobs(scene: Scene): Trait {
  const { clerk, world } = scene;
  const erased: string[] = [];

  async function answer({ stream, write }: Events): Promise<void> {
    async function* model(): AsyncGenerator<string> {
      for (let word = 0; word < WORDS; word++) {
        yield await scene.pause(THINK_MS_MAX).then(() => "w");
      }
    }
    await scene.pause(THINK_MS_MAX);
    await write(stream.replace("question", "answer"), model());
  }

  async function askAndErase(): Promise<void> {
    if (erased.length === CHATS_MAX) return;
    const prefix = `${erased.length}/`;
    const question = clerk.ursula.stream(`${BUCKET}/${prefix}question`);
    // A late request can only bring back an empty question.
    await question.create();
    const owner = new Caller(world, "owner");
    owner.incarnation = (await question.info())?.incarnation;
    await owner.ursula.stream(question.name).append("why?");
    await scene.pause(2 * THINK_MS_MAX);
    const bucket = clerk.ursula.bucket(BUCKET);
    while ((await bucket.deleteStreams({ prefix })).left.length > 0);
    erased.push(`${BUCKET}/${prefix}answer`);
  }

  return {
    async begin() {
      const settings = {
        pattern: `${BUCKET}/*/question`,
        wakeStream: "wakes/chats",
        leaseMs: 3_000,
      };
      await clerk.ursula.subscription("chats").createOrUpdate(settings);
      for (let count = 0; count < WORKERS; count++) {
        const worker = new Caller(world, "worker").ursula.subscription("chats");
        scene.spawn(worker.work(answer, { signal: scene.signal, onError() {} }));
      }
    },
    actions: { "ask in a chat, and erase it": askAndErase },
    async audit() {
      for (const name of erased) {
        const page = await unless(/stream_not_found/, clerk.ursula.stream(name).last(1));
        if (page?.messages.length) {
          throw new Violation("features", `${name} was erased, but is back`);
        }
      }
    },
  };
}
