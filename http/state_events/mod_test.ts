import assert from "node:assert/strict";
import { formatOffset } from "../../protocol/mod.ts";
import { flush, SHARED_STORE } from "../../tests/fixtures/cold_reads.ts";
import { GivenStore } from "../../tests/fixtures/cold_store.ts";
import { type GivenPlane, givenPlane } from "../../tests/fixtures/plane.ts";

const JSON_TYPE = { "content-type": "application/json" };
const CLOSING = { ...JSON_TYPE, "stream-closed": "true" };
const STATE = "/v1/state/demo/a/b", STREAM = "/v1/stream/demo/a/b";

interface Change {
  readonly headers: { readonly operation: string; readonly offset?: string };
  readonly value: string;
}

/** Its headers come first, so that they are sent before its end is read. */
function change(length: number): Change {
  return { headers: { operation: "insert" }, value: "x".repeat(length) };
}

const FEW = [1, 2, 3].map(change);
const MANY = [600_000, 1, ...Array(400).fill(900), 100_000, 2, 300_000].map(change);

function withOffsets(changes: readonly Change[]): Change[] {
  let end = 0;
  return changes.map((change) => {
    end += JSON.stringify(change).length + 1;
    return { ...change, headers: { ...change.headers, offset: formatOffset(end) } };
  });
}

async function changesIn({ clock }: GivenPlane, pending: Promise<Response>): Promise<Change[]> {
  const response = await clock.until(pending);
  const text = await clock.until(response.text());
  assert.equal(response.status, 200, text);
  if (response.headers.get("content-type") === "application/json") return JSON.parse(text);
  const events = text.replaceAll("\ndata:", "").matchAll(/^event: data(.*)$/gm);
  return [...events].flatMap(([, data = ""]) => JSON.parse(data));
}

function planeTest(
  name: string,
  test: (given: GivenPlane, store: GivenStore) => Promise<void>,
  settings: Parameters<typeof givenPlane>[0] = {},
): void {
  Deno.test(name, async () => {
    const store = new GivenStore();
    const send = () => Promise.resolve({ status: 200, body: undefined });
    const webhooks = { client: { send }, check: () => Promise.resolve(undefined) };
    const setup = { cold: SHARED_STORE };
    const given = await givenPlane(settings, setup, store, undefined, undefined, webhooks);
    try {
      await test(given, store);
      assert.deepEqual(given.errors, []);
    } finally {
      await given.close();
    }
  });
}

for (const [size, changes] of Object.entries({ few: FEW, many: MANY })) {
  planeTest(`/v1/state adds offsets to ${size} events, hot or cold`, async (given, store) => {
    await given.ask("PUT", STATE, JSON.stringify(changes), CLOSING);
    const all = withOffsets(changes), first = all[0]?.headers.offset;
    const reads: [query: string, expected: Change[]][] = [
      ["offset=-1", all],
      ["offset=-1&max_bytes=1", all.slice(0, 1)],
      ["offset=-1&max_bytes=all", all],
      [`offset=${first}`, all.slice(1)],
      ["offset=now", []],
      ["last=3", all.slice(-3)],
      ["offset=-1&live=long-poll", all],
      ["offset=-1&live=sse", all],
      ["last=500&live=sse", all],
    ];
    for (const tier of ["hot", "cold"]) {
      for (const [query, expected] of reads) {
        const found = await changesIn(given, given.begin("GET", `${STATE}?${query}`));
        assert.deepEqual(found, expected, `${tier} ${query}`);
        assert.deepEqual(await changesIn(given, given.begin("GET", STREAM)), changes);
      }
      for (const group of given.groups) await flush({ ...given, store, group }, {});
    }
  });

  planeTest(`readers of both base URLs that wait get ${size} events`, async (given) => {
    await given.ask("PUT", STATE, "", JSON_TYPE);
    const readers = [STATE, STREAM, STATE, STREAM].flatMap((path) =>
      ["sse", "long-poll"].map((live) => ({
        path,
        response: given.begin("GET", `${path}?offset=-1&live=${live}`),
      }))
    );
    await given.ask("PUT", "/other");
    await given.ask("POST", STATE, JSON.stringify(changes), CLOSING);
    for (const { path, response } of readers) {
      const expected = path === STATE ? withOffsets(changes) : changes;
      assert.deepEqual(await changesIn(given, response), expected);
      const etag = (await response).headers.get("etag");
      if (etag !== null) assert.equal(etag.includes("state"), path === STATE);
    }
  });
}

planeTest("/v1/state adds the same offsets when memory is short", async (given) => {
  await given.ask("PUT", STATE, JSON.stringify(MANY), CLOSING);
  for (const query of ["max_bytes=all", "live=sse"]) {
    const found = await changesIn(given, given.begin("GET", `${STATE}?offset=-1&${query}`));
    assert.deepEqual(found, withOffsets(MANY), query);
  }
}, { outgoingBytesMax: 100_000 });

planeTest("/v1/state has its own entity tags, and URLs that stay below it", async ({ ask }) => {
  const created = await ask("PUT", STATE, JSON.stringify(FEW), JSON_TYPE);
  assert.equal(created.headers.get("location"), `http://node${STATE}`);
  for (const query of ["", "?max_bytes=1"]) {
    for (const tagged of [STATE, STREAM]) {
      const etag = (await ask("GET", tagged + query)).headers.get("etag") ?? "";
      for (const path of [STATE, STREAM]) {
        for (const method of ["GET", "HEAD"]) {
          const { status } = await ask(method, path + query, undefined, { "if-none-match": etag });
          assert.equal(status, path === tagged ? 304 : 200, `${method} ${path} ${etag}`);
        }
      }
    }
  }
  assert.match((await ask("GET", `${STATE}?max_bytes=1`)).headers.get("link") ?? "", /^<\?offset=/);
  assert.equal((await ask("HEAD", STATE)).headers.get("content-length"), null);
});

planeTest("/v1/state forks at the offset of an event", async (given) => {
  await given.ask("PUT", STATE, JSON.stringify(FEW), JSON_TYPE);
  const all = withOffsets(FEW);
  await given.ask("PUT", `${STATE}2`, undefined, {
    "stream-forked-from": STATE,
    "stream-fork-offset": all[0]?.headers.offset ?? "",
    "stream-fork-sub-offset": "1",
  });
  assert.deepEqual(await changesIn(given, given.begin("GET", `${STATE}2`)), all.slice(0, 2));
});

planeTest("/v1/state leaves streams that aren't JSON as they are", async ({ ask }) => {
  const text = `${JSON.stringify(change(1))},`;
  await ask("PUT", STATE, text);
  assert.equal(await (await ask("GET", STATE)).text(), text);
});

planeTest("/v1/state has the subscriptions of /v1/stream", async ({ ask }) => {
  const settings = { type: "webhook", pattern: "demo/*", webhook: { url: "http://127.0.0.1:9/" } };
  const put = (root: string) =>
    ask("PUT", `${root}/__ds/subscriptions/one`, JSON.stringify(settings), JSON_TYPE);
  const { webhook, error } = await (await put("/v1/state")).json();
  assert.equal(error, undefined);
  assert.equal(webhook.signing.jwks_url, "http://node/v1/stream/__ds/jwks.json");
  assert.equal((await put("/v1/stream")).status, 200);
});
