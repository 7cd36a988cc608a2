/** A webhook only runs events of the required subscription, and only during its lease. */

import assert from "node:assert/strict";
import { eventually } from "../../http/expect.ts";
import type { Call } from "../call.ts";
import { WAIT_MS_MAX } from "../call.ts";
import { pass, refuse } from "../faults.ts";
import { LONG_LEASE_MS } from "../jobs.ts";
import { callbacks, reads } from "../network.ts";
import { type Context, forEach, type Scenario } from "../scenario.ts";
import { listen, Mailer } from "../services.ts";

/** Where a subscription is, and the pattern with which it matches the scenario's stream. */
type Place = (context: Context) => { readonly path: string; readonly pattern: string };

const inRoot = (id: string, pattern: string) => ({
  path: `v1/stream/__ds/subscriptions/${encodeURIComponent(id)}`,
  pattern,
});

const own: Place = ({ bucket, stream }) => inRoot(bucket, stream);

const OTHERS: Record<string, Place> = {
  "another subscription": ({ bucket, stream }) => inRoot(`other-${bucket}`, stream),
  "a subscription whose name ends like its own": ({ bucket, stream }) =>
    inRoot(`/v1/stream/__ds/subscriptions/${bucket}`, stream),
  "a bucket's subscription with the same name": ({ bucket }) => ({
    path: `${bucket}/__ds/subscriptions/${bucket}`,
    pattern: "a",
  }),
};

/** Sends one event to a worker that requires the subscription `only`. Returns the worker's call. */
async function deliver(
  context: Context,
  place: Place,
  only: string | readonly string[] | undefined,
  to: Mailer,
): Promise<Call> {
  const { client, server, stream, resources } = context;
  let call: Call | undefined;
  const url = listen(resources, async (request) => {
    const signature = request.headers.get("webhook-signature") ?? "";
    const body = await request.text();
    call ??= client.start({ op: "webhook", body, signature, service: to.url, only });
    await call.ended();
    return 200;
  });
  const { path, pattern } = place(context);
  await server.put(path, { type: "webhook", pattern, webhook: { url } });
  resources.defer(() => server.delete(path));
  await server.create(stream, ["event"]);
  return await eventually(() => call, "the webhook arrives", WAIT_MS_MAX);
}

/** The settings of each kind of subscription. */
const KINDS = { "with concurrency": { concurrency: 2 }, "without concurrency": {} };

/** Passes a webhook to the client. It can be called again. */
type Run = (settings?: { readonly batches: boolean }) => Call;

/** Creates a subscription with one event. `receive` returns the status for each webhook. */
async function sendEvent(
  { client, server, bucket, stream, resources }: Context,
  settings: object,
  to: Pick<Mailer, "url">,
  receive: (run: Run) => Promise<number>,
): Promise<void> {
  const url = listen(resources, async (request) => {
    const signature = request.headers.get("webhook-signature") ?? "";
    const body = await request.text();
    return receive((more) =>
      client.start({ op: "webhook", body, signature, service: to.url, only: bucket, ...more })
    );
  });
  const { path, pattern } = inRoot(bucket, stream);
  const lease = { lease_ttl_ms: LONG_LEASE_MS };
  await server.put(path, { type: "webhook", pattern, webhook: { url }, ...lease, ...settings });
  resources.defer(() => server.delete(path));
  await server.create(stream, ["event"]);
}

async function statusOf(call: Call): Promise<number> {
  return (await call.ended()).error ? 500 : 200;
}

export const WEBHOOKS: Scenario[] = [
  ...forEach(KINDS, (kind, settings) => [{
    name: `a late or replayed webhook runs no job, ${kind}`,
    needs: ["workers"],
    async run(context) {
      const mailer = new Mailer(context.resources);
      const webhooks: Run[] = [];
      let call: Call | undefined;
      await sendEvent(context, settings, mailer, async (run) => {
        // A gateway gives up on the first webhook, but will still deliver it.
        return webhooks.push(run) === 1 ? 504 : await statusOf(call = run());
      });
      await (await eventually(() => call, "the webhook is sent again", WAIT_MS_MAX)).succeeds();
      assert.equal(webhooks.length, 2);
      for (const run of webhooks) {
        for (const batches of [false, true]) await run({ batches }).fails({ code: "FENCED" });
      }
      assert.deepEqual(mailer.effects, ["event"]);
    },
  }, {
    name: `a webhook whose client can't read its events shows an error, ${kind}`,
    needs: ["workers"],
    async run(context) {
      const { server, network, bucket } = context;
      const mailer = new Mailer(context.resources);
      const outage = network.inject(
        (request) => reads(request) && !request.path.endsWith("/jwks.json"),
        refuse(403, "forbidden"),
      );
      await sendEvent(context, settings, mailer, (run) => statusOf(run()));
      await eventually(
        async () => (await server.subscription(bucket)).last_error,
        "it has an error",
        WAIT_MS_MAX,
      );
      outage.end();
      await eventually(
        async () => !(await server.subscription(bucket)).streams_pending,
        "it is done",
        WAIT_MS_MAX,
      );
      assert.deepEqual(mailer.requests.map(({ attempt }) => attempt), [1]);
    },
  }]),
  {
    name: "a webhook checks its lease with one request, also in a later attempt",
    needs: ["workers"],
    async run(context) {
      const { network, resources } = context;
      const sent = network.inject(callbacks, pass);
      const webhooks: { run: Run; call: Call; earlier: number; arrivedMs: number }[] = [];
      /** For each call of the handler: the requests since its webhook, and how long they took. */
      const jobs: { requests: number; ms: number }[] = [];
      const url = listen(resources, () => {
        const { earlier, arrivedMs } = webhooks.at(-1) ?? assert.fail();
        jobs.push({ requests: sent.count - earlier, ms: performance.now() - arrivedMs });
        return Promise.resolve(jobs.length === 1 ? 500 : 200);
      });
      await sendEvent(context, KINDS["with concurrency"], { url }, (run) => {
        const call = run();
        webhooks.push({ run, call, earlier: sent.count, arrivedMs: performance.now() });
        return statusOf(call);
      });
      const second = await eventually(() => webhooks[1], "the job is tried again", WAIT_MS_MAX);
      await second.call.succeeds();
      await second.run().fails({ code: "FENCED" });
      assert.equal(jobs.length, 2);
      // A client that stalls also sends heartbeats.
      for (const { requests, ms } of jobs) assert.ok(requests >= 1 && requests <= 1 + ms / 1_000);
    },
  },
  {
    name: "a wake names its subscription, and a worker that requires it runs its events",
    needs: ["workers"],
    async run(context) {
      const mailer = new Mailer(context.resources), id = `${context.bucket}/é 1`;
      const call = await deliver(context, ({ stream }) => inRoot(id, stream), id, mailer);
      assert.equal(await call.succeeds(), id);
      assert.deepEqual(mailer.effects, ["event"]);
    },
  },
  {
    name: "a worker that names no subscription runs no job",
    needs: ["workers"],
    async run(context) {
      const mailer = new Mailer(context.resources);
      const call = await deliver(context, own, undefined, mailer);
      await call.fails({ kind: "other" });
      assert.deepEqual(mailer.requests, []);
    },
  },
  ...forEach({ "has": true, "lacks": false }, (what, isListed) => ({
    name: `a worker checks a list that ${what} the subscription`,
    needs: ["workers"],
    async run(context) {
      const mailer = new Mailer(context.resources), { bucket } = context;
      const call = await deliver(context, own, ["a", isListed ? bucket : `${bucket}2`], mailer);
      await (isListed ? call.succeeds() : call.fails({ code: "wrong_subscription" }));
      assert.deepEqual(mailer.effects, isListed ? ["event"] : []);
    },
  })),
  ...forEach(OTHERS, (what, place) => ({
    name: `a worker refuses the webhook of ${what}`,
    needs: ["workers"],
    async run(context) {
      const mailer = new Mailer(context.resources);
      const call = await deliver(context, place, context.bucket, mailer);
      await call.fails({ code: "wrong_subscription", maybeApplied: false });
      assert.deepEqual(mailer.requests, []);
    },
  })),
];
