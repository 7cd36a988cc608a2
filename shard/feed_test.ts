import assert from "node:assert/strict";
import type { LiveEvent, Watcher } from "../group/mod.ts";
import type { StreamFacts } from "../stream/mod.ts";
import { sliceOf } from "../stream/mod.ts";
import { textOf } from "../tests/fixtures/commands.ts";
import { factsOf } from "../tests/fixtures/facts.ts";
import { fanOutOf, RecordingReader } from "../tests/fixtures/fan_out.ts";
import { SimClock } from "../tests/sim/clock.ts";
import type { FanOut } from "./mod.ts";
import type { GroupAccess } from "./group_access.ts";
import { type Feed, Feeds } from "./feed.ts";

const FACTS = factsOf();

const ENDED: LiveEvent = { from: 3, to: 3, slices: [], closed: false, ended: true };

/** An owner of streams that answers watches when the test says so. */
class Owner {
  readonly near: boolean;
  readonly watchers: Watcher[] = [];
  readonly unwatched: Watcher[] = [];
  readonly answers: PromiseWithResolvers<StreamFacts | undefined>[] = [];
  readonly feeds: Feeds;
  readonly fanOut: FanOut = fanOutOf(new SimClock());
  continues = false;

  /** @param near whether the owner is on the same shard and answers immediately */
  constructor(near = true) {
    this.near = near;
    this.feeds = new Feeds(this as unknown as GroupAccess, this.fanOut); // the parts that feeds use
  }

  watch(_group: number, _key: string, _incarnation: string, watcher: Watcher) {
    this.watchers.push(watcher);
    if (this.near) return FACTS;
    const result = Promise.withResolvers<StreamFacts | undefined>();
    this.answers.push(result);
    return result.promise;
  }

  unwatch(_group: number, _key: string, watcher: Watcher): void {
    this.unwatched.push(watcher);
  }

  async open(incarnation = "i"): Promise<Feed> {
    const feed = await this.feeds.open(0, "demo/a", incarnation);
    assert.ok(feed !== undefined);
    return feed;
  }

  /** Sends an event, and gives all readers their turn. */
  tell(from: number, text: string, more: Partial<LiveEvent> = {}): void {
    this.publish(from, text, more);
    this.fanOut.drain();
  }

  publish(from: number, text: string, more: Partial<LiveEvent> = {}): void {
    const bytes = new TextEncoder().encode(text);
    const to = from + bytes.length;
    this.watchers.at(-1)?.({
      from,
      to,
      slices: [sliceOf(bytes)],
      closed: false,
      ended: false,
      ...more,
    });
  }
}

Deno.test("Feeds.open() watches a stream once, however many read it", async () => {
  const owner = new Owner();
  const [first, second] = [await owner.open(), await owner.open()];
  assert.equal(first, second);
  const other = await owner.open("another incarnation");
  assert.notEqual(other, first);
  assert.equal(owner.watchers.length, 2);
  assert.equal(owner.feeds.size, 2);
});

Deno.test("Feeds.open() watches once when the owner takes its time to answer", async () => {
  const owner = new Owner(false);
  const opening = [owner.open(), owner.open()];
  owner.answers[0]?.resolve(FACTS);
  const [first, second] = await Promise.all(opening);
  assert.equal(first, second);
  assert.equal(await owner.open(), first);
  assert.equal(owner.watchers.length, 1);
});

Deno.test("Feeds.open() answers undefined when the incarnation is not there, and asks again", async () => {
  const owner = new Owner(false);
  const opening = owner.feeds.open(0, "demo/a", "i");
  owner.answers[0]?.resolve(undefined);
  assert.equal(await opening, undefined);
  assert.equal(owner.feeds.size, 0);
  const again = owner.open();
  owner.answers[1]?.resolve(FACTS);
  assert.ok(await again);
});

Deno.test("a Feed tells all readers the same batch, which is rendered once by name", async () => {
  const owner = new Owner();
  const feed = await owner.open();
  const readers = [new RecordingReader(feed), new RecordingReader(feed)];
  owner.tell(3, "new");
  assert.equal(feed.position, 6);
  const [one, two] = readers.map(({ batches }) => batches[0]);
  assert.ok(one !== undefined && one === two);
  let rendered = 0;
  const render = () => `rendered ${++rendered}`;
  assert.equal(one.rendering("sse", render), "rendered 1");
  assert.equal(two.rendering("sse", render), "rendered 1");
  assert.equal(one.rendering("long-poll", render), "rendered 2");
});

Deno.test("a Feed keeps what comes before the owner's answer", async () => {
  const owner = new Owner(false);
  const opening = owner.open();
  owner.tell(3, "early", { closed: true });
  owner.answers[0]?.resolve(FACTS);
  const feed = await opening;
  assert.deepEqual([feed.position, feed.closed, feed.ended], [8, true, false]);
  const ended = new Owner(false);
  const over = ended.open();
  ended.watchers[0]?.(ENDED);
  ended.answers[0]?.resolve(FACTS);
  assert.equal((await over).ended, true);
  assert.equal(ended.feeds.size, 0);
});

Deno.test("a Feed stops watching when its last reader leaves", async () => {
  const owner = new Owner();
  const [feed] = [await owner.open(), await owner.open()];
  const [one, other] = [new RecordingReader(feed).seat, new RecordingReader(feed).seat];
  feed.remove(one);
  assert.deepEqual([owner.unwatched.length, owner.feeds.size], [0, 1]);
  feed.remove(other);
  feed.remove(other);
  assert.deepEqual(owner.unwatched, owner.watchers);
  assert.equal(owner.feeds.size, 0);
  assert.notEqual(await owner.open(), feed);
});

Deno.test("a Feed goes on watching when somebody who asked for it has yet to read", async () => {
  for (const near of [true, false]) {
    const owner = new Owner(near);
    const opening = [owner.open(), owner.open()];
    owner.answers[0]?.resolve(FACTS);
    const [feed] = await Promise.all(opening);
    assert.ok(feed !== undefined);
    feed.remove(new RecordingReader(feed).seat);
    const slow = new RecordingReader(feed);
    owner.tell(3, "new");
    assert.deepEqual(slow.told, ["3-6 new"]);
    assert.deepEqual(owner.unwatched, []);
    feed.remove(slow.seat);
    assert.equal(owner.unwatched.length, 1);
  }
});

Deno.test("a Feed tells the end to everybody, and then leaves the owner alone", async () => {
  const owner = new Owner();
  const feed = await owner.open();
  const [leaver, reader] = [new RecordingReader(feed), new RecordingReader(feed)];
  leaver.onEnd = () => feed.remove(leaver.seat);
  owner.tell(3, "", ENDED);
  assert.deepEqual(reader.told, ["end"]);
  assert.equal(feed.ended, true);
  feed.remove(reader.seat);
  assert.deepEqual(owner.unwatched, []);
  assert.equal(owner.feeds.size, 0);
});

Deno.test("a reader may leave while it is told", async () => {
  const owner = new Owner();
  const feed = await owner.open();
  const [leaver, reader] = [new RecordingReader(feed), new RecordingReader(feed)];
  leaver.onTurn = () => feed.remove(leaver.seat);
  owner.tell(3, "a");
  owner.tell(4, "b");
  assert.deepEqual(reader.told, ["3-4 a", "4-5 b"]);
});

Deno.test("Feed.batchFrom() merges whole events from any position, up to a limit", async () => {
  const owner = new Owner();
  const feed = await owner.open();
  owner.publish(3, "abc");
  owner.publish(6, "de");
  owner.publish(8, "f", { closed: true });
  const shown = (from: number, bytesMax: number): string | undefined => {
    const batch = feed.batchFrom(from, bytesMax);
    return batch && `${textOf(batch.bytes)} ${batch.to} ${batch.upToDate} ${batch.closed}`;
  };
  assert.equal(shown(3, 6), "abcdef 9 true true");
  assert.equal(shown(3, 5), "abcde 8 false false");
  assert.equal(shown(3, 1), "abc 6 false false");
  assert.equal(shown(5, 9), "cdef 9 true true");
  assert.equal(shown(9, 9), " 9 true true");
  assert.deepEqual([shown(2, 9), shown(10, 9)], [undefined, undefined]);
  assert.equal(feed.batchFrom(3, 7), feed.batchFrom(3, 6));
  owner.fanOut.drain();
  assert.equal(shown(3, 6), undefined, "nothing stays once all readers have had their turn");
});

Deno.test("Feed.batchFrom() never skips an event without data", async () => {
  const owner = new Owner();
  const feed = await owner.open();
  owner.publish(3, "a");
  owner.publish(4, "b", { slices: undefined });
  owner.publish(5, "c");
  const texts = [3, 4, 5].map((from) => textOf(feed.batchFrom(from, Infinity)?.bytes));
  assert.deepEqual(texts, ["a", "nothing", "c"]);
});

Deno.test("a Feed's end doesn't overtake its pending data", async () => {
  for (const lost of [false, true]) {
    const owner = new Owner();
    const reader = new RecordingReader(await owner.open());
    owner.publish(3, "a");
    owner.publish(4, "b");
    owner.tell(5, "", { ended: true, lost });
    assert.deepEqual(reader.told, ["3-5 ab", "end"]);
  }
});

Deno.test("a batch has no bytes when there were too many to send along", async () => {
  const owner = new Owner();
  const feed = await owner.open();
  const reader = new RecordingReader(feed);
  owner.tell(3, "much", { slices: undefined });
  assert.deepEqual(reader.told, ["3-7 nothing"]);
});

Deno.test("cancel() gives up a watch that nobody else waits for", async () => {
  const owner = new Owner(false);
  const [one, other] = [owner.open(), owner.open()];
  owner.answers[0]?.resolve(FACTS);
  const feed = await one;
  feed.cancel();
  assert.equal(owner.unwatched.length, 0, "another one is on its way");
  (await other).cancel();
  assert.deepEqual(owner.unwatched, owner.watchers);
});

Deno.test("a feed says whether its stream is over, or its replica can no longer tell", async () => {
  for (const lost of [false, true]) {
    const owner = new Owner();
    const feed = await owner.open();
    owner.watchers[0]?.({ ...ENDED, lost });
    assert.deepEqual([feed.ended, feed.lost], [true, lost]);
  }
});

/** A feed with a reader, whose watch was lost at position 3 and begins again. */
async function resumed() {
  const owner = new Owner(false);
  owner.continues = true;
  const opening = owner.open();
  owner.answers[0]?.resolve(FACTS);
  const feed = await opening;
  const reader = new RecordingReader(feed);
  owner.tell(FACTS.tail, "abc");
  const at = FACTS.tail + 3;
  owner.tell(at, "", { ended: true, lost: true });
  assert.equal(owner.watchers.length, 2);
  const result = async (facts: StreamFacts | undefined) => {
    owner.answers[1]?.resolve(facts);
    await owner.answers[1]?.promise;
    await Promise.resolve();
    owner.fanOut.drain();
  };
  return { owner, feed, reader, at, answer: result };
}

Deno.test("Feeds continues on another node if this one can no longer tell", async () => {
  const { owner, reader, at, answer } = await resumed();
  owner.tell(at + 2, "f");
  await answer({ ...FACTS, tail: at + 2 });
  owner.tell(at + 3, "g");
  assert.deepEqual(reader.told, [
    `${at - 3}-${at} abc`,
    `${at}-${at + 2} nothing`,
    `${at + 2}-${at + 3} f`,
    `${at + 3}-${at + 4} g`,
  ]);
});

Deno.test("Feeds tells readers nothing if they have missed nothing", async () => {
  const { owner, feed, reader, at, answer } = await resumed();
  await answer({ ...FACTS, tail: at });
  assert.equal(reader.told.length, 1);
  assert.equal(await owner.open(), feed, "later readers share it");
});

Deno.test("Feeds ends reads if no node can tell, or messages were lost", async () => {
  for (const facts of [undefined, FACTS]) {
    const { feed, reader, answer } = await resumed();
    await answer(facts);
    assert.equal(reader.told.at(-1), "end");
    assert.deepEqual([feed.ended, feed.lost], [true, true]);
  }
});

Deno.test("Feeds ends a new watch if all readers have left in the meantime", async () => {
  const { owner, feed, reader, at, answer } = await resumed();
  feed.remove(reader.seat);
  await answer({ ...FACTS, tail: at });
  assert.equal(owner.unwatched.length, 2);
});
