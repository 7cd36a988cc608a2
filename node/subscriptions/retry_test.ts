import assert from "node:assert/strict";
import { formatOffset, parseOffset } from "../../protocol/mod.ts";
import { appendOf, createOf } from "../../tests/fixtures/commands.ts";
import { DONE, givenSubscriptions } from "../../tests/fixtures/subscriptions.ts";
import { countSubscriptions } from "./facts.ts";
import { listLetters } from "./letter_pages.ts";
import { retryEvents } from "./retry.ts";

const ID = "demo/workers";
const FAILURES = "failures/all";
const JSON_TYPE = { contentType: "application/json" };

/** A subscription that gives up events after the first failure. */
async function given() {
  const all = await givenSubscriptions();
  const { clock, streams, subscribe, write, sent } = all;
  await clock.until(streams.create(createOf(FAILURES, JSON_TYPE), "make"));
  await subscribe(ID, {
    delivery: "webhook",
    url: "https://hooks.example/",
    wakeStream: undefined,
    parallel: { concurrency: 10, maxAttempts: 1, deadLetters: FAILURES },
  });
  const driver = all.drive();
  /** Appends events that can't be processed. */
  const fail = async (...keys: string[]) => {
    all.receive = () => ({ status: 500, body: undefined });
    await write(...keys);
    await clock.run(2_000);
    all.receive = () => DONE;
  };
  /** Appends a message to the stream for failures. */
  const note = async (message: unknown) => {
    const text = `${JSON.stringify(message)},`;
    assert.ok("ok" in await clock.until(streams.append(appendOf(FAILURES, text, JSON_TYPE))));
  };
  /** Lets workers have all given up events once more. Returns how many, and which they got. */
  const retryAll = async () => {
    sent.length = 0;
    const counts = { events: 0, gone: 0 };
    let from: number | "start" = "start";
    for (let isOver = false; !isOver;) {
      const result = await clock.until(retryEvents(all, ID, from));
      assert.ok("events" in result, JSON.stringify(result));
      counts.events += result.events;
      counts.gone += result.gone;
      isOver = !result.more;
      from = parseOffset(result.next_offset) as number; // the server's own
    }
    await clock.run(2_000);
    return { ...counts, got: sent.map(({ streams: [stream] }) => stream?.path).sort() };
  };
  return { ...all, driver, fail, note, retryAll };
}

Deno.test("events that were given up are processed once more, if they are still there", async () => {
  const { clock, streams, driver, fail, retryAll } = await given();
  await fail("demo/a", "demo/b", "demo/c");
  await clock.until(streams.delete({ type: "delete", key: "demo/b" }));
  assert.deepEqual(await retryAll(), { events: 2, gone: 1, got: ["a", "c"] });
  driver.stop();
});

Deno.test("other messages in the stream for failures don't matter, however long they are", async () => {
  const { driver, fail, note, retryAll } = await given();
  await note("x".repeat(300_000));
  await fail("demo/a");
  await note({ subscription: "workers", stream: "a" });
  await note("x".repeat(600_000));
  await fail("demo/b");
  assert.deepEqual(await retryAll(), { events: 2, gone: 0, got: ["a", "b"] });
  driver.stop();
});

Deno.test("a message in the stream for failures can't give workers a stream of others", async () => {
  const { clock, streams, driver, write, note, retryAll } = await given();
  await write("demo/private/a");
  const request = { key: "demo/private/a", from: "start", maxBytes: 1, touch: false } as const;
  const read = await clock.until(Promise.resolve(streams.read(request)));
  const { incarnation, tail } = "plan" in read ? read.plan.facts : assert.fail();
  const event = { incarnation, offset: formatOffset(0), end_offset: formatOffset(tail) };
  await note({ subscription: "workers", stream: "private/a", ...event });
  assert.deepEqual(await retryAll(), { events: 0, gone: 1, got: [] });
  driver.stop();
});

Deno.test("a letter that a recovery has cut off is written again, once", async () => {
  const all = await given(), { clock, groups, streams, driver, fail, retryAll } = all;
  await fail("demo/a");
  const letters = groups[streams.homeOf(FAILURES)]?.state.streams.get(FAILURES) ?? assert.fail();
  // This puts the offset of the first letter into a gap, although its bytes stay.
  letters.gaps = [0, 1];
  await clock.run(15_000);
  const list = await clock.until(listLetters(all, ID, "start"));
  assert.deepEqual("letters" in list && list.letters.map(({ status }) => status), ["open", "open"]);
  assert.deepEqual((await retryAll()).got, ["a"]);
  driver.stop();
});

Deno.test("an event gets its letter if a recovery has set its cursor behind a later letter", async () => {
  const { groups, streams, clock, write, driver, fail, retryAll } = await given();
  await write("demo/a");
  await clock.run(2_000);
  await fail("demo/a");
  const { state } = groups[streams.homeOf("demo/a")] ?? assert.fail();
  const stream = state.streams.get("demo/a") ?? assert.fail();
  state.recoveries.add({ formation: "earlier", index: 0, number: 1 });
  state.cursorSets.beginAt(
    state.cursorSets.get(ID) ?? assert.fail(),
    stream,
    0,
    state.index + 1,
    0,
  );
  await fail();
  assert.equal((await retryAll()).events, 2);
  driver.stop();
});

Deno.test("an open letter whose event expires is a loss, of which nodes warn for an hour", async () => {
  const { groups, streams, clock, driver, fail } = await given();
  await clock.until(streams.create(createOf("demo/a", { ttlSeconds: 5 }), "make"));
  await fail("demo/a");
  await clock.run(15_000);
  const { lost, losing } = driver.facts();
  assert.deepEqual([lost, losing], [1, [ID]]);
  driver.stop();
  await clock.run(3_600_000);
  assert.deepEqual(countSubscriptions(groups, undefined).losing, []);
});
