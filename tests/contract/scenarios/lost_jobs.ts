/** No job disappears silently. */

import assert from "node:assert/strict";
import { afterApplying, refuse } from "../faults.ts";
import { allDone, createJobs, startWorker, subscribe } from "../jobs.ts";
import { acknowledgements, writes } from "../network.ts";
import { forEach, type Scenario } from "../scenario.ts";
import { Mailer } from "../services.ts";

const DELETED = "SUBSCRIPTION_NOT_FOUND";

export const LOST_JOBS: Scenario[] = [
  ...forEach({ "an idle": false, "a busy": true }, (state, isBusy) => ({
    name: `${state} worker reports a deleted subscription, and continues with a new one`,
    needs: ["workers"],
    async run(context) {
      await createJobs(context, ["first"]);
      const mailer = new Mailer(context.resources);
      const release = isBusy ? mailer.hold("first") : undefined;
      const worker = startWorker(context, mailer);
      await worker.runsUntil("it has the event", () => mailer.effects.length);
      if (!isBusy) await allDone(context, worker);
      await context.client.run({ op: "unsubscribe", subscription: context.bucket });
      release?.();
      await worker.reports(DELETED);
      await subscribe(context);
      await context.server.append(context.stream, "second");
      await allDone(context, worker);
      assert.deepEqual(mailer.effects, ["first", "second"]);
      assert.deepEqual(worker.reported, [DELETED]);
    },
  })),
  {
    name: "a worker continues if its subscription is replaced while a handler runs",
    needs: ["workers"],
    async run(context) {
      await createJobs(context, ["first"]);
      const mailer = new Mailer(context.resources);
      const release = mailer.hold("first");
      const worker = startWorker(context, mailer);
      await worker.runsUntil("it has the event", () => mailer.effects.length);
      await context.client.run({ op: "unsubscribe", subscription: context.bucket });
      await subscribe(context);
      await context.server.append(context.stream, "second");
      release();
      await worker.reports(DELETED);
      await allDone(context, worker);
      assert.deepEqual(mailer.effects, ["first", "second"]);
    },
  },
  ...forEach({ "consume()": false, "work()": true }, (method, batches) => ({
    name: `${method} reports events that retention has deleted, and continues`,
    needs: ["workers"],
    async run(context) {
      await createJobs(context, ["lost"]);
      await context.server.expire(context.stream);
      await context.server.append(context.stream, "kept");
      const mailer = new Mailer(context.resources);
      const worker = startWorker(context, mailer, { batches });
      await worker.reports("events_lost");
      await allDone(context, worker);
      assert.deepEqual(mailer.effects, ["kept"]);
    },
  })),
  {
    name: "a new subscription and an acknowledgement are retried after an unknown outcome",
    needs: ["workers"],
    async run(context) {
      const unknown = refuse(424, "outcome_unknown");
      context.network.inject(writes, afterApplying(unknown), 1);
      await createJobs(context, ["once"]);
      context.network.inject(acknowledgements, unknown, 1);
      const mailer = new Mailer(context.resources);
      await allDone(context, startWorker(context, mailer));
      assert.deepEqual(mailer.effects, ["once"]);
    },
  },
  {
    name: "a worker reports a loss after which no event follows",
    needs: ["workers"],
    async run(context) {
      await createJobs(context, ["lost", "lost"]);
      await context.server.expire(context.stream);
      const worker = startWorker(context, new Mailer(context.resources));
      await worker.reports("events_lost");
      const lost = () => context.client.run({ op: "lost", subscription: context.bucket });
      await worker.runsUntil("both are counted", async () => await lost() === 2);
    },
  },
];
