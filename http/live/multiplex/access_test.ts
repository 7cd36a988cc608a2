import assert from "node:assert/strict";
import { givenPlane } from "../../../tests/fixtures/plane.ts";
import { authFileOf, bearer } from "../../../tests/fixtures/tokens.ts";

const ALL = { scopes: ["read", "write"], buckets: ["*"] };
const SOME = { ...ALL, streams: { "demo/a": ["read"], "demo/open/*": ["read"] } };
const JSON_TYPE = { "content-type": "application/json" };

/** A node with three streams, and what a response of it contains within a second. */
async function given(tokens: Parameters<typeof authFileOf>[0]) {
  const node = await givenPlane({}, {}, undefined, authFileOf(tokens));
  for (const name of ["a", "secret", "open/1", "shut/1"]) {
    const headers = { ...JSON_TYPE, ...bearer("all") };
    const response = await node.ask("PUT", `/v1/stream/demo/${name}`, "1", headers);
    assert.equal(response.status, 201);
  }
  const open = async (query: string, headers: HeadersInit = bearer("some")) => {
    const response = await node.clock.until(
      node.begin("GET", `/__ursula/live?${query}`, { headers }),
    );
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    const read = { text: "", isOver: false, cancel: () => reader?.cancel() };
    (async () => {
      for (let next; (next = await reader?.read())?.value;) read.text += next.value;
      read.isOver = true;
    })();
    await node.clock.run(1_000);
    return read;
  };
  return { node, open };
}

Deno.test("what a token doesn't cover looks like what doesn't exist", async () => {
  const { node, open } = await given({ all: ALL, some: SOME });
  const { text, cancel } = await open("stream=demo/secret&stream=demo/a&stream=demo/none");
  await cancel();
  const events = text.split("\n").filter((line) => line.startsWith("data:"));
  const about = (name: string) =>
    events.filter((line) => line.includes(`"${name}"`)).map((line) => line.replace(name, ""));
  assert.equal(about("demo/secret").length, 1);
  assert.deepEqual(about("demo/secret"), about("demo/none"));
  assert.match(about("demo/a")[0] ?? "", /"data":\[1\]/);
  await node.close();
});

Deno.test("a pattern only brings streams that the token covers", async () => {
  const { node, open } = await given({ all: ALL, some: SOME });
  const read = await open("pattern=demo/**");
  for (const name of ["open/1", "shut/1", "open/2", "shut/2"]) {
    const isNew = name.endsWith("2");
    const headers = { ...JSON_TYPE, ...bearer("all") };
    await node.ask(isNew ? "PUT" : "POST", `/v1/stream/demo/${name}`, "2", headers);
  }
  await node.clock.run(1_000);
  await read.cancel();
  const names = Array.from(read.text.matchAll(/"stream":"(.*?)"/g), ([, name]) => name);
  assert.deepEqual(names, ["demo/open/1", "demo/open/2"]);
  await node.close();
});

Deno.test("streams that a client claims to know need the same permissions", async () => {
  const { node, open } = await given({ all: ALL, some: SOME });
  const known = ["shut/1", "none", "open/1"].map((name) => `stream=demo/${name}&from=0~x`);
  const read = await open(`pattern=demo/**&ids=first&id=~&${known.join("&")}`);
  await read.cancel();
  const about = (name: string) =>
    read.text.split("\n").filter((line) => line.includes(`"${name}"`))
      .map((line) => line.replace(name, ""));
  assert.equal(about("demo/shut/1").length, 1);
  assert.deepEqual(about("demo/shut/1"), about("demo/none"));
  assert.match(about("demo/open/1").join(), /"recreated":true.*"data":\[1\]/);
  assert.equal(read.text.match(/^id:/gm)?.length, 1);
  await node.close();
});

Deno.test("a response ends with its token", async () => {
  const expires = new Date(Date.UTC(2026, 0, 1) + 20_000).toISOString();
  const { node, open } = await given({ all: ALL, some: { ...SOME, expires_at: expires } });
  const expired = await open("stream=demo/a");
  assert.equal(expired.isOver, false);
  await node.clock.run(20_000);
  assert.equal(expired.isOver, true);
  const removed = await open("stream=demo/a", bearer("all"));
  assert.equal(removed.isOver, false);
  node.plane.context.gate?.reload({ text: authFileOf({}), keyFiles: new Map() });
  await node.clock.run(0);
  assert.equal(removed.isOver, true);
  await node.close();
});

Deno.test("live readers are limited by their streams", async () => {
  const node = await givenPlane({ liveReadersMax: 3 });
  const ask = (streams: number) =>
    node.begin("GET", `/__ursula/live?${"stream=demo/a&".repeat(streams)}`);
  assert.equal((await node.clock.until(ask(4))).status, 503);
  const first = await node.clock.until(ask(2));
  assert.equal(first.status, 200);
  assert.equal((await node.clock.until(ask(2))).status, 503);
  await first.body?.cancel();
  const last = await node.clock.until(ask(3));
  assert.equal(last.status, 200);
  await last.body?.cancel();
  await node.close();
});
