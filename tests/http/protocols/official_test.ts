/** The official client and Yjs provider. Long runs also test larger messages. */

import assert from "node:assert/strict";
import { stream } from "@durable-streams/client";
import { serve } from "../client.ts";
import { assertComesWhole, assertDocumentsMeet } from "../official.ts";

const api = serve();

// The client doesn't read all responses to their end.
const options = { sanitizeOps: false, sanitizeResources: false };

for (const bytes of [1, 300_000]) {
  for (const type of ["application/octet-stream", "text/plain"]) {
    const name = `the official client reads a ${type} message with ${bytes} bytes`;
    Deno.test(
      name,
      options,
      () => assertComesWhole(`${api.url}/v1/stream/${type.slice(0, 4)}-${bytes}`, type, bytes),
    );
  }
}

Deno.test(
  "two documents of the official Yjs provider get each other's changes",
  options,
  () => assertDocumentsMeet(api.url, [1, 300_000]),
);

Deno.test(
  "the official client stops with an error if the server has lost data",
  options,
  async () => {
    const url = api.url + await api.create("application/json", "[1]");
    await assert.rejects(stream({ url, offset: "99" }), { status: 400 });
    for (const live of ["long-poll", "sse"] as const) {
      const response = await stream<number>({
        url,
        live,
        // As if the first response had come before the server's disk was put back.
        fetch: (input, init) =>
          fetch(`${input}`.replace(/offset=0+2&live/, "offset=99&live"), init),
      });
      const isOver = assert.rejects(response.closed, { status: 400 });
      const read: number[] = [];
      const reading = async () => {
        for await (const message of response.jsonStream()) read.push(message);
      };
      await assert.rejects(reading, /400/, live);
      await isOver;
      assert.deepEqual(read, [1]);
    }
  },
);
