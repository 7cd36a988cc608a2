/** Events that have lost their workers repeatedly run alone, without stopping the queue. */

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../http/expect.ts";
import { WAIT_MS_MAX } from "../call.ts";
import { editBody } from "../faults.ts";
import { allDone, startWorker, subscribe } from "../jobs.ts";
import { acknowledgements, claims } from "../network.ts";
import { type Context, forEach, numbered, type Scenario } from "../scenario.ts";
import { listen, Mailer } from "../services.ts";

const SUSPECTS = numbered("suspect-", 4);
/** How long the first suspect runs. No stall uses up the time that ordinary jobs get after it. */
const SUSPECT_MS = 4_000;

async function addJobs({ server, bucket }: Context, jobs: readonly string[]): Promise<void> {
  for (const job of jobs) await server.create(`${bucket}/${job}`, [job]);
}

/** Adds `lost_leases` to their claims. Really losing them would need leases that a stall can end. */
async function createSuspects(context: Context): Promise<void> {
  await subscribe({ ...context, stream: `${context.bucket}/*` });
  await addJobs(context, SUSPECTS);
  context.network.inject(
    (request) => claims(request) || acknowledgements(request),
    editBody((text) => {
      const body = JSON.parse(text);
      for (const stream of (body.next ?? body).streams ?? []) {
        if (stream.path.includes("suspect")) stream.lost_leases = 2;
      }
      return JSON.stringify(body);
    }),
  );
}

/** Adds ordinary jobs while the first suspect runs, and expects them before the second. */
async function expectTurns(context: Context, mailer: Mailer, start: () => void): Promise<void> {
  const releases = SUSPECTS.map((job) => mailer.hold(job)), jobs = numbered("new-", 2);
  start();
  await eventually(() => mailer.effects.length > 0, "a suspect runs", WAIT_MS_MAX);
  await addJobs(context, jobs);
  await sleep(SUSPECT_MS);
  assert.equal(mailer.effects.length, 1);
  for (const release of releases) release();
  await allDone(context);
  assert.deepEqual(mailer.effects.slice(1, 3).sort(), jobs);
  assert.deepEqual(mailer.effects.toSorted(), [...jobs, ...SUSPECTS]);
}

const TURNS = forEach({ "one slot": 1, "many slots": 8 }, (what, concurrency) => ({
  name: `a worker with ${what} runs waiting jobs between two suspects`,
  async run(context) {
    const mailer = new Mailer(context.resources);
    await createSuspects(context);
    await expectTurns(context, mailer, () => startWorker(context, mailer, { concurrency }));
    assert.ok(mailer.requests.every(({ attempt }) => attempt === 1));
  },
}));

const WEBHOOK: Scenario = {
  name: "a webhook runs waiting jobs between two suspects",
  async run(context) {
    const { client, server, bucket, resources } = context, mailer = new Mailer(resources);
    const started = Promise.withResolvers<void>(), suspects = new Set<string>();
    const webhook = listen(resources, async (request) => {
      const signature = request.headers.get("webhook-signature") ?? "";
      const body = await request.text(), claim = JSON.parse(body);
      const [{ path, lost_leases = 0 }] = claim.streams;
      if (path.includes("suspect") && lost_leases < 2) {
        // Like a process that responds first, and then crashes in the job.
        await server.beginWebhook(bucket, claim);
        return 200;
      }
      suspects.add(path);
      await started.promise;
      const call = client.start({
        op: "webhook",
        body,
        signature,
        service: mailer.url,
        only: bucket,
      });
      return (await call.ended()).error ? 500 : 200;
    });
    await subscribe({ ...context, stream: `${bucket}/*` }, { webhook, leaseMs: 5_000 });
    await addJobs(context, SUSPECTS);
    await eventually(() => suspects.size === SUSPECTS.length, "all are suspects", WAIT_MS_MAX);
    await expectTurns(context, mailer, started.resolve);
  },
};

const SHARED: Scenario = {
  name: "a worker reports the suspect that it runs, and leaves the others to another worker",
  async run(context) {
    const mailer = new Mailer(context.resources), other = new Mailer(context.resources);
    const releases = SUSPECTS.map((job) => mailer.hold(job));
    await createSuspects(context);
    const worker = startWorker(context, mailer, { concurrency: 8 });
    await worker.reports("job_isolated");
    await startWorker({ ...context, client: await context.launchClient() }, other)
      .runsUntil("it has run the others", () => other.effects.length === SUSPECTS.length - 1);
    for (const release of releases) release();
    await allDone(context, worker);
    assert.deepEqual(worker.reported, ["job_isolated"]);
  },
};

export const SUSPECT_TURNS: Scenario[] = [...TURNS, WEBHOOK, SHARED]
  .map((scenario) => ({ ...scenario, needs: ["workers", "call control"] }));
