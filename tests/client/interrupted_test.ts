/** Workers that die while they write an answer, or wake up too late. */

import assert from "node:assert/strict";
import {
  type Events,
  type Subscription,
  Ursula,
  type UrsulaError,
  type Wake,
} from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { sharedServer } from "./server.ts";

const server = await sharedServer();
const ursula = new Ursula(server.url);
const CLIENT = new URL("../../client/mod.ts", import.meta.url).href;

/** Asks a question. */
async function ask(name: string, leaseMs = 30_000) {
  const subscription = ursula.subscription(name);
  await subscription.create({ pattern: `${name}/*`, wakeStream: `wakes/${name}`, leaseMs });
  const question = ursula.stream(`${name}/1`);
  await question.create();
  await question.append("Count to 5");
  return subscription;
}

/** Reads an answer like a page: what it shows is replaced if the answer begins again. */
async function shown(name: string): Promise<{ text: string; restarts: number }> {
  for (let restarts = 0;; restarts++) {
    let text = "";
    try {
      for await (const part of ursula.stream<string>(name).open()) text += part;
      return { text, restarts };
    } catch (error) {
      if ((error as UrsulaError).code !== "incarnation_mismatch") throw error;
    }
  }
}

/** Reads like a page that follows a pattern. */
async function followed(pattern: string): Promise<string> {
  let text = "";
  let known: string | undefined;
  const reader = ursula.follow<string>(pattern, { from: "-1" });
  for await (const { messages, incarnation, closed } of reader.batches()) {
    if (incarnation !== known) text = "";
    known = incarnation;
    text += messages.join("");
    if (closed) return text;
  }
  assert.fail("the stream is open");
}

/** Waits until a stream has this text. */
async function hasText(name: string, text: string): Promise<void> {
  const stream = ursula.stream<string>(name);
  await eventually(async () => {
    if (!await stream.info()) return false;
    return (await Array.fromAsync(stream.open({ live: false }))).join("") === text;
  }, `the stream has ${text}`);
}

/** Claims as soon as the events are free. */
function claim(subscription: Subscription): Promise<Wake> {
  return eventually(() => subscription.claim(), "there is a claim", 60_000, 100);
}

async function* count(from = 1, to = 5) {
  for (let n = from; n <= to; n++) yield `${n} `;
}

Deno.test("an answer begins again if its worker is killed in the middle", async () => {
  // Only the lease of the killed worker may end. A heartbeat can be four seconds late.
  const subscription = await ask("killed", 6_000);
  const answer = ursula.stream<string>("shown/killed");
  await answer.create({ ttlSeconds: 3_600 });
  const readers = Promise.all([shown(answer.name), followed("shown/*")]);
  const program = `
    import { Ursula } from "${CLIENT}";
    async function* model() {
      for (const n of [1, 2, 3]) yield n + " ";
      await new Promise((resolve) => setTimeout(resolve, 60_000));
    }
    await new Ursula("${server.url}").subscription("killed")
      .work(({ write }) => write("shown/killed", model));
  `;
  const url = `data:application/typescript,${encodeURIComponent(program)}`;
  const args = ["run", "--no-check", "--allow-all", url];
  await using worker = new Deno.Command(Deno.execPath(), { args }).spawn();
  await hasText(answer.name, "1 2 3 ");
  worker.kill("SIGKILL");
  await worker.status;

  const stop = new AbortController();
  await subscription.work(async ({ write }) => {
    await write(answer, () => count());
    stop.abort();
  }, { signal: stop.signal });
  const text = "1 2 3 4 5 ";
  assert.deepEqual(await readers, [{ text, restarts: 1 }, text]);
  assert.equal((await answer.info())?.ttlSeconds, 3_600);
});

Deno.test("a worker that wakes up late can't change the answer of another one", async () => {
  const name = "answers/late";
  const subscription = await ask("late");
  const events = Promise.withResolvers<Events>();
  await (await claim(subscription)).process((given) => {
    events.resolve(given);
    throw new Error("it hangs, and its lease ends");
  }).catch(() => {});
  const late = await events.promise;
  const awake = Promise.withResolvers<void>();
  const hung = late.write(name, async function* () {
    yield* count(1, 2);
    await awake.promise;
    yield* count(3);
  });
  await hasText(name, "1 2 ");

  const none = () => assert.fail("this is too late");
  await (await claim(subscription)).process(({ write }) =>
    write(name, async function* () {
      yield* count(1, 3);
      awake.resolve();
      await assert.rejects(hung, { code: "incarnation_mismatch" });
      await assert.rejects(late.write(name, none), { code: "producer_epoch_stale" });
      yield* count(4);
    })
  );
  await late.write(name, none);
  assert.deepEqual(await shown(name), { text: "1 2 3 4 5 ", restarts: 0 });
});

Deno.test("a handler can begin an answer again, and readers can stop it", async () => {
  const name = "answers/stopped";
  await (await claim(await ask("stopped"))).process(async ({ write }) => {
    const broken = write(name, async function* () {
      yield* count(1, 2);
      throw new Error("the model has failed");
    });
    await assert.rejects(broken, /the model has failed/);
    await write(name, async function* ({ signal }) {
      yield* count(1, 3);
      const stopped = new Promise((resolve) => signal.addEventListener("abort", resolve));
      await hasText(name, "1 2 3 ");
      await ursula.stream(name).close();
      await stopped;
    });
  });
  assert.equal((await shown(name)).text, "1 2 3 ");
});

Deno.test("readers learn that an answer was given up, and it begins again with a retry", async () => {
  const name = "given-up", answer = "answers/given-up";
  const subscription = await ask(name);
  await subscription.update({ deadLetterStream: "failures/given-up", maxAttempts: 2 });
  let isBroken = true;
  const stop = new AbortController();
  const work = subscription.work(({ write }) =>
    write(answer, async function* () {
      yield* count(1, 2);
      if (isBroken) throw new Error("the model has failed");
      yield* count(3);
    }), { signal: stop.signal, onError: () => {} });
  await hasText(answer, "1 2 ");
  await assert.rejects(shown(answer), { code: "stream_not_found" });

  await eventually(async () => (await subscription.info())?.givenUp === 1, "it is noted");
  isBroken = false;
  assert.equal((await subscription.retry()).events, 1);
  await hasText(answer, "1 2 3 4 5 ");
  assert.equal((await shown(answer)).text, "1 2 3 4 5 ");
  stop.abort();
  await work;
});
