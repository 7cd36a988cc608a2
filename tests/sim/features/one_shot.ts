/**
 * Producers that pipeline their appends and never retry, so that only the nodes do.
 *
 * @module
 */

import { OneShotProducer } from "../../cluster/one_shot_producer.ts";
import { oneOf } from "../plan.ts";
import { Violation } from "../violation.ts";
import type { Scene, Trait } from "./scene.ts";

const WORDS = 12;
const WORD_MS_MAX = 200;
/** After this many answers, the pauses between them grow, so that a long run costs little more. */
const BRISK_ANSWERS = 20;
const REST_MS_MAX = 60_000;

/** Every response must be true: a success is stored once and in order, and a refusal never. */
export function oneShotProducers(scene: Scene): Trait {
  const { random, world, clerk } = scene;
  /** The responses to the words of each stream. A word is its own sequence number. */
  const answers = new Map<string, Promise<string>[]>();
  let writing: Promise<void> | undefined;

  async function write(name: string): Promise<void> {
    await clerk.ursula.stream(name).create();
    const url = `${oneOf(random, world.urls)}/v1/stream/${name}`;
    const producer = new OneShotProducer(url, { authorization: "Bearer owner" });
    const responses: Promise<string>[] = [];
    answers.set(name, responses);
    for (let word = 0; word < WORDS; word++) {
      responses.push(producer.append(word).catch(() => "lost"));
      await scene.pause(WORD_MS_MAX);
    }
  }

  async function writeAll(): Promise<void> {
    while (!world.draining) {
      await (writing = write(`one-shot/${answers.size}`));
      if (answers.size > BRISK_ANSWERS) await scene.pause(REST_MS_MAX);
    }
  }

  return {
    begin: () => Promise.resolve(scene.spawn(writeAll())),
    async audit() {
      await writing;
      for (const [name, pending] of answers) {
        const responses = await Promise.all(pending);
        const words = await Array.fromAsync(clerk.ursula.stream(name).open({ live: false }));
        const isTrue = (response: string, word: number) =>
          /lost|outcome_unknown/.test(response) ||
          response.startsWith("20") === words.includes(word);
        if (words.every((word, at) => word === at) && responses.every(isTrue)) continue;
        throw new Violation("one_shot", `${name} has [${words}] after the responses ${responses}`);
      }
    },
  };
}
