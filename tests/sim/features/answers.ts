/**
 * A backend that streams several answers at once with one client, so that its writes share requests.
 *
 * @module
 */

import { pause } from "../../../io/mod.ts";
import { Violation } from "../violation.ts";
import { Caller, unless } from "./caller.ts";
import type { Scene, Trait } from "./scene.ts";

const AT_ONCE = 5;
const WORDS_MAX = 8;
const WORD_MS_MAX = 20;
/** The pause between two rounds doubles, so that a long run costs little more. */
const REST_MS = 500;
const REST_MS_MAX = 60_000;
const STOP_CHANCE = 0.2;
const THINK_MS_MAX = 2_000;

/** Each word must be stored once and in order, and Stop must reach a model that is silent. */
export function manyAnswers(scene: Scene): Trait {
  const { random, world } = scene;
  const { ursula } = new Caller(world, "worker", { collect: true });
  const answers = new Map<string, string[]>();
  let writing: Promise<void> | undefined;

  async function write(name: string): Promise<void> {
    const words = Array.from({ length: 1 + random.below(WORDS_MAX) }, (_, at) => `${name}.${at} `);
    const contentType = random.chance(0.5) ? "text/plain" : "application/json";
    answers.set(name, words);
    await ursula.stream(name).create({ contentType });
    if (random.chance(0.5)) await appendSource(name, words);
    else await appendEach(name, words);
    await ursula.stream(name).close();
  }

  async function appendEach(name: string, words: readonly string[]): Promise<void> {
    for (const word of words) {
      await scene.pause(WORD_MS_MAX);
      await ursula.stream(name).append(word);
    }
  }

  async function appendSource(name: string, words: readonly string[]): Promise<void> {
    const isStopped = random.chance(STOP_CHANCE);
    async function* model({ signal }: { signal: AbortSignal }): AsyncGenerator<string> {
      for (const word of words) yield await scene.pause(WORD_MS_MAX).then(() => word);
      if (!isStopped) return;
      scene.spawn(stop(name, words.join("")));
      await new Promise((resolve) => signal.addEventListener("abort", resolve));
    }
    await unless(isStopped ? /stream_closed/ : /^$/, ursula.stream(name).append(model));
  }

  /** Closes a stream some time after its last word. */
  async function stop(name: string, text: string): Promise<void> {
    do await scene.pause(THINK_MS_MAX); while (await textOf(name) !== text);
    await scene.clerk.ursula.stream(name).close();
  }

  async function textOf(name: string): Promise<string> {
    const reader = scene.clerk.ursula.stream<string | Uint8Array>(name).open({ live: false });
    const parts = await Array.fromAsync(reader);
    const decoder = new TextDecoder();
    return parts.map((part) => typeof part === "string" ? part : decoder.decode(part)).join("");
  }

  async function writeAll(): Promise<void> {
    for (let round = 0; !world.draining; round++) {
      writing = Promise.all(
        Array.from({ length: AT_ONCE }, (_, at) => write(`answers/${round}-${at}`)),
      ).then(() => {});
      await writing;
      await pause(world.clock, Math.min(REST_MS * 2 ** round, REST_MS_MAX) * random.next());
    }
  }

  return {
    begin: () => Promise.resolve(scene.spawn(writeAll())),
    async audit() {
      await writing;
      for (const [name, words] of answers) {
        const text = await textOf(name);
        const isClosed = (await scene.clerk.ursula.stream(name).info())?.closed;
        if (text === words.join("") && isClosed) continue;
        const found = `${name} is ${isClosed ? "closed" : "open"} with "${text}"`;
        throw new Violation("answers", `${found}, instead of closed with "${words.join("")}"`);
      }
    },
  };
}
