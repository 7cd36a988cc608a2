import assert from "node:assert/strict";
import {
  bucketWatch,
  type LiveEvent,
  NO_LEADER,
  type ReadRequest,
  type ReadResult,
  watchedFrom,
  type Watcher,
} from "../group/mod.ts";
import { sliceOf } from "../stream/mod.ts";
import { textOf } from "../tests/fixtures/commands.ts";
import { factsOf } from "../tests/fixtures/facts.ts";
import { fanOutOf, RecordingReader } from "../tests/fixtures/fan_out.ts";
import { SimClock } from "../tests/sim/clock.ts";
import type { FanOut } from "./mod.ts";
import { Feed } from "./feed.ts";
import { Feeds } from "./feeds.ts";

const FACTS = factsOf();

const WATCHED = watchedFrom(FACTS), GONE = { refused: "stream_not_found" } as const;
const READ = { key: "demo/a", from: 3, maxBytes: 100, touch: true } as const;

const ENDED: LiveEvent = { from: 3, to: 3, slices: [], closed: false, ended: true };

/** An owner of streams that answers watches when the test says so. */
class Owner {
  readonly near: boolean;
  readonly watchers: Watcher[] = [];
  readonly unwatched: Watcher[] = [];
  readonly answers: PromiseWithResolvers<ReadResult>[] = [];
  readonly feeds: Feeds;
  readonly clock = new SimClock();
  readonly fanOut: FanOut = fanOutOf(this.clock);
  facts = FACTS;
  reads = 0;
  continues = false;

  /** @param near whether the owner is on the same shard and answers immediately */
  constructor(near = true) {
    this.near = near;
    this.feeds = new Feeds(this, this.fanOut);
  }

  read(_group: number, _request: ReadRequest, watcher?: Watcher) {
    this.reads++;
    if (watcher === undefined) return GONE;
    this.watchers.push(watcher);
    if (this.near) return watchedFrom(this.facts);
    const result = Promise.withResolvers<ReadResult>();
    this.answers.push(result);
    return result.promise;
  }

  unwatch(_group: number, _key: string, watcher: Watcher): void {
    this.unwatched.push(watcher);
  }

  async open(incarnation = "i"): Promise<Feed> {
    const feed = await this.feeds.open(0, "demo/a", incarnation);
    assert.ok(feed instanceof Feed);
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
  assert.equal(await owner.open("another incarnation"), other);
});

Deno.test("Feeds.open() watches once when the owner takes its time to answer", async () => {
  const owner = new Owner(false);
  const opening = [owner.open(), owner.open()];
  owner.answers[0]?.resolve(WATCHED);
  const [first, second] = await Promise.all(opening);
  assert.equal(first, second);
  assert.equal(await owner.open(), first);
  assert.equal(owner.watchers.length, 1);
});

Deno.test("Feeds.open() says why when the incarnation is not there, and asks again", async () => {
  const owner = new Owner(false);
  const opening = owner.feeds.open(0, "demo/a", "i");
  owner.answers[0]?.resolve(GONE);
  assert.equal(await opening, GONE);
  assert.equal(owner.feeds.size, 0);
  const again = owner.open();
  owner.answers[1]?.resolve(WATCHED);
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
  owner.answers[0]?.resolve(WATCHED);
  const feed = await opening;
  assert.deepEqual([feed.position, feed.closed, feed.ended], [8, true, false]);
  const ended = new Owner(false);
  const over = ended.open();
  ended.watchers[0]?.(ENDED);
  ended.answers[0]?.resolve(WATCHED);
  assert.equal((await over).ended, true);
  assert.equal(ended.feeds.size, 0);
});

Deno.test("a Feed stops watching within a second after its last reader has left", async () => {
  const owner = new Owner();
  const [feed] = [await owner.open(), await owner.open()];
  const [one, other] = [new RecordingReader(feed).seat, new RecordingReader(feed).seat];
  feed.remove(one);
  await owner.clock.run(5_000);
  assert.deepEqual([owner.unwatched.length, owner.feeds.size], [0, 1]);
  feed.remove(other);
  feed.remove(other);
  await owner.clock.run(1_000);
  assert.deepEqual(owner.unwatched, owner.watchers);
  assert.equal(await owner.clock.step(), false, "no timer is left");
  assert.equal(owner.feeds.size, 0);
  assert.notEqual(await owner.open(), feed);
});

Deno.test("a Feed goes on watching when somebody who asked for it has yet to read", async () => {
  for (const near of [true, false]) {
    const owner = new Owner(near);
    const opening = [owner.open(), owner.open()];
    owner.answers[0]?.resolve(WATCHED);
    const [feed] = await Promise.all(opening);
    assert.ok(feed !== undefined);
    feed.remove(new RecordingReader(feed).seat);
    await owner.clock.run(5_000);
    const slow = new RecordingReader(feed);
    owner.tell(3, "new");
    assert.deepEqual(slow.told, ["3-6 new"]);
    assert.deepEqual(owner.unwatched, []);
    feed.remove(slow.seat);
    await owner.clock.run(1_000);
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
  owner.answers[0]?.resolve(WATCHED);
  const feed = await one;
  feed.cancel();
  await owner.clock.run(5_000);
  assert.equal(owner.unwatched.length, 0, "another one is on its way");
  (await other).cancel();
  await owner.clock.run(1_000);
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
  owner.answers[0]?.resolve(WATCHED);
  const feed = await opening;
  const reader = new RecordingReader(feed);
  owner.tell(FACTS.tail, "abc");
  const at = FACTS.tail + 3;
  owner.tell(at, "", { ended: true, lost: true });
  assert.equal(owner.watchers.length, 2);
  const result = async (found: ReadResult) => {
    owner.answers[1]?.resolve(found);
    await owner.answers[1]?.promise;
    await Promise.resolve();
    owner.fanOut.drain();
  };
  return { owner, feed, reader, at, answer: result };
}

Deno.test("Feeds continues on another node if this one can no longer tell", async () => {
  const { owner, reader, at, answer } = await resumed();
  owner.tell(at + 2, "f");
  await answer(watchedFrom({ ...FACTS, tail: at + 2 }));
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
  await answer(watchedFrom({ ...FACTS, tail: at }));
  assert.equal(reader.told.length, 1);
  assert.equal(await owner.open(), feed, "later readers share it");
});

Deno.test("Feeds ends reads if no node can tell, messages were lost, or the stream is gone", async () => {
  for (const result of [NO_LEADER, WATCHED, GONE]) {
    const { owner, feed, reader, answer } = await resumed();
    await answer(result);
    assert.equal(reader.told.at(-1), "end");
    assert.deepEqual([feed.ended, feed.lost], [true, result !== GONE]);
    assert.deepEqual([owner.unwatched.length, owner.feeds.size], [1, 0]);
  }
});

Deno.test("Feeds ends a new watch if all readers have left in the meantime", async () => {
  const { owner, feed, reader, at, answer } = await resumed();
  feed.remove(reader.seat);
  await owner.clock.run(1_000);
  await answer(watchedFrom({ ...FACTS, tail: at }));
  assert.deepEqual([owner.unwatched.length, owner.feeds.size], [2, 0]);
});

Deno.test("Feeds resumes no watch without readers, and none for the new streams of a bucket", async () => {
  for (const key of ["demo/a", bucketWatch("demo")]) {
    const owner = new Owner();
    owner.continues = true;
    const feed = await owner.feeds.open(0, key, "i");
    assert.ok(feed instanceof Feed);
    if (key === "demo/a") feed.cancel();
    owner.watchers[0]?.({ ...ENDED, lost: true });
    assert.deepEqual([feed.lost, owner.watchers.length, owner.feeds.size], [true, 1, 0]);
  }
});

Deno.test("a long-poll that comes back finds its feed, and still reads for itself", async () => {
  const owner = new Owner();
  const { feed } = await owner.feeds.read(0, READ);
  feed?.cancel();
  for (let poll = 1; poll <= 10; poll++) {
    await owner.clock.run(450);
    assert.equal(await owner.feeds.read(0, READ), GONE, "whatever the feed knows");
    assert.equal(owner.feeds.find(READ.key, FACTS.incarnation, true), feed);
    feed?.cancel();
  }
  assert.deepEqual([owner.reads, owner.watchers.length, owner.unwatched], [11, 1, []]);
});

Deno.test("a feed without readers extends no TTL", async () => {
  for (const touch of [true, false]) {
    const owner = new Owner();
    owner.facts = { ...FACTS, ttlSeconds: 1 };
    (await owner.feeds.read(0, { ...READ, touch })).feed?.cancel();
    assert.equal(owner.unwatched.length, touch ? 1 : 0);
  }
});

Deno.test("feeds without readers only take spare memory, and close() ends them", async () => {
  const owner = new Owner();
  owner.feeds.spareReaders = () => 2;
  for (const id of "abc") {
    (await owner.feeds.read(0, { ...READ, key: `demo/${id}` })).feed?.cancel();
  }
  assert.deepEqual(owner.unwatched, owner.watchers.slice(0, 1));
  owner.feeds.close();
  assert.deepEqual(owner.unwatched, owner.watchers);
  assert.equal(await owner.clock.step(), false, "no timer is left");
});

Deno.test("of a crowd's reads only one watches, and a watch beside it is ended", async () => {
  const owner = new Owner(false);
  const [first] = Array.from({ length: 100 }, () => owner.feeds.read(0, READ));
  const opening = owner.open(FACTS.incarnation);
  assert.equal(owner.watchers.length, 2, "open() doesn't wait for a read, which may be slow");
  for (const { resolve } of owner.answers) resolve(WATCHED);
  assert.equal((await first)?.feed, await opening);
  assert.deepEqual(owner.unwatched, owner.watchers.slice(1));
});
