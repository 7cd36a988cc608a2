/** Workers that die at any time, with a network that loses requests and responses. */

import assert from "node:assert/strict";
import { type SubscribeOptions, Ursula } from "../../client/mod.ts";
import { eventually } from "../eventually.ts";
import { variants } from "../long.ts";
import { NODE_URL, simulatedTest } from "./simulated.ts";

const SEEDS = Array.from({ length: 20 }, (_, at) => at + 1);
const INPUTS = 5;
const EVENTS = 12;
const LIVES = 4;

interface Answer {
  readonly input: string;
  readonly event: number;
}

/** A client that loses a tenth of all requests, and stops for good after some of them. */
function mortal(requestsMax: number): { client: Ursula; death: Promise<void> } {
  const { promise: death, resolve } = Promise.withResolvers<void>();
  let requests = 0;
  const client = new Ursula(NODE_URL, {
    retryMs: 1_000,
    async fetch(input, init) {
      if (++requests > requestsMax) {
        resolve();
        return new Promise(() => {});
      }
      const luck = Math.random();
      if (luck < 0.05) throw new TypeError("lost request");
      const response = await fetch(input, init);
      if (luck > 0.95) {
        await response.body?.cancel();
        throw new TypeError("lost response");
      }
      return response;
    },
  });
  return { client, death };
}

async function survive(ursula: Ursula, name: string, options: SubscribeOptions): Promise<void> {
  const subscription = ursula.subscription(name);
  const wakes = { pattern: `${name}/*`, wakeStream: `wakes/${name}`, leaseMs: 1_000 };
  await subscription.create({ ...wakes, ...options });
  const output = `answers/${name}`;
  const handle = async ({ stream, messages }: { stream: string; messages: readonly number[] }) => {
    await new Promise((resolve) => setTimeout(resolve, Math.random() * 10));
    if (Math.random() < 0.1 && options.concurrency) throw new Error("a tool has failed");
    return messages.map((event): Answer => ({ input: stream, event }));
  };
  const stop = new AbortController();
  const work = (client: Ursula) =>
    client.subscription(name).work<number>(handle, {
      output,
      concurrency: 3,
      signal: stop.signal,
      onError: () => {},
    });
  const write = async (input: string) => {
    const stream = ursula.stream<number>(`${name}/${input}`);
    await stream.create();
    for (let event = 0; event < EVENTS; event++) {
      await stream.append(event);
      await new Promise((resolve) => setTimeout(resolve, Math.random() * 200));
    }
  };
  const written = Promise.all(Array.from({ length: INPUTS }, (_, at) => write(`${at}`)));
  for (let life = 0; life < LIVES; life++) {
    const { client, death } = mortal(5 + Math.random() * 60);
    work(client).catch(() => {});
    await Promise.race([death, new Promise((resolve) => setTimeout(resolve, 2_000))]);
  }
  const last = work(ursula);
  await written;
  await eventually(async () => !!await ursula.stream(output).info(), "a worker has an output");
  const answers: Answer[] = [];
  for await (const answer of ursula.stream<Answer>(output).open()) {
    answers.push(answer);
    if (answers.length === INPUTS * EVENTS) break;
  }
  // A second answer would come soon.
  await new Promise((resolve) => setTimeout(resolve, 1_500));
  stop.abort();
  await last;
  const all = await Array.fromAsync(ursula.stream<Answer>(output).open({ live: false }));
  const expected = Array.from({ length: EVENTS }, (_, event) => event);
  for (let at = 0; at < INPUTS; at++) {
    const found = all.filter(({ input }) => input === `${name}/${at}`).map(({ event }) => event);
    assert.deepEqual(found, expected, `input ${at}`);
  }
}

for (const seed of variants(SEEDS)) {
  const name = `each event has one answer, in order, however often a worker dies, seed ${seed}`;
  simulatedTest(name, async ({ ursula }) => {
    await Promise.all([
      survive(ursula, "one-lease", {}),
      survive(ursula, "many-leases", { concurrency: 10 }),
    ]);
  }, seed);
}
