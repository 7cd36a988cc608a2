/** A loop over all streams that a pattern matches, with a real server. */

import assert from "node:assert/strict";
import * as fc from "fast-check";
import {
  type FollowOptions,
  type OpenOptions,
  type Position,
  type Stream,
  Ursula,
} from "../../client/mod.ts";
import { eventually, pause } from "../http/expect.ts";
import { nodeFixture } from "../http/node.ts";
import { isLong } from "../long.ts";
import { breakOff, change, type Deed, Follower, type Seen, type Written } from "./broken.ts";

const server = nodeFixture([]);
const RUNS = isLong ? 6 : 3;
const STREAMS = 5;
const LATE_MS = 60_000;

let made = 0;

/** A client whose connections break after so many bytes each time, and a bucket of its own. */
function given(cuts: readonly number[] = [Infinity]) {
  let cut = 0;
  const ursula = new Ursula("http://node", {
    fetch: async (input, init) => {
      const response = await server().fetch(new Request(input, init));
      const isLive = new URL(`${input}`).pathname === "/__ursula/live";
      return isLive ? breakOff(response, cuts[cut++ % cuts.length] ?? 1) : response;
    },
  });
  return { ursula, writer: new Ursula(server().url), bucket: `follow${++made}` };
}

Deno.test("follow() returns each message once and in order, wherever connections break", async () => {
  const deed = fc.tuple(
    fc.constantFrom(
      ...["append", "append", "append", "append", "long", "long", "replace", "snapshot"] as const,
      ...["trim", "close", "delete", "expire"] as const,
    ),
    fc.nat(STREAMS - 1),
  );
  const deeds = fc.array(deed as fc.Arbitrary<[Deed, number]>, { minLength: 30, maxLength: 100 });
  const cuts = fc.array(fc.integer({ min: 1, max: 9_000 }), { minLength: 1, maxLength: 6 });
  const property = fc.property(deeds, deeds, cuts, async (before, during, cuts) => {
    // In the end, all get through.
    const { ursula, writer, bucket } = given([...cuts, Infinity]);
    const names = Array.from({ length: STREAMS }, (_, at) => `${bucket}/${at}`);
    const written = new Map<string, Written>(
      names.map((name) => [name, { life: 0, count: 0, closed: false, isGone: true }]),
    );
    const streams = names.map((name) => writer.stream<unknown, Seen>(name));
    const run = async (deeds: readonly [Deed, number][]) => {
      for (const [what, at] of deeds) {
        const stream = streams[at] as Stream<unknown>;
        await change(stream, written.get(stream.name) as Written, what);
      }
    };
    await writer.bucket(bucket).create();
    await run(before);
    const follower = new Follower(ursula, bucket, written);
    await run(during);
    const isDone = () => [...written].every(([name, now]) => follower.has(name, now));
    const what = () => JSON.stringify([[...written], [...follower.seen]]);
    // The race passes on an error of the follower.
    await eventually(() => Promise.race([follower.done, isDone()]), what, LATE_MS);
    await follower.stop();
  });
  await fc.assert(property, { numRuns: RUNS });
});

Deno.test("follow() begins now, also with thousands of streams, and then returns new ones", async () => {
  const { ursula, bucket } = given();
  const names = Array.from({ length: 1_100 }, (_, at) => `${bucket}/${at}`);
  // This writer needs no connection, which is faster.
  const { ursula: writer } = given();
  for (const name of names) await writer.stream(name).create();
  for (const name of names.slice(0, 50)) await writer.stream(name).append("old");
  const got = new Map<string, unknown[]>();
  const last = writer.stream(`${bucket}/0`);
  let isReady = false;
  const reading = (async () => {
    for await (const { stream, message } of ursula.follow(`${bucket}/*`)) {
      if (message === "ready") isReady = true;
      else got.set(stream, [...got.get(stream) ?? [], message]);
      if (got.size === names.length + 1) return;
    }
  })();
  while (!isReady) {
    await last.append("ready");
    await Promise.race([pause(50), reading]);
  }
  for (const name of names) await writer.stream(name).append("new");
  const text = writer.stream<Uint8Array>(`${bucket}/text`);
  await text.create({ contentType: "text/plain" });
  await text.append("Grüße");
  await reading;
  assert.deepEqual(got.get(`${bucket}/text`), [new TextEncoder().encode("Grüße")]);
  for (const name of names) assert.deepEqual(got.get(name), ["new"]);
});

Deno.test("follow() continues at saved positions, whatever has happened to the streams since", async () => {
  const { ursula, writer, bucket } = given();
  const positions = new Map<string, Position>();
  const streamOf = (name: string) => writer.stream<string>(`${bucket}/${name}`);
  const write = async (name: string, text: string) => {
    await streamOf(name).create();
    await streamOf(name).append(text);
  };
  const read = async (pattern: string, options: FollowOptions = {}) => {
    const seen: string[] = [];
    const reader = ursula.follow(`${bucket}/${pattern}`, { positions, live: false, ...options });
    for await (const { stream, messages, deleted, offset, incarnation } of reader.batches()) {
      const name = stream.slice(bucket.length + 1);
      if (deleted || messages.length) seen.push(`${name} ${deleted ? "deleted" : messages}`);
      if (deleted) positions.delete(stream);
      else positions.set(stream, { offset, incarnation });
    }
    return seen.sort();
  };
  for (const name of ["same", "longer", "gone", "again", "deep/er"]) await write(name, "old");
  assert.equal((await read("**")).length, 5);
  await streamOf("gone").delete();
  await streamOf("again").delete();
  for (const name of ["longer", "again", "added", "deep/er"]) await write(name, "new");
  assert.deepEqual(await read("*"), ["added new", "again new", "gone deleted", "longer new"]);
  await write("unknown", "new");
  const saved = Object.fromEntries(positions);
  assert.deepEqual(await read("**", { positions: saved, from: "now" }), ["deep/er new"]);
});

Deno.test("follow() says once when it has caught up, after all older messages", async () => {
  const { ursula, writer, bucket } = given([300, 400, 500, Infinity]);
  const streams = [1, 2, 3].map((n) => writer.stream<string>(`${bucket}/${n}`));
  for (const stream of streams) await stream.create().then(() => stream.append("old"));
  const seen: string[] = [];
  const onUpToDate = () => {
    seen.push("up to date");
    return streams[0]?.append("new");
  };
  const reader = ursula.follow<string>(`${bucket}/*`, { from: "beginning", onUpToDate });
  for await (const { message } of reader) {
    seen.push(message);
    if (message === "new") break;
  }
  assert.deepEqual(seen, ["old", "old", "old", "up to date", "new"]);
});

Deno.test("the beginning has the same names everywhere, and types catch a misspelled one", async () => {
  const { ursula, bucket } = given();
  const stream = ursula.stream<string>(`${bucket}/1`);
  await stream.create();
  const { offset } = await stream.append("first");
  for (const from of ["beginning", "start", "-1"] as const) {
    assert.deepEqual(await Array.fromAsync(stream.open({ from, live: false })), ["first"]);
    const all = await Array.fromAsync(ursula.follow(`${bucket}/*`, { from, live: false }));
    assert.equal(all.length, 1);
  }
  const since = stream.open({ since: "beginning", live: false });
  assert.deepEqual(await Array.fromAsync(since), ["first"]);
  const saved: OpenOptions = { from: offset };
  const branded = offset as string & { readonly brand: true };
  stream.open(saved).batches;
  stream.open({ from: saved.from ?? "now" }).batches;
  stream.open({ from: "00000000000000000012" }).batches;
  stream.open({ from: branded }).batches;
  const _wrapper = <P extends string>(from: P) => stream.open({ from }).batches;
  stream.open({ from: JSON.parse('"now"') }).batches;
  stream.open({ from: `0${offset}` as const }).batches;
  // @ts-expect-error: not a place
  stream.open({ from: "begining" }).batches;
  // @ts-expect-error: that is for `since`
  stream.open({ from: "10m" }).batches;
});
