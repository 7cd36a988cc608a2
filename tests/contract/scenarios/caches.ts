/** A client gets right answers behind a cache that passes HEAD on as GET. */

import assert from "node:assert/strict";
import { headAsGet, refuse } from "../faults.ts";
import { allDone, createJobs, startWorker } from "../jobs.ts";
import { containing, heads } from "../network.ts";
import type { Scenario } from "../scenario.ts";
import { OFFSET_ZERO } from "../server.ts";
import { Mailer } from "../services.ts";

export const CACHES: Scenario[] = [
  {
    name: "a HEAD without another offset asks for the end",
    async run({ client, network, server, stream }) {
      await server.create(stream, ["a"]);
      const cache = network.inject(heads, headAsGet);
      await client.run({ op: "delete", stream });
      const offsets = cache.withoutTimeouts.map(({ query }) =>
        new URLSearchParams(query).get("offset")
      );
      assert.deepEqual(offsets, ["now"]);
    },
  },
  {
    name: "a reader finds the snapshot and the oldest message",
    async run({ client, network, server, stream }) {
      // Some clients need no HEAD for this.
      network.inject(heads, headAsGet).isOptional = true;
      const offsets = await server.create(stream, ["a", "b", "c"]);
      await server.put(`${stream}/snapshot/${offsets[1]}`, { count: 2 });
      for (const from of [undefined, OFFSET_ZERO]) {
        const reader = client.start({ op: "read", stream, from, live: false });
        await reader.succeeds();
        const messages = reader.batches.flatMap((batch) => batch.messages);
        assert.deepEqual([reader.batches[0]?.snapshot, messages], [{ count: 2 }, ["c"]]);
      }
    },
  },
  {
    name: "a writer learns that the stream ends before its last append",
    settings: { collect: false },
    async run({ client, network, server, stream }) {
      await client.run({ op: "create", stream });
      await client.run({ op: "append", stream, message: "lost" });
      // As if the server had lost its disk, and with it the append and the producer.
      network.inject(heads, (request, forward) => {
        const query = request.query.replace(/offset=\d+/, `offset=${"1000".padStart(20, "0")}`);
        return headAsGet({ ...request, query }, forward);
      });
      network.inject(containing("next"), refuse(409, "producer_gap"), 1);
      await client.start({ op: "append", stream, message: "next" }).fails({
        code: "stream_truncated",
      });
      assert.deepEqual(await server.messages(stream), ["lost"]);
    },
  },
  {
    name: "a worker with an output runs its jobs",
    needs: ["workers"],
    async run(context) {
      const { network, server, bucket } = context;
      const output = `${bucket}/out`;
      network.inject(heads, headAsGet);
      await createJobs(context, ["first", "second"]);
      await allDone(context, startWorker(context, new Mailer(context.resources), { output }));
      assert.equal((await server.messages(output)).length, 2);
    },
  },
];
