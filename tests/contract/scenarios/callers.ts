/** One caller's cancellation, timeout or end harms no other caller of a client or a stream object. */

import assert from "node:assert/strict";
import { eventually } from "../../http/expect.ts";
import { WAIT_MS_MAX } from "../call.ts";
import { afterApplying, delay, respond, silence } from "../faults.ts";
import { anyRequest, containing, multiWrites, writes } from "../network.ts";
import { assertStillReading, MANY, startReaders } from "../readers.ts";
import { forEach, numbered, type Scenario } from "../scenario.ts";

/** For a string, a client has to ask for the stream's content type first. */
const VALUES = { "JSON values": (text: string) => ({ text }), strings: (text: string) => text };

/** Returns messages in a form that doesn't depend on their order. */
function sorted(messages: readonly unknown[]): string[] {
  return messages.map((message) => JSON.stringify(message)).sort();
}

export const CALLERS: Scenario[] = [
  ...forEach(VALUES, (what, valueOf) => [{
    name: `concurrent callers append ${what} to one stream object, each in its order`,
    everyRuntime: true,
    async run({ client, server, stream }) {
      await server.create(stream);
      const lists = numbered("caller", 10).map((caller) =>
        numbered(`${caller}-`, 3).map((text) => valueOf(text))
      );
      await Promise.all(
        lists.map((list) =>
          client.runTogether(list.map((message) => ({ op: "append", stream, message })))
        ),
      );
      await client.run({ op: "append", stream, message: "last" });
      const stored = await server.messages(stream);
      assert.deepEqual(sorted(stored), sorted([...lists.flat(), "last"]));
      for (const list of lists) {
        const own = stored.filter((message) => sorted(list).includes(JSON.stringify(message)));
        assert.deepEqual(own, list);
      }
    },
  }, {
    name: `appends of ${what} succeed after an invocation has ended with one under way`,
    needs: ["invocations"],
    everyRuntime: true,
    async run({ client, network, server, stream }) {
      await server.create(stream);
      const held = network.inject(({ path }) => path !== "/end", silence, 1);
      network.inject(({ path }) => path === "/end", delay(held.fired(), respond(200)));
      const command = { op: "append", stream, message: valueOf("abandoned") } as const;
      await client.run({ op: "abandon", command, until: `${network.url}/end` });
      const messages = numbered("m", 2).map((text) => valueOf(text));
      for (const message of messages) await client.run({ op: "append", stream, message });
      // The abandoned message may be stored, but only once and before the others.
      const stored = await server.messages(stream);
      assert.deepEqual(stored, stored.length > 2 ? [command.message, ...messages] : messages);
    },
  }, {
    name: `appends of ${what} succeed if the caller that they wait for is cancelled`,
    needs: ["call control"],
    everyRuntime: true,
    async run({ client, network, server, stream }) {
      await server.create(stream);
      const release = Promise.withResolvers<void>();
      const held = network.inject(anyRequest, delay(release.promise));
      const append = (text: string) =>
        client.start({ op: "append", stream, message: valueOf(text) });
      const first = append("first");
      await held.fired();
      const [second, waiting, third] = [append("second"), append("waiting"), append("third")];
      await client.cancel(waiting);
      await client.cancel(first);
      release.resolve();
      await Promise.all([second.succeeds(), third.succeeds()]);
      const stored = await server.messages(stream);
      const expected = stored.length > 2 ? ["first", "second", "third"] : ["second", "third"];
      assert.deepEqual(stored, expected.map((text) => valueOf(text)));
    },
  }]),
  {
    name: "an append isn't taken for the retry of one whose invocation has ended",
    needs: ["invocations"],
    everyRuntime: true,
    async run({ client, network, server, stream }) {
      await server.create(stream);
      await client.run({ op: "append", stream, message: 1 });
      network.inject(writes, afterApplying(silence), 1);
      const stored = eventually(
        async () => (await server.messages(stream)).includes(2),
        "2 is stored",
        WAIT_MS_MAX,
      );
      network.inject(({ path }) => path === "/end", delay(stored, respond(200)));
      const command = { op: "append", stream, message: 2 } as const;
      await client.run({ op: "abandon", command, until: `${network.url}/end` });
      await client.run({ op: "append", stream, message: 3 });
      assert.deepEqual(await server.messages(stream), [1, 2, 3]);
    },
  },
  ...forEach({ "was stored": true, "arrives late": false }, (what, isStored) => ({
    name: `a cancelled append that ${what} neither replaces nor follows the next one`,
    needs: ["call control"],
    async run({ client, network, server, stream }) {
      await server.create(stream);
      await client.run({ op: "append", stream, message: "first" });
      const held = network.inject(containing("cancelled"), silence);
      const cancelled = client.start({ op: "append", stream, message: "cancelled" });
      const request = await held.fired();
      if (isStored) await network.deliverLate(request);
      await client.cancel(cancelled);
      await client.run({ op: "append", stream, message: "next" });
      await network.deliverLate(request);
      const expected = isStored ? ["first", "cancelled", "next"] : ["first", "next"];
      assert.deepEqual(await server.messages(stream), expected);
    },
  })),
  {
    name: "appends to one stream succeed if a caller that may share their request is cancelled",
    needs: ["call control"],
    async run({ client, network, server, stream }) {
      await client.run({ op: "create", stream });
      const release = Promise.withResolvers<void>();
      const held = network.inject(containing("cancelled"), delay(release.promise));
      const append = (message: string) => client.start({ op: "append", stream, message });
      const [first, cancelled, last] = [append("first"), append("cancelled"), append("last")];
      await held.fired();
      await client.cancel(cancelled);
      release.resolve();
      await Promise.all([first.succeeds(), last.succeeds()]);
      assert.match(`${await server.messages(stream)}`, /^first,(cancelled,)?last$/);
    },
  },
  {
    name: "the items of a multi-write succeed if one of them is cancelled",
    needs: ["call control", "multi-writes"],
    async run({ client, network, server, bucket }) {
      const release = Promise.withResolvers<void>();
      const held = network.inject(multiWrites, delay(release.promise));
      await eventually(
        async () => {
          const streams = numbered(`${bucket}/${crypto.randomUUID()}`, 8);
          await Promise.all(streams.map((stream) => server.create(stream)));
          const items = streams.map((stream) => ({
            stream,
            call: client.start({ op: "append", stream, message: {} }),
          }));
          await eventually(
            () => held.count || items.every(({ call }) => call.outcome),
            "they are sent",
            WAIT_MS_MAX,
          );
          const cancelled = items.find(({ stream }) => held.requests[0]?.body.includes(stream));
          if (!cancelled) return false;
          await client.run({ op: "cancel", call: cancelled.call.id });
          await cancelled.call.ended();
          release.resolve();
          for (const { stream, call } of items.filter((item) => item !== cancelled)) {
            await call.succeeds();
            assert.deepEqual(await server.messages(stream), [{}]);
          }
          return true;
        },
        "appends share a request",
        WAIT_MS_MAX,
      );
    },
  },
  {
    name: "an append that gets no response holds up no other stream",
    needs: ["call control"],
    async run({ client, network, server, bucket, stream }) {
      const other = `${bucket}/other`;
      await Promise.all([server.create(stream), server.create(other)]);
      const held = network.inject(containing("stuck"), silence);
      const stuck = client.start({ op: "append", stream, message: "stuck" });
      await held.fired();
      await client.run({ op: "append", stream: other, message: 1 });
      assert.deepEqual(await server.messages(other), [1]);
      await client.cancel(stuck);
    },
  },
  {
    name: "readers continue if others of their streams are cancelled or paused",
    needs: ["call control"],
    everyRuntime: true,
    async run(context) {
      const { client } = context;
      const cancelled = await startReaders(context, MANY);
      const readAgain = (pauseAfter?: number) =>
        cancelled.map(({ stream }) => ({
          stream,
          call: client.start({ op: "read", stream, pauseAfter }),
        }));
      const [active, paused] = [readAgain(), readAgain(1)];
      for (const { call } of [...active, ...paused]) await call.receives(["first"]);
      for (const { call } of cancelled) await client.cancel(call);
      await assertStillReading(context, active);
      for (const { call } of paused) await client.run({ op: "resume", call: call.id });
      for (const { call } of paused) await call.receives(["first", "second"]);
    },
  },
  ...forEach({ "by default": undefined, "with collect: false": false }, (how, collect) => ({
    name: `concurrent readers of one stream object end one by one, ${how}`,
    everyRuntime: true,
    settings: { collect },
    async run({ client, server, stream }) {
      const messages = [0];
      await server.create(stream, messages);
      const readers = Array.from(
        { length: MANY },
        (_, n) => client.start({ op: "read", stream, stopAfter: n + 2 }),
      );
      while (readers.length) {
        for (const reader of readers) await reader.receives(messages);
        await server.append(stream, messages.length);
        messages.push(messages.length);
        await readers.shift()?.completes(messages);
      }
    },
  })),
];
