import assert from "node:assert/strict";
import type { FoldRequest, FoldResult } from "../../folds/mod.ts";
import { outOfMemory } from "../../folds/memory.ts";
import { type Command, factsOf, LETTER_RETENTION_MS } from "../../stream/mod.ts";
import { LossyAccess } from "../../tests/fixtures/access.ts";
import { appendOf, createOf, openBucketOf, textOf } from "../../tests/fixtures/commands.ts";
import { givenShard } from "../../tests/fixtures/shard.ts";
import { RetentionDriver } from "../streams/retention.ts";
import { FoldDriver } from "./driver.ts";

const KEY = "demo/a";
const PLACE = { incarnation: "f.0.1", offset: 200 };
const SUBSCRIPTION = { id: "/jobs", version: 1 } as const;

/**
 * A stream with a subscription, and a fold with `trim` whose state is all its messages. It counts
 * those that begin with a question mark as skipped.
 */
async function givenTrimmed(stateBytesMax = Infinity) {
  const { clock, shard } = await givenShard();
  const group = shard.group(0);
  const stream = () => group.state.streams.get(KEY) ?? assert.fail();
  const run = async (...commands: Command[]) => {
    for (const command of commands) {
      const result = await clock.until(shard.submit(0, command));
      assert.ok("ok" in result, JSON.stringify(result));
    }
  };
  const settings = { fold: "a", contentType: "text/plain", takes: "all", storeEvery: 4 } as const;
  const parallel = { concurrency: 1, maxAttempts: 2, deadLetters: "dead/all" };
  await run(
    openBucketOf("demo"),
    createOf(KEY),
    { type: "fold", key: KEY, settings: { ...settings, trims: true }, body: undefined },
    {
      type: "open_cursors",
      ...{ ...SUBSCRIPTION, revision: 1, home: 0, pattern: "demo/*", links: [], parallel },
    },
  );
  let [calls, generation] = [0, 0];
  const fold = ({ state, messages }: FoldRequest): Promise<FoldResult> => {
    calls++;
    let [text, folded] = [textOf(state), 0];
    for (const message of messages) {
      if (text.length + message.length > stateBytesMax) break;
      text += textOf(message);
      folded++;
    }
    const failure = folded < messages.length ? { failure: outOfMemory(2 ** 20) } : {};
    const next = new TextEncoder().encode(text);
    const skipped = messages.slice(0, folded).filter((one) => textOf(one).startsWith("?")).length;
    return Promise.resolve({ state: next, folded, skipped, ...failure });
  };
  const access = new LossyAccess(shard, clock);
  const options = { shard, access, clock, memoryBytes: 2 ** 20, tier: undefined, log: assert.fail };
  const [driver, limits] = [
    new FoldDriver({ ...options, executor: { fold } }),
    new RetentionDriver(shard, clock, assert.fail),
  ];
  return {
    run,
    driver,
    stream,
    clock,
    group,
    calls: () => calls,
    append: (...texts: string[]) => run(...texts.map((text) => appendOf(KEY, text))),
    /** A worker gets the stream, and processes it up to an offset. */
    work: (offset: number) =>
      run(
        { type: "offer_streams", ...SUBSCRIPTION, generation: ++generation, limit: 1 },
        {
          type: "ack",
          ...{ ...SUBSCRIPTION, generation, end: { as: "done" }, acks: [{ key: KEY, offset }] },
        },
      ),
    async giveUp(from: number, to: number) {
      const claim = { ...SUBSCRIPTION, generation: ++generation }, { incarnation } = stream();
      await run(
        { type: "offer_streams", ...claim, limit: 1 },
        { type: "ack", ...claim, end: { as: "failed", givesUp: true }, acks: [] },
        { type: "give_up", ...SUBSCRIPTION, key: KEY, incarnation, from, to, place: PLACE },
      );
    },
    cursorSet: () => group.state.cursorSets.get(SUBSCRIPTION.id) ?? assert.fail(),
    /** Waits, and returns the number of bytes that are deleted then. */
    async deleted() {
      await clock.run(3_000);
      const { earliest } = factsOf(stream());
      assert.equal(stream().rare?.snapshot?.length ?? 0, earliest, "the state has all of them");
      return earliest;
    },
    async state() {
      const question = { key: KEY, touch: false, wantsState: true };
      const result = await clock.until(driver.stateOf(group, question));
      return "folded" in result ? textOf(result.folded?.state) : assert.fail();
    },
    [Symbol.dispose]() {
      driver.stop();
      limits.stop();
    },
  };
}

Deno.test("trim only deletes what workers have processed, however far the state is", async () => {
  using given = await givenTrimmed();
  await given.append("ab", "cd", "ef", "gh", "ij");
  assert.equal(await given.deleted(), 0);
  assert.equal(await given.state(), "abcdefghij");
  await given.work(2);
  assert.equal(await given.deleted(), 0, "less than snapshot_every");
  await given.work(5);
  assert.equal(await given.deleted(), 4, "only whole messages");
  await given.append("kl");
  await given.work(10);
  assert.equal(await given.deleted(), 10);
  await given.append("mn");
  await given.work(14);
  assert.equal(await given.deleted(), 14);
  assert.equal(await given.state(), "abcdefghijklmn");
});

Deno.test("a fold that waits for workers does no work, and isn't behind", async () => {
  using given = await givenTrimmed();
  await given.append("abcdef", "gh");
  await given.work(5);
  await given.deleted();
  const { due, dueMs, lagBytes } = given.driver.facts();
  assert.deepEqual([given.calls(), due, dueMs, lagBytes], [0, 0, 0, 0]);
});

Deno.test("trim keeps an event that is to be processed once more", async () => {
  using given = await givenTrimmed();
  await given.append("ab");
  await given.work(2);
  const events = [{ key: KEY, incarnation: given.stream().incarnation, from: 0, until: 2 }];
  await given.run({ type: "retry", ...SUBSCRIPTION, events });
  await given.append("cd", "ef");
  assert.equal(await given.deleted(), 0);
});

for (const end of ["it is resolved", "its time is over", "a limit deletes it"]) {
  Deno.test(`trim keeps the event of an open dead letter until ${end}`, async () => {
    using given = await givenTrimmed();
    await given.append("ab", "cd", "ef");
    await given.giveUp(0, 2);
    await given.work(6);
    assert.equal(await given.deleted(), 0);
    if (end === "it is resolved") {
      const { incarnation } = given.stream();
      const events = [{ key: KEY, incarnation, from: 0, until: 2, isTracked: true }];
      await given.run({
        type: "change_letters",
        ...SUBSCRIPTION,
        action: "discard",
        place: PLACE,
        events,
      });
    } else if (end === "its time is over") {
      // A week of simulated timers would take minutes.
      const letter = given.cursorSet().queue?.letters.get(given.stream(), 2) ?? assert.fail();
      Object.assign(letter, { sinceMs: letter.sinceMs - LETTER_RETENTION_MS + 7_500 });
      assert.equal(await given.deleted(), 0);
    } else await given.run({ type: "retain", key: KEY, retention: { maxBytes: 4 } });
    assert.equal(await given.deleted(), 6);
    const { queue, loss } = given.cursorSet();
    assert.deepEqual([queue?.givenUp, loss?.messages ?? 0], [0, Number(end !== "it is resolved")]);
  });
}

Deno.test("trim goes on once the subscription is deleted", async () => {
  using given = await givenTrimmed();
  await given.append("ab", "cd");
  assert.equal(await given.deleted(), 0);
  await given.run({ type: "close_cursors", id: SUBSCRIPTION.id, revision: 2 });
  assert.equal(await given.deleted(), 4);
});

Deno.test("a limit doesn't wait for workers, but takes no more from them because of trim", async () => {
  using given = await givenTrimmed();
  await given.run({ type: "retain", key: KEY, retention: { maxBytes: 8 } });
  await given.append("ab", "cd", "ef", "gh", "ij");
  assert.equal(await given.deleted(), 2);
  await given.append("kl", "mn");
  assert.equal(await given.deleted(), 6);
  assert.equal(await given.state(), "abcdefghijklmn");
});

Deno.test("a fold that runs out of memory takes no events from workers either", async () => {
  using given = await givenTrimmed(6);
  await given.append("ab", "cd", "ef", "gh");
  assert.equal(await given.state(), "abcdef");
  assert.equal(await given.deleted(), 0);
});

Deno.test("trim leaves a stream to its limit until the fold uses a message", async () => {
  using given = await givenTrimmed();
  await given.run({ type: "close_cursors", id: SUBSCRIPTION.id, revision: 2 });
  const earliest = async () => (await given.clock.run(3_000), factsOf(given.stream()).earliest);
  await given.append("?a", "?b", "?c", "?d");
  assert.equal(await earliest(), 0);
  const calls = given.calls();
  assert.deepEqual([await earliest(), given.calls(), given.driver.facts().due], [0, calls, 0]);
  await given.run({ type: "retain", key: KEY, retention: { maxBytes: 8 } });
  await given.append("?e");
  assert.equal(await earliest(), 2);
  await given.append("?f", "ok", "?g");
  assert.equal(await earliest(), 16);
});

Deno.test("trim goes on with skipped messages after the fold has published a state", async () => {
  using given = await givenTrimmed();
  await given.run({ type: "close_cursors", id: SUBSCRIPTION.id, revision: 2 });
  await given.append("good");
  assert.equal(await given.deleted(), 4);
  // The state leaves the cache.
  await given.clock.run(61_000);
  await given.append("?bad");
  assert.equal(await given.deleted(), 8);
});
