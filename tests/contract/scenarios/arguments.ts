/** An argument stays data: it never changes the path, the query or the other headers of a request. */

import assert from "node:assert/strict";
import { pass } from "../faults.ts";
import { startWorker } from "../jobs.ts";
import { anyRequest } from "../network.ts";
import { forEach, type Scenario } from "../scenario.ts";
import { Mailer } from "../services.ts";

export const ARGUMENTS: Scenario[] = [
  ...forEach(
    { snapshot: "publishSnapshot", checkpoint: "saveCheckpoint" } as const,
    (what, op) => ({
      name: `the offset of a ${what} can't name another stream or add a parameter`,
      everyRuntime: true,
      async run({ client, server, bucket, stream }) {
        await server.create(stream, [1]);
        const [end] = await server.create(`${bucket}/other`, [2]);
        const offsets = [
          `../../other/snapshot/${end}`,
          `..\\..\\other`,
          `${end}?a`,
          `${end}#`,
          "..",
        ];
        for (const offset of offsets) {
          const call = client.start({ op, stream, state: "state", offset });
          assert.ok((await call.ended()).error, `${offset} was accepted`);
        }
        assert.deepEqual(await server.messages(stream), [1]);
        assert.deepEqual(await server.messages(`${bucket}/other`), [2]);
      },
    }),
  ),
  {
    name: "a value that would split its header is refused without a request",
    async run({ client, network, server, stream }) {
      await server.create(stream);
      await client.run({ op: "append", stream, message: 1 });
      const sent = network.inject(anyRequest, pass);
      for (const seq of ["a\r\nstream-closed: true", "a\nb", "a\0b"]) {
        const call = client.start({ op: "append", stream, message: 2, seq });
        assert.ok((await call.ended()).error, `${JSON.stringify(seq)} was accepted`);
      }
      assert.deepEqual(sent.requests.filter(({ method }) => method !== "HEAD"), []);
      await client.run({ op: "append", stream, message: 3, seq: "5" });
      assert.deepEqual(await server.messages(stream), [1, 3]);
    },
  },
  {
    name: "the key of a scheduled message can't add a parameter",
    needs: ["scheduled messages"],
    async run({ client, server, stream }) {
      await server.create(stream);
      const keys = ["a", "a&b=c", "a#b", "a+b", "%61"];
      for (const key of keys) await client.run({ op: "schedule", stream, message: 1, key });
      for (const key of keys.slice(1)) {
        assert.equal(await client.run({ op: "unschedule", stream, key }), true);
      }
      assert.deepEqual(await client.run({ op: "waiting", stream }), ["a"]);
    },
  },
  {
    name: "a count that isn't a positive integer is refused without a request",
    needs: ["workers"],
    async run(context) {
      const { client, network, bucket: subscription, stream: pattern } = context;
      const sent = network.inject(anyRequest, pass), mailer = new Mailer(context.resources);
      const settings = {
        subscription,
        pattern,
        leaseMs: 30_000,
        deadLetterStream: `${subscription}/dead`,
      };
      for (const count of [0, -1, 1.5]) {
        for (const wrong of [{ concurrency: count }, { maxAttempts: count }]) {
          await client.start({ op: "subscribe", ...settings, ...wrong }).fails({ kind: "other" });
        }
      }
      for (const batches of [false, true]) {
        await startWorker(context, mailer, { concurrency: 0, batches }).fails({ kind: "other" });
      }
      assert.equal(sent.count, 0);
      await client.run({ op: "subscribe", ...settings, concurrency: 1, maxAttempts: 1 });
    },
  },
  {
    name: "a channel that a URL would drop is refused without a request",
    needs: ["signals"],
    async run({ client, network, server, stream }) {
      await server.create(stream);
      const sent = network.inject(anyRequest, pass);
      for (const channel of ["", ".", ".."]) {
        await client.start({ op: "signal", stream, channel, message: 1 }).fails({ kind: "other" });
      }
      await client.run({ op: "signal", stream, channel: "cursors", message: 1 });
      sent.assertCount(1);
    },
  },
];
