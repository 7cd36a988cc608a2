/** An event's id makes its side effect happen once, and `consume()` repeats no finished event. */

import assert from "node:assert/strict";
import {
  afterApplying,
  cutConnection,
  dropRequest,
  dropResponse,
  editBody,
  inTurn,
  loginPage,
  pass,
  refuse,
  respond,
} from "../faults.ts";
import { allDone, createJobs, createWebhookJobs, startWorker } from "../jobs.ts";
import { acknowledgements, claims, type Match } from "../network.ts";
import { type Context, forEach, numbered, type Scenario } from "../scenario.ts";
import { JSON_TYPE, TEXT_TYPE } from "../server.ts";
import { failure, failureAfterApplying, Mailer, Payments } from "../services.ts";

/** Bytes differ from characters here, and some of the punctuation of JSON is inside a string. */
const ORDERS = [...numbered("order", 6), 'ü€🐻 ",]\\', "same", "same", "last"];
const MAILS = numbered("mail", 12);
/** The events of a lost claim or a killed worker come again after this time. */
const SHORT_LEASE_MS = 1_500;

const METHODS = { "consume()": {}, "work()": { batches: true, batchSize: 4 } };
const TYPES = { JSON: JSON_TYPE, bytes: TEXT_TYPE };
const NETWORK_FAULTS = {
  "broken connections": [dropRequest, dropResponse, cutConnection],
  "refusals": [refuse(429, "rate_limited"), afterApplying(respond(502)), loginPage],
};

function readsOf({ stream }: Context): Match {
  return ({ method, path }) => method === "GET" && path.endsWith(stream);
}

function assertChargedOnce(payments: Payments, ids: readonly string[]): void {
  assert.deepEqual(payments.effects, ORDERS);
  assert.deepEqual([...payments.ids], ids);
}

const PAYMENTS = forEach(METHODS, (method, handler) =>
  forEach(TYPES, (content, type) => [
    ...forEach(NETWORK_FAULTS, (what, faults) => ({
      name: `${method} charges ${content} once through ${what} and handler failures`,
      async run(context) {
        const ids = await createJobs(context, ORDERS, { type, leaseMs: SHORT_LEASE_MS });
        const payments = new Payments(context.resources);
        payments.inject("order2", failureAfterApplying);
        payments.inject("order5", failure);
        // Successes in between keep backoffs short.
        const turns = faults.flatMap((fault) => [fault, pass]);
        for (const match of [claims, readsOf(context), acknowledgements]) {
          context.network.inject(match, inTurn(...turns), turns.length);
        }
        await allDone(context, startWorker(context, payments, handler));
        assertChargedOnce(payments, ids);
      },
    })),
    {
      name: `${method} charges ${content} once if its worker is killed`,
      async run(context) {
        const ids = await createJobs(context, ORDERS, { type, leaseMs: SHORT_LEASE_MS });
        const payments = new Payments(context.resources);
        payments.hold("order5");
        {
          await using client = await context.launchClient();
          const victim = startWorker({ ...context, client }, payments, handler);
          await victim.runsUntil("it hangs", () => payments.effects.includes("order5"));
        }
        await allDone(context, startWorker(context, payments, handler));
        assertChargedOnce(payments, ids);
      },
    },
    {
      name: `${method} charges ${content} once in a webhook`,
      async run(context) {
        const payments = new Payments(context.resources);
        payments.inject("order2", failureAfterApplying);
        context.network.inject(({ path }) => path.endsWith("/callback"), dropResponse, 1);
        const ids = await createWebhookJobs(context, ORDERS, payments, { type, ...handler });
        await allDone(context);
        assertChargedOnce(payments, ids);
      },
    },
  ]));

const MAILINGS: Scenario[] = [
  ...forEach(TYPES, (content, type) => ({
    name: `consume() mails ${content} once through a shutdown, rate limits and a failure`,
    async run(context) {
      await createJobs(context, MAILS, { type });
      const mailer = new Mailer(context.resources);
      mailer.limit = 3;
      const release = mailer.hold("mail1");
      mailer.inject("mail7", failure);
      const first = startWorker(context, mailer);
      await first.runsUntil("it sends a mail", () => mailer.effects.includes("mail1"));
      await context.client.run({ op: "stop", call: first.id });
      release();
      await first.succeeds();
      assert.deepEqual(mailer.effects, MAILS.slice(0, 2));
      await allDone(context, startWorker(context, mailer));
      assert.deepEqual(mailer.effects, MAILS);
      const repeated = mailer.requests.filter(({ attempt }) => attempt > 1);
      assert.deepEqual(repeated.map(({ message }) => message), ["mail7"]);
    },
  })),
  {
    name: "consume() mails once in a webhook, through rate limits and a failure",
    async run(context) {
      const mailer = new Mailer(context.resources);
      mailer.limit = 3;
      mailer.inject("mail7", failure);
      await createWebhookJobs(context, MAILS, mailer);
      await allDone(context);
      assert.deepEqual(mailer.effects, MAILS);
    },
  },
  {
    name: "work() makes progress under a rate limit",
    async run(context) {
      await createJobs(context, MAILS);
      const mailer = new Mailer(context.resources);
      mailer.limit = 3;
      await allDone(context, startWorker(context, mailer, { batches: true }));
      // Only the first batch is repeated.
      assert.deepEqual(mailer.effects, [...MAILS.slice(0, 3), ...MAILS]);
    },
  },
  {
    name: "consume() acknowledges finished events while a later one hangs",
    async run(context) {
      const { server, stream, bucket } = context;
      await createJobs(context, MAILS);
      const finished = await server.append(stream, "finished");
      await server.append(stream, "hanging");
      const mailer = new Mailer(context.resources);
      const release = mailer.hold("hanging");
      const worker = startWorker(context, mailer);
      await worker.runsUntil("the acknowledgement is stored", async () => {
        return (await server.subscription(bucket)).streams[0]?.acked_offset === finished;
      });
      release();
      await allDone(context, worker);
      assert.deepEqual(mailer.effects, [...MAILS, "finished", "hanging"]);
    },
  },
];

const REWRITTEN: Scenario = {
  name: "ids stay the same if a proxy rewrites JSON",
  async run(context) {
    const ids = await createJobs(context, ORDERS);
    const shorten = editBody((text) => text.replace(/^\["order0"/, '["0"'));
    context.network.inject(readsOf(context), shorten);
    const payments = new Payments(context.resources);
    await allDone(context, startWorker(context, payments));
    assert.deepEqual([...payments.ids], ids);
  },
};

export const SIDE_EFFECTS: Scenario[] = [...PAYMENTS, ...MAILINGS, REWRITTEN]
  .map((scenario) => ({ ...scenario, needs: ["workers", "call control"] }));
