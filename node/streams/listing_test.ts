import assert from "node:assert/strict";
import type { Unavailable } from "../../group/mod.ts";
import { accessTo } from "../../tests/fixtures/access.ts";
import { createOf } from "../../tests/fixtures/commands.ts";
import { givenShard } from "../../tests/fixtures/shard.ts";
import { factsOf } from "../../tests/fixtures/facts.ts";
import { type GroupAccess, groupOf } from "../../shard/mod.ts";
import { compareUtf8, type ListedStream } from "../../stream/mod.ts";
import { streamsOf } from "../../tests/fixtures/streams.ts";
import { Buckets } from "./buckets.ts";
import { type Listing, Listings } from "./listing.ts";

/** The result of a listing. */
function listed<T>(listing: Listing<T> | Unavailable): Listing<T> {
  assert.ok("items" in listing);
  return listing;
}

const GROUPS = 5;
const ALL = { prefix: "", after: "", limit: 1_000 };
/** What the home says of a bucket that may have streams in any group. */
const KNOWN_TO_ALL = { view: { phase: "open", version: 2 } };

async function given(bucketIds: string[], streamIds: string[] = []) {
  const { clock, shard } = await givenShard({ groupCount: GROUPS });
  const access = accessTo(shard);
  const buckets = new Buckets(access, clock);
  const streams = streamsOf(access, clock, buckets);
  for (const bucket of bucketIds) await clock.until(buckets.create(bucket));
  for (const id of streamIds) {
    await clock.until(streams.create(createOf(`${bucketIds[0]}/${id}`), "refuse"));
  }
  return { clock, shard, buckets, listings: new Listings(access) };
}

// Outside of the first plane, UTF-16 and UTF-8 have different orders.
const IDS = ["a", "a/b", "b", "ba", "c0", "c1", "c2", "c3", "z", "é", "\u{ffee}", "\u{1f600}"];

Deno.test("streams() merges all groups in byte order", async () => {
  const { listings } = await given(["demo"], [...IDS].reverse());
  const { items, hasMore } = listed(await listings.streams("demo", ALL));
  assert.deepEqual(items.map(({ streamId }) => streamId), IDS);
  assert.deepEqual([...IDS].sort(compareUtf8), IDS);
  assert.equal(hasMore, false);
});

Deno.test("streams() pages without gap or repetition, whatever the limit", async () => {
  const { listings } = await given(["demo"], IDS);
  for (let limit = 1; limit <= IDS.length + 1; limit++) {
    const found: string[] = [];
    for (let after = "", more = true; more;) {
      const { items, hasMore } = listed(
        await listings.streams("demo", { ...ALL, after, limit }),
      );
      assert.ok(items.length <= limit && items.length > 0);
      found.push(...items.map(({ streamId }) => streamId));
      after = found.at(-1) ?? "";
      more = hasMore;
    }
    assert.deepEqual(found, IDS, `limit ${limit}`);
  }
});

Deno.test("streams() names a stream once that was made anew in another group meanwhile", async () => {
  const streamsOf: Record<number, ListedStream[]> = {
    1: [
      { streamId: "a", facts: factsOf({ incarnation: "old", createdAtMs: 1 }) },
      { streamId: "c", facts: factsOf() },
    ],
    3: [{ streamId: "a", facts: factsOf({ incarnation: "new", createdAtMs: 2 }) }],
    4: [{ streamId: "b", facts: factsOf() }],
  };
  const ask = (group: number, question: string) =>
    question === "bucket" ? KNOWN_TO_ALL : streamsOf[group] ?? [];
  const listings = new Listings({ groupCount: GROUPS, ask } as unknown as GroupAccess); // all it uses
  const { items, hasMore } = listed(await listings.streams("demo", { ...ALL, limit: 3 }));
  assert.deepEqual(items.map(({ streamId }) => streamId), ["a", "b", "c"]);
  assert.equal(items[0]?.facts.incarnation, "new");
  assert.equal(hasMore, false);
});

Deno.test("streams() asks for little more than a page shows, wherever its streams live", async () => {
  const groupCount = 64;
  const ids = Array.from({ length: 20_000 }, (_, at) => `s${String(at).padStart(5, "0")}`);
  for (const groupFor of [(at: number) => at * 7 % groupCount, () => 3]) {
    const streamsOf = Array.from({ length: groupCount }, (): ListedStream[] => []);
    for (const [at, streamId] of ids.entries()) {
      streamsOf[groupFor(at)]?.push({ streamId, facts: factsOf() });
    }
    let shown = 0;
    const ask = (group: number, question: string, { page }: { page: typeof ALL }) => {
      if (question === "bucket") return KNOWN_TO_ALL;
      const behind = streamsOf[group]?.filter(({ streamId }) => streamId > page.after) ?? [];
      const found = behind.slice(0, page.limit);
      shown += found.length;
      return found;
    };
    const listings = new Listings({ groupCount, ask } as unknown as GroupAccess); // all it uses
    const { items, hasMore } = listed(await listings.streams("demo", { ...ALL, after: "s00009" }));
    assert.deepEqual(items.map(({ streamId }) => streamId), ids.slice(10, 1_010));
    assert.equal(hasMore, true);
    assert.ok(shown < 2_500, `${shown}`);
  }
});

Deno.test("streams() finds what begins with a prefix", async () => {
  const { listings } = await given(["demo"], IDS);
  const idsOf = async (page: Partial<typeof ALL>) =>
    listed(await listings.streams("demo", { ...ALL, ...page })).items.map(({ streamId }) =>
      streamId
    );
  assert.deepEqual(await idsOf({ prefix: "c" }), ["c0", "c1", "c2", "c3"]);
  assert.deepEqual(await idsOf({ prefix: "c", after: "c1" }), ["c2", "c3"]);
  assert.deepEqual(await idsOf({ prefix: "none" }), []);
});

Deno.test("buckets() lists and pages the buckets in byte order", async () => {
  const ids = ["also", "demo", "more", "some"];
  const { listings } = await given([...ids].reverse());
  assert.deepEqual(await listings.buckets(ALL), { items: ids, hasMore: false });
  assert.deepEqual(await listings.buckets({ ...ALL, limit: 3 }), {
    items: ids.slice(0, 3),
    hasMore: true,
  });
  assert.deepEqual(listed(await listings.buckets({ ...ALL, after: "demo" })).items, ids.slice(2));
  assert.deepEqual(listed(await listings.buckets({ ...ALL, prefix: "mo" })).items, ["more"]);
});

Deno.test("describe() counts the streams of all groups, and knows no bucket that is gone", async () => {
  const { clock, shard, buckets, listings } = await given(["demo", "some"], [...IDS, "more"]);
  assert.deepEqual(await listings.describe("demo"), {
    bucket: "demo",
    streams: 13,
    bytes: 0,
    retention: undefined,
  });
  assert.deepEqual(await listings.describe("some"), {
    bucket: "some",
    streams: 0,
    bytes: 0,
    retention: undefined,
  });
  await clock.until(buckets.delete("some"));
  assert.equal(await listings.describe("some"), undefined);
  assert.equal(await listings.exists("some"), false);
  assert.equal(await listings.exists("demo"), true);
  // This is the state during a deletion.
  const closed = { type: "set_bucket", bucket: "demo", phase: "closed", version: 9_000 } as const;
  await clock.until(shard.submit(groupOf("demo", GROUPS), closed));
  assert.equal(await listings.exists("demo"), false);
});
