import assert from "node:assert/strict";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import { authFileOf, bearer } from "../../tests/fixtures/tokens.ts";

const ALL = { scopes: ["read", "write"], buckets: ["*"] };
const TEXT = { "content-type": "text/plain" };
const PATH = "/demo/a/signals/typing";

/** A node with the stream `demo/a`, and the text that a listener has got. */
async function given(tokens: Parameters<typeof authFileOf>[0] = { all: ALL }) {
  const node = await givenPlane({}, {}, undefined, authFileOf(tokens));
  const ask = async (token: string, method: string, path = PATH, body?: string) =>
    (await node.ask(method, path, body, { ...TEXT, ...bearer(token) })).status;
  assert.equal(await ask("all", "PUT", "/v1/stream/demo/a"), 201);
  const open = async (token = "all") => {
    const response = await node.clock.until(
      node.begin("GET", PATH, { headers: bearer(token) }),
    );
    assert.equal(response.status, 200);
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader() ?? assert.fail();
    const read = { text: "", isOver: false, reader };
    const follow = async () => {
      for (let next; (next = await reader.read()).value !== undefined;) read.text += next.value;
      read.isOver = true;
    };
    return { read, follow };
  };
  return { node, ask, open };
}

Deno.test("who can read can listen, and only `signal` allows to send", async () => {
  const { node, ask } = await given({
    all: ALL,
    reader: { ...ALL, streams: { "demo/a": ["read"] } },
    sender: { ...ALL, streams: { "demo/a": ["signal"] } },
    writer: { ...ALL, streams: { "demo/a": ["append", "close", "create", "delete", "manage"] } },
    viewer: { scopes: ["read"], buckets: ["*"] },
    other: { ...ALL, streams: { "demo/b": ["read", "signal"] } },
  });
  const found = [];
  for (const token of ["all", "reader", "sender", "writer", "viewer", "other"]) {
    const listening = await node.clock.until(node.begin("GET", PATH, { headers: bearer(token) }));
    await listening.body?.cancel();
    found.push([token, await ask(token, "POST"), listening.status]);
  }
  assert.deepEqual(found, [
    ["all", 204, 200],
    ["reader", 403, 200],
    ["sender", 204, 403],
    ["writer", 403, 403],
    ["viewer", 403, 200],
    ["other", 403, 403],
  ]);
  await node.close();
});

Deno.test("a listener that doesn't read misses signals, and others don't", async () => {
  const { node, ask, open } = await given();
  const slow = await open(), fast = await open();
  void fast.follow();
  for (let n = 0; n < 100; n++) {
    assert.equal(await ask("all", "POST", PATH, `${n}`.padEnd(4_000)), 204);
    await node.clock.run(50);
  }
  const heard = () => fast.read.text.match(/^data:\d+ /gm)?.length;
  assert.equal(heard(), 100);
  void slow.follow();
  await node.clock.run(1);
  const missed = 100 - (slow.read.text.match(/^data:\d+ /gm)?.length ?? 0);
  assert.ok(missed > 75 && missed < 90, `${missed} missed`);
  assert.equal(await ask("all", "POST", PATH, "last"), 204);
  await node.clock.run(1);
  assert.match(slow.read.text, /data:last\n\n$/);
  await node.close();
});

Deno.test("listening ends with its token", async () => {
  const expires = new Date(Date.UTC(2026, 0, 1) + 20_000).toISOString();
  const { node, open } = await given({ all: ALL, some: { ...ALL, expires_at: expires } });
  const { read, follow } = await open("some");
  void follow();
  await node.clock.run(15_500);
  assert.match(read.text, /\n:\n\n$/, "a sign of life");
  assert.equal(read.isOver, false);
  await node.clock.run(5_000);
  assert.equal(read.isOver, true);
  await node.close();
});

Deno.test("when the node stops, listening ends so that clients connect again", async () => {
  const { node, open } = await given();
  const { read, follow } = await open();
  void follow();
  await node.close();
  assert.equal(read.isOver, true);
  assert.doesNotMatch(read.text, /error/);
});
