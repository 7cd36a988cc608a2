/** A worker stores the output for each event exactly once, and outlasts what a reader outlasts. */

import assert from "node:assert/strict";
import { eventually } from "../../http/expect.ts";
import { WAIT_MS_MAX } from "../call.ts";
import {
  dropRequest,
  dropResponse,
  editBody,
  halfBody,
  loginPage,
  pass,
  withToken,
} from "../faults.ts";
import { acknowledgements, anyRequest, claims, containing } from "../network.ts";
import { allDone, createJobs, subscribe } from "../jobs.ts";
import { assertKeepsTrying, OUTAGE_KINDS, withFirstToken } from "../outage.ts";
import { type Context, forEach, type Scenario, SHORT_RETRY_MS } from "../scenario.ts";
import { OFFSET_ZERO, TOKENS } from "../server.ts";
import { Mailer } from "../services.ts";

/** Starts a worker that copies the scenario's stream, whose only event is `first`. */
async function startWorker({ client, server, bucket, stream }: Context) {
  const [output, wakes] = [`${bucket}/output`, `${bucket}/wakes`];
  for (const name of [stream, output, wakes]) await server.create(name);
  await server.put(`v1/stream/__ds/subscriptions/${bucket}`, {
    type: "pull-wake",
    pattern: stream,
    wake_stream: wakes,
    concurrency: 10,
    // The events of a lost claim come again after this time.
    lease_ttl_ms: 2_000,
  });
  await server.append(stream, "first");
  const call = client.start({ op: "work", subscription: bucket, output });

  async function stores(expected: readonly string[]): Promise<void> {
    const isDone = async () => (await server.messages(output)).length >= expected.length;
    await call.runsUntil(`it has stored ${expected}`, isDone);
    assert.deepEqual(await server.messages(output), expected);
  }

  return { call, output, stores };
}

const STEPS = {
  "a claim": claims,
  "its output": containing('"first"'),
  "an acknowledgement": acknowledgements,
};
const DAMAGED_CLAIMS = { "is cut": halfBody, "has another shape": editBody(() => "{}") };

export const WORKERS: Scenario[] = [
  ...forEach(OUTAGE_KINDS, (what, { tokenFunction, begin }) => ({
    name: `a worker outlasts ${what}`,
    needs: ["workers"],
    settings: { tokenFunction, retryMs: SHORT_RETRY_MS },
    async run(context) {
      const { call, stores } = await startWorker(context);
      await stores(["first"]);
      const outage = await begin(context);
      await context.server.append(context.stream, "second");
      await assertKeepsTrying(call, outage);
      await outage.end();
      await stores(["first", "second"]);
    },
  })),
  ...forEach(
    STEPS,
    (step, match) =>
      forEach({ "broken connections": dropRequest, "a login page": loginPage }, (what, fault) => ({
        name: `a worker outlasts ${what} for ${step}`,
        needs: ["workers"],
        settings: { retryMs: SHORT_RETRY_MS },
        async run(context) {
          const outage = context.network.inject(match, fault);
          const { call, stores } = await startWorker(context);
          await assertKeepsTrying(call, { attempts: () => outage.count });
          outage.end();
          await context.server.append(context.stream, "second");
          await stores(["first", "second"]);
        },
      })),
  ),
  ...forEach(STEPS, (what, match) => ({
    name: `a worker stores each output once if the response to ${what} is lost`,
    needs: ["workers"],
    everyRuntime: what === "its output",
    async run(context) {
      const loss = context.network.inject(match, dropResponse, 1);
      const { stores } = await startWorker(context);
      await loss.fired();
      await context.server.append(context.stream, "second");
      await stores(["first", "second"]);
    },
  })),
  ...forEach({ "a claim": claims, "its output": containing('"second"') }, (what, match) => ({
    name: `a worker outlasts 401 for ${what}, with a token from a function`,
    needs: ["workers"],
    settings: { tokenFunction: true, retryMs: SHORT_RETRY_MS },
    async run(context) {
      const { call, stores } = await startWorker(context);
      await stores(["first"]);
      const expiry = context.network.inject(match, withToken(TOKENS.expired), 1);
      // An event can come with the response to an acknowledgement, and then needs no claim.
      const events = ["first"];
      await call.runsUntil("the token expires", async () => {
        events.push("second");
        await context.server.append(context.stream, "second");
        await stores(events);
        return expiry.count;
      });
    },
  })),
  {
    name: "a worker ends after 401 for a fixed token",
    needs: ["workers"],
    async run(context) {
      const { call, stores } = await startWorker(context);
      await stores(["first"]);
      context.network.inject(withFirstToken, withToken(TOKENS.expired));
      context.network.disconnect();
      await call.fails({ code: "unauthorized" });
    },
  },
  {
    name: "a worker that was never connected fails after 401",
    needs: ["workers"],
    settings: { tokenFunction: true },
    async run(context) {
      context.network.inject(anyRequest, withToken(TOKENS.expired));
      await (await startWorker(context)).call.fails({ code: "unauthorized" });
    },
  },
  ...forEach(DAMAGED_CLAIMS, (what, fault) => ({
    name: `a worker continues, or fails with the client's error, if a claim ${what}`,
    needs: ["workers"],
    async run(context) {
      context.network.inject(claims, fault, 1);
      const { call, output, stores } = await startWorker(context);
      const hasOutput = async () => (await context.server.messages(output)).length > 0;
      await eventually(
        async () => call.outcome ?? await hasOutput(),
        "the worker ends or continues",
        WAIT_MS_MAX,
      );
      await (call.outcome ? call.fails() : stores(["first"]));
    },
  })),
  ...forEach({ "its output": false, "the target of write()": true }, (what, writes) => ({
    name: `a stream object of another client keeps its server and token as ${what}`,
    needs: ["workers"],
    async run(context) {
      const { client, network, bucket } = context;
      const other = await context.otherServer(), output = `${bucket}/output`;
      const outputClient = { url: other.url, token: TOKENS.fresh };
      const stray = network.inject(({ path }) => path.endsWith("/output"), pass);
      stray.isOptional = true;
      await createJobs(context, ["first"]);
      const call = client.start({ op: "work", subscription: bucket, output, outputClient, writes });
      await allDone(context, call);
      assert.equal(stray.count, 0, "the worker has used its own client");
      assert.deepEqual(await other.messages(output), ["first"]);
    },
  })),
  ...forEach({ "consume()": false, "work()": true }, (method, batches) => ({
    name: `${method} can pass on the exact JSON`,
    needs: ["workers", "json text"],
    async run(context) {
      const { client, server, stream, bucket: subscription } = context;
      const texts = ['{"user":1234567890123456789}', "[1.0]", '"é"'];
      const { url: service, effects } = new Mailer(context.resources);
      await subscribe(context);
      await server.create(stream);
      for (const message of texts) {
        await client.run({ op: "append", stream, message, jsonText: true });
      }
      await allDone(
        context,
        client.start({ op: "consume", subscription, service, batches, jsonText: true }),
      );
      assert.deepEqual(effects, texts);
    },
  })),
  {
    name: "an output keeps the positions of inputs on different servers apart",
    needs: ["workers"],
    async run(context) {
      const { client, stream, bucket } = context;
      const other = await context.otherServer(), output = `${bucket}/output`;
      // The output's own server has an input with the same name.
      await other.createBucket(bucket);
      await other.create(output);
      const position = `${OFFSET_ZERO}~${await other.incarnation(output)}`;
      await other.setFirstPosition(output, stream, position);
      await createJobs(context, ["first"]);
      const outputClient = { url: other.url, token: TOKENS.fresh };
      await allDone(
        context,
        client.start({ op: "work", subscription: bucket, output, outputClient }),
      );
      assert.deepEqual(await other.messages(output), ["first"]);
      assert.equal(await other.position(output, stream), position);
    },
  },
  {
    name: "write() isn't fenced by the generation of a subscription on another server",
    needs: ["workers"],
    async run(context) {
      const { client, bucket } = context;
      const other = await context.otherServer(), output = `${bucket}/output`;
      await other.createBucket(bucket);
      await other.beginAnswer(output, bucket, 2 ** 40);
      await createJobs(context, ["first"]);
      const outputClient = { url: other.url, token: TOKENS.fresh };
      await allDone(
        context,
        client.start({ op: "work", subscription: bucket, output, outputClient, writes: true }),
      );
      assert.deepEqual(await other.messages(output), ["first"]);
    },
  },
];
