/** `write()` neither drops a job nor erases a stream. */

import assert from "node:assert/strict";
import { refuse } from "../faults.ts";
import { allDone, createJobs, startWorker } from "../jobs.ts";
import { containing, type Match } from "../network.ts";
import { type Context, forEach, type Scenario } from "../scenario.ts";
import { failure, Mailer } from "../services.ts";

const outputOf = ({ bucket }: Context) => `${bucket}/out`;

/** Creates jobs, and returns their ids. The client can't read their output. */
function ask(context: Context, jobs: readonly string[]): Promise<string[]> {
  const looks: Match = ({ method, path }) =>
    ["GET", "HEAD"].includes(method) && path.endsWith(outputOf(context));
  context.network.inject(looks, refuse(403, "forbidden")).isOptional = true;
  return createJobs(context, jobs, { deadLetterStream: `${context.bucket}/dead` });
}

/** Has `consume()` write each message to the output. Returns the messages of the dead letters. */
async function answer(
  context: Context,
  mailer = new Mailer(context.resources),
): Promise<unknown[]> {
  const { client, bucket: subscription } = context;
  await allDone(context, startWorker(context, mailer, { output: outputOf(context), writes: true }));
  const letters = await client.run({ op: "failed", subscription }) as { message: unknown }[];
  return letters.map(({ message }) => message);
}

async function stateOf(context: Context) {
  const { server } = context, output = outputOf(context);
  const [messages, seq] = [await server.messages(output), await server.seq(output)];
  return { messages, seq, isClosed: await server.isClosed(output) };
}

type Preparation = (context: Context, output: string, id: string) => Promise<unknown>;

const REPLACED: Record<string, Preparation> = {
  "a missing stream": () => Promise.resolve(),
  "an empty stream": ({ server }, output) => server.create(output),
  "a partial answer, even in the first attempt": async ({ server, bucket }, output) => {
    await server.beginAnswer(output, bucket, 1);
    await server.append(output, "half");
  },
};

const KEPT: Record<string, Preparation> = {
  "a stream with other messages": ({ server }, output) => server.create(output, ["hello"]),
  "the partial answer of another subscription": async ({ server }, output) => {
    await server.beginAnswer(output, "other", 1);
    await server.append(output, "half");
  },
};

const closedWith =
  (messages: string[], seqOf: (id: string) => string | undefined): Preparation =>
  async ({ server }, output, id) => {
    await server.create(output, messages);
    await server.close(output, seqOf(id));
  };

const ENDED: Record<string, Preparation> = {
  "was stopped before its first word": closedWith([], () => undefined),
  "is complete, without a mark": closedWith(["done"], () => undefined),
  "is complete, with the event's mark": closedWith(["done"], (id) => id),
  "has a seq that is no mark": closedWith(["done"], () => "stopped"),
};

const SCENARIOS: Scenario[] = [
  ...forEach(REPLACED, (what, prepare) => ({
    name: `write() marks its answer in ${what}, and gives up the next event`,
    async run(context) {
      const [id = ""] = await ask(context, ["first", "second"]);
      await prepare(context, outputOf(context), id);
      assert.deepEqual(await answer(context), ["second"]);
      assert.deepEqual(await stateOf(context), { messages: ["first"], seq: id, isClosed: true });
    },
  })),
  ...forEach(KEPT, (what, prepare) => ({
    name: `write() gives up in any attempt, and doesn't touch ${what}`,
    async run(context) {
      const { server, resources } = context, output = outputOf(context);
      const [id = ""] = await ask(context, ["first", "second"]), mailer = new Mailer(resources);
      await prepare(context, output, id);
      const look = async () => [await stateOf(context), await server.incarnation(output)];
      const before = await look();
      mailer.inject("second", failure);
      assert.deepEqual(await answer(context, mailer), ["first", "second"]);
      assert.deepEqual(mailer.requests.map(({ attempt }) => attempt), [1, 1, 2]);
      assert.deepEqual(await look(), before);
    },
  })),
  ...forEach(ENDED, (what, prepare) => ({
    name: `write() does nothing if the answer ${what}`,
    async run(context) {
      const [id = ""] = await ask(context, ["first"]);
      await prepare(context, outputOf(context), id);
      const before = await stateOf(context);
      assert.deepEqual(await answer(context), []);
      assert.deepEqual(await stateOf(context), before);
    },
  })),
  {
    name: "an answer that is stopped while its model thinks has its mark",
    async run(context) {
      const { server, network } = context, output = outputOf(context);
      await server.create(output);
      const [id] = await ask(context, ["first", "second"]);
      network.inject(containing('"first"'), async (request, forward) => {
        await server.close(output);
        return await forward(request);
      }, 1);
      assert.deepEqual(await answer(context), ["second"]);
      assert.deepEqual(await stateOf(context), { messages: [], seq: id, isClosed: true });
    },
  },
  {
    name: "a second attempt replaces the answer that the first has begun",
    async run(context) {
      const [id] = await ask(context, ["first"]);
      const closes: Match = ({ method, path, body }) =>
        method === "POST" && path.endsWith(outputOf(context)) && !body?.length;
      context.network.inject(closes, refuse(400, "invalid_header"), 1);
      assert.deepEqual(await answer(context), []);
      assert.deepEqual(await stateOf(context), { messages: ["first"], seq: id, isClosed: true });
    },
  },
  {
    name: "an answer can replace its question",
    async run(context) {
      const { client, server, stream, bucket: subscription } = context;
      const [id] = await ask(context, ["first"]), mailer = new Mailer(context.resources);
      // The answer is an event, too. It waits until the answer is complete.
      mailer.inject("first", (apply) => apply(), async (apply) => {
        await worker.runsUntil("the answer is complete", () => server.isClosed(stream));
        return apply();
      });
      const worker = startWorker(context, mailer, { output: stream, writes: true });
      await worker.runsUntil("the answer has come back", () => mailer.effects.length === 2);
      await allDone(context, worker);
      assert.deepEqual([await server.messages(stream), await server.seq(stream)], [["first"], id]);
      assert.deepEqual(await client.run({ op: "failed", subscription }), []);
    },
  },
  {
    name: "the answer to a batch has no mark",
    async run(context) {
      const { client, bucket: subscription } = context, output = outputOf(context);
      const messages = ["first", "second"];
      await ask(context, messages);
      await allDone(context, client.start({ op: "work", subscription, output, writes: true }));
      assert.deepEqual(await stateOf(context), { messages, seq: null, isClosed: true });
    },
  },
];

export const ANSWERS: Scenario[] = SCENARIOS.map((one) => ({ ...one, needs: ["workers"] }));
