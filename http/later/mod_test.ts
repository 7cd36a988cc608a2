import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import type { HttpSettings } from "../settings.ts";

const LATER = "/demo/a/later";
const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];

type HeaderMap = Record<string, string>;

/** A node with the JSON stream `demo/a`. Requests have the token `all`, unless they name another. */
async function given(settings: Partial<HttpSettings> = {}, authFile?: string) {
  const node = await givenPlane(settings, {}, undefined, authFile);
  const ask = async (method: string, path: string, body?: BodyInit, more: HeaderMap = {}) => {
    const all = { "content-type": "application/json", authorization: "Bearer all", ...more };
    const response = await node.ask(method, path, body, all);
    const { status, headers } = response, text = await response.text();
    const code = status >= 400 ? JSON.parse(text).error.code : undefined;
    return { status, headers, text, result: code ?? status };
  };
  assert.equal((await ask("PUT", "/v1/stream/demo/a")).status, 201);
  return {
    node,
    clock: node.clock,
    ask,
    send: (body: string, delay: number, more: HeaderMap = {}) =>
      ask("POST", LATER, body, { "stream-delay": String(delay), ...more }),
    read: async (path = "/demo/a") => (await ask("GET", path)).text,
    list: async (query = "", path = LATER) => JSON.parse((await ask("GET", path + query)).text),
    async [Symbol.asyncDispose]() {
      await node.close();
      assert.deepEqual(node.errors, []);
    },
  };
}

Deno.test("messages appear at their time, in the order of times and then of acceptance", async () => {
  await using it = await given();
  await it.clock.run(200);
  const atMs = Math.ceil(it.clock.wallMs()) + 10_000, at = new Date(atMs).toISOString();
  const first = await it.ask("POST", "/v1/stream/demo/a", "[2, 3]", { "stream-deliver-at": at });
  assert.deepEqual([first.status, first.headers.get("stream-deliver-at")], [202, at]);
  await it.ask("POST", LATER, "4", { "stream-deliver-at": at });
  await it.ask("POST", LATER, "1", { "stream-delay": "9s 500ms" });
  await it.ask("POST", LATER, "0", { "stream-deliver-at": "1950-01-01T00:00:00Z" });
  assert.ok((await it.list("", "/__ursula/metrics")).later.overdue_ms < 200);
  await it.clock.run(9_400);
  assert.equal(await it.read(), "[0]");
  await it.clock.run(atMs - it.clock.wallMs() - 5);
  assert.equal(await it.read(), "[0,1]");
  await it.clock.run(150);
  assert.equal(await it.read(), "[0,1,2,3,4]");
  assert.equal(await it.read("/demo/a?last=2"), "[3,4]");
  assert.equal((await it.list()).count, 0);
  const { later } = await it.list("", "/__ursula/metrics");
  assert.deepEqual(later, { waiting: 0, held: 0, overdue_ms: 0, delivered: 4 });
});

Deno.test("a live reader gets a message when it appears", async () => {
  await using it = await given();
  await it.send('"hi"', 3);
  assert.equal(await it.read("/demo/a?offset=-1&live=long-poll"), '["hi"]');
});

Deno.test("a key replaces and cancels, and cancelling says if it comes too late", async () => {
  await using it = await given();
  const key = { "stream-message-key": "a b/&c" }, query = "?key=a%20b%2F%26c";
  await it.send("1", 1, key);
  await it.send("2", 2, key);
  const { headers } = await it.send("3", 2);
  const byId = `${LATER}?id=${headers.get("stream-message-id")}`;
  assert.deepEqual((await it.list(query)).messages.map(({ body }: HeaderMap) => body), ["[2]"]);
  assert.equal((await it.ask("DELETE", byId)).result, 204);
  assert.equal((await it.ask("DELETE", byId)).result, "message_not_found");
  await it.clock.run(3_000);
  assert.equal((await it.ask("DELETE", LATER + query)).result, "message_not_found");
  await it.send("4", 1, key);
  assert.equal((await it.ask("DELETE", LATER + query)).result, 204);
  await it.clock.run(3_000);
  assert.equal(await it.read(), "[2]");
});

Deno.test("a producer's number and conditions count when a message is accepted", async () => {
  await using it = await given();
  const seq = (n: number) => ({
    "producer-id": "p",
    "producer-epoch": "0",
    "producer-seq": `${n}`,
  });
  assert.equal((await it.send("2", 1, { ...seq(0), "stream-seq": "b" })).result, 202);
  assert.equal((await it.send("2", 1, seq(0))).result, 204);
  assert.equal((await it.ask("POST", "/demo/a", "1", seq(1))).result, 200);
  assert.equal((await it.send("9", 1, { "stream-seq": "a" })).result, "stream_seq_conflict");
  assert.equal((await it.send("9", 1, { "if-match": "0".repeat(20) })).result, "offset_mismatch");
  await it.clock.run(2_000);
  assert.equal((await it.send("2", 0, seq(0))).result, 204);
  await it.clock.run(1_000);
  assert.equal(await it.read(), "[1,2]");
});

Deno.test("a list has all messages in pages, with bodies that can be sent again", async () => {
  await using it = await given();
  for (const n of [3, 1, 2]) await it.send(`[1234567890123456789${n}, "é"]`, 60 * n);
  const first = await it.list("?limit=2");
  await it.ask("DELETE", `${LATER}?id=${first.next}`);
  const second = await it.list(`?limit=2&after=${first.next}`);
  assert.deepEqual([first.count, second.count, second.next], [3, 2, null]);
  assert.deepEqual(
    [...first.messages, ...second.messages].map(({ body }) => body),
    [1, 2, 3].map((n) => `[1234567890123456789${n},"é"]`),
  );
  assert.equal((await it.list("", "/demo/streams")).streams[0].messages_for_later, 2);

  const bytes = { "content-type": "application/octet-stream", "stream-delay": "60" };
  await it.ask("PUT", "/demo/b", undefined, { "content-type": bytes["content-type"] });
  const large = new Uint8Array(64 * 1024).fill(0xff);
  for (let i = 0; i < 9; i++) await it.ask("POST", "/demo/b/later", large, bytes);
  const { messages, next } = await it.list("", "/demo/b/later");
  assert.deepEqual([messages.length, next], [8, messages[7].id]);
  assert.deepEqual(Uint8Array.fromBase64(messages[0].body_base64), large);
});

Deno.test("forks have messages of their own, in whichever group they are", async () => {
  await using it = await given();
  await it.send("0", 1);
  for (const name of ["f", "g", "h", "i"]) {
    const path = `/demo/${name}/later`, headers = { "stream-delay": "1" };
    await it.ask("PUT", `/demo/${name}`, undefined, { "stream-forked-from": "/demo/a" });
    await it.ask("POST", path, "1", headers);
    await it.ask("POST", path, "2", { ...headers, "stream-message-key": "k" });
    assert.equal((await it.list("", path)).count, 2);
    assert.equal((await it.ask("DELETE", `${path}?key=k`)).result, 204);
  }
  await it.clock.run(2_000);
  for (const name of ["f", "g", "h", "i"]) assert.equal(await it.read(`/demo/${name}`), "[1]");
});

Deno.test("an incarnation that is too long for a log entry matches no stream", async () => {
  await using it = await given();
  const long = "1".repeat(70_000), delay = { "stream-delay": "0" };
  for (
    const { status } of [
      await it.ask("POST", `${LATER}?incarnation=${long}`, "1", delay),
      await it.ask("POST", LATER, "1", { ...delay, "stream-incarnation": long }),
      await it.ask("POST", "/demo/a", "1", { "if-match": `0~${long}` }),
      await it.ask("DELETE", `${LATER}?key=k`, undefined, { "stream-incarnation": long }),
    ]
  ) assert.equal(status, 412);
});

Deno.test("a request that isn't valid changes nothing", async () => {
  await using it = await given();
  const delay = { "stream-delay": "0" };
  const wrong: HeaderMap[] = [
    ...["", "-1", "1e3", "10M", "0.0001", "9999999999"].map((text) => ({ "stream-delay": text })),
    { "stream-deliver-at": "tomorrow" },
    { ...delay, "stream-deliver-at": "2030-01-31T12:00:00Z" },
    { "stream-message-key": "k" },
    ...["", "é", "k".repeat(257)].map((key) => ({ ...delay, "stream-message-key": key })),
    { ...delay, "stream-closed": "true" },
  ];
  const refused = [
    ...wrong.flatMap((more) => ["/demo/a", LATER].map((to) => ["POST", to, "1", more] as const)),
    ["POST", LATER, "1", {}],
    ["PUT", "/demo/new", "1", delay],
    ["POST", "/demo/a/append-batch", "\0\0\0\x011", delay],
    ["POST", "/__ursula/writes", '[{"path":"/demo/a"}]\n', delay],
    ["DELETE", "/demo/a", undefined, { "stream-message-key": "k" }],
    ...["", "?id=!", "?id=1-1&key=k"].map((to) => ["DELETE", LATER + to, undefined, {}] as const),
    ["GET", `${LATER}?after=x`, undefined, {}],
  ] as const;
  for (const [method, path, body, headers] of refused) {
    const { result } = await it.ask(method, path, body, headers);
    assert.equal(result, "invalid_delivery", `${method} ${path} ${JSON.stringify(headers)}`);
  }
  assert.equal((await it.send("", 0)).result, "empty_body");
  assert.match((await it.send(`"${"x".repeat(65_535)}"`, 0)).text, /up to 65536 bytes/);
  await it.ask("PUT", "/demo/ends", undefined, { "stream-expires-at": "2026-01-02T00:00:00Z" });
  const late = await it.ask("POST", "/demo/ends", "1", { "stream-delay": "86400" });
  assert.equal(late.result, "stream_expires_first");
  await it.clock.run(1_000);
  assert.equal(await it.read(), "[]");
});

Deno.test("streams that are called later keep their paths", async () => {
  await using it = await given();
  for (const path of ["/v1/stream/demo/a/later", "/v1/stream/later", "/v1/streams/later"]) {
    assert.ok((await it.ask("PUT", path)).status < 300, path);
    assert.equal((await it.ask("POST", path, "1")).status, 204, path);
  }
});

Deno.test("each item of a multi-write has its own time and key", async () => {
  await using it = await given();
  const item = (path: string, more: object) => (
    { path, headers: { "content-type": "application/json", ...more }, length: 1 }
  );
  const items = [
    item(LATER, { "stream-delay": 2, "stream-message-key": "k" }),
    item("/demo/a", { "stream-delay": 1 }),
    item("/demo/a", {}),
  ];
  const { text } = await it.ask("POST", "/__ursula/writes", `${JSON.stringify(items)}\n321`);
  assert.deepEqual(text.match(/(?<="status":)\d+/g)?.sort(), ["202", "202", "204"]);
  await it.clock.run(3_000);
  assert.equal(await it.read(), "[1,2,3]");
});

Deno.test("the message of another sender needs permission to delete", async () => {
  const tokens = Object.entries({ all: [], ada: ["append"], bob: ["append"], boss: ["delete"] })
    .map(([name, permissions]) => ({
      name,
      sha256: hash("sha256", name),
      scopes: ["read", "write"],
      buckets: ["*"],
      ...permissions.length > 0 && { streams: { "demo/a": permissions } },
    }));
  await using it = await given({}, JSON.stringify({ tokens }));
  const as = (name: string) => ({ authorization: `Bearer ${name}` });
  const send = async (name: string) =>
    (await it.send(`"${name}"`, 60, { ...as(name), "stream-message-key": "k" })).result;
  const cancel = async (name: string) =>
    (await it.ask("DELETE", `${LATER}?key=k`, undefined, as(name))).result;
  assert.deepEqual([await send("ada"), await send("ada")], [202, 202]);
  assert.deepEqual([await send("bob"), await cancel("bob")], ["forbidden", "forbidden"]);
  assert.equal((await it.ask("GET", LATER, undefined, as("ada"))).result, "forbidden");
  assert.equal(
    (await it.send("1", 0, { ...as("ada"), "stream-held": "true" })).result,
    "forbidden",
  );
  assert.deepEqual([await cancel("ada"), await send("bob")], [204, 202]);
  assert.deepEqual([await send("all"), await cancel("boss")], [202, 204]);
});

Deno.test("messages fill their bucket while they wait, and appear even if it is full", async () => {
  await using it = await given({ limits: { bucketBytes: 1_000 } });
  const text = `"${"x".repeat(800)}"`;
  assert.equal((await it.send(text, 5)).result, 202);
  await it.clock.run(2_000);
  assert.equal((await it.send("1", 5)).result, "bucket_full");
  assert.equal((await it.ask("POST", "/demo/a", "1")).result, "bucket_full");
  await it.clock.run(4_000);
  assert.equal(await it.read(), `[${text}]`);
  assert.equal((await it.list("", "/demo")).bytes, 803);
});

Deno.test("a message that is held doesn't appear, and the node says so", async () => {
  await using it = await given();
  await it.send("1", 0, { "stream-held": "true" });
  await it.clock.run(2_000);
  assert.deepEqual([await it.read(), (await it.list()).messages[0].held], ["[]", true]);
  assert.match(await it.read("/__ursula/metrics"), /holds back 1 scheduled message/);
});

Deno.test("a clock that is a year ahead for a while delivers only new messages", async () => {
  await using it = await given();
  for (const ms of [DAY, 365 * DAY + 6 * MINUTE]) await it.send('"old"', ms / 1_000);
  await it.clock.run(1_000);
  it.clock.wallOffsetMs += 365 * DAY;
  await it.clock.run(7 * MINUTE);
  await it.send('"new"', 1);
  await it.clock.run(2_000);
  it.clock.wallOffsetMs -= 365 * DAY;
  await it.clock.run(2_000);
  // Group time stays a year ahead.
  await it.send('"after"', 1);
  await it.clock.run(2_000);
  assert.equal(await it.read(), '["new","after"]');
});

Deno.test("after a jump of hours, skipped messages wait until the clock is trusted", async () => {
  await using it = await given();
  await it.send('"skipped"', HOUR / 1_000);
  await it.send('"reached"', (2 * HOUR + 6 * MINUTE) / 1_000);
  it.clock.wallOffsetMs += 2 * HOUR;
  await it.clock.run(6 * MINUTE + 1_000);
  assert.equal(await it.read(), '["reached"]');
  await it.clock.run(5 * MINUTE);
  assert.equal(await it.read(), '["reached","skipped"]');
});
