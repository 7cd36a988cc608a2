/**
 * Changes must not become more expensive if there is more data. Each row of {@linkcode OPERATIONS}
 * is measured with some items and with ten times as many.
 *
 * @module
 */

import assert from "node:assert/strict";
import { type Command, type CreateStream, sliceOf } from "../../stream/mod.ts";
import { isLong } from "../long.ts";
import { type CountedNode, givenNode, type Work } from "./work.ts";

/** An operation, and the items that there can be many of. */
interface Operation {
  readonly name: string;
  /** The smaller number of items. */
  readonly few: number;
  /** `all`: groups are what there is more of. @default 8 */
  readonly groups?: number | "all";
  /** Creates this number of items. */
  readonly prepare: (node: CountedNode, count: number) => Promise<void>;
  readonly run: (node: CountedNode) => Promise<object>;
}

/** The smaller number of messages of a stream. */
const MESSAGES = isLong ? 2_000 : 1_000;

type Subscribe = Extract<Command, { type: "subscribe" }>;

function subscribe(node: CountedNode, name: string, more: Partial<Subscribe>) {
  return node.subscriptions.change({
    type: "subscribe",
    id: `demo/${name}`,
    digest: name,
    delivery: "webhook",
    url: "http://127.0.0.1:1/",
    leaseMs: 30_000,
    origin: "http://127.0.0.1:4437/demo",
    links: [],
    ...more,
  });
}

function link(node: CountedNode, names: readonly string[], linked = true) {
  const links = names.map((name) => ({ key: `demo/${name}`, linked }));
  return node.subscriptions.change({ type: "relink", id: "demo/named", links });
}

function namesOf(count: number): string[] {
  return Array.from({ length: count }, (_, at) => `chat-${at}`);
}

async function subscribeByName(node: CountedNode, count: number): Promise<void> {
  await node.until(subscribe(node, "named", { links: ["demo/first"] }));
  await node.until(link(node, namesOf(count)));
}

/** Creates subscriptions with different patterns, like an application with one for each user. */
async function subscribeMany(node: CountedNode, count: number): Promise<void> {
  await node.until(node.buckets.create("demo"));
  for (let at = 0; at < count; at++) {
    await node.until(subscribe(node, `${at}`, { id: `/${at}`, pattern: `demo/user-${at}/**` }));
  }
  await node.until(create(node, "user-7/notes"));
  await node.until(append(node, "user-7/notes"));
}

function create(node: CountedNode, name: string, fork?: CreateStream["fork"]) {
  const command = { type: "create", key: `demo/${name}`, closed: false, fork } as const;
  return node.streams.create(command, "make");
}

/** A path of its own, as applications have one for each of their users. */
function createOwn(node: CountedNode, at: number) {
  const command = { type: "create", key: `user-${at}/notes`, closed: false } as const;
  return node.streams.create(command, "make");
}

async function createMany(node: CountedNode, count: number): Promise<void> {
  for (let at = 0; at < count; at++) await node.until(createOwn(node, at));
}

function fold(node: CountedNode, bucket: string) {
  const request = { fold: "json-merge-patch", storeEvery: 1_000, trims: false } as const;
  return node.folds.changeBucket(bucket, request);
}

async function foldMany(node: CountedNode, count: number): Promise<void> {
  await createMany(node, count);
  for (let at = 1; at < count; at++) await node.until(fold(node, `user-${at}`));
}

/** Readers wait for events of as many streams. */
async function followMany(node: CountedNode, count: number): Promise<void> {
  await node.until(create(node, "chat"));
  for (let at = 0; at < count; at++) {
    const answer = await node.until(create(node, `chat-${at}`));
    assert.ok("ok" in answer && answer.ok === "created");
    const { incarnation } = answer.facts;
    const feed = await node.until(
      Promise.resolve(node.streams.watch(`demo/chat-${at}`, incarnation)),
    );
    assert.ok(feed !== undefined);
  }
}

function produce(node: CountedNode, id: string) {
  const body = { data: sliceOf(new TextEncoder().encode("event")) };
  const contentType = "application/octet-stream";
  const command = { type: "append", key: "demo/chat", contentType, closed: false, body } as const;
  return node.streams.append({ ...command, producer: { id, epoch: 0, seq: 0 } });
}

async function produceMany(node: CountedNode, count: number): Promise<void> {
  await node.until(create(node, "chat"));
  for (let at = 0; at < count; at++) await node.until(produce(node, `${at}`));
}

/** Subscribes to many streams and appends to one of them, so that a worker can claim it. */
async function waitForWorker(node: CountedNode, count: number): Promise<void> {
  await node.until(create(node, "first"));
  const wakes = { delivery: "pull-wake", url: undefined, wakeStream: "demo/wakes" } as const;
  await node.until(subscribe(node, "named", { ...wakes, links: ["demo/first"] }));
  await node.until(link(node, namesOf(count)));
  await node.until(append(node, "first"));
}

/** Creates a bucket with one stream, and deletes the stream. */
async function leaveBucket(node: CountedNode): Promise<void> {
  await node.until(createOwn(node, -1));
  await node.until(node.streams.delete({ type: "delete", key: "user--1/notes" }));
}

function append(node: CountedNode, name: string) {
  const body = { data: sliceOf(new TextEncoder().encode("event")) };
  const key = `demo/${name}`;
  const contentType = "application/octet-stream";
  return node.streams.append({ type: "append", key, contentType, closed: false, body });
}

async function fork(node: CountedNode, name: string, count: number): Promise<void> {
  for (let at = 0; at < count; at++) {
    await node.until(create(node, `${name}-${at}`, { source: "demo/source", subOffset: 0 }));
  }
}

/** Creates forks of a stream with a snapshot. Some of them are older than the snapshot. */
async function forkMany(node: CountedNode, older: number, younger: number): Promise<void> {
  await node.until(create(node, "source"));
  for (let at = 0; at < 2; at++) await node.until(append(node, "source"));
  await fork(node, "older", older);
  const published = await node.until(publish(node, "source", 5));
  assert.ok("ok" in published && published.ok === "published", JSON.stringify(published));
  await fork(node, "younger", younger);
}

/** Creates a stream with this number of messages. */
async function appendMany(node: CountedNode, count: number): Promise<void> {
  await node.until(create(node, "long"));
  for (let at = 0; at < count; at += 1_000) {
    await node.until(Promise.all(Array.from({ length: 1_000 }, () => append(node, "long"))));
  }
}

function publish(node: CountedNode, name: string, offset: number) {
  const object = { number: offset, term: 1, length: 5 };
  const snapshot = { offset, contentType: "text/plain", object, digest: "d" };
  return node.submit({ type: "publish", key: `demo/${name}`, ...snapshot });
}

function remove(node: CountedNode, name: string) {
  return node.streams.delete({ type: "delete", key: `demo/${name}` });
}

function listPage(node: CountedNode) {
  return node.listings.streams("demo", { prefix: "", after: "chat-5", limit: 10 });
}

/** Creates this number of streams in one bucket. */
async function fillBucket(node: CountedNode, count: number): Promise<void> {
  for (let at = 0; at < count; at++) await node.until(create(node, `chat-${at}`));
}

const OPERATIONS: readonly Operation[] = [
  {
    name: "creating a stream in a bucket with many",
    few: 100,
    prepare: fillBucket,
    run: (node) => create(node, "another"),
  },
  {
    name: "deleting a stream of a bucket with many",
    few: 100,
    prepare: fillBucket,
    run: (node) => remove(node, "chat-7"),
  },
  {
    name: "listing a page of streams of a bucket with many",
    few: 100,
    prepare: async (node, count) => {
      await fillBucket(node, count);
      // The first listing sorts them.
      await node.until(listPage(node));
    },
    run: listPage,
  },
  {
    name: "appending to a stream with many messages",
    few: MESSAGES,
    groups: 1,
    prepare: appendMany,
    run: (node) => append(node, "long"),
  },
  {
    name: "reading from the middle of a stream with many messages",
    few: MESSAGES,
    groups: 1,
    prepare: appendMany,
    run: async (node) => {
      const request = { key: "demo/long", from: 5_000, maxBytes: 100, touch: false } as const;
      return await node.streams.read(request);
    },
  },
  {
    name: "creating a stream in a bucket of its own",
    few: 50,
    prepare: createMany,
    run: (node) => createOwn(node, -1),
  },
  {
    name: "creating a stream in a bucket of its own, with many groups",
    few: 8,
    groups: "all",
    prepare: () => Promise.resolve(),
    run: (node) => createOwn(node, -1),
  },
  {
    name: "deleting a bucket",
    few: 50,
    prepare: async (node, count) => {
      await createMany(node, count);
      await leaveBucket(node);
    },
    run: (node) => node.buckets.delete("user--1"),
  },
  {
    name: "deleting a bucket, with many groups",
    few: 8,
    groups: "all",
    prepare: leaveBucket,
    run: (node) => node.buckets.delete("user--1"),
  },
  {
    name: "listing the streams of a small bucket, with many groups",
    few: 8,
    groups: "all",
    prepare: (node) => node.until(createOwn(node, -1)).then(() => {}),
    run: (node) => node.listings.streams("user--1", { prefix: "", after: "", limit: 100 }),
  },
  {
    name: "folding the streams of a bucket",
    few: 50,
    prepare: foldMany,
    run: (node) => fold(node, "user-0"),
  },
  {
    name: "folding the streams of a bucket, with many groups",
    few: 8,
    groups: "all",
    prepare: (node) => createMany(node, 1),
    run: (node) => fold(node, "user-0"),
  },
  {
    name: "an append, with many readers of other streams",
    few: 100,
    prepare: followMany,
    run: (node) => append(node, "chat"),
  },
  {
    name: "an append of a new producer to a stream with many",
    few: 100,
    prepare: produceMany,
    run: (node) => produce(node, "new"),
  },
  {
    name: "claiming work of a subscription that names many streams",
    few: 100,
    prepare: waitForWorker,
    run: (node) => node.subscriptions.claim("demo/named", "worker"),
  },
  {
    name: "creating a subscription by name, with many groups",
    few: 8,
    groups: "all",
    prepare: () => Promise.resolve(),
    run: (node) => subscribe(node, "named", { links: ["demo/first"] }),
  },
  {
    name: "adding a stream to a subscription, with many groups",
    few: 8,
    groups: "all",
    prepare: (node) => subscribeByName(node, 1),
    run: (node) => link(node, ["another"]),
  },
  {
    name: "deleting a subscription that names streams, with many groups",
    few: 8,
    groups: "all",
    prepare: (node) => subscribeByName(node, 1),
    run: (node) => node.subscriptions.change({ type: "unsubscribe", id: "demo/named" }),
  },
  {
    name: "adding a stream to a subscription that names many",
    few: 100,
    prepare: subscribeByName,
    run: (node) => link(node, ["another"]),
  },
  {
    name: "taking a stream away from a subscription that names many",
    few: 100,
    prepare: subscribeByName,
    run: (node) => link(node, ["first"], false),
  },
  {
    name: "confirming a subscription that names many streams",
    few: 100,
    prepare: subscribeByName,
    run: (node) => subscribe(node, "named", { links: ["demo/first"] }),
  },
  {
    name: "creating a subscription beside many",
    few: 50,
    prepare: subscribeMany,
    run: (node) => subscribe(node, "another", { id: "/another", pattern: "demo/another/**" }),
  },
  {
    name: "the first append after a new subscription, beside many",
    few: 50,
    prepare: subscribeMany,
    run: (node) => append(node, "user-7/notes"),
  },
  {
    name: "a new stream beside many subscriptions",
    few: 50,
    prepare: subscribeMany,
    run: async (node) => {
      await create(node, "user-8/notes");
      return await append(node, "user-8/notes");
    },
  },
  {
    name: "a fork of a stream with many",
    few: 50,
    prepare: async (node, count) => {
      await node.until(create(node, "source"));
      await fork(node, "fork", count);
    },
    run: (node) => create(node, "another", { source: "demo/source", subOffset: 0 }),
  },
  {
    name: "deleting a fork of a stream with a snapshot",
    few: 50,
    groups: 1,
    prepare: (node, count) => forkMany(node, 1, count),
    run: (node) => remove(node, "younger-7"),
  },
  {
    name: "deleting a fork that is older than the snapshot",
    few: 50,
    groups: 1,
    prepare: (node, count) => forkMany(node, count, 0),
    run: (node) => remove(node, "older-0"),
  },
  {
    name: "publishing a snapshot in the middle of many messages",
    few: MESSAGES,
    groups: 1,
    prepare: appendMany,
    run: (node) => publish(node, "long", 5_000),
  },
  {
    name: "deleting a stream of many messages",
    few: MESSAGES,
    groups: 1,
    prepare: appendMany,
    run: (node) => remove(node, "long"),
  },
];

/**
 * More than the effect of timers and longer numbers, and much less than the effect of ten times as
 * many items.
 */
const MORE_MAX = 1.5;

/** V8 doesn't always count all steps of functions that are new, so one low number says nothing. */
const TRIES_MAX = 3;

/** Counts the work of an operation beside this number of items. */
async function countBeside(operation: Operation, count: number): Promise<Work> {
  const { groups = 8, prepare, run } = operation;
  const node = await givenNode(groups === "all" ? count : groups);
  await prepare(node, count);
  // The first operation can be more expensive.
  await node.until(subscribe(node, "other", {}));
  await node.followNewRules();
  return await node.count(() => run(node));
}

/** Returns what is more expensive beside more items. */
function growthOf(less: Work, more: Work): string[] {
  return (["commits", "bytes", "steps"] as const)
    .filter((unit) => more[unit] > MORE_MAX * less[unit])
    .map((unit) => `${more[unit]} ${unit} instead of ${less[unit]}`);
}

for (const operation of OPERATIONS) {
  const { name, few } = operation;
  Deno.test(`${name} isn't more expensive than with few`, async () => {
    let growth: string[] = [];
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const less = await countBeside(operation, few);
      const more = await countBeside(operation, 10 * few);
      assert.ok(more.steps > 0);
      growth = growthOf(less, more);
      if (growth.length === 0) break;
    }
    assert.deepEqual(growth, [], `with ${10 * few} instead of ${few}`);
  });
}
