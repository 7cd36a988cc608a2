/** A conditional batch is stored whole or not at all, and no condition passes over other messages. */

import assert from "node:assert/strict";
import { afterApplying, dropRequest, pass, refuse } from "../faults.ts";
import { writes } from "../network.ts";
import { forEach, numbered, type Scenario } from "../scenario.ts";
import { TEXT_TYPE } from "../server.ts";

const MISMATCH = { code: "offset_mismatch", maybeApplied: false };

const BATCHES = {
  "three events": ["debited", { fee: "1 €" }, ["closed"]],
  "one array": [[1, 2]],
  "more messages than a plain batch has": numbered("m", 2_000),
};

const CONDITIONAL = {
  "an append": { op: "append", message: { text: "1 €" } },
  "a batch": { op: "appendAtomically", messages: [{ text: "1 €" }] },
} as const;

export const CONDITIONS: Scenario[] = [
  ...forEach(BATCHES, (what, messages) => ({
    name: `a conditional batch of ${what} is one request`,
    everyRuntime: what === "three events",
    async run({ client, network, server, stream }) {
      const [stale = "", ifMatch = ""] = await server.create(stream, ["first", "rival"]);
      const batch = { op: "appendAtomically", stream, messages } as const;
      await client.start({ ...batch, ifMatch: stale }).fails(MISMATCH);
      const sent = network.inject(writes, pass);
      const end = await client.run({ ...batch, ifMatch }) as string;
      sent.assertCount(1);
      await client.run({ op: "append", stream, message: "next", ifMatch: end });
      assert.deepEqual(await server.messages(stream), ["first", "rival", ...messages, "next"]);
    },
  })),
  ...forEach(CONDITIONAL, (what, command) => ({
    name: `after a lost response, the offset of ${what} doesn't hide a rival's message`,
    async run({ client, network, server, stream }) {
      const [ifMatch = ""] = await server.create(stream, ["first"]);
      const race = afterApplying(async (request, forward) => {
        await server.append(stream, "rival");
        return dropRequest(request, forward);
      });
      network.inject(writes, race, 1);
      const end = await client.run({ ...command, stream, ifMatch }) as string;
      await client.start({ ...command, stream, ifMatch: end }).fails(MISMATCH);
      await client.start({ op: "read", stream, from: end, live: false }).completes(["rival"]);
      assert.deepEqual(await server.messages(stream), ["first", { text: "1 €" }, "rival"]);
    },
  })),
  {
    name: "an empty conditional batch only checks its condition",
    needs: ["aggregates"],
    async run({ client, server, stream }) {
      const [stale = "", ifMatch = ""] = await server.create(stream, ["first", "rival"]);
      const batch = { op: "appendAtomically", stream, messages: [] } as const;
      await client.start({ ...batch, ifMatch: stale }).fails(MISMATCH);
      await client.run({ ...batch, ifMatch });
      assert.deepEqual(await server.messages(stream), ["first", "rival"]);
    },
  },
  ...forEach({ "": [], " and a rival's messages": ["rival", "b"] }, (what, rivals) => ({
    name: `after a lost response${what}, a batch with a seq has the offset of each message`,
    needs: ["append batch"],
    async run({ client, network, server, stream }) {
      await server.create(stream, ["a"]);
      const race = afterApplying(async (request, forward) => {
        for (const rival of rivals) await server.append(stream, rival);
        return dropRequest(request, forward);
      });
      network.inject(writes, race, 1);
      const ends = await client.run({ op: "appendBatch", stream, messages: ["a", "b"], seq: "1" });
      assert.deepEqual((ends as string[]).map(Number), [8, 12]);
    },
  })),
  {
    name: "a conditional batch above the size limit isn't split",
    async run({ client, network, server, stream }) {
      const [ifMatch = ""] = await server.create(stream, ["first"]);
      network.inject(writes, refuse(413, "payload_too_large"), 1);
      await client.start({ op: "appendAtomically", stream, messages: [1, 2, 3], ifMatch }).fails({
        code: "payload_too_large",
        maybeApplied: false,
      });
      assert.deepEqual(await server.messages(stream), ["first"]);
    },
  },
  {
    name: "a conditional batch of bytes is refused",
    async run({ client, server, stream }) {
      const [ifMatch = ""] = await server.create(stream, ["first"], TEXT_TYPE);
      const batch = { op: "appendAtomically", stream, bytes: true, messages: ["a", "b"] } as const;
      assert.ok((await client.start({ ...batch, ifMatch }).ended()).error);
      assert.equal(await server.text(stream), "first");
    },
  },
];
