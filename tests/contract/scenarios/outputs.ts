/** A job runs once even if its output refuses the result, and never counts as done without a run. */

import assert from "node:assert/strict";
import { eventually } from "../../http/expect.ts";
import { WAIT_MS_MAX } from "../call.ts";
import { refuse } from "../faults.ts";
import {
  allDone,
  createJobs,
  DELIVERIES,
  failsTwice,
  hasReported,
  startWorker,
  subscribe,
} from "../jobs.ts";
import type { Match } from "../network.ts";
import { type Context, forEach, type Scenario } from "../scenario.ts";
import { OFFSET_ZERO, TEXT_TYPE } from "../server.ts";
import { Mailer, rejection } from "../services.ts";

const JOBS = ["first", "second", "third"];
const METHODS = { "consume()": {}, "work()": { batches: true } };

/** The path of a stream in a folder. */
const pathOf = (name: string) => `v1/stream/${name}`;

const REFUSED = forEach(DELIVERIES, (who, deliver) => [
  ...forEach(METHODS, (method, settings) => [
    {
      name: `${method} in ${who} keeps the results that a closed output refuses`,
      async run(context) {
        const { server, bucket } = context, output = `${bucket}/out`;
        const mailer = new Mailer(context.resources);
        mailer.inject("first", (apply) => server.close(output).then(apply));
        await deliver(context, JOBS, mailer, { ...settings, output });
        await failsTwice(context, /closed/);
        await server.delete(output);
        await allDone(context);
        assert.deepEqual([mailer.effects, await server.messages(output)], [JOBS, JOBS]);
      },
    },
    {
      name: `${method} in ${who} keeps the results that a quota refuses`,
      async run(context) {
        const { client, server, bucket } = context, output = `${bucket}/kim/out`;
        const mailer = new Mailer(context.resources);
        await server.create(pathOf(output));
        await client.run({ op: "setQuota", bucket, folder: "kim", quota: 1 });
        await deliver(context, JOBS, mailer, { ...settings, output });
        await failsTwice(context, /quota/);
        await client.run({ op: "setQuota", bucket, folder: "kim", quota: 0 });
        await allDone(context);
        assert.deepEqual([mailer.effects, await server.messages(pathOf(output))], [JOBS, JOBS]);
      },
    },
  ]),
  ...forEach({ "to begin": 0, "to finish": 10_000 }, (what, room) => ({
    name: `${who} waits until write() has room ${what} its answer`,
    async run(context) {
      const { client, server, bucket } = context, output = `${bucket}/kim/out`;
      const mailer = new Mailer(context.resources), long = "x".repeat(20_000);
      await server.create(pathOf(`${bucket}/kim/other`), [long]);
      await client.run({ op: "setQuota", bucket, folder: "kim", quota: long.length + room });
      await deliver(context, [long], mailer, { output, writes: true });
      await failsTwice(context, /quota/);
      assert.equal(mailer.effects.length, 1);
      await client.run({ op: "setQuota", bucket, folder: "kim", quota: 0 });
      await allDone(context);
      assert.deepEqual([mailer.effects.length, await server.messages(pathOf(output))], [2, [long]]);
    },
  })),
  {
    name: `${who} doesn't turn bytes into JSON`,
    async run(context) {
      const { server, bucket } = context, output = `${bucket}/out`;
      const mailer = new Mailer(context.resources);
      await deliver(context, ["é"], mailer, { output, returnsBytes: true });
      await failsTwice(context, /a JSON stream can't hold bytes/);
      assert.deepEqual(await server.messages(output), []);
      // The next attempt can be faster, and create another JSON stream.
      await eventually(
        async () => {
          await server.delete(output);
          return await server.create(output, [], TEXT_TYPE).catch(() => undefined);
        },
        "the output has bytes",
        WAIT_MS_MAX,
      );
      await allDone(context);
      assert.deepEqual([mailer.effects, await server.text(output)], [["é"], "é"]);
    },
  },
]);

const REFUSED_FOR_GOOD: Scenario[] = [
  {
    name: "no job runs for an output that is closed already",
    async run(context) {
      const output = `${context.bucket}/out`, mailer = new Mailer(context.resources);
      await context.server.create(output);
      await context.server.close(output);
      await createJobs(context, JOBS);
      startWorker(context, mailer, { output });
      await failsTwice(context, /closed/);
      assert.deepEqual(mailer.effects, []);
    },
  },
  {
    name: "a result that no stream can store doesn't repeat its job",
    async run(context) {
      const mailer = new Mailer(context.resources);
      await createJobs(context, ["first"]);
      startWorker(context, mailer, { output: `${context.bucket}/out`, returnsNaN: true });
      await failsTwice(context, /JSON/);
      assert.deepEqual(mailer.effects, ["first"]);
    },
  },
  {
    name: "a worker that may not append ends, and the next one leaves that job waiting",
    async run(context) {
      const output = `${context.bucket}/out`, mailer = new Mailer(context.resources);
      await createJobs(context, ["first"]);
      const appends: Match = ({ method, path }) => method === "POST" && path.endsWith(output);
      context.network.inject(appends, refuse(403, "forbidden"));
      await startWorker(context, mailer, { output }).fails({ code: "forbidden" });
      const next = startWorker({ ...context, client: await context.launchClient() }, mailer, {
        output,
      });
      await next.runsUntil("it reports the refusal", () => hasReported(next, "forbidden"));
      assert.deepEqual(mailer.effects, ["first"]);
    },
  },
  {
    name: "a write() that may not append doesn't repeat its job",
    async run(context) {
      const output = `${context.bucket}/out`, mailer = new Mailer(context.resources);
      await createJobs(context, ["first"]);
      const appends: Match = ({ method, path }) => method === "POST" && path.endsWith(output);
      context.network.inject(appends, refuse(403, "forbidden"));
      startWorker(context, mailer, { output, writes: true });
      await failsTwice(context, /Error/);
      assert.deepEqual(mailer.effects, ["first"]);
    },
  },
  {
    name: "a refused result becomes a dead letter, whose retry stores it",
    async run(context) {
      const { client, server, bucket } = context, output = `${bucket}/out`;
      const mailer = new Mailer(context.resources);
      mailer.inject("first", (apply) => server.close(output).then(apply));
      await createJobs(context, ["first"], { deadLetterStream: `${bucket}/dead`, maxAttempts: 2 });
      const worker = startWorker(context, mailer, { output });
      await worker.runsUntil("it gives up", async () => {
        return (await server.messages(`${bucket}/dead`)).length > 0;
      });
      await allDone(context, worker);
      await server.delete(output);
      assert.equal(await client.run({ op: "retry", subscription: bucket }), 1);
      await worker.runsUntil("the dead letter is resolved", async () => {
        return /resolved/.test(
          JSON.stringify(await client.run({ op: "failed", subscription: bucket })),
        );
      });
      assert.deepEqual([mailer.effects, await server.messages(output)], [["first"], ["first"]]);
    },
  },
];

/** Creates a second subscription to the scenario's stream. */
async function secondOf(context: Context): Promise<Context> {
  const second = { ...context, bucket: `${context.bucket} é` };
  // A conflict must not use up its only attempt.
  await subscribe(second, { deadLetterStream: `${context.bucket}/dead`, maxAttempts: 1 });
  return second;
}

const SHARED: Scenario[] = [
  {
    name: "a second subscription leaves its jobs waiting, and continues once the first is deleted",
    async run(context) {
      const { client, server, bucket, stream } = context, output = `${bucket}/out`;
      const mailer = new Mailer(context.resources), second = await secondOf(context);
      const first = { ...context, bucket: `${bucket} (ü)` };
      await createJobs(first, JOBS);
      const old = startWorker(first, mailer, { output });
      await allDone(first, old);
      await client.run({ op: "stop", call: old.id });
      await old.succeeds();
      await server.append(stream, "fourth");
      const worker = startWorker(second, mailer, { output });
      await worker.runsUntil("it reports the conflict", () => hasReported(worker, "output_in_use"));
      const { streams: [waiting] } = await server.subscription(second.bucket);
      assert.equal(waiting?.acked_offset, OFFSET_ZERO);
      await client.run({ op: "unsubscribe", subscription: first.bucket });
      await allDone(second, worker);
      const all = [...JOBS, "fourth"];
      assert.deepEqual([mailer.effects, await server.messages(output)], [all, all]);
      assert.equal(mailer.requests.at(-1)?.attempt, 1);
    },
  },
  {
    name: "a subscription doesn't skip the events from before the first result of a deleted one",
    async run(context) {
      const { client, server, bucket, stream } = context, output = `${bucket}/out`;
      const mailer = new Mailer(context.resources);
      await createJobs(context, JOBS);
      const later = await secondOf(context);
      await server.append(stream, "fourth");
      await allDone(later, startWorker(later, mailer, { output }));
      await client.run({ op: "unsubscribe", subscription: later.bucket });
      const worker = startWorker(context, mailer, { output });
      await worker.runsUntil("it reports the conflict", () => hasReported(worker, "output_in_use"));
      const { streams: [waiting] } = await server.subscription(bucket);
      assert.deepEqual([mailer.effects, waiting?.acked_offset], [["fourth"], OFFSET_ZERO]);
    },
  },
  {
    name: "a subscription that is created again doesn't skip the events that it never had",
    async run(context) {
      const { client, server, bucket, stream } = context, output = `${bucket}/out`;
      const mailer = new Mailer(context.resources);
      await server.create(stream, JOBS);
      await subscribe(context);
      await server.append(stream, "fourth");
      const worker = startWorker(context, mailer, { output });
      await allDone(context, worker);
      await client.run({ op: "unsubscribe", subscription: bucket });
      await subscribe(context, { since: "beginning" });
      await worker.runsUntil("it reports the gap", () => hasReported(worker, "output_in_use"));
      assert.equal((await server.subscription(bucket)).streams[0]?.acked_offset, OFFSET_ZERO);
    },
  },
  {
    name: "a replacement doesn't repeat a last event whose dead letter was retried",
    async run(context) {
      const { client, server, bucket, stream } = context, output = `${bucket}/out`;
      const mailer = new Mailer(context.resources);
      mailer.inject("third", rejection);
      await createJobs(context, JOBS, { deadLetterStream: `${bucket}/dead` });
      const worker = startWorker(context, mailer, { output });
      await allDone(context, worker);
      await client.run({ op: "retry", subscription: bucket });
      await worker.runsUntil(
        "the retry is stored",
        async () => (await server.messages(output)).length === 3,
      );
      await client.run({ op: "unsubscribe", subscription: bucket });
      await server.append(stream, "fourth");
      const next = { ...context, bucket: `${bucket}-2` };
      await subscribe(next, { since: "beginning" });
      startWorker(next, mailer, { output });
      await eventually(
        () => mailer.effects.includes("fourth"),
        "it has run the new event",
        WAIT_MS_MAX,
      );
      assert.deepEqual(mailer.effects, [...JOBS, "fourth"]);
    },
  },
  {
    name: "the result of another subscription isn't taken for a repetition of one's own",
    async run(context) {
      const { server, bucket } = context, output = `${bucket}/out`;
      const [slow, fast] = [new Mailer(context.resources), new Mailer(context.resources)];
      const second = await secondOf(context), release = slow.hold("first");
      await createJobs(context, ["first"]);
      const worker = startWorker(second, slow, { output });
      await worker.runsUntil("it runs the job", () => slow.effects.length > 0);
      await allDone(context, startWorker(context, fast, { output }));
      release();
      await worker.runsUntil("it reports the conflict", () => hasReported(worker, "output_in_use"));
      assert.equal((await server.subscription(second.bucket)).streams_pending, 1);
    },
  },
  {
    name: "a position without an owner counts, and an older worker can move one that has an owner",
    async run(context) {
      const { server, bucket, stream } = context, output = `${bucket}/out`;
      const mailer = new Mailer(context.resources);
      await subscribe(context);
      await server.create(output);
      const [first] = await server.create(stream, JOBS);
      const incarnation = await server.incarnation(stream);
      await server.setFirstPosition(output, stream, `${first}~${incarnation}`);
      const worker = startWorker(context, mailer, { output });
      await allDone(context, worker);
      await context.client.run({ op: "stop", call: worker.id });
      await worker.succeeds();
      const fourth = await server.append(stream, "fourth");
      await server.movePosition(output, stream, `${fourth}~${incarnation}`);
      await server.append(stream, "fifth");
      await allDone(context, startWorker(context, mailer, { output }));
      assert.deepEqual(mailer.effects, ["second", "third", "fifth"]);
    },
  },
];

export const OUTPUTS: Scenario[] = [...REFUSED, ...REFUSED_FOR_GOOD, ...SHARED]
  .map((scenario) => ({ ...scenario, needs: ["workers", "call control"] }));
