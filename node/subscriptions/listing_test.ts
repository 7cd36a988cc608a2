import assert from "node:assert/strict";
import type { FieldsOf } from "../../shard/mod.ts";
import type { OfferedStream } from "../../stream/mod.ts";
import { createOf } from "../../tests/fixtures/commands.ts";
import { givenSubscriptions, workOf } from "../../tests/fixtures/subscriptions.ts";
import { leaseOf } from "./leases.ts";

const ID = "demo/workers";
const GROUPS = 8;
const LIMIT = 120;

async function given() {
  const all = await givenSubscriptions(GROUPS), { clock, streams, subscriptions } = all;
  let made = 0;
  return {
    ...all,
    /** Returns new keys in a group, or in any. */
    keys(count: number, group?: number): string[] {
      const keys: string[] = [];
      while (keys.length < count) {
        const key = `demo/s${made++}`;
        if (group === undefined || streams.homeOf(key) === group) keys.push(key);
      }
      return keys;
    },
    async createEmpty(keys: string[]) {
      for (const key of keys) await clock.until(streams.create(createOf(key), "make"));
    },
    async list(prefix?: string) {
      const found = await clock.until(subscriptions.get(ID, LIMIT, prefix));
      return "streams" in found ? found : assert.fail(JSON.stringify(found));
    },
  };
}

const keysIn = (streams: readonly OfferedStream[]) => streams.map(({ key }) => key);

Deno.test("get() fetches few more streams than it lists, and counts all", async () => {
  const { access, subscribe, write, keys, list } = await given();
  await subscribe(ID);
  await write(...keys(5 * LIMIT));
  let fetched = 0;
  const ask = access.ask.bind(access);
  access.ask = (group, question, fields) => {
    if (question === "linked") fetched += (fields as FieldsOf<"linked">).limit;
    return ask(group, question, fields);
  };
  const { streams, more, open, messages } = await list();
  assert.deepEqual([streams.length, more], [LIMIT, true]);
  assert.deepEqual([open, messages?.waiting], [5 * LIMIT, 5 * LIMIT]);
  assert.equal(fetched, 2 * LIMIT);
});

Deno.test("get() lists all streams up to its limit, even if one group has them", async () => {
  const { subscribe, write, createEmpty, keys, list } = await given();
  await subscribe(ID);
  const idle = keys(LIMIT - 10, 3), waiting = keys(10);
  await createEmpty(idle);
  await write(...waiting);
  const found = await list();
  assert.deepEqual(keysIn(found.streams), [...waiting.sort(), ...idle.sort()]);
  assert.equal(found.more, false);
  await createEmpty(keys(1, 3));
  assert.equal((await list()).more, true);
});

Deno.test("get() lists 100 failing streams of one group first", async () => {
  const { clock, subscriptions, subscribe, write, claim, keys, list } = await given();
  await subscribe(ID, { parallel: { concurrency: 1 } });
  const others = keys(3 * LIMIT), failing = keys(100, 3);
  await write(...failing);
  for (const _ of failing) {
    const { subscription, turn } = workOf(await claim(ID));
    const lease = { ...leaseOf(subscription) ?? assert.fail(), turn };
    const end = { as: "failed", error: "broken", pauseMs: 600_000 } as const;
    await clock.until(subscriptions.leases.finish(ID, lease, [], end, false));
  }
  await write(...others);
  const found = await list();
  assert.deepEqual(keysIn(found.streams.slice(0, 100)), failing.sort());
  assert.deepEqual([found.streams.length, found.failing, found.more], [LIMIT, 100, true]);
});

Deno.test("get() lists the waiting streams of one group before the idle ones of others", async () => {
  const { subscribe, write, createEmpty, keys, list } = await given();
  await subscribe(ID);
  await createEmpty(keys(3 * LIMIT));
  const waiting = keys(100, 3);
  await write(...waiting);
  assert.deepEqual(keysIn((await list()).streams.slice(0, 100)), waiting.sort());
});

Deno.test("get() lists the links of one group with their offsets", async () => {
  const { subscribe, write, createEmpty, keys, list } = await given();
  const links = keys(100, 3);
  await write(...links);
  await subscribe(ID, { links });
  await createEmpty(keys(3 * LIMIT));
  const listed = (await list()).streams.filter(({ explicit }) => explicit);
  assert.ok(listed.length > 0);
  assert.deepEqual(listed.filter(({ tail }) => tail === 0), []);
});

Deno.test("get() lists the first streams of a prefix", async () => {
  const { subscribe, write, keys, list } = await given();
  await subscribe(ID);
  const all = keys(5 * LIMIT).reverse();
  await write(...all);
  assert.deepEqual(keysIn((await list("demo/s")).streams), all.sort().slice(0, LIMIT));
});
