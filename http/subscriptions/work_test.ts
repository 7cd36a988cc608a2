import assert from "node:assert/strict";
import { givenPlane } from "../../tests/fixtures/plane.ts";

const ROOT = "/v1/stream/__ds/subscriptions";

/** What a worker gets. */
interface Claim {
  readonly wake_id: string;
  readonly generation: number;
  readonly token: string;
  readonly streams: readonly { readonly path: string; readonly tail_offset: string }[];
}

/** Two subscriptions for the same stream, with a worker each. */
async function given(concurrency?: number) {
  const { ask, close } = await givenPlane();
  const send = async (path: string, body: unknown, token = "", method = "POST") => {
    const headers = { "content-type": "application/json", authorization: `Bearer ${token}` };
    const response = await ask(method, path, JSON.stringify(body), headers);
    const text = await response.text();
    return { status: response.status, body: text === "" ? undefined : JSON.parse(text) };
  };
  await send("/v1/stream/wakes", undefined, "", "PUT");
  const claims: Claim[] = [];
  for (const id of ["one", "two"]) {
    const settings = { type: "pull-wake", pattern: "orders", wake_stream: "wakes", concurrency };
    assert.equal((await send(`${ROOT}/${id}`, settings, "", "PUT")).status, 201);
  }
  await send("/v1/stream/orders", { n: 1 }, "", "PUT");
  for (const id of ["one", "two"]) {
    const claimed = await send(`${ROOT}/${id}/claim`, { worker: "w" });
    assert.equal(claimed.status, 200, JSON.stringify(claimed.body));
    claims.push(claimed.body);
  }
  const [one = assert.fail(), two = assert.fail()] = claims;
  return { send, one, two, close };
}

/** An acknowledgement of everything in a claim. */
function all({ wake_id, generation, streams }: Claim) {
  const acks = streams.map(({ path, tail_offset }) => ({ stream: path, offset: tail_offset }));
  return { wake_id, generation, acks, done: true };
}

for (const concurrency of [undefined, 2]) {
  const more = concurrency === undefined ? "" : ", also with `concurrency`";
  Deno.test(`a worker's token is only valid for its own claim${more}`, async () => {
    const { send, one, two, close } = await given(concurrency);
    const rows: [what: string, path: string, body: object, token: string, status: number][] = [
      ["no token", "one/ack", all(one), "", 401],
      ["a damaged one", "one/ack", all(one), `${one.token}x`, 401],
      ["that of another subscription", "one/ack", all(one), two.token, 401],
      ["that of another purpose", "one/callback", all(one), one.token, 401],
      [
        "another generation",
        "one/ack",
        { ...all(one), generation: one.generation + 1 },
        one.token,
        409,
      ],
      ["another wake", "one/ack", { ...all(one), wake_id: two.wake_id }, one.token, 409],
      ["another's release", "one/release", all(one), two.token, 401],
      ["its own", "one/ack", all(one), one.token, 200],
      ["the other's own", "two/release", all(two), two.token, 204],
    ];
    for (const [what, path, body, token, status] of rows) {
      const response = await send(`${ROOT}/${path}`, body, token);
      assert.equal(response.status, status, `${what}: ${JSON.stringify(response.body)}`);
    }
    // Only the first worker has processed the event.
    assert.equal((await send(`${ROOT}/one/claim`, { worker: "w" })).status, 409);
    assert.equal((await send(`${ROOT}/two/claim`, { worker: "w" })).status, 200);
    await close();
  });
}

Deno.test("after the first lease, only those count whose worker has begun", async () => {
  const send = () => Promise.resolve({ status: 200, body: undefined });
  const webhooks = { client: { send }, check: () => Promise.resolve(undefined) };
  const { ask, clock, close } = await givenPlane({}, {}, undefined, undefined, undefined, webhooks);
  const json = { "content-type": "application/json" };
  const post = async (path: string, body: object, token = "") => {
    const headers = { ...json, authorization: `Bearer ${token}` };
    return await ask("POST", `${ROOT}/one/${path}`, JSON.stringify(body), headers);
  };
  await ask("PUT", "/v1/stream/wakes", undefined, json);
  const settings = { type: "pull-wake", pattern: "orders", wake_stream: "wakes", concurrency: 2 };
  await ask("PUT", `${ROOT}/one`, JSON.stringify({ ...settings, lease_ttl_ms: 1_000 }), json);
  await ask("PUT", "/v1/stream/orders", "[1]", json);
  const attempts: number[] = [];
  for (const begun of [undefined, true, undefined, undefined, true, undefined]) {
    const claimed = await post("claim", { worker: "w" });
    const { wake_id, generation, token, streams } = await claimed.json();
    attempts.push(streams[0].attempt);
    const begin = { wake_id, generation, done: false, begun };
    if (begun) assert.equal((await post("ack", begin, token)).status, 200);
    const wrong = await post("ack", { ...begin, begun: 1 }, token);
    assert.equal(wrong.status, 400);
    // Its lease ends, and so does the pause after it.
    await clock.run(20_000);
  }
  assert.deepEqual(attempts, [1, 2, 3, 3, 3, 4]);
  await close();
});
