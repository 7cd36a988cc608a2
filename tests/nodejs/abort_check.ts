/** A program for `abort_test.ts`: aborts durable responses after a garbage collection. @module */

import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { createDurableFetch } from "../../client/fetch.ts";
import { eventually } from "../eventually.ts";

const { gc } = globalThis as unknown as { gc(): void }; // from --expose-gc

for (const passesRequest of [false, true]) {
  let stops = 0;
  const durable = createDurableFetch("http://server.invalid", {
    fetch(_, { method, signal } = {}) {
      const headers = { location: "/v1/proxy/1?signature=s" };
      if (method === "POST") return Promise.resolve(new Response(null, { status: 201, headers }));
      if (method === "PATCH") {
        return Promise.resolve(new Response(null, { status: (stops++, 204) }));
      }
      return new Promise((_, reject) => signal?.addEventListener("abort", reject));
    },
  });
  const control = new AbortController(), url = "http://model.invalid/";
  const init = { method: "POST", body: "question", signal: control.signal };
  const response = await (passesRequest ? durable(new Request(url, init)) : durable(url, init));
  const reading = assert.rejects(response.text(), { name: "AbortError" });
  for (let count = 0; count < 3; count++) await setTimeout(10).then(() => gc());
  control.abort();
  await eventually(() => stops > 0, "the model is stopped");
  await reading;
  assert.equal(stops, 1);
}
