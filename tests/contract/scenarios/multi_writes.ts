/** The items of a multi-write that is refused as a whole are sent singly, and stored exactly once. */

import assert from "node:assert/strict";
import { eventually } from "../../http/expect.ts";
import type { Handler } from "../../proxy.ts";
import { WAIT_MS_MAX } from "../call.ts";
import {
  afterApplying,
  cutConnection,
  dropResponse,
  editBody,
  halfBody,
  loginPage,
  pass,
  refuse,
  respond,
  silence,
  withToken,
} from "../faults.ts";
import { multiWrites } from "../network.ts";
import type { Outcome } from "../protocol.ts";
import { type Context, forEach, numbered, type Scenario } from "../scenario.ts";
import { TOKENS } from "../server.ts";

/** Each applies to all multi-writes from then on, and to no other request. */
const FAULTS = {
  "no response": afterApplying(silence),
  "a broken connection": dropResponse,
  "400 as JSON": refuse(400, "bad_request"),
  "401 as text": respond(401),
  "the server's 401": withToken(TOKENS.expired),
  "403 as text": respond(403),
  "403 as JSON": refuse(403, "forbidden"),
  "404 as JSON": refuse(404, "not_found"),
  "413 as text": respond(413),
  "429 as text": respond(429),
  "429 as JSON": refuse(429, "rate_limited"),
  "502 as text": afterApplying(respond(502)),
  "503 as JSON": refuse(503, "overloaded"),
  "a login page": loginPage,
  "a cut connection": cutConnection,
  "half of the results": halfBody,
  "no results": editBody(() => ""),
  "garbage": editBody(() => "garbage\n"),
  "results of another shape": editBody((text) => text.replace(/"status":\d+/g, '"other":1')),
};
const STREAMS = 6;

/** Appends to several streams at once, until each fault in turn has hit a multi-write. */
async function appendThrough(
  { client, network, server, bucket }: Context,
  faults: readonly Handler[],
): Promise<void> {
  const streams = numbered(`${bucket}/s`, STREAMS);
  await Promise.all(streams.map((stream) => server.create(stream)));
  const messages: unknown[] = [];
  const appendToAll = () => {
    const message = { n: messages.length };
    messages.push(message);
    return client.runTogether(streams.map((stream) => ({ op: "append", stream, message })));
  };
  for (const fault of faults) {
    const injection = network.inject(multiWrites, fault);
    await eventually(
      () => appendToAll().then(() => injection.count),
      "appends share a request",
      WAIT_MS_MAX,
    );
    injection.end();
  }
  await appendToAll();
  for (const stream of streams) assert.deepEqual(await server.messages(stream), messages);
}

export const MULTI_WRITES: Scenario[] = [
  ...forEach(FAULTS, (what, fault) => [{
    name: `appends go singly after ${what}, from the start`,
    needs: ["multi-writes"],
    run: (context) => appendThrough(context, [fault]),
  }, {
    name: `appends go singly after ${what}, when multi-writes had worked`,
    needs: ["multi-writes"],
    everyRuntime: what === "403 as JSON",
    run: (context) => appendThrough(context, [pass, fault]),
  }]),
  ...forEach({ create: false, close: true }, (what, closes) => ({
    name: `calls of ${what} go singly after 403`,
    needs: ["multi-writes"],
    async run({ client, network, server, bucket }) {
      const refusal = network.inject(multiWrites, refuse(403, "forbidden"));
      await eventually(
        async () => {
          const streams = numbered(`${bucket}/${crypto.randomUUID()}`, STREAMS);
          if (closes) await Promise.all(streams.map((stream) => server.create(stream)));
          await client.runTogether(
            streams.map((stream) => ({ op: closes ? "close" : "create", stream })),
          );
          for (const stream of streams) assert.equal(await server.isClosed(stream), closes);
          return refusal.count;
        },
        "writes share a request",
        WAIT_MS_MAX,
      );
    },
  })),
  {
    name: "each append fails with 401 if the token is refused everywhere",
    needs: ["multi-writes"],
    settings: { token: TOKENS.expired },
    async run({ client, network, bucket }) {
      const shared = network.inject(multiWrites, pass);
      const commands = numbered(`${bucket}/s`, STREAMS).map((
        stream,
      ) => ({ op: "append", stream, message: {} } as const));
      await eventually(
        async () => {
          for (const { error } of await client.run({ op: "together", commands }) as Outcome[]) {
            assert.deepEqual([error?.code, error?.maybeApplied], ["unauthorized", false]);
          }
          return shared.count;
        },
        "appends share a request",
        WAIT_MS_MAX,
      );
    },
  },
];
