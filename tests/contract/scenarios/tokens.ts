/** Writers outlast a moment without a token, but not a change of user. */

import assert from "node:assert/strict";
import { eventually } from "../../http/expect.ts";
import type { Call } from "../call.ts";
import { delay, pass, refuse, withToken } from "../faults.ts";
import { anyRequest, containing } from "../network.ts";
import type { Command } from "../protocol.ts";
import { type Context, forEach, numbered, type Scenario, SHORT_RETRY_MS } from "../scenario.ts";
import { TOKENS } from "../server.ts";

/** Longer than a scenario may take, so a call that should fail at once can't pass by waiting. */
const ENDLESS_MS = 600_000;
const AS_KIM = { tokenFunction: true, token: TOKENS.kim, retryMs: ENDLESS_MS };

/** What the token function does, and what the error says in the end. */
const REFUSALS = {
  "throws": { token: "throw", cause: /the login is down/ },
  "returns null": { token: "none", cause: /no token|NoneType/ },
  "returns an empty token": { token: "", cause: /returned no/ },
  "returns an expired token": { token: TOKENS.kimExpired, cause: /unauthorized|token/ },
};

/** Waits until a call has asked the token function again, so that it has run into the trouble. */
function asksAgain({ client }: Context, call: Call, times = 3): Promise<void> {
  const calls = () => client.run({ op: "tokenCalls" }) as Promise<number>;
  return call.runsUntil("it asks for a token again", async () => await calls() >= times);
}

export const TOKEN_TROUBLE: Scenario[] = [
  {
    name: "an append outlasts a token function that hangs",
    settings: AS_KIM,
    async run(context) {
      const { client, server, stream } = context;
      await client.run({ op: "create", stream });
      await client.run({ op: "setToken", token: "hang" });
      const append = client.start({ op: "append", stream, message: 1 });
      await asksAgain(context, append, 1);
      await client.run({ op: "setToken", token: TOKENS.kimRenewed });
      await append.succeeds();
      assert.deepEqual(await server.messages(stream), [1]);
    },
  },
  ...forEach(REFUSALS, (what, { token, cause }): Scenario[] => [
    {
      name: `an answer outlasts a token function that ${what}`,
      everyRuntime: token === "none",
      settings: AS_KIM,
      async run(context) {
        const { client, network, server, stream } = context;
        const messages = numbered("m", 20);
        const release = Promise.withResolvers<void>();
        await client.run({ op: "create", stream });
        const first = network.inject(containing('"m0"'), delay(release.promise), 1);
        const answer = client.start({ op: "appendSource", stream, messages });
        await first.fired();
        await client.run({ op: "setToken", token });
        release.resolve();
        await asksAgain(context, answer);
        await client.run({ op: "setToken", token: TOKENS.kimRenewed });
        await answer.succeeds();
        assert.deepEqual(await server.messages(stream), messages);
      },
    },
    {
      name: `each write outlasts a token function that ${what}`,
      settings: { ...AS_KIM, token: TOKENS.valid },
      async run(context) {
        const { client, server, stream } = context;
        await client.run({ op: "create", stream: `${stream}-first` });
        const commands: Command[] = [
          { op: "create", stream },
          { op: "append", stream, message: 1 },
          { op: "appendSource", stream, messages: [2] },
          { op: "close", stream },
          { op: "delete", stream: `${stream}-first` },
        ];
        for (const command of commands) {
          await client.run({ op: "setToken", token });
          const write = client.start(command);
          await asksAgain(context, write);
          await client.run({ op: "setToken", token: TOKENS.fresh });
          await write.succeeds();
        }
        assert.deepEqual(await server.messages(stream), [1, 2]);
      },
    },
    {
      name: `a write fails with the cause if a token function ${what} for good`,
      settings: { ...AS_KIM, retryMs: SHORT_RETRY_MS },
      async run({ client, stream }) {
        await client.run({ op: "create", stream });
        await client.run({ op: "setToken", token });
        const append = client.start({ op: "append", stream, message: 1 });
        await append.fails({ maybeApplied: false });
        assert.match(append.outcome?.error?.message ?? "", cause);
      },
    },
    {
      name: `writes aren't sent for the next user after a token function ${what}`,
      // Other drivers may not start calls in order.
      needs: ["call control"],
      settings: AS_KIM,
      async run(context) {
        const { client, server, stream } = context;
        await client.run({ op: "create", stream });
        await client.run({ op: "setToken", token });
        const waiting = client.start({ op: "append", stream, message: "Kim's" });
        await asksAgain(context, waiting);
        const queued = client.start({ op: "append", stream, message: "Kim's, too" });
        await client.run({ op: "setToken", token });
        await asksAgain(context, queued, 2);
        await client.run({ op: "setToken", token: TOKENS.lee });
        await client.run({ op: "append", stream, message: "Lee's" });
        for (const call of [waiting, queued]) {
          await call.fails({ code: "unauthorized", maybeApplied: false });
        }
        assert.deepEqual(await server.messages(stream), ["Lee's"]);
      },
    },
  ]),
  {
    name: "each write fails with the token function's own error after its wait",
    settings: { ...AS_KIM, token: TOKENS.valid, retryMs: SHORT_RETRY_MS },
    async run({ client, server, stream }) {
      await client.run({ op: "create", stream });
      await client.run({ op: "append", stream, message: 1 });
      await client.run({ op: "setToken", token: "throw" });
      const commands: Command[] = [
        { op: "append", stream, message: 2 },
        { op: "appendSource", stream, messages: [3] },
        { op: "create", stream: `${stream}-other` },
        { op: "close", stream },
        { op: "delete", stream },
      ];
      for (const command of commands) {
        await client.start(command).fails({ isTokenError: true, maybeApplied: false });
      }
      await client.run({ op: "setToken", token: TOKENS.fresh });
      await client.run({ op: "append", stream, message: 4 });
      assert.deepEqual(await server.messages(stream), [1, 4]);
    },
  },
  ...forEach(
    { "is stored in part": pass, "is in doubt": refuse(502, "bad_gateway") },
    (what, end) => ({
      name: `a write that ${what} says so, although the token function throws`,
      settings: { ...AS_KIM, retryMs: SHORT_RETRY_MS },
      async run({ client, network, stream }) {
        await client.run({ op: "create", stream });
        network.inject(containing('"m0"'), async (request, forward) => {
          await client.run({ op: "setToken", token: "throw" });
          return end(request, forward);
        }, 1);
        const answer = client.start({ op: "appendSource", stream, messages: numbered("m", 50) });
        await answer.fails({ maybeApplied: true });
      },
    }),
  ),
  {
    name: "a cache renews its token after a 403, but not after each",
    settings: { ...AS_KIM, cachesToken: true },
    async run({ client, network, stream }) {
      const read: Command = { op: "read", stream, live: false };
      await client.run({ op: "create", stream });
      await client.run({ op: "setToken", token: TOKENS.kimRenewed });
      network.inject(
        ({ headers }) => headers.authorization === `Bearer ${TOKENS.kim}`,
        refuse(403, "forbidden"),
      );
      await eventually(async () => !(await client.start(read).ended()).error, "the new token");
      network.inject(anyRequest, refuse(403, "forbidden"));
      await client.start(read).fails({ code: "forbidden" });
      await client.start(read).fails({ code: "forbidden" });
      assert.equal(await client.run({ op: "tokenCalls" }), 1);
    },
  },
  ...forEach({ "a function": false, "a cache": true }, (what, cachesToken) => ({
    name: `a write fails at once if the first token of ${what} is wrong`,
    settings: { ...AS_KIM, token: TOKENS.kimExpired, cachesToken },
    async run({ client, stream }) {
      await client.start({ op: "create", stream }).fails({ code: "unauthorized" });
    },
  })),
  {
    name: "a write fails at once after 403, and a new reader after 401",
    settings: AS_KIM,
    async run({ client, network, stream }) {
      await client.run({ op: "create", stream });
      network.inject(anyRequest, refuse(403, "forbidden"), 1);
      await client.start({ op: "append", stream, message: 1 }).fails({ code: "forbidden" });
      await client.run({ op: "setToken", token: TOKENS.kimExpired });
      await client.start({ op: "read", stream }).fails({ code: "unauthorized" });
    },
  },
  {
    name: "a change of user takes effect with the next request",
    settings: AS_KIM,
    async run({ client, network, stream }) {
      await client.run({ op: "create", stream });
      await client.run({ op: "setToken", token: TOKENS.lee });
      const { requests } = network.inject(anyRequest, pass);
      await client.run({ op: "append", stream, message: 1 });
      const tokens = new Set(requests.map(({ headers }) => headers.authorization));
      assert.deepEqual(tokens, new Set([`Bearer ${TOKENS.lee}`]));
    },
  },
  {
    name: "each request is retried while the server lacks the key of its token",
    async run({ client, network, server, stream }) {
      const commands: Command[] = [
        { op: "create", stream },
        { op: "append", stream, message: 1 },
        { op: "appendSource", stream, messages: [2] },
        { op: "close", stream },
        { op: "read", stream },
        { op: "last", stream, count: 1 },
      ];
      for (const command of commands) {
        network.inject(anyRequest, refuse(503, "keys_unavailable"), 1);
        await client.run(command);
      }
      assert.deepEqual(await server.messages(stream), [1, 2]);
      network.inject(anyRequest, refuse(503, "keys_unavailable"), 1);
      await client.run({ op: "delete", stream });
    },
  },
  {
    name: "a batch is retried while the server lacks the key of its token",
    needs: ["append batch"],
    async run({ client, network, server, stream }) {
      await client.run({ op: "create", stream });
      network.inject(anyRequest, refuse(503, "keys_unavailable"), 1);
      await client.run({ op: "appendBatch", stream, messages: [1, 2] });
      assert.deepEqual(await server.messages(stream), [1, 2]);
    },
  },
  {
    name: "a cache calls its function once for a whole answer",
    everyRuntime: true,
    settings: { ...AS_KIM, cachesToken: true },
    async run({ client, stream }) {
      await client.run({ op: "create", stream });
      await client.run({ op: "appendSource", stream, messages: numbered("m", 20) });
      await client.run({ op: "close", stream });
      assert.equal(await client.run({ op: "tokenCalls" }), 1);
    },
  },
  {
    name: "a cache forgets a token that gets 401, also for a read",
    settings: { ...AS_KIM, cachesToken: true },
    async run({ client, network, stream }) {
      await client.run({ op: "create", stream });
      await client.run({ op: "setToken", token: TOKENS.kimRenewed });
      network.inject(
        ({ headers }) => headers.authorization === `Bearer ${TOKENS.kim}`,
        withToken(TOKENS.kimExpired),
      );
      await client.run({ op: "read", stream, live: false });
      assert.equal(await client.run({ op: "tokenCalls" }), 1);
    },
  },
  {
    name: "a cache that is cleared sends its token no more",
    settings: { ...AS_KIM, cachesToken: true },
    async run({ client, network, stream }) {
      await client.run({ op: "create", stream });
      await client.run({ op: "setToken", token: TOKENS.lee });
      await client.run({ op: "clearToken" });
      const { requests } = network.inject(anyRequest, pass);
      await client.run({ op: "append", stream, message: 1 });
      const tokens = new Set(requests.map(({ headers }) => headers.authorization));
      assert.deepEqual(tokens, new Set([`Bearer ${TOKENS.lee}`]));
    },
  },
];
