/** A checkpoint speeds up a load, keeps the history, and can change or vanish at any time. */

import assert from "node:assert/strict";
import { gzipSync } from "node:zlib";
import type { Handler } from "../../proxy.ts";
import { assertLoads, breakAfter, endAfter, injectEncoded, meter, records } from "../downloads.ts";
import { dropResponse, pass } from "../faults.ts";
import { anyRequest, type Match, reads, writes } from "../network.ts";
import { type Context, forEach, type Scenario } from "../scenario.ts";
import { OFFSET_ZERO } from "../server.ts";

const FROM = "checkpoint";
const downloads: Match = ({ method, path }) => method === "GET" && path.endsWith("/checkpoint");

/** Creates a stream of `a`, `b` and `c`, with a checkpoint after `a`. Returns their offsets. */
async function save({ server, stream }: Context, state: unknown): Promise<string[]> {
  const offsets = await server.create(stream, ["a", "b", "c"]);
  await server.put(`${stream}/checkpoint/${offsets[0]}`, state);
  return offsets;
}

/** Lets something happen just before the server gets a request. */
function after(change: () => Promise<unknown>): Handler {
  return (request, forward) => change().then(() => forward(request));
}

const NEWER = records(3_000, "newer");

/** What happens to a checkpoint during its download, and what the reader gets then. */
const CHANGES: Record<
  string,
  { change(at: Context, offsets: string[]): Promise<void>; expected: unknown[] }
> = {
  "replaced at its offset": {
    change: ({ server, stream }, [a]) => server.put(`${stream}/checkpoint/${a}`, NEWER),
    expected: [NEWER, "b", "c"],
  },
  "replaced by a later one": {
    change: ({ server, stream }, [, b]) => server.put(`${stream}/checkpoint/${b}`, NEWER),
    expected: [NEWER, "c"],
  },
  "replaced by a shorter one": {
    change: ({ server, stream }, [, b]) => server.put(`${stream}/checkpoint/${b}`, "ab"),
    expected: ["ab", "c"],
  },
  "deleted": {
    change: ({ server, stream }) => server.delete(`${stream}/checkpoint`),
    expected: ["a", "b", "c"],
  },
  "dropped by a snapshot": {
    change: ({ server, stream }, [, b]) => server.put(`${stream}/snapshot/${b}`, "ab"),
    expected: ["ab", "c"],
  },
};

/** @param isApp whether the client downloads a checkpoint uncompressed, to know its length */
export function checkpointLoad(isApp: boolean): Scenario {
  return {
    name: "a first load takes two requests, and is no larger than its compressed data",
    async run(context) {
      const state = records(8_000);
      await save(context, state);
      const { link, bytes } = meter(context, anyRequest);
      await assertLoads(context, [state, "b", "c"], FROM);
      link.assertCount(2);
      const json = JSON.stringify(state);
      const least = isApp ? json.length : gzipSync(json, { level: 1 }).length;
      assert.ok(bytes() <= 1.2 * least + 2_000, `${bytes()} bytes instead of ${least}`);
    },
  };
}

export const CHECKPOINTS: Scenario[] = [
  {
    name: "only readers that ask for a checkpoint get it, until it is deleted",
    everyRuntime: true,
    async run(context) {
      const { client, network, server, stream } = context;
      const [a = "", b = ""] = await server.create(stream, ["a", "b", "c"]);
      const saveAt = (offset: string, state: string) =>
        client.run({ op: "saveCheckpoint", stream, state, offset });
      network.inject(writes, dropResponse, 1);
      assert.deepEqual([await saveAt(b, "wrong"), await saveAt(b, "ab")], [true, true]);
      assert.equal(await saveAt(a, "earlier"), false);
      await assertLoads(context, ["ab", "c"], FROM);
      await assertLoads(context, ["a", "b", "c"]);
      const remove = () => client.run({ op: "deleteCheckpoint", stream });
      assert.deepEqual([await remove(), await remove()], [true, false]);
      await assertLoads(context, ["a", "b", "c"], FROM);
    },
  },
  checkpointLoad(false),
  {
    name: "a load that ends at the checkpoint takes one request",
    async run(context) {
      const { network, server, stream } = context;
      const [end] = await server.create(stream, ["a"]);
      await server.put(`${stream}/checkpoint/${end}`, "state");
      const link = network.inject(anyRequest, pass);
      await assertLoads(context, ["state"], FROM);
      link.assertCount(1);
    },
  },
  ...forEach({ "of an empty stream": [], "at the end": ["a"] }, (where, messages) => ({
    name: `a live reader continues after a checkpoint ${where}, until the stream is closed`,
    async run({ client, server, stream }) {
      const [end = OFFSET_ZERO] = await server.create(stream, messages);
      await server.put(`${stream}/checkpoint/${end}`, "state");
      const read = { op: "read", stream, from: FROM, snapshots: true } as const;
      const reader = client.start(read);
      await reader.runsUntil("it has the state", () => reader.batches[0]?.snapshot === "state");
      const last = await server.append(stream, "next");
      await server.close(stream);
      await reader.completes(["next"]);
      await server.put(`${stream}/checkpoint/${last}`, "final");
      await client.start(read).completes([]);
    },
  })),
  ...forEach(
    { "breaks": breakAfter(300_000), "ends a body": endAfter(300_000) },
    (what, fault) => ({
      name: `3 MB arrive on a link that ${what} after every 300 kB`,
      async run(context) {
        const state = records(30_000);
        await save(context, state);
        const link = injectEncoded(context, reads, fault);
        await assertLoads(context, [state, "b", "c"], FROM);
        const resumed = link.requests.filter(({ headers }) => headers.range);
        for (const { headers } of resumed) assert.match(`${headers["if-range"]}`, /^"/);
        assert.ok(resumed.length > 0 && resumed.length <= 15, `${resumed.length} requests`);
      },
    }),
  ),
  ...forEach(CHANGES, (what, { change, expected }) => ({
    name: `a load is right if the checkpoint is ${what} during its download`,
    async run(context) {
      const offsets = await save(context, records(3_000));
      context.network.inject(downloads, breakAfter(100_000), 1);
      context.network.inject(downloads, after(() => change(context, offsets)), 1);
      await assertLoads(context, expected, FROM);
    },
  })),
  {
    name: "a snapshot that replaces the messages after a checkpoint follows it",
    async run(context) {
      const { network, server, stream } = context;
      const [, b] = await save(context, "state");
      network.inject(downloads, pass, 1);
      network.inject(reads, after(() => server.put(`${stream}/snapshot/${b}`, "ab")), 1);
      await assertLoads(context, ["state", "ab", "c"], FROM);
    },
  },
  {
    name: "a save before the snapshot returns false, and a load gets the snapshot",
    async run(context) {
      const { client, server, stream } = context;
      const [offset = "", b] = await server.create(stream, ["a", "b", "c"]);
      await server.put(`${stream}/snapshot/${b}`, "ab");
      assert.equal(await client.run({ op: "saveCheckpoint", stream, state: "a", offset }), false);
      await assertLoads(context, ["ab", "c"], FROM);
    },
  },
  {
    name: "a stream that retention has cut refuses a checkpoint, and a load has a gap",
    async run(context) {
      const { client, server, stream } = context;
      await save(context, "state");
      await server.expire(stream);
      const offset = await server.append(stream, "d");
      await client.start({ op: "saveCheckpoint", stream, state: "d", offset }).fails({
        code: "history_limited",
        maybeApplied: false,
      });
      for (const snapshots of [true, false]) {
        const reader = client.start({ op: "read", stream, from: FROM, snapshots, live: false });
        await reader.completes(["d"]);
        assert.equal(reader.batches[0]?.skipped, true);
      }
      await client.start({ op: "loop", stream, from: FROM }).fails({ code: "messages_skipped" });
    },
  },
  {
    name: "a checkpoint of an earlier incarnation is refused",
    async run(context) {
      const { client, server, stream } = context;
      const [offset = ""] = await server.create(stream, ["old"]);
      const incarnation = await server.incarnation(stream) ?? "";
      await server.delete(stream);
      await server.create(stream, ["new"]);
      const late = client.start({ op: "saveCheckpoint", stream, state: 1, offset, incarnation });
      await late.fails({ code: "incarnation_mismatch", maybeApplied: false });
      await assertLoads(context, ["new"], FROM);
    },
  },
  {
    name: "a load of a missing stream fails",
    async run({ client, stream }) {
      await client.start({ op: "read", stream, from: FROM }).fails({ code: "stream_not_found" });
    },
  },
];
