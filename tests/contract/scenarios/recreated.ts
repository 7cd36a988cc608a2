/** A stream that was deleted and created again is a new stream. */

import assert from "node:assert/strict";
import { dropRequest, silence } from "../faults.ts";
import { containing } from "../network.ts";
import type { Command, Feature } from "../protocol.ts";
import { type Context, forEach, type Scenario } from "../scenario.ts";

const DELETES: Record<string, { needs: Feature[]; command(context: Context): Command }> = {
  "a stream": { needs: [], command: ({ stream }) => ({ op: "delete", stream }) },
  "all streams": {
    needs: ["bulk deletes"],
    command: ({ bucket }) => ({ op: "deleteStreams", bucket }),
  },
};

export const RECREATED: Scenario[] = [
  {
    name: "a snapshot of an earlier incarnation replaces no messages",
    async run({ client, server, stream }) {
      const [offset = ""] = await server.create(stream, ["old"]);
      const snapshot = { op: "publishSnapshot", stream, state: "state", offset } as const;
      const earlier = await server.incarnation(stream) ?? "";
      await server.delete(stream);
      await server.create(stream, ["new"]);
      await client.start({ ...snapshot, incarnation: earlier }).fails({
        code: "incarnation_mismatch",
        maybeApplied: false,
      });
      assert.deepEqual(await server.messages(stream), ["new"]);
      const incarnation = await server.incarnation(stream) ?? "";
      assert.equal(await client.run({ ...snapshot, incarnation }), true);
    },
  },
  ...forEach(DELETES, (what, { needs, command }) => ({
    name: `an append survives a lost request after the client has deleted ${what}`,
    needs,
    async run(context) {
      const { client, network, server, stream } = context;
      await client.run({ op: "create", stream });
      await client.run({ op: "append", stream, message: "old" });
      await client.run(command(context));
      await client.run({ op: "create", stream });
      // The `fetch` of some runtimes hides the first broken connection.
      network.inject(containing("new"), dropRequest, 2);
      await client.run({ op: "append", stream, message: "new" });
      assert.deepEqual(await server.messages(stream), ["new"]);
    },
  })),
  {
    name: "an append that was cancelled before a delete never follows one to the new stream",
    needs: ["call control"],
    async run({ client, network, server, stream }) {
      await client.run({ op: "create", stream });
      const held = network.inject(containing("cancelled"), silence);
      const cancelled = client.start({ op: "append", stream, message: "cancelled" });
      const request = await held.fired();
      await client.cancel(cancelled);
      await client.run({ op: "delete", stream });
      await client.run({ op: "create", stream });
      await client.run({ op: "append", stream, message: "new" });
      await network.deliverLate(request);
      assert.deepEqual(await server.messages(stream), ["new"]);
    },
  },
];
