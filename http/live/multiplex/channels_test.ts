import assert from "node:assert/strict";
import { type GivenPlane, givenPlane } from "../../../tests/fixtures/plane.ts";
import { authFileOf, bearer } from "../../../tests/fixtures/tokens.ts";

const ALL = { scopes: ["read", "write"], buckets: ["*"] };
const TEXT = { "content-type": "text/plain", ...bearer("all") };

/** Reads the events of a response, as objects. */
async function open(node: GivenPlane, query: string, token = "all") {
  const response = await node.clock.until(
    node.begin("GET", `/__ursula/live?${query}`, { headers: bearer(token) }),
  );
  assert.equal(response.status, 200, await (response.ok ? "" : response.text()));
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader() ?? assert.fail();
  let text = "";
  (async () => {
    for (let next; (next = await reader.read()).value !== undefined;) text += next.value;
  })();
  await node.clock.run(100);
  return {
    events: () => Array.from(text.matchAll(/^data:(.*)$/gm), ([, json]) => JSON.parse(`${json}`)),
    cancel: () => reader.cancel(),
  };
}

async function given() {
  const tokens = { all: ALL, some: { ...ALL, streams: { "demo/a": ["read"] } } };
  const node = await givenPlane({}, {}, undefined, authFileOf(tokens));
  const ask = (method: string, path: string, body?: BodyInit, headers: HeadersInit = TEXT) =>
    node.ask(method, path, body, headers);
  for (const name of ["a", "b"]) await ask("PUT", `/v1/stream/demo/${name}`);
  return { node, ask };
}

Deno.test("a response has the signals of channels beside the messages of streams", async () => {
  const { node, ask } = await given();
  const names = ["demo/a//typing", "demo/a", "demo/b//x/y"].map(encodeURIComponent);
  const { events, cancel } = await open(node, `stream=${names.join("&stream=")}`);
  assert.deepEqual(events(), [{ upToDate: true }]);
  await ask("POST", "/demo/a/signals/typing", "Kim");
  await ask("POST", "/v1/stream/demo/a", "hello");
  await ask("POST", "/demo/b/signals/x%2Fy", new Uint8Array([255]), bearer("all"));
  await ask("POST", "/demo/b/signals/x", "unheard");
  await node.clock.run(10);
  assert.deepEqual(events().slice(1).map(({ stream, data }) => [stream, data]), [
    ["demo/a//typing", ["Kim"]],
    ["demo/a", "hello"],
    ["demo/b//x/y", "/w=="],
  ]);
  await ask("DELETE", "/v1/stream/demo/b");
  await node.clock.run(10);
  const { stream, error } = events().at(-1);
  assert.deepEqual([stream, error.code], ["demo/b//x/y", "stream_not_found"]);
  await cancel();
  await node.close();
});

Deno.test("a channel that the token doesn't cover looks like one of a missing stream", async () => {
  const { node, ask } = await given();
  const names = ["demo/a", "demo/b", "demo/none"].map((name) => `stream=${name}//typing`);
  const { events, cancel } = await open(node, names.join("&"), "some");
  for (const name of ["a", "b"]) await ask("POST", `/demo/${name}/signals/typing`, name);
  await node.clock.run(10);
  const about = (name: string) =>
    events().filter(({ stream }) => stream === `demo/${name}//typing`);
  assert.deepEqual(about("a").map(({ data }) => data), [["a"]]);
  assert.equal(about("b").length, 1);
  assert.deepEqual(about("b")[0].error, about("none")[0].error);
  await cancel();
  await node.close();
});

Deno.test("a response with a channel stays open when all its streams are closed", async () => {
  const { node, ask } = await given();
  await ask("POST", "/v1/stream/demo/a", undefined, { ...TEXT, "stream-closed": "true" });
  const { events, cancel } = await open(node, "stream=demo/a&stream=demo/a//typing");
  await ask("POST", "/demo/a/signals/typing", "Kim");
  await node.clock.run(10);
  assert.deepEqual(events().at(-1).data, ["Kim"]);
  await cancel();
  await node.close();
});

Deno.test("a channel that is named many times gets each signal once", async () => {
  const { node, ask } = await given();
  const { events, cancel } = await open(node, "stream=demo/a//typing&".repeat(50));
  await ask("POST", "/demo/a/signals/typing", "Kim");
  await node.clock.run(10);
  assert.deepEqual(events().slice(1).map(({ data }) => data), [["Kim"]]);
  await cancel();
  await node.close();
});

Deno.test("each channel and pattern counts as a live reader until its response ends", async () => {
  const { node, ask } = await given();
  const { liveReaders } = node.plane.context;
  const channels = Array.from({ length: liveReaders.max - 2 }, (_, n) => `stream=demo/a//${n}`);
  const { cancel } = await open(node, `${channels.join("&")}&pattern=demo/x/*&pattern=demo/x/*`);
  assert.equal(liveReaders.count, liveReaders.max - 1);
  const refused = await ask("GET", "/__ursula/live?stream=demo/b//typing&pattern=demo/y/*");
  await refused.body?.cancel();
  assert.equal(refused.status, 503);
  await cancel();
  assert.equal(liveReaders.count, 0);
  await node.close();
});

const LATE_EVENTS = {
  "a signal": ["POST", "/demo/a/signals/typing", "Kim"],
  "the deletion of its stream": ["DELETE", "/v1/stream/demo/a", undefined],
} as const;

for (const [name, [method, path, body]] of Object.entries(LATE_EVENTS)) {
  Deno.test(`a channel that is still opening ignores ${name} after its client has left`, async () => {
    const { node, ask } = await given();
    const { signals } = node.plane.context, listen = signals.listen.bind(signals);
    // With several shards, a listener is active before the others have acknowledged it.
    const acknowledged = Promise.withResolvers<void>();
    signals.listen = async (...args) => {
      const listening = await listen(...args);
      await acknowledged.promise;
      return listening;
    };
    const { cancel } = await open(node, "stream=demo/a//typing");
    await cancel();
    await node.clock.run(10);
    assert.equal((await ask(method, path, body)).status, 204);
    await node.clock.run(10);
    acknowledged.resolve();
    await node.close();
  });
}
