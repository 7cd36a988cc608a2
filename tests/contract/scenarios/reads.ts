/** A reader gets every message once and in order, and only ends normally at the end of its stream. */

import assert from "node:assert/strict";
import {
  cutConnection,
  dropRequest,
  editHeader,
  inTurn,
  pass,
  respond,
  silence,
} from "../faults.ts";
import { anyRequest, reads, sharedReads } from "../network.ts";
import { assertStillReading, MANY, READER_KINDS, startReaders } from "../readers.ts";
import { forEach, numbered, type Scenario } from "../scenario.ts";
import { JSON_TYPE, TEXT_TYPE } from "../server.ts";

export const READS: Scenario[] = [
  ...forEach({ JSON: JSON_TYPE, bytes: TEXT_TYPE }, (what, type) => ({
    name: `a reader of ${what} catches up on a bad network, and ends with its closed stream`,
    everyRuntime: true,
    async run({ client, network, server, stream }) {
      const messages = numbered("é", 6);
      await server.create(stream, messages, type);
      await server.close(stream);
      network.inject(reads, inTurn(cutConnection, pass, dropRequest, pass, respond(502), pass));
      const reader = client.start({ op: "read", stream, bytes: type === TEXT_TYPE, maxBytes: 6 });
      await reader.succeeds();
      assert.equal(reader.messages.join(""), messages.join(""));
    },
  })),
  ...forEach(READER_KINDS, (who, { needs, start }) => ({
    name: `${who} gets each new message once while connections break`,
    needs,
    everyRuntime: true,
    async run(context) {
      const readers = await start(context);
      const messages = ["first"];
      for (const message of numbered("é", 9)) {
        await Promise.all(readers.map(({ stream }) => context.server.append(stream, message)));
        if (messages.push(message) % 3 === 0) context.network.disconnect();
        else for (const { call } of readers) await call.receives(messages);
      }
    },
  })),
  {
    name: "a reader repeats a request that gets no response",
    async run({ client, network, server, stream }) {
      await server.create(stream, [1, 2]);
      network.inject(reads, silence, 1);
      await client.start({ op: "read", stream, live: false }).completes([1, 2]);
    },
  },
  {
    name: "a reader continues from the offset of any batch",
    async run({ client, server, stream }) {
      await server.create(stream, [1, 2, 3]);
      const first = client.start({ op: "read", stream, live: false, maxBytes: 1 });
      await first.completes([1, 2, 3]);
      const rest = first.messages;
      for (const { offset, messages } of first.batches) {
        rest.splice(0, messages.length);
        await client.start({ op: "read", stream, from: offset, live: false }).completes(rest);
      }
    },
  },
  {
    name: "a reader continues after the state of a fold",
    async run({ client, network, server, stream }) {
      await server.create(stream, [{ a: 1 }, { b: 2 }]);
      await server.put(`${stream}/fold`, { builtin: "json-merge-patch" });
      network.inject(reads, cutConnection, 1);
      const reader = client.start({ op: "read", stream, from: "state", snapshots: true });
      await reader.runsUntil("it has the state", () => reader.batches.length);
      assert.deepEqual(reader.batches[0]?.snapshot, { a: 1, b: 2 });
      await server.append(stream, { c: 3 });
      await reader.receives([{ c: 3 }]);
    },
  },
  {
    name: "a reader accepts the rows of a compacted stream, which are shorter than its offsets say",
    async run({ client, server, stream }) {
      const row = { type: "row", key: "a", headers: { operation: "insert" } };
      await server.create(stream, [1, 2, 3].map((value) => ({ ...row, value })));
      await server.put(`${stream}/fold`, { builtin: "state-protocol", compact: true });
      await client.run({ op: "state", stream });
      await client.start({ op: "read", stream, live: false }).completes([{ ...row, value: 3 }]);
    },
  },
  {
    name: "a reader accepts offsets that a recovery has raised by 2^40",
    async run({ client, network, server, stream }) {
      const [from, end] = await server.create(stream, [1, 2]);
      const raised = String(Number(end) + 2 ** 40).padStart(20, "0");
      network.inject(reads, editHeader("stream-next-offset", raised));
      await client.start({ op: "read", stream, from, live: false }).completes([2]);
    },
  },
  {
    name: "readers continue if shared responses are refused",
    needs: ["shared reads"],
    async run(context) {
      const refusal = context.network.inject(sharedReads, respond(403));
      const readers = await startReaders(context, MANY);
      await refusal.fired();
      await assertStillReading(context, readers);
    },
  },
  {
    name: "a reader fails if its stream is deleted, and the others continue",
    async run(context) {
      const [deleted, ...others] = await startReaders(context, MANY);
      assert.ok(deleted);
      await context.server.delete(deleted.stream);
      await deleted.call.fails({ code: "stream_not_found" });
      await assertStillReading(context, others);
    },
  },
  {
    name: "a reader fails if its stream is replaced during an outage",
    async run({ client, network, server, stream }) {
      await server.create(stream, [1]);
      const reader = client.start({ op: "read", stream });
      await reader.receives([1]);
      const outage = network.inject(anyRequest, dropRequest);
      network.disconnect();
      await outage.fired();
      await server.delete(stream);
      await server.create(stream, [2, 3]);
      outage.end();
      await reader.fails({ code: "incarnation_mismatch" });
      assert.deepEqual(reader.messages, [1]);
    },
  },
  {
    name: "a reader continues after its program has cancelled a wait",
    needs: ["timed waits"],
    async run({ client, server, stream }) {
      await server.create(stream, [1]);
      const reader = client.start({ op: "read", stream, timeoutMs: 300 });
      await reader.receives([1]);
      await reader.runsUntil(
        "a wait is cancelled",
        () => "timeout" in (reader.events.at(-1) ?? {}),
      );
      await server.append(stream, 2);
      await server.close(stream);
      await reader.completes([1, 2]);
    },
  },
];
