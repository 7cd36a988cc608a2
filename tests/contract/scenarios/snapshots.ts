/** A first load transfers little, and a snapshot arrives whole, however its download breaks. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { gzipSync } from "node:zlib";
import { offset } from "../../http/client.ts";
import { bodyOf, type Handler, withBody } from "../../proxy.ts";
import { assertLoads, breakAfter, endAfter, injectEncoded, meter, records } from "../downloads.ts";
import { editBody } from "../faults.ts";
import { type Match, reads } from "../network.ts";
import { type Context, forEach, type Scenario } from "../scenario.ts";

const downloads: Match = ({ method, path }) => method === "GET" && path.includes("/snapshot/");

/** Creates a stream with a snapshot, and then the message `b`. Returns the offset after that. */
async function publish({ server, stream }: Context, state: unknown): Promise<string> {
  const [first, second = ""] = await server.create(stream, ["a", "b"]);
  await server.put(`${stream}/snapshot/${first}`, state);
  return second;
}

const LINKS = {
  "breaks": breakAfter(300_000),
  "ends a body": endAfter(300_000),
};

/** The records in the snapshot, and after it. */
const SIZES = {
  "a large snapshot": [8_000, 100],
  "a small snapshot and many messages": [100, 8_000],
  "no snapshot": [0, 8_000],
  "a small document": [100, 300],
} as const;

/** @param isApp whether the client downloads a large snapshot uncompressed, to know its length */
export function firstLoads(isApp: boolean): Scenario[] {
  return forEach(SIZES, (what, [inSnapshot, after]) => ({
    name: `a first load with ${what} is no larger than its compressed data`,
    async run(context) {
      const { server, stream } = context;
      const state = records(inSnapshot), messages = records(after, "later");
      await server.put(stream, inSnapshot ? ["a", ...messages] : messages);
      if (inSnapshot) await server.put(`${stream}/snapshot/${offset('"a",'.length)}`, state);
      const { link, bytes } = meter(context, reads);
      await assertLoads(context, inSnapshot ? [state, ...messages] : messages);
      const plain = isApp ? link.requests.filter(downloads) : [];
      for (const { headers } of plain) assert.equal(headers["accept-encoding"], "identity");
      const plainBytes = plain.length ? JSON.stringify(state).length : 0;
      const compressed = plain.length ? [messages] : [state, messages];
      const least = gzipSync(JSON.stringify(compressed), { level: 1 }).length;
      const limit = plainBytes + 1.2 * least + 2_000;
      assert.ok(bytes() <= limit, `${bytes()} bytes instead of ${plainBytes + least}`);
    },
  }));
}

export const SNAPSHOTS: Scenario[] = [
  ...firstLoads(false),
  ...forEach(LINKS, (what, fault) => ({
    name: `3 MB arrive on a link that ${what} after every 300 kB`,
    everyRuntime: what === "breaks",
    async run(context) {
      const state = records(30_000);
      await publish(context, state);
      const link = injectEncoded(context, reads, fault);
      await assertLoads(context, [state, "b"]);
      const resumed = link.requests.filter(({ headers }) => headers.range);
      for (const { headers } of resumed) assert.match(`${headers["if-range"]}`, /^"/);
      assert.ok(resumed.length <= 15, `${resumed.length} requests`);
    },
  })),
  {
    name: "a 200 restarts a download",
    async run(context) {
      const state = records(3_000);
      await publish(context, state);
      // As if the first response were of another snapshot at the same offset.
      const other: Handler = async (request, forward) => {
        const response = await editBody((text) => text.replaceAll("doing", "other"))(
          request,
          forward,
        );
        return { ...response, headers: { ...response.headers, etag: '"other"' } };
      };
      context.network.inject(downloads, breakAfter(100_000, other), 1);
      await assertLoads(context, [state, "b"]);
    },
  },
  {
    name: "another range than the requested one isn't joined",
    async run(context) {
      const state = records(3_000);
      await publish(context, state);
      context.network.inject(downloads, breakAfter(100_000), 1);
      context.network.inject(downloads, (request, forward) => {
        return forward({ ...request, headers: { ...request.headers, range: "bytes=5-" } });
      }, 1);
      await assertLoads(context, [state, "b"]);
    },
  },
  ...forEach({ "before its download": 0, "during its download": 1 }, (when, breaks) => ({
    name: `a reader starts again if the snapshot is superseded ${when}`,
    async run(context) {
      const { network, server, stream } = context;
      const end = await publish(context, records(3_000)), newer = records(3_000, "newer");
      if (breaks) network.inject(downloads, breakAfter(100_000), breaks);
      network.inject(downloads, async (request, forward) => {
        await server.put(`${stream}/snapshot/${end}`, newer);
        return forward(request);
      }, 1);
      await assertLoads(context, [newer]);
    },
  })),
  {
    name: "a cut that leaves valid JSON is noticed",
    async run(context) {
      await publish(context, 12345);
      const cut: Handler = async (request, forward) => {
        const response = await forward(request);
        const text = (await bodyOf(response)).toString();
        return withBody(response, [Buffer.from(text.replace(/(^|\n)12345/, "$1123"))]);
      };
      context.network.inject(reads, cut);
      await assertLoads(context, [12345, "b"]);
    },
  },
  {
    name: "an app's proxy may parse a snapshot and write it again",
    async run(context) {
      const state = records(3_000);
      await publish(context, state);
      const rewrite = (text: string) => JSON.stringify(JSON.parse(text), ["id"]);
      context.network.inject(downloads, editBody(rewrite));
      await assertLoads(context, [JSON.parse(rewrite(JSON.stringify(state))), "b"]);
    },
  },
];
