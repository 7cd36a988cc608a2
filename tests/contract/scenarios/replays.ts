/** A subscription from the beginning starts with the snapshot. */

import assert from "node:assert/strict";
import { allDone, startWorker, subscribe } from "../jobs.ts";
import { type Context, forEach, type Scenario } from "../scenario.ts";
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

/** Whether retention has emptied the stream at the time of the subscription. */
const CUTS = { "has events left": false, "gets its next event later": true };

/** Subscribes to a stream whose first event has expired, and returns what a worker reports. */
async function replayAfterCut(context: Context, isEmpty: boolean, takesSnapshots: boolean) {
  const { client, server, stream, bucket } = context;
  await server.create(stream, ["expired"]);
  await server.expire(stream);
  if (!isEmpty) await server.append(stream, "left");
  await subscribe(context, { since: "beginning" });
  const mailer = new Mailer(context.resources);
  const worker = startWorker(context, mailer, { takesSnapshots });
  if (isEmpty) await server.append(stream, "left");
  await worker.runsUntil("it has the first event", () => mailer.effects.includes("left"));
  await allDone(context, worker);
  await server.append(stream, "next");
  await worker.runsUntil("it has the second event", () => mailer.effects.includes("next"));
  await allDone(context, worker);
  assert.deepEqual(mailer.effects, ["left", "next"]);
  assert.equal(await client.run({ op: "lost", subscription: bucket }), 0);
  return worker.reported.filter((code) => code === "events_lost");
}

export const REPLAYS: Scenario[] = [
  {
    name: "a snapshot is acknowledged before the next event is handed over",
    needs: ["workers"],
    async run(context) {
      const { server, bucket } = context, mailer = await replay(context);
      let acked: string | undefined;
      mailer.inject("later", async (apply) => {
        acked ??= (await server.subscription(bucket)).streams[0]?.acked_offset;
        return apply();
      });
      const worker = startWorker(context, mailer, { takesSnapshots: true });
      await worker.runsUntil("it has the event", () => mailer.effects.includes("later"));
      await allDone(context, worker);
      assert.equal(Number(acked), '"replaced",'.length);
      assert.ok(!worker.reported.includes("events_lost"));
    },
  },
  ...forEach(CUTS, (what, isEmpty): Scenario[] => [{
    name:
      `a worker that takes snapshots reports once that a cut stream which ${what} has no beginning`,
    needs: ["workers"],
    async run(context) {
      assert.deepEqual(await replayAfterCut(context, isEmpty, true), ["events_lost"]);
    },
  }, {
    name: `any other worker says nothing about a cut stream which ${what}`,
    needs: ["workers"],
    async run(context) {
      assert.deepEqual(await replayAfterCut(context, isEmpty, false), []);
    },
  }]),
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
