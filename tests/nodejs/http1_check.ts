/** Sends a request from each place that calls `fetch`. `http1_test.ts` notes their protocols. */

import assert from "node:assert/strict";
import process from "node:process";
import { createDurableFetch } from "../../client/fetch.ts";
import { Ursula } from "../../client/mod.ts";
import { request } from "../../ctl/http.ts";
import { fetchFromShard } from "../../io/fetch.ts";

const url = process.argv[2] ?? "";
const refused = { status: 403 };

await assert.rejects(new Ursula(`${url}/client`).stream("a/b").info(), refused);
await assert.rejects(new Ursula(`${url}/own`, { fetch }).stream("a/b").info(), refused);
assert.equal(await (await request(`${url}/ctl`, undefined, {})).text(), "no");
assert.equal(await (await fetchFromShard(`${url}/keys`, {})).text(), "no");

if (!("Deno" in globalThis)) {
  // A program's dispatcher still gets the requests. A mock also needs their bodies as they are.
  const bodies: unknown[] = [], name = Symbol.for("undici.globalDispatcher.2");
  const agent = Reflect.get(globalThis, name);
  Reflect.set(globalThis, name, {
    isMockActive: true,
    dispatch(options: { body: unknown }, handler: unknown): boolean {
      bodies.push(options.body);
      return agent.dispatch(options, handler);
    },
  });
  await (await request(`${url}/ctl`, undefined, { method: "POST", body: "text" })).text();
  assert.deepEqual(bodies, ["text"]);
  Reflect.set(globalThis, name, agent);
}

globalThis.fetch = createDurableFetch(`${url}/durable`);
await fetch(`${url}/upstream`, { method: "POST", body: "{}" }).then((got) => got.text(), () => {});
