/**
 * A cut or malformed response is retried, or gives the client's own error. It never causes a hang, a
 * busy loop or a wrong result.
 */

import assert from "node:assert/strict";
import { eventually } from "../../http/expect.ts";
import type { Handler } from "../../proxy.ts";
import type { Call } from "../call.ts";
import { WAIT_MS_MAX } from "../call.ts";
import { cutConnection, editBody, editHeader, halfBody, loginPage, respond } from "../faults.ts";
import { type Injection, reads, writes } from "../network.ts";
import { assertNoBusyLoop } from "../outage.ts";
import type { Command, Feature } from "../protocol.ts";
import { type Context, forEach, type Scenario } from "../scenario.ts";
import { TEXT_TYPE } from "../server.ts";

/** How long all responses are damaged. */
const DAMAGE_MS = 500;
const MESSAGES = ["alpha", "beta", "gamma"];

const CUT = { "a cut connection": cutConnection, "half a body": halfBody };
const CUT_JSON = {
  ...CUT,
  "a cut string": editBody((text) => text.slice(0, text.lastIndexOf('"'))),
  "no closing bracket": editBody((text) => text.trimEnd().slice(0, -1)),
};
const NO_BODY = { "an empty body": editBody(() => "") };
const SHAPES = {
  ...NO_BODY,
  "an empty object": editBody(() => "{}"),
  "null": editBody(() => "null"),
};
const OFFSETS = {
  "no Stream-Next-Offset": editHeader("stream-next-offset"),
  "a garbled Stream-Next-Offset": editHeader("stream-next-offset", "garbled"),
};
const HEADERS = { ...OFFSETS, "no Content-Type": editHeader("content-type") };
const EMPTY_ARRAY = { "an empty array": editBody(() => "[]") };
const PARTS = {
  ...CUT,
  ...NO_BODY,
  "no last part": editBody((text) => text.replace(/(\r\n--\w+\r\n(.+\r\n)*\r\n)?"gamma"[^]*/, "")),
  "a cut string in a part": editBody((text) => text.replace('"gamma"', '"gam')),
};

/** A way to get data from the server. */
interface Query {
  readonly needs?: readonly Feature[];
  readonly faults: Readonly<Record<string, Handler>>;
  /** Stores the data. A reader's expected result is the list of its snapshots and messages. */
  prepare(context: Context): Promise<{ command: Command; expected: unknown }>;
}

/** Prepares a read of a closed stream, without its first `skip` messages. */
function reading(skip: number, jsonText = false): Query["prepare"] {
  return async ({ server, stream }) => {
    const offsets = await server.create(stream, MESSAGES);
    await server.close(stream);
    const expected = MESSAGES.slice(skip).map((text) => jsonText ? `"${text}"` : text);
    return { command: { op: "read", stream, from: offsets[skip - 1], jsonText }, expected };
  };
}

function readingBytes(skip: number): Query["prepare"] {
  return async ({ server, stream }) => {
    const offsets = await server.create(stream, MESSAGES, TEXT_TYPE);
    const from = offsets[skip - 1];
    const command = { op: "read", stream, bytes: true, from, live: false } as const;
    return { command, expected: [MESSAGES.slice(skip).join("")] };
  };
}

const QUERIES: Record<string, Query> = {
  "a read": {
    faults: {
      ...CUT_JSON,
      ...SHAPES,
      ...HEADERS,
      "no Stream-Up-To-Date": editHeader("stream-up-to-date"),
      "no Stream-Closed": editHeader("stream-closed"),
      "a login page": loginPage,
      "a cut error": respond(410, '{"error":{"code":"offset_tr', "application/json"),
      "an error that is null": respond(500, "null", "application/json"),
    },
    prepare: reading(0),
  },
  "a read from an offset": {
    faults: {
      ...NO_BODY,
      ...EMPTY_ARRAY,
      "an earlier message": editBody((text) => text.replace("[", '["alpha",')),
    },
    prepare: reading(1),
  },
  "a read of JSON text": {
    needs: ["json text"],
    faults: { ...CUT_JSON, ...SHAPES },
    prepare: reading(0, true),
  },
  "a read of JSON text from an offset": {
    needs: ["json text"],
    faults: EMPTY_ARRAY,
    prepare: reading(1, true),
  },
  "a read of bytes": { faults: { ...CUT, ...NO_BODY }, prepare: readingBytes(0) },
  "a read of bytes from an offset": { faults: CUT, prepare: readingBytes(1) },
  "a read with a snapshot": {
    faults: { ...PARTS, ...HEADERS },
    async prepare({ server, stream }) {
      const [offset] = await server.create(stream, MESSAGES);
      await server.put(`${stream}/snapshot/${offset}`, { count: 1 });
      const command = { op: "read", stream, snapshots: true, live: false } as const;
      return { command, expected: [{ count: 1 }, "beta", "gamma"] };
    },
  },
  "last()": {
    faults: { ...PARTS, ...HEADERS, "no Stream-First-Offset": editHeader("stream-first-offset") },
    async prepare({ server, stream }) {
      await server.create(stream, MESSAGES);
      return { command: { op: "last", stream, count: 2 }, expected: ["beta", "gamma"] };
    },
  },
  "state()": {
    faults: { ...CUT_JSON, ...HEADERS },
    async prepare({ server, stream }) {
      await server.create(stream, [{ a: "alpha" }, { b: "beta" }]);
      await server.put(`${stream}/fold`, { builtin: "json-merge-patch" });
      return { command: { op: "state", stream }, expected: { a: "alpha", b: "beta" } };
    },
  },
  "a listing": {
    needs: ["listings"],
    faults: { ...CUT, ...SHAPES },
    async prepare({ server, bucket, stream }) {
      await server.create(stream);
      return { command: { op: "list", bucket }, expected: [stream] };
    },
  },
  "follow()": {
    needs: ["follow"],
    faults: { "no events": respond(200, "", "text/event-stream"), "a login page": loginPage },
    async prepare({ server, bucket, stream }) {
      await server.create(stream, MESSAGES);
      return { command: { op: "follow", pattern: `${bucket}/*`, live: false }, expected: MESSAGES };
    },
  },
};

/** Keeps up the damage for a while, and returns whether the call succeeds in the end. */
async function recovers(call: Call, damage: Injection): Promise<boolean> {
  const startMs = performance.now();
  await damage.fired();
  const endMs = performance.now() + DAMAGE_MS;
  await eventually(() => call.outcome ?? performance.now() > endMs, "the damage ends", WAIT_MS_MAX);
  damage.end();
  assertNoBusyLoop(damage.count, startMs);
  return !(await call.ended()).error;
}

export const MALFORMED: Scenario[] = [
  ...forEach(QUERIES, (who, { needs, faults, prepare }) =>
    forEach(faults, (what, fault) => ({
      name: `${who} gets ${what}`,
      needs,
      everyRuntime: ["a read", "last()"].includes(who) && what in CUT,
      async run(context) {
        const { command, expected } = await prepare(context);
        const damage = context.network.inject(reads, fault);
        const call = context.client.start(command);
        const hasRecovered = await recovers(call, damage);
        const read = call.batches.flatMap(({ snapshot, messages }) =>
          snapshot ? [snapshot, ...messages] : messages
        );
        if (hasRecovered || fault === cutConnection) {
          assert.deepEqual(await call.succeeds() ?? read, expected);
        } else {
          await call.fails({ maybeApplied: false });
          assert.deepEqual(read, [expected].flat().slice(0, read.length));
        }
      },
    }))),
  {
    name: "JSON that an app's proxy has parsed and written again is not malformed",
    async run({ client, network, server, stream }) {
      const [from] = await server.create(stream, [0, { text: "a", internal: true }]);
      network.inject(reads, editBody((text) => JSON.stringify(JSON.parse(text), ["text"])));
      await client.start({ op: "read", stream, from, live: false }).completes([{ text: "a" }]);
    },
  },
  ...forEach(OFFSETS, (what, fault) => [{
    name: `an append gets ${what}`,
    async run({ client, network, server, stream }) {
      await server.create(stream);
      const damage = network.inject(writes, fault);
      const call = client.start({ op: "append", stream, message: 1 });
      if (await recovers(call, damage)) assert.equal(Number(await call.succeeds()), "1,".length);
      else await call.fails({ maybeApplied: true });
      await client.run({ op: "append", stream, message: 2 });
      assert.deepEqual(await server.messages(stream), [1, 2]);
    },
  }, {
    name: `a close gets ${what}`,
    async run({ client, network, server, stream }) {
      await server.create(stream);
      const damage = network.inject(writes, fault);
      const call = client.start({ op: "close", stream });
      if (!await recovers(call, damage)) await call.fails({ maybeApplied: true });
      assert.ok(await server.isClosed(stream));
    },
  }]),
  ...forEach(OFFSETS, (what, fault) => ({
    name: `a batch gets ${what}`,
    needs: ["append batch"],
    async run({ client, network, server, stream }) {
      await server.create(stream);
      network.inject(writes, fault, 1);
      const call = client.start({ op: "appendBatch", stream, messages: MESSAGES });
      await call.ended();
      assert.deepEqual(await server.messages(stream), MESSAGES);
      await call.fails({ maybeApplied: true });
    },
  })),
];
