/** Workers whose answers are stored exactly once. */

import assert from "node:assert/strict";
import { type Events, type Subscription, Ursula, type Wake } from "../../client/mod.ts";
import { eventually } from "../http/expect.ts";
import { startForModule } from "./server.ts";

const APPEND_BYTES_MAX = 65_536;
const server = await startForModule("--max-append-bytes", `${APPEND_BYTES_MAX}`);
const ursula = new Ursula(server.url);

let count = 0;

/** Creates a subscription of the streams below a new bucket, and one of them. */
async function given() {
  const name = `answers-${count++}`;
  const subscription = ursula.subscription(name);
  await subscription.create({ pattern: `${name}/in/*`, wakeStream: `wakes/${name}` });
  const input = ursula.stream<string>(`${name}/in/1`);
  await input.create();
  return { subscription, input, output: `${name}/out` };
}

function all<T = string>(name: string): Promise<T[]> {
  return Array.fromAsync(ursula.stream<T>(name).open({ live: false }));
}

/** Claims as soon as the lease of another worker has ended. */
function claim(subscription: Subscription): Promise<Wake> {
  return eventually(() => subscription.claim(), "there is a claim", 60_000, 100);
}

const echo = ({ messages }: { messages: readonly string[] }) => messages.map((text) => `${text}!`);

Deno.test("work() stores what the handler returns", async () => {
  const { subscription, input, output } = await given();
  const stop = new AbortController();
  const work = subscription.work<string>(({ messages }) => {
    if (messages.includes("end")) stop.abort();
    return messages.includes("nothing") ? undefined : echo({ messages });
  }, { output, signal: stop.signal });
  for (const text of ["a", "nothing", "b", "end"]) {
    await input.append(text);
    // Each event is alone.
    await eventually(async () => {
      const { offset } = await input.info() ?? {};
      const url = `${server.url}/v1/stream/${output}?input=${input.name}`;
      const { headers } = await fetch(url, { method: "HEAD" });
      return headers.get("stream-input")?.startsWith(`${offset}~`) === true;
    }, "the event has an answer");
  }
  await work;
  assert.deepEqual(await all(output), ["a!", "b!", "end!"]);
});

Deno.test("a worker that lost its lease can't store an answer", async () => {
  const { subscription, input, output } = await given();
  await input.append("a");
  const slow = await claim(subscription);
  await slow.process(async ({ messages }) => {
    // Another worker is faster. It has the same events, as after the end of the lease.
    await slow.process(echo, { output });
    return messages.map(() => "late");
  }, { output }).catch(() => {});
  assert.deepEqual(await all(output), ["a!"]);
});

Deno.test("an input that was created again gets all of its answers", async () => {
  const { subscription, input, output } = await given();
  await input.append("a long message");
  await (await claim(subscription)).process(echo, { output });
  await input.delete();
  await input.create();
  await input.append("b");
  await (await claim(subscription)).process(echo, { output });
  await input.append("c");
  await (await claim(subscription)).process(echo, { output });
  assert.deepEqual(await all(output), ["a long message!", "b!", "c!"]);
});

Deno.test("an output can be a function, the input itself, or a stream of text", async () => {
  const { subscription, input } = await given();
  await input.append("a");
  const reply = ({ messages }: { messages: readonly string[] }) =>
    messages.filter((text) => !text.endsWith("!")).map((text) => `${text}!`);
  const toItself = { output: (stream: string) => stream };
  await (await claim(subscription)).process(reply, toItself);
  await input.append("b");
  await (await claim(subscription)).process(reply, toItself);
  assert.deepEqual(await all(input.name), ["a", "a!", "b", "b!"]);

  const text = ursula.stream<Uint8Array>(`${input.name}-text`);
  await text.create({ contentType: "text/plain" });
  await (await claim(subscription)).process(() => ["é", "!"], { output: text });
  const bytes = await all<Uint8Array>(text.name);
  assert.equal(new TextDecoder().decode(bytes[0]), "é!");
});

Deno.test("a deleted output is created again", async () => {
  const { subscription, input, output } = await given();
  await input.append("a");
  let calls = 0;
  await (await claim(subscription)).process<string>(async ({ messages }) => {
    if (calls++ === 0) await ursula.stream(output).delete();
    return echo({ messages });
  }, { output });
  assert.equal(calls, 1);
  assert.deepEqual(await all(output), ["a!"]);
});

Deno.test("process() ends if a stream is shorter than its claim says", async () => {
  const { input, output } = await given();
  await input.append("a");
  const recovered = new Ursula(server.url, {
    async fetch(url, init) {
      const response = await fetch(url, init);
      if (!`${url}`.endsWith("/claim")) return response;
      const text = await response.text();
      return Response.json(
        JSON.parse(text.replace(/("tail_offset":")0/, (_, start) => `${start}9`)),
      );
    },
  });
  const wake = await recovered.subscription(subscriptionId(output)).claim();
  assert.match(wake?.streams[0]?.to ?? "", /^9/);
  await wake?.process(echo, { output });
  assert.deepEqual(await all(output), ["a!"]);
});

Deno.test("an answer can be a promise, or an array of promises", async () => {
  const { subscription, input, output } = await given();
  await input.append("a");
  await input.append("b");
  const slowly = (text: string) => Promise.resolve(`${text}!`);
  const handler = ({ messages }: Events<string>) => messages.map(slowly);
  await (await claim(subscription)).process(handler, { output });
  assert.deepEqual(await all(output), ["a!", "b!"]);
  await input.append("c");
  // Nobody else handles these errors.
  const failing = ({ messages }: Events<string>) =>
    messages.map((text) => Promise.reject(new Error(text)));
  await assert.rejects((await claim(subscription)).process(failing), /c/);
});

Deno.test("an answer that an output can't store is an error of its event", async () => {
  async function* generate() {
    yield "a";
  }
  const answers: Record<string, () => unknown> = {
    "return an array": generate,
    "return an array of": () => new ReadableStream(),
    "array of its": () => ["a"].values(),
    "of its values": () => [generate()],
    "or pass it": () => generate,
    "Map": () => new Map([["a", 1]]),
    "Response": () => ({ response: new Response("a") }),
    "NaN": () => NaN,
    "BigInt": () => 1n,
  };
  for (const contentType of ["application/json", "text/plain"]) {
    const { subscription, input, output } = await given();
    await ursula.stream(output).create({ contentType });
    for (const [message, answer] of Object.entries(answers)) {
      await input.append("a");
      const isText = contentType === "text/plain" && /^[A-Z]/.test(message);
      await assert.rejects(
        (await claim(subscription)).process(answer, { output }),
        { name: "TypeError", message: isText ? /text or bytes/ : new RegExp(message) },
      );
      // The event waits for its next attempt.
      await input.delete();
      await input.create();
    }
    assert.deepEqual(await all(output), []);
  }
});

Deno.test("an answer can be as long as the longest event", async () => {
  const { subscription, input, output } = await given();
  // As JSON, it also has quotes.
  const longest = "a".repeat(APPEND_BYTES_MAX - 2);
  await input.append(longest);
  await (await claim(subscription)).process<string>(({ messages }) => messages, { output });
  assert.deepEqual(await all(output), [longest]);
});

Deno.test("answers that are too long for one append are stored one by one", async () => {
  const long = (text: string) => text.repeat(APPEND_BYTES_MAX / 2);
  // Without this setting, a failed event holds up all streams.
  for (const concurrency of [10, null]) {
    const { subscription, input, output } = await given();
    await subscription.update({ concurrency });
    await Promise.all(["a", "b", "c"].map((text) => input.append(text)));
    const wake = await claim(subscription);
    await wake.process<string>(({ messages }) => messages.map(long), { output });
    assert.deepEqual(await all(output), ["a", "b", "c"].map(long));
  }
});

Deno.test("the compiler reports answers that an output can't store", () => {
  const check = (subscription: Subscription, wake: Wake, text: unknown) => {
    const output = "a/b";
    // @ts-expect-error: a generator
    subscription.work(async function* () {}, { output });
    // @ts-expect-error: a stream
    subscription.work(() => Promise.resolve(new ReadableStream()), { output });
    // @ts-expect-error: a Map in an array
    wake.process(() => [new Map([["a", 1]])], { output });
    // @ts-expect-error: a function
    wake.process(() => () => 1, { output });
    // These are right.
    wake.process(() => new Map());
    subscription.work(async function* () {}, { concurrency: 2 });
    subscription.work(() => text, { output });
    subscription.work(() => JSON.parse(""), { output });
    subscription.work(({ messages }) => messages, { output });
    subscription.work(() => [Promise.resolve({ at: new Date() })], { output });
    subscription.work<string>(({ messages }) => messages[0], { output });
  };
  assert.ok(check);
});

function subscriptionId(output: string): string {
  return output.split("/")[0] ?? "";
}
