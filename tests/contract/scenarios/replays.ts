/** A subscription from the beginning starts with the snapshot. */

import assert from "node:assert/strict";
import { allDone, startWorker, subscribe } from "../jobs.ts";
import type { Context, Scenario } from "../scenario.ts";
import { Mailer, rejection } from "../services.ts";

/** Subscribes to a stream that has the snapshot `state`, and then the event `later`. */
async function replay(context: Context): Promise<Mailer> {
  const { server, stream, bucket } = context;
  const [offset] = await server.create(stream, ["replaced", "later"]);
  await server.put(`${stream}/snapshot/${offset}`, "state");
  const deadLetterStream = `${bucket}/failed`;
  await subscribe(context, { since: "beginning", deadLetterStream, maxAttempts: 1 });
  return new Mailer(context.resources);
}

export const REPLAYS: Scenario[] = [
  {
    name: "a snapshot comes first, and again if the worker gives it up",
    needs: ["workers"],
    async run(context) {
      const mailer = await replay(context);
      mailer.inject("state", rejection);
      const worker = startWorker(context, mailer, { takesSnapshots: true });
      await worker.runsUntil("it has the event", () => mailer.effects.includes("later"));
      await allDone(context, worker);
      assert.deepEqual(mailer.requests.map(({ message }) => message), ["state", "state", "later"]);
      const letters = await context.client.run({ op: "failed", subscription: context.bucket });
      assert.deepEqual(letters, []);
    },
  },
  {
    name: "a worker that takes no snapshots reports a loss, and continues",
    needs: ["workers"],
    async run(context) {
      const mailer = await replay(context);
      const worker = startWorker(context, mailer);
      await worker.reports("events_lost");
      await allDone(context, worker);
      assert.deepEqual(mailer.effects, ["later"]);
    },
  },
];
