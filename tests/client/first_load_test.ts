/** The requests of a reader that expects a snapshot. The contract has those of all clients. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { browserOptions, openSharedPage } from "../http/browser.ts";
import { eventually } from "../http/expect.ts";
import { openServer, TOKENS } from "../contract/server.ts";
import { HttpProxy } from "../proxy.ts";
import { bundledClient } from "./bundle.ts";
import { sharedServer } from "./server.ts";

const { url } = await sharedServer();
const ursula = new Ursula(url);
const LARGE = Array.from({ length: 5_000 }, (_, id) => ({ id, title: `card ${id}` }));

/** Returns the snapshot and the messages, and how many requests they took. */
async function load(name: string): Promise<{ loaded: unknown[]; requests: number }> {
  const loaded: unknown[] = [];
  let requests = 0;
  const client = new Ursula(url, { fetch: (input, init) => (requests++, fetch(input, init)) });
  const onSnapshot = (state: unknown) => loaded.push(state);
  for await (const one of client.stream(name).open({ live: false, onSnapshot })) loaded.push(one);
  return { loaded, requests };
}

Deno.test("a small document takes one request, and a large one three", async () => {
  for (const [state, requests] of [[LARGE.slice(0, 1_000), 1], [LARGE, 3]] as const) {
    const name = `loads/${crypto.randomUUID()}`,
      stream = ursula.stream(name),
      later = LARGE.slice(0, 300);
    await stream.create();
    await stream.publishSnapshot(state, (await stream.append(0)).offset);
    await Promise.all(later.map((card) => stream.append(card)));
    assert.deepEqual(await load(name), { loaded: [state, ...later], requests });
  }
});

Deno.test("a large first load keeps messages of bytes apart", async () => {
  const name = `loads/${crypto.randomUUID()}`, stream = ursula.stream(name);
  const all = [1, 2, 3].map((byte) => new Uint8Array(40_000).fill(byte));
  const offsets: string[] = [];
  await stream.create({ contentType: "application/octet-stream" });
  for (const bytes of all) offsets.push((await stream.append(bytes)).offset);
  assert.deepEqual((await load(name)).loaded, all);
  await stream.publishSnapshot(LARGE, offsets[0] ?? "");
  assert.deepEqual((await load(name)).loaded, [LARGE, ...all.slice(1)]);
});

Deno.test("a large first load of a compacted stream has its messages", async () => {
  const name = `loads/${crypto.randomUUID()}`, stream = ursula.stream(name);
  const changes = LARGE.map((value) => ({
    type: "card",
    key: "one",
    value,
    headers: { operation: "upsert" },
  }));
  await stream.create();
  const fold = JSON.stringify({ builtin: "state-protocol", compact: true, snapshot_every: 1_024 });
  const headers = { "content-type": "application/json" };
  await (await fetch(`${url}/${name}/fold`, { method: "PUT", headers, body: fold })).bytes();
  await Promise.all(changes.map((change) => stream.append(change)));
  await eventually(async () => {
    const rows = await (await fetch(`${url}/${name}?offset=-1`)).json();
    return rows.length < changes.length;
  }, "a plain read has rows");
  assert.deepEqual((await load(name)).loaded, changes);
});

const LOAD = `
const code = URL.createObjectURL(new Blob([url.code], { type: "text/javascript" }));
const { Ursula } = await import(code);
let count = 0;
const onSnapshot = (all) => count = all.length;
const stream = new Ursula(url.server, { token: url.token }).stream(url.name);
for await (const _ of stream.open({ from: url.from, live: false, onSnapshot })) count++;
return count;
`;

const REVALIDATED = [
  { what: "snapshot", token: undefined },
  { what: "snapshot", token: TOKENS.valid },
  { what: "checkpoint", token: undefined },
  { what: "checkpoint", token: TOKENS.valid },
];

for (const { what, token } of REVALIDATED) {
  const from = what === "checkpoint" ? what : undefined;
  const name = `a browser ${token ? "with" : "without"} a token revalidates a large ${what}`;
  Deno.test(name, browserOptions, async () => {
    await using resources = new AsyncDisposableStack();
    const server = token ? (await openServer(resources)).url : url,
      name = `loads/${crypto.randomUUID()}`;
    const stream = new Ursula(server, { token }).stream(name);
    await stream.create();
    const { offset } = await stream.append(0);
    await stream[from ? "saveCheckpoint" : "publishSnapshot"](LARGE, offset);
    await stream.append(1);
    const statuses: number[] = [];
    await using proxy = await HttpProxy.start(server, async (request, forward) => {
      const response = await forward(request);
      const isDownload = request.method === "GET" && request.path.includes(`/${what}`);
      if (isDownload) statuses.push(response.status);
      return response;
    });
    await using page = await openSharedPage();
    const plan = { code: await bundledClient(), server: proxy.url, token, name, from };
    for (const later of [1, 2, 3]) {
      assert.equal(await page.evaluate(LOAD, plan), LARGE.length + later);
      await stream.append(1);
    }
    assert.deepEqual(statuses, [200, 304, 304]);
  });
}
