/** Streams of rows that begin with their current rows, read by the official clients and by others. */

import assert from "node:assert/strict";
import { createStateSchema, MaterializedState } from "@durable-streams/state";
import { createStreamDB } from "@durable-streams/state/db";
import "@tanstack/db";
import { Ursula } from "../../../client/mod.ts";
import { ctl } from "../../ctl/ctl.ts";
import { SimRandom } from "../../sim/random.ts";
import { offset, serve } from "../client.ts";
import { assertError, eventually } from "../expect.ts";

const api = serve();
const JSON_TYPE = "application/json";
const COMPACT = { builtin: "state-protocol", compact: true };
const anything = {
  "~standard": {
    version: 1,
    vendor: "tests",
    validate: (value: unknown) => ({ value: value as Row }),
  },
} as const;
const schema = createStateSchema({
  users: { schema: anything, type: "user", primaryKey: "id" },
  tasks: { schema: anything, type: "task", primaryKey: "id" },
});

interface Row {
  readonly id: string;
  readonly _seq?: number;
}

function change(operation: string, key: string, value?: object) {
  return { type: "user", key, value, headers: { operation } };
}

const CHANGES = [
  change("insert", "a", { n: 1 }),
  change("insert", "b", { n: 2 }),
  change("update", "a", { n: 3 }),
];
const ROWS = [CHANGES[1], change("insert", "a", { n: 3 })];

async function given(messages: unknown[] = CHANGES, settings = {}, headers = {}): Promise<string> {
  const path = await api.create(JSON_TYPE, JSON.stringify(messages), headers);
  const set = await api.put(foldOf(path), JSON_TYPE, JSON.stringify({ ...COMPACT, ...settings }));
  assert.equal(set.status, 201, set.text);
  return path;
}

const nameOf = (path: string) => path.replace("/v1/stream/", "");
const foldOf = (path: string) => `/${nameOf(path)}/fold`;
const read = async (path: string) => JSON.parse((await api.get(path)).text);
const append = (path: string, ...messages: unknown[]) =>
  api.append(path, JSON_TYPE, JSON.stringify(messages));

function open(path: string, live: "sse" | "long-poll", fetch?: typeof globalThis.fetch) {
  const backoffOptions = { initialDelay: 1, maxDelay: 5, multiplier: 2 };
  const streamOptions = { url: api.url + path, fetch, backoffOptions };
  const db = createStreamDB({ streamOptions, state: schema, live });
  /** The rows of all collections, in the order of their last change. */
  const rows = () =>
    [db.collections.users, db.collections.tasks].map(({ toArray }) =>
      toArray.toSorted((one, other) => (one._seq ?? 0) - (other._seq ?? 0))
        .map((row) =>
          Object.fromEntries(Object.entries(row).filter(([name]) => !/^[_$]/.test(name)))
        )
    );
  return { db, rows, [Symbol.dispose]: () => db.close() };
}

Deno.test("all kinds of reads from the beginning get the rows, and continue after them", async () => {
  const path = await given();
  const first = await api.get(`${path}?offset=-1&max_bytes=1`);
  assert.deepEqual(JSON.parse(first.text), ROWS);
  const end = (await api.head(path)).headers.get("stream-next-offset");
  assert.deepEqual(
    ["stream-next-offset", "stream-up-to-date"].map((name) => first.headers.get(name)),
    [end, "true"],
  );
  const cached = { "if-none-match": first.headers.get("etag") ?? "" };
  assert.equal((await api.get(path, cached)).status, 304);
  assert.equal((await api.get(`${path}?offset=${offset(0)}`, cached)).status, 200);
  assert.equal((await api.head(path)).headers.get("etag"), null);
  assert.deepEqual(await read(`${path}?offset=-1&live=long-poll`), ROWS);
  assert.deepEqual(await read(`/${nameOf(path)}/state`), { user: { a: { n: 3 }, b: { n: 2 } } });
  const { events } = await read(`/__ursula/live?stream=${nameOf(path)}&live=long-poll`);
  assert.match(JSON.stringify(events), new RegExp(RegExp.escape(JSON.stringify(ROWS))));

  const later = change("delete", "b");
  const reader = new Ursula(api.url).stream(nameOf(path)).open()[Symbol.asyncIterator]();
  assert.deepEqual([(await reader.next()).value, (await reader.next()).value], ROWS);
  await append(path, later);
  assert.deepEqual((await reader.next()).value, JSON.parse(JSON.stringify(later)));
  await reader.return?.();
  assert.deepEqual(await read(path), [ROWS[1]]);
  await api.post(path, JSON_TYPE, JSON.stringify(change("delete", "a")), {
    "stream-closed": "true",
  });
  assert.deepEqual(await read(path), []);
  assert.match((await api.get(`${path}?offset=-1&live=sse`)).text, /"streamClosed":true/);
});

Deno.test("offsets, since, last, exports, forks and workers get real messages", async () => {
  const path = await api.create(JSON_TYPE);
  await api.put(foldOf(path), JSON_TYPE, JSON.stringify(COMPACT));
  const ursula = new Ursula(api.url);
  const subscription = ursula.subscription(`of-${path.split("/").at(-1)}`);
  await subscription.create({ streams: [nameOf(path)], wakeStream: `${nameOf(path)}-wakes` });
  await append(path, ...CHANGES);
  for (const query of [`offset=${offset(0)}`, "since=1h", "last=9", "max_bytes=all"]) {
    assert.deepEqual(await read(`${path}?${query}`), CHANGES, query);
  }
  const { stdout } = await ctl(["cat", `/${nameOf(path)}`, "--url", api.url]);
  assert.deepEqual(stdout.trim().split("\n").map((line) => JSON.parse(line)), CHANGES);
  assert.deepEqual(
    await read(await api.create(JSON_TYPE, undefined, { "stream-forked-from": path })),
    CHANGES,
  );
  const stop = new AbortController();
  const got: unknown[] = [];
  const working = subscription.work(({ messages }) => void got.push(...messages), {
    signal: stop.signal,
  });
  await eventually(() => Promise.resolve(got.length >= 3), "the worker has the messages");
  stop.abort();
  await working.catch(() => {});
  assert.deepEqual(got, CHANGES);
});

Deno.test("a stream with another message begins with its messages, and wrong settings are refused", async () => {
  const mixed = [...CHANGES, { note: "no change" }];
  const path = await given(mixed);
  assert.deepEqual(await read(path), mixed);
  assert.equal((await read(foldOf(path))).compact, true);
  for (const wrong of [{ trim: true }, { compact: 1 }, { builtin: "latest-by-key" }]) {
    const body = JSON.stringify({ ...COMPACT, ...wrong });
    assertError(await api.put(foldOf(path), JSON_TYPE, body), "invalid_fold");
  }
});

Deno.test("official clients have the same rows as one that has read everything", async () => {
  const seed = Date.now() % 1_000_000;
  const random = new SimRandom(seed);
  const pick = <T>(...values: T[]) => values[Math.floor(random.next() * values.length)] as T;
  const [path, whole] = [await given([]), await api.create(JSON_TYPE)];
  /** Loses requests, and responses that the server has sent. */
  const unreliable: typeof fetch = async (input, init) => {
    if (random.next() < 0.2) throw new TypeError("no connection");
    const response = await fetch(input, init);
    if (random.next() > 0.2) return response;
    await response.body?.cancel();
    throw new TypeError("the connection broke");
  };
  using stack = new DisposableStack();
  const reference = stack.use(open(whole, "long-poll"));
  await reference.db.preload();
  const pages = [];
  for (let round = 0; round < 12; round++) {
    const changes = Array.from({ length: 40 }, (_, n) => {
      const operation = pick("insert", "update", "upsert", "upsert", "delete");
      const value = operation === "delete"
        ? undefined
        : { [pick("x", "y")]: n, [pick("y", "z")]: round };
      const key = pick(..."abcdefghijkl");
      return {
        type: pick("user", "task"),
        key,
        value,
        headers: { operation, txid: `${round} ${n}` },
      };
    });
    await Promise.all([append(path, ...changes), append(whole, ...changes)]);
    const page = stack.use(
      open(path, pick("sse", "long-poll"), round % 2 ? unreliable : undefined),
    );
    await page.db.preload();
    // Its own transactions may be older than its first read.
    await page.db.utils.awaitTxId(`${round} 20`, 30_000);
    pages.push(page);
    for (const { db } of [reference, ...pages]) await db.utils.awaitTxId(`${round} 39`, 30_000);
    for (const { rows } of pages) assert.deepEqual(rows(), reference.rows(), `seed ${seed}`);
  }
  const [rows, all] = [new MaterializedState(), new MaterializedState()];
  rows.applyBatch(await read(path));
  all.applyBatch(await read(whole));
  for (const type of ["user", "task"]) assert.deepEqual(rows.getType(type), all.getType(type));
});

Deno.test("rows outlive their messages, and a page that was away too long can begin again", async () => {
  const path = await given(CHANGES, { snapshot_every: 1 }, { "stream-max-bytes": "200" });
  const away = Promise.withResolvers<void>(), gone = Promise.withResolvers<void>();
  using old = open(path, "long-poll", async (input, init) => {
    if (!String(input).includes("offset=-1")) await away.promise;
    const response = await fetch(input, init);
    if (response.status === 410) gone.resolve(old.db.close());
    return response;
  });
  await old.db.preload();
  for (let n = 0; n < 50; n++) await append(path, change("update", "b", { n }));
  const isGone = async () => (await api.get(`${path}?offset=${old.db.offset}`)).status === 410;
  await eventually(isGone, "the old messages are deleted");
  away.resolve();
  await gone.promise;
  using again = open(path, "sse");
  await again.db.preload();
  assert.deepEqual(again.rows()[0], [{ id: "a", n: 3 }, { id: "b", n: 49 }]);
});

Deno.test("below /v1/state, all rows have the offset of their end", async () => {
  for (const length of [1, 100_000]) {
    const rows = ["a", "b"].map((key) => change("insert", key, { text: "x".repeat(length) }));
    const path = await given(rows, {}, { "stream-closed": "true" });
    const state = path.replace("/v1/stream/", "/v1/state/");
    const { headers, text } = await api.get(state);
    const offset = headers.get("stream-next-offset");
    const expected = rows.map((row) => ({ ...row, headers: { ...row.headers, offset } }));
    assert.deepEqual(JSON.parse(text), expected);
    const events = (await api.get(`${state}?offset=-1&live=sse`)).text.replaceAll("\ndata:", "");
    assert.ok(events.includes(`event: data${text}\n`));
    assert.deepEqual(await read(path), rows);
  }
});
