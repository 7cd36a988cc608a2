/** Once a limit has deleted messages, only the state of a fold has them. It outlasts other settings. */

import assert from "node:assert/strict";
import { variants } from "../../long.ts";
import { freshBucket, serve } from "../client.ts";
import { assertStatus, eventually } from "../expect.ts";

const api = serve();

const headers = { "content-type": "application/json" };
const PLAIN = { builtin: "state-protocol" };
const COMPACT = { ...PLAIN, compact: true };
const TRIM = { ...PLAIN, trim: true };
const LENIENT = { prefer: "handling=lenient" };
const ROWS = 10;

async function bind(path: string, fold: object): Promise<void> {
  assertStatus(await api.send("PUT", `${path}/fold`, { headers, body: JSON.stringify(fold) }), 201);
}

async function replace(path: string, fold: object): Promise<void> {
  const body = JSON.stringify({ ...fold, snapshot_every: 4096 });
  const replacing = { ...headers, "stream-replace": "true" };
  assertStatus(await api.send("PUT", `${path}/fold`, { headers: replacing, body }), 201);
}

async function unbind(path: string): Promise<void> {
  assertStatus(await api.delete(`${path}/fold`), 204);
}

/** A stream in a new bucket. */
async function given(): Promise<{ all: string; path: string }> {
  const bucket = `/${freshBucket()}`, path = `${bucket}/users`;
  assertStatus(await api.send("PUT", bucket), 201);
  const limited = { ...headers, "stream-max-bytes": "100" };
  assertStatus(await api.send("PUT", path, { headers: limited }), 201);
  return { all: `${bucket}/streams`, path };
}

/** Inserts rows, and waits until all messages but the last one are deleted. */
async function insert(path: string, from: number): Promise<void> {
  const changes = Array.from({ length: ROWS }, (_, at) => {
    const n = from + at;
    return { type: "user", key: `${n}`, value: { n }, headers: { operation: "insert" } };
  });
  for (const change of changes) await api.append(path, "application/json", JSON.stringify(change));
  await eventually(async () => {
    const found = (await api.head(path)).headers;
    const [earliest, tail] = ["earliest", "next"].map((name) => found.get(`stream-${name}-offset`));
    return Number(tail) - Number(earliest) <= 100;
  }, "old messages are deleted");
}

async function assertRows(path: string, fold: object, count: number): Promise<void> {
  const user = Object.fromEntries(Array.from({ length: count }, (_, n) => [n, { n }]));
  assert.deepEqual(JSON.parse((await api.get(`${path}/state`, LENIENT)).text), { user });
  if (fold !== COMPACT) return;
  const changes: { value: object }[] = JSON.parse((await api.get(`${path}?offset=-1`)).text);
  assert.deepEqual(changes.map(({ value }) => value), Object.values(user));
}

const CHANGES: Record<string, readonly [object, object]> = {
  "compact added": [PLAIN, COMPACT],
  "trim removed": [TRIM, COMPACT],
  "the same settings": [COMPACT, COMPACT],
  "compact removed": [COMPACT, PLAIN],
  "trim added": [COMPACT, TRIM],
};

for (const [name, [first, second]] of variants(Object.entries(CHANGES), 2)) {
  Deno.test(`all rows stay if a fold is bound again with ${name}`, async () => {
    const ways: ((all: string, path: string) => Promise<void>)[] = [
      async (all, path) => {
        await bind(all, first);
        await insert(path, 0);
        await bind(path, second);
      },
      async (all, path) => {
        await bind(path, first);
        await insert(path, 0);
        await bind(all, second);
        await unbind(path);
      },
      ...[true, false].map((isBucket) => async (all: string, path: string) => {
        await bind(isBucket ? all : path, first);
        await insert(path, 0);
        assertStatus(await api.delete(`${isBucket ? all : path}/fold`), 409);
        await replace(isBucket ? all : path, second);
      }),
    ];
    await Promise.all(ways.map(async (way) => {
      const { all, path } = await given();
      await way(all, path);
      await assertRows(path, second, ROWS);
      await insert(path, ROWS);
      await assertRows(path, second, 2 * ROWS);
    }));
  });
}

Deno.test("readers don't get the rows that a compacting fold has discarded", async () => {
  const { path } = await given();
  await bind(path, COMPACT);
  await insert(path, 0);
  await assertRows(path, COMPACT, ROWS);
  const etag = (await api.get(`${path}?offset=-1`)).headers.get("etag") ?? "";
  assertStatus(await api.delete(`${path}/fold`, { "stream-discard-state": "true" }), 204);
  await bind(path, COMPACT);
  const { text } = await api.get(`${path}?offset=-1`, { "if-none-match": etag });
  assert.deepEqual(JSON.parse(text).map(({ key }: { key: string }) => key), [`${ROWS - 1}`]);
});

Deno.test("a fork has all rows once it gets the fold of its source", async () => {
  const { path } = await given();
  await bind(path, COMPACT);
  await insert(path, 0);
  const fork = `${path}-fork`;
  assertStatus(await api.send("PUT", fork, { headers: { "stream-forked-from": path } }), 201);
  await bind(fork, COMPACT);
  await assertRows(fork, COMPACT, ROWS);
});

for (const fold of variants([PLAIN, TRIM])) {
  Deno.test(`a failed fold loses no row to a limit: ${JSON.stringify(fold)}`, async () => {
    const { path } = await given();
    await bind(path, fold);
    await insert(path, 0);
    const value = "x".repeat(17_000_000);
    const change = { type: "user", key: "big", value, headers: { operation: "insert" } };
    await api.append(path, "application/json", JSON.stringify(change));
    const after = (await api.head(path)).headers.get("stream-next-offset");
    const last = { ...change, key: `${ROWS}`, value: { n: ROWS } };
    await api.append(path, "application/json", JSON.stringify(last));
    await eventually(async () => {
      const { error } = JSON.parse((await api.get(`${path}/fold`)).text);
      return (await api.head(path)).headers.get("stream-earliest-offset") === error?.offset;
    }, "the limit has come to the message that is too large");
    await assertRows(path, fold, ROWS);

    const { text: body } = await api.get(`${path}/state`, LENIENT);
    assertStatus(await api.send("PUT", `${path}/snapshot/${after}`, { headers, body }), 204);
    await assertRows(path, fold, ROWS + 1);
  });
}
