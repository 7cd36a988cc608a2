/** A dead letter is open or resolved, and only a replay runs a resolved one. */

import assert from "node:assert/strict";
import { allDone, createJobs, startWorker } from "../jobs.ts";
import { forEach, type Scenario } from "../scenario.ts";
import { Mailer, rejection } from "../services.ts";

const METHODS = { "consume()": {}, "work()": { batches: true, batchSize: 1 } };

const SECOND_RETRY: Scenario[] = forEach(METHODS, (method, handler) => ({
  name: `a second retry runs no resolved letter with ${method}`,
  needs: ["workers"],
  async run(context) {
    const { client, bucket: subscription } = context;
    const settings = { deadLetterStream: `${subscription}/failed` };
    const ids = await createJobs(context, ["good", "retried", "discarded", "last"], settings);
    const [, retried, discarded = ""] = ids;
    const mailer = new Mailer(context.resources);
    mailer.inject("retried", rejection);
    mailer.inject("discarded", rejection);
    const worker = startWorker(context, mailer, handler);

    async function assertOutcome(mails: readonly string[], status: string): Promise<void> {
      await worker.runsUntil(`it has sent ${mails}`, () => mailer.effects.length >= mails.length);
      await allDone(context, worker);
      assert.deepEqual(mailer.effects, mails);
      assert.deepEqual(await client.run({ op: "failed", subscription }), [
        { id: retried, status, message: "retried" },
        { id: discarded, status, message: "discarded" },
      ]);
    }

    await assertOutcome(["good", "last"], "open");
    assert.equal(await client.run({ op: "discard", subscription, event: discarded }), true);
    assert.equal(await client.run({ op: "discard", subscription, event: discarded }), false);
    for (const count of [1, 0]) {
      assert.equal(await client.run({ op: "retry", subscription }), count);
      await assertOutcome(["good", "last", "retried"], "resolved");
    }
    assert.equal(mailer.requests.at(-1)?.id, retried);
    assert.equal(await client.run({ op: "retry", subscription, replay: true }), 2);
    await assertOutcome(["good", "last", "retried", "retried", "discarded"], "resolved");
  },
}));

const SINGLE_RETRY: Scenario = {
  name: "one dead letter is retried alone, and a discarded one is marked",
  needs: ["workers"],
  async run(context) {
    const { client, bucket: subscription } = context, jobs = ["left", "retried", "discarded"];
    const settings = { deadLetterStream: `${subscription}/failed` };
    const [, retried = "", discarded = ""] = await createJobs(context, [...jobs, "last"], settings);
    const mailer = new Mailer(context.resources);
    for (const job of jobs) mailer.inject(job, rejection);
    const worker = startWorker(context, mailer, {});
    const retry = (event: string) => client.run({ op: "retryOne", subscription, event });

    async function assertSent(...mails: string[]): Promise<void> {
      await worker.runsUntil(`it has sent ${mails}`, () => mailer.effects.length >= mails.length);
      await allDone(context, worker);
      assert.deepEqual(mailer.effects, mails);
    }

    await assertSent("last");
    await client.run({ op: "discard", subscription, event: discarded });
    assert.equal(await retry(retried), true);
    await assertSent("last", "retried");
    for (const event of [retried, discarded, "unknown"]) assert.equal(await retry(event), false);
    assert.deepEqual(await client.run({ op: "discarded", subscription }), [discarded]);
    assert.equal(await client.run({ op: "retry", subscription }), 1);
    await assertSent("last", "retried", "left");
  },
};

export const DEAD_LETTERS: Scenario[] = [...SECOND_RETRY, SINGLE_RETRY];
