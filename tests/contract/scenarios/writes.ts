/** A write is stored exactly once and in order, or its error says whether it may be stored. */

import assert from "node:assert/strict";
import {
  afterApplying,
  dropRequest,
  dropResponse,
  inTurn,
  loginPage,
  pass,
  refuse,
  respond,
  silence,
} from "../faults.ts";
import { containing, writes } from "../network.ts";
import type { Command } from "../protocol.ts";
import { forEach, numbered, type Scenario, SHORT_RETRY_MS } from "../scenario.ts";
import { JSON_TYPE, TEXT_TYPE, TOKENS } from "../server.ts";

const TRANSIENT = {
  "a lost request": dropRequest,
  "a lost response": dropResponse,
  "a response that never comes": afterApplying(silence),
  "a request that arrives twice": afterApplying(pass),
  "a gateway's 502 for a stored request": afterApplying(respond(502)),
  "429": respond(429),
  "a login page": loginPage,
};

const FAILURES = {
  "lost responses": { fault: () => dropResponse, isStored: true },
  "a gateway's 504": { fault: () => afterApplying(respond(504)), isStored: true },
  "a gateway's 504 in the server's format": {
    fault: () => afterApplying(refuse(504, "timeout")),
    isStored: true,
  },
  "a login page in place of the response": {
    fault: () => afterApplying(loginPage),
    isStored: true,
  },
  "502, and then 403": {
    fault: () => inTurn(afterApplying(respond(502)), refuse(403, "forbidden")),
    isStored: true,
  },
  "403": { fault: () => refuse(403, "forbidden"), isStored: false },
  "the server's 503": { fault: () => refuse(503, "overloaded"), isStored: false },
};

/** The calls of one stream object that store a message. */
const APPENDS = {
  append: (stream: string, message: string): Command => ({ op: "append", stream, message }),
  batch: (stream: string, message: string): Command => ({
    op: "appendBatch",
    stream,
    messages: [message],
  }),
};
const MIXED_CALLS = [["append", "batch"], ["batch", "append"], ["batch", "batch"]] as const;

export const WRITES: Scenario[] = [
  ...forEach(TRANSIENT, (what, fault) => ({
    name: `an append is stored once after ${what}`,
    everyRuntime: fault === dropResponse,
    async run({ client, network, server, stream }) {
      await client.run({ op: "create", stream });
      network.inject(writes, fault, 1);
      const offset = await client.run({ op: "append", stream, message: "one" });
      await client.run({ op: "append", stream, message: "two" });
      assert.deepEqual(await server.messages(stream), ["one", "two"]);
      assert.equal(Number(offset), '"one",'.length);
    },
  })),
  ...forEach({ JSON: JSON_TYPE, bytes: TEXT_TYPE }, (what, type) => ({
    name: `unawaited appends of ${what}, a source and a close keep their order on a bad network`,
    everyRuntime: true,
    async run({ client, network, server, stream }) {
      await server.create(stream, [], type);
      network.inject(writes, inTurn(dropResponse, pass, dropRequest, afterApplying(pass)), 12);
      const messages = numbered("é", 60);
      const target = { stream, bytes: type === TEXT_TYPE };
      const appends = messages.map((message) => ({ op: "append", ...target, message } as const));
      await client.runTogether(appends.slice(0, 20));
      await client.run({ op: "appendSource", ...target, messages: messages.slice(20, 40) });
      await client.runTogether([...appends.slice(40), { op: "close", stream }]);
      const expected = type === JSON_TYPE ? JSON.stringify(messages) : messages.join("");
      assert.equal(await server.text(stream), expected);
      assert.ok(await server.isClosed(stream));
    },
  })),
  ...forEach(FAILURES, (what, { fault, isStored }) => ({
    name: `maybeApplied is ${isStored} after ${what}, and the next append is stored`,
    everyRuntime: what === "lost responses",
    settings: { retryMs: SHORT_RETRY_MS },
    async run({ client, network, server, stream }) {
      await client.run({ op: "create", stream });
      network.inject(containing("failed"), fault());
      await client.start({ op: "append", stream, message: "failed" }).fails({
        maybeApplied: isStored,
      });
      await client.run({ op: "append", stream, message: "next" });
      assert.deepEqual(await server.messages(stream), isStored ? ["failed", "next"] : ["next"]);
    },
  })),
  {
    name: "maybeApplied is true if the token function fails for a retry",
    settings: { tokenFunction: true, retryMs: 2_000 },
    async run({ client, network, server, stream }) {
      await client.run({ op: "create", stream });
      network.inject(
        writes,
        afterApplying(async (request, forward) => {
          await client.run({ op: "setToken", token: "throw" });
          return respond(502)(request, forward);
        }),
      );
      await client.start({ op: "append", stream, message: 1 }).fails({ maybeApplied: true });
      assert.deepEqual(await server.messages(stream), [1]);
    },
  },
  {
    name: "a failed append that arrives late is never stored after the next one",
    settings: { retryMs: SHORT_RETRY_MS },
    async run({ client, network, server, stream }) {
      await server.create(stream);
      await client.run({ op: "append", stream, message: "first" });
      const lost = network.inject(containing("late"), dropRequest);
      await client.start({ op: "append", stream, message: "late" }).fails({
        code: "unreachable",
        maybeApplied: true,
      });
      await client.run({ op: "append", stream, message: "next" });
      await network.deliverLate(await lost.fired());
      assert.deepEqual(await server.messages(stream), ["first", "next"]);
    },
  },
  ...MIXED_CALLS.map(([first, second]): Scenario => ({
    name: `a cancelled ${first} that arrives late is never stored after the next ${second}`,
    needs: ["append batch", "call control"],
    async run({ client, network, server, stream }) {
      await server.create(stream);
      await client.run({ op: "append", stream, message: "first" });
      const held = network.inject(containing("late"), silence);
      const cancelled = client.start(APPENDS[first](stream, "late"));
      const request = await held.fired();
      await client.cancel(cancelled);
      await client.run(APPENDS[second](stream, "next"));
      await network.deliverLate(request);
      assert.deepEqual(await server.messages(stream), ["first", "next"]);
    },
  })),
  {
    name: "an append moves on to the next node, and is stored once",
    async run({ client, network, server, stream }) {
      await server.create(stream);
      await client.run({ op: "reset" });
      await client.run({ op: "connect", urls: [network.url, server.url], token: TOKENS.valid });
      network.inject(writes, dropResponse);
      await client.run({ op: "append", stream, message: 1 });
      assert.deepEqual(await server.messages(stream), [1]);
    },
  },
  {
    name: "create, close and delete succeed after a lost response",
    async run({ client, network, server, stream }) {
      const runWithLoss = (op: "create" | "close" | "delete") => {
        network.inject(writes, dropResponse, 1);
        return client.run({ op, stream });
      };
      await runWithLoss("create");
      await runWithLoss("close");
      assert.ok(await server.isClosed(stream));
      const append = { op: "append", stream, message: 1 } as const;
      await client.start(append).fails({ code: "stream_closed", maybeApplied: false });
      assert.deepEqual(await server.messages(stream), []);
      await runWithLoss("delete");
      await client.start(append).fails({ code: "stream_not_found", maybeApplied: false });
    },
  },
  {
    name: "the retry of a delete spares a stream that was recreated meanwhile",
    async run({ client, network, server, stream }) {
      await server.create(stream, [1]);
      const recreate = afterApplying(async (request, forward) => {
        await server.create(stream, [2]);
        return dropRequest(request, forward);
      });
      network.inject(writes, recreate, 1);
      await client.run({ op: "delete", stream });
      assert.deepEqual(await server.messages(stream), [2]);
    },
  },
  {
    name: "a token that can't read a stream can still delete it",
    async run({ client, network, server, stream }) {
      await server.create(stream);
      network.inject(({ method }) => method === "HEAD", refuse(403, "forbidden"), 1);
      await client.run({ op: "delete", stream });
      await client.start({ op: "close", stream }).fails({ code: "stream_not_found" });
    },
  },
  ...forEach({ ifMatch: "offset_mismatch", seq: "stream_seq_conflict" }, (condition, code) => ({
    name: `an append with ${condition} conflicts with others, but not with its own retry`,
    async run({ client, network, server, stream }) {
      const [offset] = await server.create(stream, [1]);
      network.inject(writes, dropResponse, 1);
      await client.run({ op: "append", stream, message: 2, [condition]: offset });
      await client.start({ op: "append", stream, message: 3, [condition]: offset }).fails({
        code,
        maybeApplied: false,
      });
      await client.run({ op: "append", stream, message: 4 });
      assert.deepEqual(await server.messages(stream), [1, 2, 4]);
    },
  })),
  {
    name: "all that a source yields before its error is stored",
    async run({ client, network, server, stream }) {
      await server.create(stream);
      network.inject(writes, dropResponse, 1);
      const messages = numbered("m", 5);
      await client.start({ op: "appendSource", stream, messages, fails: true }).fails({
        kind: "other",
      });
      assert.deepEqual(await server.messages(stream), messages);
    },
  },
  {
    name: "nothing of a source is stored after a message that is refused",
    async run({ client, network, server, stream }) {
      await server.create(stream);
      network.inject(containing('"m20"'), refuse(403, "forbidden"));
      const messages = numbered("m", 40);
      const source = client.start({ op: "appendSource", stream, messages });
      await source.ended();
      const stored = await server.messages(stream);
      assert.deepEqual(stored, messages.slice(0, Math.min(stored.length, 20)));
      await source.fails({ code: "forbidden", maybeApplied: stored.length > 0 });
    },
  },
  {
    name: "JSON text is stored once and read back exactly",
    needs: ["json text"],
    async run({ client, network, server, stream }) {
      await server.create(stream);
      network.inject(writes, dropResponse, 1);
      const messages = ["1.0", "12345678901234567890", '["a\\"],",{}]'];
      const target = { stream, jsonText: true };
      await client.runTogether(messages.map((message) => ({ op: "append", ...target, message })));
      assert.equal(await server.text(stream), `[${messages}]`);
      await client.start({ op: "read", ...target, live: false }).completes(messages);
    },
  },
  // The `fetch` of some runtimes repeats a request by itself if a reused connection breaks.
  ...forEach(
    { "502": afterApplying(respond(502)), "a lost response": dropResponse },
    (what, fault) => ({
      name: `a batch is repeated after 429, and stored once after ${what}`,
      needs: ["append batch"],
      everyRuntime: fault === dropResponse,
      async run({ client, network, server, stream }) {
        await server.create(stream);
        network.inject(writes, respond(429), 1);
        await client.run({ op: "appendBatch", stream, messages: [1, 2] });
        network.inject(writes, fault, 1);
        const batch = client.start({ op: "appendBatch", stream, messages: [3, 4] });
        if ((await batch.ended()).error) await batch.fails({ maybeApplied: true });
        assert.deepEqual(await server.messages(stream), [1, 2, 3, 4]);
      },
    }),
  ),
];
