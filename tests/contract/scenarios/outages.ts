/** A connected reader outlasts outages and says why it waits. A refusal that will last ends it. */

import assert from "node:assert/strict";
import { dropRequest, pass, refuse, withToken } from "../faults.ts";
import { anyRequest } from "../network.ts";
import { assertKeepsTrying, OUTAGE_KINDS } from "../outage.ts";
import { assertStillReading, READER_KINDS } from "../readers.ts";
import { forEach, numbered, type Scenario, SHORT_RETRY_MS } from "../scenario.ts";
import { TOKENS } from "../server.ts";

const REFUSALS = {
  "401 for a fixed token": {
    tokenFunction: false,
    fault: withToken(TOKENS.expired),
    code: "unauthorized",
  },
  "403 for a token from a function": {
    tokenFunction: true,
    fault: refuse(403, "forbidden"),
    code: "forbidden",
  },
};

export const OUTAGES: Scenario[] = [
  ...forEach(
    OUTAGE_KINDS,
    (what, { code, tokenFunction, begin }) =>
      forEach(READER_KINDS, (who, { needs, start }) => ({
        name: `${who} outlasts ${what}`,
        needs,
        everyRuntime: what === "broken connections" || (code === "unauthorized" && !needs.length),
        settings: { tokenFunction, retryMs: SHORT_RETRY_MS },
        async run(context) {
          const readers = await start(context);
          const outage = await begin(context);
          await Promise.all(readers.map(async ({ call }) => {
            await assertKeepsTrying(call, outage, readers.length);
            await call.runsUntil(`it reports ${code}`, () => call.waitReason === code);
          }));
          await outage.end();
          for (const { call } of readers) {
            await call.runsUntil("it reports that it has resumed", () => call.waitReason === null);
          }
          await assertStillReading(context, readers);
        },
      })),
  ),
  ...forEach(
    REFUSALS,
    (what, { tokenFunction, fault, code }) =>
      forEach(READER_KINDS, (who, { needs, start }) => ({
        name: `${who} ends after ${what}`,
        needs,
        settings: { tokenFunction },
        async run(context) {
          const readers = await start(context);
          context.network.inject(anyRequest, fault);
          context.network.disconnect();
          for (const { call } of readers) await call.fails({ code });
        },
      })),
  ),
  {
    name: "a reader that was never connected fails at its first 401",
    settings: { tokenFunction: true, token: TOKENS.expired },
    async run({ client, network, server, stream }) {
      await server.create(stream);
      const requests = network.inject(anyRequest, pass);
      await client.start({ op: "read", stream }).fails({ code: "unauthorized" });
      requests.assertCount(1);
    },
  },
  {
    name: "a reader that was never connected gives up without a server",
    settings: { retryMs: SHORT_RETRY_MS },
    async run({ client, network, server, stream }) {
      await server.create(stream);
      network.inject(anyRequest, dropRequest);
      await client.start({ op: "read", stream }).fails({
        code: "unreachable",
        maybeApplied: false,
      });
    },
  },
  {
    // The third backoff is up to 800 ms, so all 16 are below 200 ms in one of 4 billion runs. A busy
    // machine only makes a wait longer.
    name: "requests that get the same Retry-After don't all return after exactly that time",
    async run({ client, network, server, bucket }) {
      const buckets = numbered(`${bucket}-`, 16), waitsMs: number[] = [];
      for (const id of buckets) {
        await server.createBucket(id);
        let refusedMs: number | undefined, refusals = 0;
        network.inject(({ path }) => path.split("/")[1] === id, async (request, forward) => {
          waitsMs.push(performance.now() - (refusedMs ?? Infinity));
          if (++refusals > 3) return forward(request);
          const refusal = await refuse(503, "overloaded")(request, forward);
          refusedMs = performance.now();
          return { ...refusal, headers: { ...refusal.headers, "retry-after": "1" } };
        });
      }
      await Promise.all(buckets.map((id) => client.run({ op: "list", bucket: id })));
      const longestMs = Math.max(...waitsMs);
      assert.ok(longestMs >= 1_200, `the longest wait was ${longestMs} ms`);
    },
  },
];
