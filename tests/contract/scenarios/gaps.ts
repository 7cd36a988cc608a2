/** The first batch after messages that retention has removed has `skipped`, and a plain loop fails. */

import assert from "node:assert/strict";
import type { Call } from "../call.ts";
import { delay, dropRequest } from "../faults.ts";
import { anyRequest, type Match } from "../network.ts";
import type { Feature } from "../protocol.ts";
import { MANY, READER_KINDS } from "../readers.ts";
import { type Context, forEach, type Scenario } from "../scenario.ts";
import { JSON_TYPE, OFFSET_ZERO, TEXT_TYPE } from "../server.ts";

/** Returns the messages of a reader, with `GAP` before those of each batch that has `skipped`. */
function history({ batches }: Call): unknown[] {
  return batches.flatMap(({ skipped, messages }) => skipped ? ["GAP", ...messages] : messages);
}

/** Follows the bucket, and returns once the follower has caught up. */
async function startFollowing({ client, server, bucket }: Context, from?: "now"): Promise<Call> {
  await server.create(`${bucket}/probe`);
  const call = client.start({ op: "follow", pattern: `${bucket}/*`, from });
  await call.runsUntil("it is live", async () => {
    await server.append(`${bucket}/probe`, "probe");
    return call.batches.length > 1;
  });
  return call;
}

/** Waits for the last expected entry, and compares the history without the probes. */
async function assertFollowed(call: Call, expected: readonly unknown[]): Promise<void> {
  await call.runsUntil("it has the last entry", () => history(call).includes(expected.at(-1)));
  assert.deepEqual(history(call).filter((entry) => entry !== "probe"), expected);
}

/** Keeps the client disconnected while `work` runs. */
async function duringOutage({ network }: Context, work: () => Promise<unknown>): Promise<void> {
  const release = Promise.withResolvers<void>();
  const outage = network.inject(anyRequest, delay(release.promise));
  network.disconnect();
  await outage.fired();
  await work().finally(release.resolve);
  outage.end();
}

/** Whether a stream exists when following begins, and its messages after the gap. */
const UNREAD_STREAMS = {
  "an empty stream": { exists: true, left: ["left"] },
  "a new stream": { exists: false, left: ["left"] },
  "a new stream with a long message": { exists: false, left: ["x".repeat(5_000_000)] },
  "a new stream with nothing left": { exists: false, left: [] },
};

/** Where a reader starts, given the offsets after two removed messages. */
const STARTS = {
  "a removed offset": { from: (offsets: string[]) => offsets[0], hasGap: true },
  "the saved offset 0": { from: () => OFFSET_ZERO, hasGap: true },
  "the oldest offset that is left": { from: (offsets: string[]) => offsets[1], hasGap: false },
  "the beginning": { from: () => undefined, hasGap: false },
};

/** Too long for the first response of a load. */
const LONG = "x".repeat(100_000);
const plainReads: Match = ({ method, query }) => method === "GET" && query.includes("offset=");

/** When retention cuts a stream, relative to its load. */
const CUTS = {
  "no gap without a cut": { cut: "never", expected: [] },
  "one gap after a cut": { cut: "before", expected: ["GAP"] },
  "one gap if it is cut during the load": { cut: "during", expected: ["GAP"] },
};

export const GAPS: Scenario[] = [
  ...forEach(
    STARTS,
    (where, { from, hasGap }) =>
      forEach({ JSON: JSON_TYPE, bytes: TEXT_TYPE }, (what, type) => ({
        name: `a reader of ${what} from ${where} has ${hasGap ? "a" : "no"} gap`,
        async run({ client, server, stream }) {
          const offsets = await server.create(stream, ["a", "b"], type);
          await server.expire(stream);
          const bytes = type === TEXT_TYPE;
          const read = { op: "read", stream, bytes, from: from(offsets), live: false } as const;
          const features = await client.run({ op: "features" }) as Feature[];
          const needsStart = !read.from && features.includes("state readers");
          async function assertHistory(messages: string[]) {
            for (const settings of [{}, { snapshots: true }, { maxBytes: 1 }]) {
              const reader = client.start({ ...read, ...settings });
              await reader.succeeds();
              const isTold = hasGap || (needsStart && settings.snapshots);
              assert.deepEqual(history(reader), isTold ? ["GAP", ...messages] : messages);
            }
          }
          await assertHistory([]);
          await server.append(stream, "c", type);
          await assertHistory(["c"]);
        },
      })),
  ),
  ...forEach({ "a plain loop": false, "a plain loop of follow()": true }, (who, follows) => ({
    name: `${who} fails at a gap, unless the program handles it`,
    needs: follows ? ["follow"] : [],
    async run({ client, server, bucket, stream }) {
      const [removed, oldest] = await server.create(stream, ["a", "b"]);
      await server.expire(stream);
      const loop = { op: "loop", stream, pattern: follows ? `${bucket}/*` : undefined } as const;
      async function assertLoops(left: string[]) {
        const failing = client.start({ ...loop, from: removed });
        await failing.fails({ code: "messages_skipped" });
        assert.deepEqual(history(failing), []);
        const continuing = client.start({ ...loop, from: removed, onGap: true });
        await continuing.succeeds();
        assert.deepEqual(history(continuing), ["GAP", ...left]);
        for (const from of [undefined, oldest]) {
          await client.start({ ...loop, from }).completes(left);
        }
      }
      await assertLoops([]);
      await server.append(stream, "c");
      await assertLoops(["c"]);
    },
  })),
  {
    name: "a loop that builds a state fails at a cut beginning, unless the program handles it",
    needs: ["state readers"],
    async run({ client, server, stream }) {
      await server.create(stream, ["a"]);
      await server.expire(stream);
      await server.append(stream, "b");
      const loop = { op: "loop", stream, snapshots: true } as const;
      await client.start(loop).fails({ code: "messages_skipped" });
      const continuing = client.start({ ...loop, onGap: true });
      await continuing.succeeds();
      assert.deepEqual(history(continuing), ["GAP", "b"]);
    },
  },
  ...forEach(CUTS, (when, { cut, expected }) => ({
    name: `a reader that builds a state of a long stream has ${when}`,
    needs: ["state readers"],
    async run({ client, network, server, stream }) {
      await server.create(stream, [LONG]);
      async function expire(): Promise<void> {
        await server.expire(stream);
        await server.append(stream, LONG);
      }
      if (cut === "before") await expire();
      if (cut === "during") {
        network.inject(plainReads, (request, forward) => expire().then(() => forward(request)), 1);
      }
      for (const maxBytes of [1_000, undefined]) {
        const reader = client.start({ op: "read", stream, snapshots: true, live: false, maxBytes });
        await reader.succeeds();
        assert.deepEqual(history(reader), [...expected, LONG]);
      }
    },
  })),
  {
    name: "a slow reader that retention overtakes has a gap, and continues",
    needs: ["call control"],
    async run({ client, server, stream }) {
      await server.create(stream, ["a", "b", "c"]);
      const reader = client.start({ op: "read", stream, maxBytes: 1, pauseAfter: 1 });
      await reader.receives(["a"]);
      await server.expire(stream);
      for (const message of ["d", "e"]) await server.append(stream, message);
      await server.close(stream);
      await client.run({ op: "resume", call: reader.id });
      await reader.succeeds();
      assert.deepEqual(history(reader), ["a", "GAP", "d", "e"]);
    },
  },
  ...forEach(READER_KINDS, (who, { needs, start }) => ({
    name: `${who} reports a gap from an outage before the next message exists`,
    needs,
    async run(context) {
      const { network, server } = context;
      const readers = await start(context);
      const outage = network.inject(anyRequest, dropRequest);
      network.disconnect();
      await outage.fired();
      for (const { stream } of readers) await server.append(stream, "removed");
      await Promise.all(readers.map(({ stream }) => server.expire(stream)));
      outage.end();
      for (const { stream, call } of readers) {
        await call.runsUntil("it reports the gap", () => history(call).includes("GAP"));
        await server.append(stream, "next");
        await call.receives(["first", "next"]);
        assert.deepEqual(history(call), ["first", "GAP", "next"]);
      }
    },
  })),
  {
    // For `/__ursula/live`, the offset 0 means the beginning, so the server reports no error.
    name: "readers that wait at offset 0 of an empty stream report a gap from an outage",
    async run({ client, network, server, stream }) {
      await server.create(stream);
      const readers = Array.from({ length: MANY }, () => client.start({ op: "read", stream }));
      for (const call of readers) await call.runsUntil("it connects", () => call.batches.length);
      const release = Promise.withResolvers<void>();
      const outage = network.inject(anyRequest, delay(release.promise));
      network.disconnect();
      await outage.fired();
      await server.append(stream, "removed");
      await server.expire(stream);
      await server.append(stream, "next");
      release.resolve();
      for (const call of readers) {
        await call.receives(["next"]);
        assert.deepEqual(history(call), ["GAP", "next"]);
      }
    },
  },
  {
    name: "follow() has a gap from the saved offset 0, but none from the beginning",
    needs: ["follow"],
    async run({ client, server, bucket, stream }) {
      await server.create(stream, ["a"]);
      await server.expire(stream);
      await server.append(stream, "b");
      const follow = { op: "follow", pattern: `${bucket}/*`, live: false } as const;
      const resumed = client.start({ ...follow, positions: { [stream]: { offset: OFFSET_ZERO } } });
      const fresh = client.start(follow);
      await Promise.all([resumed.succeeds(), fresh.succeeds()]);
      assert.deepEqual([history(resumed), history(fresh)], [["GAP", "b"], ["b"]]);
    },
  },
  ...forEach(UNREAD_STREAMS, (what, { exists, left }) => ({
    name: `follow() from now has one gap at the start of ${what}`,
    needs: ["follow"],
    async run(context) {
      const { server, stream } = context;
      if (exists) await server.create(stream);
      const call = await startFollowing(context, "now");
      await duringOutage(context, async () => {
        await server.create(stream, ["removed"]);
        await server.expire(stream);
        for (const message of left) await server.append(stream, message);
      });
      await assertFollowed(call, ["GAP", ...left]);
      await duringOutage(context, () => server.append(stream, "next"));
      await assertFollowed(call, ["GAP", ...left, "next"]);
    },
  })),
  ...forEach({ now: "now", "the beginning": undefined } as const, (where, from) => ({
    name: `follow() from ${where} has no gap for earlier retention, or for a snapshot`,
    needs: ["follow"],
    async run(context) {
      const { server, bucket, stream } = context;
      await server.create(stream, ["removed"]);
      await server.expire(stream);
      const call = await startFollowing(context, from);
      await duringOutage(context, () => server.append(stream, "next"));
      await assertFollowed(call, ["next"]);
      await duringOutage(context, async () => {
        const [offset] = await server.create(`${bucket}/new`, ["replaced", "left"]);
        await server.put(`${bucket}/new/snapshot/${offset}`, { count: 1 });
      });
      await assertFollowed(call, ["next", "left"]);
    },
  })),
  {
    name: "publishing succeeds with a snapshot that waits for a subscription",
    async run({ client, server, bucket, stream }) {
      const settings = { type: "pull-wake", pattern: stream, wake_stream: `${bucket}/wakes` };
      await server.put(`v1/stream/__ds/subscriptions/${bucket}`, settings);
      const [first = "", second = ""] = await server.create(stream, ["a", "b"]);
      const publish = (offset: string, state: string) =>
        client.run({ op: "publishSnapshot", stream, state, offset });
      assert.equal(await client.run({ op: "pendingSnapshot", stream }), null);
      assert.deepEqual([await publish(second, "ab"), await publish(second, "ab")], [true, true]);
      assert.equal(await client.run({ op: "pendingSnapshot", stream }), second);
      assert.deepEqual([await publish(second, "x"), await publish(first, "a")], [false, false]);
      assert.deepEqual(await server.messages(stream), ["a", "b"]);
    },
  },
  {
    name: "a snapshot that replaces messages is no gap",
    async run({ client, server, stream }) {
      const offsets = await server.create(stream, ["a", "b", "c"]);
      await server.put(`${stream}/snapshot/${offsets[1]}`, { count: 2 });
      for (const from of [undefined, OFFSET_ZERO, offsets[0]]) {
        const reader = client.start({ op: "read", stream, from, live: false });
        await reader.succeeds();
        assert.deepEqual([reader.batches[0]?.snapshot, ...history(reader)], [{ count: 2 }, "c"]);
      }
    },
  },
];
