/** `write()` neither drops a job nor erases a stream. */

import assert from "node:assert/strict";
import { eventually } from "../../http/expect.ts";
import { WAIT_MS_MAX } from "../call.ts";
import { refuse } from "../faults.ts";
import { allDone, createJobs, DELIVERIES, failsTwice, hasReported, startWorker } from "../jobs.ts";
import { containing, type Match } from "../network.ts";
import { type Context, forEach, type Scenario } from "../scenario.ts";
import { failure, Mailer } from "../services.ts";

const outputOf = ({ bucket }: Context) => `${bucket}/out`;

/** Creates jobs, and returns their ids. The client can't read their output. */
function ask(context: Context, jobs: readonly string[]): Promise<string[]> {
  const looks: Match = ({ method, path }) =>
    ["GET", "HEAD"].includes(method) && path.endsWith(outputOf(context));
  context.network.inject(looks, refuse(403, "forbidden")).isOptional = true;
  return createJobs(context, jobs, { deadLetterStream: `${context.bucket}/dead`, maxAttempts: 2 });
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

/** The next event can't have these streams. */
const IN_USE: Record<string, (context: Context, output: string) => Promise<unknown>> = {
  "other messages": ({ server }, output) => server.create(output, ["queued"]),
  "another event's answer": (context, output) =>
    closedWith(["done"], () => "0123abcd.1.1.0")(context, output, ""),
};
const REMEDY = /give each answer its own stream/;

const SCENARIOS: Scenario[] = [
  ...forEach(DELIVERIES, (who, deliver) =>
    forEach(IN_USE, (what, prepare) => ({
      name: `${who} keeps a job open, and doesn't repeat it, while write() finds ${what}`,
      async run(context) {
        const { server, resources } = context, output = outputOf(context);
        const mailer = new Mailer(resources);
        await prepare(context, output);
        const [id] = await deliver(context, ["first"], mailer, { output, writes: true });
        await failsTwice(context, REMEDY);
        assert.deepEqual(mailer.effects, ["first"]);
        await server.delete(output);
        await allDone(context);
        assert.deepEqual(mailer.effects, ["first", "first"]);
        assert.deepEqual(await stateOf(context), { messages: ["first"], seq: id, isClosed: true });
      },
    }))),
  {
    name: "an outage doesn't count as the end of a refusal of write()",
    settings: { retryMs: 0 },
    async run(context) {
      const { server, network, resources } = context, output = outputOf(context);
      const mailer = new Mailer(resources);
      await server.create(output, ["queued"]);
      await createJobs(context, ["first"]);
      const worker = startWorker(context, mailer, { output, writes: true });
      await worker.runsUntil("it reports the refusal", () => hasReported(worker, "output_in_use"));
      const checks: Match = ({ method, path }) => method === "PUT" && path.endsWith(output);
      await network.inject(checks, refuse(503, "not_leader"), 1).fired();
      await failsTwice(context, REMEDY);
      assert.deepEqual(mailer.effects, ["first"]);
    },
  },
  {
    name: "the retry of a dead letter that write() has refused runs its job",
    async run(context) {
      const { client, server, bucket: subscription } = context, output = outputOf(context);
      await server.create(output, ["queued"]);
      await ask(context, ["first"]);
      const mailer = new Mailer(context.resources);
      assert.deepEqual(await answer(context, mailer), ["first"]);
      await server.delete(output);
      // The check before the handler's call must not create the answer.
      let existed: boolean | undefined;
      mailer.inject("first", async (apply) => {
        existed = await server.isClosed(output).then(() => true, () => false);
        return apply();
      });
      assert.equal(await client.run({ op: "retry", subscription }), 1);
      await eventually(
        () => server.isClosed(output).catch(() => false),
        "the answer is complete",
        WAIT_MS_MAX,
      );
      assert.deepEqual([existed, await server.messages(output)], [false, ["first"]]);
    },
  },
  {
    name: "a stream that write() refuses only fails its own event of a batch",
    async run(context) {
      const { client, server, bucket: subscription } = context, output = outputOf(context);
      await server.create(`${output}-second`, ["queued"]);
      await ask(context, ["first", "second", "third"]);
      const mailer = new Mailer(context.resources);
      await allDone(context, startWorker(context, mailer, { output, writes: true, batches: true }));
      const letters = await client.run({ op: "failed", subscription }) as { message: unknown }[];
      assert.deepEqual(letters.map(({ message }) => message), ["second"]);
      assert.deepEqual(mailer.effects, ["first", "second", "first", "second", "third"]);
      assert.deepEqual(await server.messages(`${output}-third`), ["third"]);
    },
  },
  ...forEach(REPLACED, (what, prepare) => ({
    name: `write() marks its answer in ${what}, and refuses it for the next event`,
    async run(context) {
      const [id = ""] = await ask(context, ["first", "second"]);
      await prepare(context, outputOf(context), id);
      assert.deepEqual(await answer(context), ["second"]);
      assert.deepEqual(await stateOf(context), { messages: ["first"], seq: id, isClosed: true });
    },
  })),
  ...forEach(KEPT, (what, prepare) => ({
    name: `write() fails in any attempt, and doesn't touch ${what}`,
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
