/** Writers of resumable streams that die or stall, on simulated time. */

import assert from "node:assert/strict";
import { createUrsulaAdapter } from "../../adapters/ai_resumable_stream.ts";
import { createResumableStreamContext } from "../../adapters/resumable_stream.ts";
import { Ursula } from "../../client/mod.ts";
import { pause } from "../../io/mod.ts";
import { type Given, NODE_URL, simulatedTest as test } from "../client/simulated.ts";

const NAME = "answers/resumable-stream/1";
const BROKEN = "the answer has broken off";

/** A client with a network of its own. */
function givenClient() {
  const network = { state: "up" as "up" | "down" | "silent" | "read-only" | "writes-down" };
  const refusal = (status: number, code: string) =>
    Response.json({ error: { code, message: "" } }, { status });
  const checkUp = async (signal: AbortSignal | null | undefined) => {
    if (network.state === "down") throw new TypeError("no connection");
    if (network.state !== "silent") return;
    await new Promise((_, reject) => signal?.addEventListener("abort", reject));
  };
  const ursula = new Ursula(NODE_URL, {
    async fetch(url, init) {
      await checkUp(init?.signal);
      if (init?.method === "POST" && network.state === "read-only") {
        return refusal(403, "forbidden");
      }
      if (init?.method === "POST" && network.state === "writes-down") {
        return refusal(503, "no_leader");
      }
      const response = await fetch(url, init);
      await checkUp(init?.signal);
      return response;
    },
  });
  return { network, ursula, context: createResumableStreamContext({ ursula }) };
}

/** A model that the test speaks for. */
function givenModel() {
  let texts: ReadableStreamDefaultController<string>;
  const model = {
    isCancelled: false,
    stream: new ReadableStream<string>({
      start: (controller) => void (texts = controller),
      cancel: (): void => void (model.isCancelled = true),
    }),
    say: (text: string) => texts.enqueue(text),
    end: () => texts.close(),
  };
  return model;
}

/** Returns the texts, the message of an error after them, and how many seconds that took. */
async function read(answer: ReadableStream<string> | null | undefined) {
  const startMs = Date.now(), texts: string[] = [];
  try {
    for await (const text of answer ?? assert.fail("there is an answer")) texts.push(text);
  } catch (error) {
    texts.push(Object(error).message);
  }
  return { texts, seconds: Math.round((Date.now() - startMs) / 1_000) };
}

/** Stores what a writer has left. */
async function givenDead({ ursula }: Given, messages = ["", "Half"]) {
  const stream = ursula.stream<string>(NAME);
  await stream.create();
  await stream.appendBatch(messages);
  return stream;
}

test("a writer begins with an empty text, and repeats it after each 5 s of silence", async (given) => {
  const model = givenModel();
  const reading = read(await givenClient().context.resumableStream("1", () => model.stream));
  for (const [text, ms] of [["a", 4_000], ["b", 4_000], ["c", 11_000]] as const) {
    model.say(text);
    await pause(given.clock, ms);
  }
  model.end();
  assert.deepEqual((await reading).texts, ["a", "b", "c"]);
  const stored = await Array.fromAsync(given.ursula.stream(NAME).open());
  assert.deepEqual(stored, ["", "a", "b", "c", "", ""]);
});

test("all readers of a dead writer get an error after 40 s, and its answer is over", async (given) => {
  const stream = await givenDead(given);
  const resume = async () => read(await givenClient().context.resumeExistingStream("1"));
  const expected = { texts: ["Half", BROKEN], seconds: 40 };
  assert.deepEqual(await Promise.all([resume(), resume()]), [expected, expected]);
  const { closed, seq } = await stream.info() ?? {};
  assert.deepEqual([closed, seq], [true, "failed"]);
});

test("a reader that may not write gets the error, too", async (given) => {
  const stream = await givenDead(given), { network, context } = givenClient();
  network.state = "read-only";
  const outcome = await read(await context.resumeExistingStream("1"));
  assert.deepEqual(outcome, { texts: ["Half", BROKEN], seconds: 40 });
  assert.equal((await stream.info())?.closed, false);
});

test("a reader closes an answer that another one has only marked", async (given) => {
  const stream = await givenDead(given);
  await stream.append("", { seq: "failed" });
  const { texts } = await read(await givenClient().context.resumeExistingStream("1"));
  assert.deepEqual([texts, (await stream.info())?.closed], [["Half", BROKEN], true]);
});

test("a reader waits for a writer that sends no heartbeats", async (given) => {
  const stream = await givenDead(given, ["Half", ""]);
  const reading = read(await givenClient().context.resumeExistingStream("1"));
  await pause(given.clock, 100_000);
  await stream.append("Rest");
  await stream.close();
  assert.deepEqual((await reading).texts, ["Half", "Rest"]);
});

test("a message just before the mark keeps the answer alive", async (given) => {
  const stream = await givenDead(given);
  const ursula = new Ursula(NODE_URL, {
    async fetch(url, init) {
      if (new Headers(init?.headers).has("stream-seq")) await stream.append("Rest");
      return await fetch(url, init);
    },
  });
  const reading = read(await createResumableStreamContext({ ursula }).resumeExistingStream("1"));
  await pause(given.clock, 60_000);
  await stream.close();
  assert.deepEqual((await reading).texts, ["Half", "Rest"]);
});

for (const state of ["down", "silent", "writes-down"] as const) {
  test(`a model's pause of minutes outlasts a network that is ${state}`, async ({ clock }) => {
    const model = givenModel(), { network, context } = givenClient();
    const own = read(await context.resumableStream("1", () => model.stream));
    const other = read(await context.resumeExistingStream("1"));
    model.say("Half");
    await pause(clock, 102_000);
    network.state = state;
    await pause(clock, 100_000);
    network.state = "up";
    await pause(clock, 100_000);
    model.say("Rest");
    model.end();
    for (const { texts } of [await own, await other]) assert.deepEqual(texts, ["Half", "Rest"]);
  });
}

test("a reader's outage doesn't count, but the silence before it does", async (given) => {
  await givenDead(given);
  const { network, context } = givenClient();
  const reading = read(await context.resumeExistingStream("1"));
  await pause(given.clock, 19_000);
  network.state = "down";
  await pause(given.clock, 100_000);
  network.state = "up";
  const { texts, seconds } = await reading;
  assert.deepEqual(texts, ["Half", BROKEN]);
  assert.ok(seconds >= 139 && seconds <= 146, `${seconds} s`);
});

test("a writer that is back too late stops its model, and its own reader fails", async (given) => {
  const model = givenModel(), { network, context } = givenClient();
  const own = read(await context.resumableStream("1", () => model.stream));
  model.say("Half");
  await pause(given.clock, 1_000);
  network.state = "down";
  const other = await read(await givenClient().context.resumeExistingStream("1"));
  network.state = "up";
  for (const { texts } of [other, await own]) assert.deepEqual(texts, ["Half", BROKEN]);
  assert.ok(model.isCancelled);
});

test("ai-resumable-stream waits for a slow model, but not for a dead writer", async (given) => {
  const model = givenModel(), { network, ursula } = givenClient();
  const id = { streamId: "chat", generationId: "1" };
  await createUrsulaAdapter(ursula).createStream({ ...id, chunks: model.stream });
  const reading = read(await createUrsulaAdapter(given.ursula).resumeStream(id));
  await pause(given.clock, 101_000);
  model.say("Half");
  await pause(given.clock, 1_000);
  network.state = "down";
  assert.deepEqual(await reading, { texts: ["Half", BROKEN], seconds: 141 });
});
