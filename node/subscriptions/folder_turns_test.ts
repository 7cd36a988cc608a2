import assert from "node:assert/strict";
import { allOf, givenSubscriptions, workOf } from "../../tests/fixtures/subscriptions.ts";
import { leaseOf, type LeaseReference } from "./leases.ts";
import type { Acknowledged, Work } from "./subscriptions.ts";

const ID = "demo/workers";

function keys(count: number, keyOf: (n: number) => string): string[] {
  return Array.from({ length: count }, (_, n) => keyOf(n));
}

/** One worker on 64 groups, whose jobs take 50 ms. */
async function givenWorker() {
  const given = await givenSubscriptions(64);
  const { clock, subscriptions } = given;
  await given.subscribe(ID, { pattern: "**", parallel: { concurrency: 1 } });
  const driver = given.drive();
  const generations = new Set<number>();
  let work: Work | undefined;

  /** Runs some jobs, and returns their streams. @param finishes whether a stream is done then */
  async function run(count: number, finishes = (_key: string) => true): Promise<string[]> {
    await clock.run(300);
    work ??= workOf(await given.claim(ID));
    const served: string[] = [];
    while (work !== undefined && served.length < count) {
      const lease: LeaseReference = {
        ...leaseOf(work.subscription) ?? assert.fail(),
        turn: work.turn,
      };
      generations.add(lease.generation);
      served.push(...work.streams.map(({ key }) => key));
      const acks: Acknowledged[] = allOf(work).filter(({ key }) => finishes(key));
      await clock.run(50);
      const result = await clock.until(
        subscriptions.leases.finish(ID, lease, acks, { as: "done" }, true),
      );
      work = "hasMore" in result ? result.next : assert.fail(JSON.stringify(result));
    }
    return served;
  }

  return { write: given.write, run, generations, [Symbol.dispose]: () => driver.stop() };
}

for (const layout of ["demo/USER/JOB", "demo/USER/JOB/question", "demo/team/USER/JOB"]) {
  const keyOf = (user: string, job: number) =>
    layout.replace("USER", user).replace("JOB", `${job}`);

  for (const head of [0, 20]) {
    Deno.test(`users in ${layout} don't wait for another one's backlog, after ${head} jobs`, async () => {
      using worker = await givenWorker();
      const backlog = keys(200, (n) => keyOf("kim", n));
      const others = ["ann", "bob", "eve"].map((user) => keyOf(user, 0));
      await worker.write(...backlog);
      const before = head > 0 ? await worker.run(head) : [];
      await worker.write(...others);
      const served = await worker.run(Infinity);
      for (const key of others) assert.ok(served.indexOf(key) < 6, `${served.indexOf(key)}`);
      assert.deepEqual([...before, ...served].sort(), [...backlog, ...others].sort());
    });
  }
}

Deno.test("a user with few jobs gets as many turns as one with many", async () => {
  using worker = await givenWorker();
  await worker.write(...keys(300, (n) => `demo/kim/${n}`), ...keys(20, (n) => `demo/ann/${n}`));
  const turns = (await worker.run(30)).filter((key) => key.includes("ann")).length;
  assert.ok(turns >= 14 && turns <= 16, `${turns}`);
});

Deno.test("a stream that is given back unfinished waits behind those of other groups", async () => {
  using worker = await givenWorker();
  await worker.write("demo/kim");
  await worker.run(1, () => false);
  await worker.write("demo/ann");
  assert.deepEqual(await worker.run(2, () => false), ["demo/kim", "demo/ann"]);
});

Deno.test("a lease stays in its group if each job has its own folder", async () => {
  using worker = await givenWorker();
  await worker.write(...keys(400, (n) => `demo/${n}/question`));
  assert.equal((await worker.run(Infinity)).length, 400);
  assert.ok(worker.generations.size < 100, `${worker.generations.size} leases`);
});
