import assert from "node:assert/strict";
import { createDurableFetch } from "./fetch.ts";

const BEGUN = { status: 201, headers: { location: "http://one/v1/proxy/id?signature=s" } };
const INTERRUPTED = { headers: { "stream-next-offset": "0", "upstream-end": "interrupted" } };

/** Returns a function that asks a server with these responses, and those that are still open. */
function askerOf(...answers: ResponseInit[]) {
  const responses = answers.map((init) => new Response("", init));
  const left = [...responses];
  const values = new Map<string, string>();
  const fetch = createDurableFetch(["http://one", "http://two"], {
    fetch: () => Promise.resolve(left.shift() ?? assert.fail("one request too many")),
    storage: {
      getItem: (name) => values.get(name) ?? null,
      setItem: (name, value) => values.set(name, value),
      removeItem: (name) => values.delete(name),
    },
  });
  return {
    ask: () => fetch("http://model/chat", { method: "POST", body: "Hello" }),
    open: () => responses.filter(({ bodyUsed }) => !bodyUsed).map(({ status }) => status),
  };
}

Deno.test("createDurableFetch() closes the responses of the nodes that it has asked", async () => {
  const { ask, open } = askerOf({ status: 503 }, BEGUN);
  assert.equal((await ask()).status, 200);
  assert.deepEqual(open(), []);
});

Deno.test("createDurableFetch() closes the response of a server without a proxy", async () => {
  const { ask, open } = askerOf({ status: 404 });
  await assert.rejects(ask(), /--proxy-allow/);
  assert.deepEqual(open(), []);
});

Deno.test("createDurableFetch() closes the response if it can't replace an interrupted one", async () => {
  for (const refusal of [[{ status: 409 }], [{ status: 412 }], [{ status: 403 }, BEGUN]]) {
    const { ask, open } = askerOf(BEGUN, INTERRUPTED, INTERRUPTED, ...refusal);
    await assert.rejects((await ask()).text(), /interrupted/);
    assert.equal((await ask()).status, 200);
    assert.deepEqual(open(), []);
  }
});

Deno.test("createDurableFetch() leaves the body of an error to its caller", async () => {
  for (const init of [{ status: 401 }, { status: 502, headers: { "upstream-status": "404" } }]) {
    const { ask } = askerOf(init);
    assert.equal(await (await ask()).text(), "");
  }
});
