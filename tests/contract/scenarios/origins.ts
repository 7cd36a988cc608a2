/** An offset stays with the incarnation that a stream object has got it from. */

import assert from "node:assert/strict";
import { afterApplying, dropRequest } from "../faults.ts";
import { containing } from "../network.ts";
import type { Command } from "../protocol.ts";
import { type Context, forEach, type Scenario } from "../scenario.ts";
import { OFFSET_ZERO } from "../server.ts";

const MISMATCH = { code: "offset_mismatch", maybeApplied: false };

/** Each has the client return the end of a stream. */
const READS: Record<string, (context: Context) => Promise<unknown>> = {
  "a load": async ({ client, stream }) => Object(await client.run({ op: "load", stream })).offset,
  async "a batch"({ client, stream }) {
    const reader = client.start({ op: "read", stream, live: false });
    await reader.succeeds();
    return reader.batches.at(-1)?.offset;
  },
  "a page": ({ client, stream }) => client.run({ op: "end", stream, of: "last" }),
  "the information": ({ client, stream }) => client.run({ op: "end", stream, of: "info" }),
};

/** Each uses an offset. States return false instead of failing. */
const USES: Record<string, (stream: string, offset: string, incarnation?: string) => Command> = {
  "an append": (stream, ifMatch, incarnation) => (
    { op: "append", stream, message: "late", ifMatch, incarnation }
  ),
  "a batch": (stream, ifMatch, incarnation) => (
    { op: "appendAtomically", stream, messages: ["late"], ifMatch, incarnation }
  ),
  "an empty batch": (stream, ifMatch, incarnation) => (
    { op: "appendAtomically", stream, messages: [], ifMatch, incarnation }
  ),
  "a checkpoint": (stream, offset, incarnation) => (
    { op: "saveCheckpoint", stream, state: "late", offset, incarnation }
  ),
  "a snapshot": (stream, offset, incarnation) => (
    { op: "publishSnapshot", stream, state: "late", offset, incarnation }
  ),
};

/** Replaces the stream with one whose messages end at the same offsets as `old`. */
async function recreate({ server, stream }: Context, messages = ["new"]): Promise<void> {
  await server.delete(stream);
  await server.create(stream, messages);
}

/** Checks that no use of an offset changes the new stream, even after the others were refused. */
async function assertRefused({ client, server, stream }: Context, offset: string): Promise<void> {
  await client.start({ op: "schedule", stream, message: 1, key: "a", ifMatch: offset })
    .fails(MISMATCH);
  for (const use of Object.values(USES)) {
    const command = use(stream, offset);
    if ("state" in command) assert.equal(await client.run(command), false);
    else await client.start(command).fails(MISMATCH);
  }
  assert.deepEqual(await server.messages(stream), ["new"]);
}

export const ORIGINS: Scenario[] = [
  ...forEach(READS, (source, read) => ({
    name: `the offset of ${source} only works in a new stream after another read`,
    needs: ["aggregates"],
    everyRuntime: source === "a load",
    async run(context) {
      const { client, server, stream } = context;
      await server.create(stream, ["old"]);
      const offset = await read(context) as string;
      await recreate(context);
      // A loop over single messages returns no offset.
      await client.run({ op: "loop", stream });
      await assertRefused(context, offset);
      assert.equal(await read(context), offset);
      await client.run({ op: "append", stream, message: "next", ifMatch: offset });
      assert.equal(await client.run({ op: "saveCheckpoint", stream, state: 1, offset }), true);
      assert.deepEqual(await server.messages(stream), ["new", "next"]);
    },
  })),
  {
    name: "the offset of an append belongs to the stream that has stored it",
    needs: ["aggregates"],
    async run(context) {
      const { client, server, stream } = context;
      await server.create(stream);
      const offset = await client.run({ op: "append", stream, message: "old" }) as string;
      await recreate(context);
      await assertRefused(context, offset);
      await recreate(context, []);
      await client.run({ op: "appendSource", stream, messages: ["own"] });
      assert.equal(await client.run({ op: "publishSnapshot", stream, state: 1, offset }), true);
    },
  },
  ...forEach(USES, (what, use): Scenario[] => [{
    name: `the explicit incarnation of ${what} wins`,
    needs: ["aggregates"],
    async run(context) {
      const { client, server, stream } = context;
      const [offset = ""] = await server.create(stream, ["old"]);
      const { incarnation } = Object(await client.run({ op: "load", stream }));
      await recreate(context);
      await client.start(use(stream, offset, incarnation)).fails({ code: "incarnation_mismatch" });
      const current = await server.incarnation(stream) ?? "";
      assert.notEqual(await client.run(use(stream, offset, current)), false);
    },
  }, {
    name: `${what} takes an offset from elsewhere as it is`,
    needs: ["aggregates"],
    async run(context) {
      const { client, server, stream } = context;
      const [offset = ""] = await server.create(stream, ["old", "more"]);
      await client.run({ op: "load", stream });
      await recreate(context);
      assert.notEqual(await client.run(use(stream, offset)), false);
    },
  }]),
  {
    name: "the end in a refusal lets an append continue, but no state of the old stream in",
    needs: ["aggregates"],
    async run(context) {
      const { client, server, stream } = context;
      await server.create(stream);
      const offset = await client.run({ op: "append", stream, message: "old" }) as string;
      const ifMatch = await client.run({ op: "append", stream, message: "more" }) as string;
      await recreate(context);
      await client.start({ op: "append", stream, message: "late", ifMatch }).fails(MISMATCH);
      assert.equal(await client.run({ op: "publishSnapshot", stream, state: 1, offset }), false);
      await client.run({ op: "append", stream, message: "next", ifMatch: offset });
      assert.deepEqual(await server.messages(stream), ["new", "next"]);
    },
  },
  {
    name: "a retry loop that never reads again ends with the true error",
    needs: ["aggregates"],
    async run(context) {
      const { client, server, stream } = context;
      await server.create(stream, ["old"]);
      const load = async () => Object(await client.run({ op: "load", stream })).offset;
      const append = { op: "append", stream, message: "late", ifMatch: await load() } as const;
      for (let round = 0; round < 2; round++) {
        await recreate(context);
        for (let tries = 0; tries < 10; tries++) await client.start(append).fails(MISMATCH);
        await client.start(append).fails({ code: "incarnation_mismatch", maybeApplied: false });
        await load();
      }
      await client.run(append);
    },
  },
  {
    name: "an object that has created a stream again can append at its beginning",
    needs: ["aggregates"],
    async run({ client, server, stream }) {
      for (const message of ["old", "new"]) {
        await client.run({ op: "create", stream });
        await client.run({ op: "append", stream, message, ifMatch: OFFSET_ZERO });
        assert.deepEqual(await server.messages(stream), [message]);
        await server.delete(stream);
        await server.create(stream);
        await client.run({ op: "load", stream });
        await server.delete(stream);
      }
    },
  },
  {
    name: "an append that the old stream may have stored doesn't ask for a retry",
    needs: ["aggregates"],
    async run(context) {
      const { client, network, server, stream } = context;
      await server.create(stream, ["old"]);
      const { offset: ifMatch } = Object(await client.run({ op: "load", stream }));
      let recreating: Promise<void> | undefined;
      const race = afterApplying(async (request, forward) => {
        await (recreating ??= recreate(context));
        return dropRequest(request, forward);
      });
      // The `fetch` of some runtimes hides the first broken connection.
      network.inject(containing("late"), race, 2);
      await client.start({ op: "append", stream, message: "late", ifMatch })
        .fails({ code: "incarnation_mismatch", maybeApplied: true });
    },
  },
];
