/** A webhook worker that requires a subscription runs no events of another one. */

import assert from "node:assert/strict";
import type { Call } from "../call.ts";
import { type Context, forEach, type Scenario } from "../scenario.ts";
import { listen, Mailer } from "../services.ts";
import { until } from "../until.ts";

/** Where a subscription is, and the pattern with which it matches the scenario's stream. */
type Place = (context: Context) => { readonly path: string; readonly pattern: string };

const inRoot = (id: string, pattern: string) => ({
  path: `v1/stream/__ds/subscriptions/${encodeURIComponent(id)}`,
  pattern,
});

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
async function deliver(context: Context, place: Place, only: string, to: Mailer): Promise<Call> {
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
  return await until("the webhook arrives", () => call);
}

export const WEBHOOKS: Scenario[] = [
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
