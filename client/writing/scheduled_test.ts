import assert from "node:assert/strict";
import { type LaterOptions, Ursula } from "../mod.ts";

const STORED = { "stream-next-offset": "100" };
const AT = "2030-01-31T12:00:00.000Z";
const accepted = () =>
  new Response(null, {
    status: 202,
    headers: { ...STORED, "stream-message-id": "1-1", "stream-deliver-at": AT },
  });

/** A JSON stream on a server whose responses are defined by the test. */
function given(respond: (request: Request) => Response) {
  const requests: string[] = [];
  const ursula = new Ursula("http://one", {
    async fetch(input, init) {
      const request = new Request(input, init), { method, url, headers } = request;
      const names = ["stream-delay", "stream-deliver-at", "stream-message-key", "producer-seq"];
      const parts = [method, url.slice("http://one".length), await request.text()];
      requests.push(
        [...parts, ...names.map((name) => headers.get(name))].filter(Boolean).join(" "),
      );
      return respond(request);
    },
  });
  return { stream: ursula.stream("a/b/c", { contentType: "application/json" }), requests };
}

Deno.test("scheduled messages and cancellations go alone, in the order of the calls", async () => {
  const { stream, requests } = given(({ method, url }) =>
    method === "POST" && url.endsWith("/later")
      ? accepted()
      : new Response(null, { headers: STORED })
  );
  const results = await Promise.all([
    stream.append(1),
    stream.append([2], { delayMs: 1_500.2, key: "k" }),
    stream.cancel("k"),
    stream.append(3, { deliverAt: new Date(AT) }),
    stream.append(4, { delayMs: -5 }),
    stream.append(5),
    stream.append(6),
  ]);
  assert.deepEqual(requests, [
    "POST /v1/stream/a/b/c 1 0",
    "POST /a/b%2Fc/later [[2]] 1.501 k 1",
    "DELETE /a/b%2Fc/later?key=k",
    `POST /a/b%2Fc/later 3 ${AT} 2`,
    "POST /a/b%2Fc/later 4 0 3",
    "POST /v1/stream/a/b/c [5,6] 4",
  ]);
  const scheduled = { offset: "100", id: "1-1", deliverAt: new Date(AT) };
  assert.deepEqual(results.slice(0, 3), [{ offset: "100" }, scheduled, true]);
});

Deno.test("append() fails if the server ignores the time", async () => {
  const other = given(() => new Response(null, { headers: STORED })).stream;
  await assert.rejects(other.append(1, { delayMs: 5 }), { code: "unexpected_response" });
});

Deno.test("append() sends nothing if the time or the key isn't valid", async () => {
  const { stream, requests } = given(accepted);
  const wrong = [
    { key: "k" },
    { delayMs: NaN },
    { delayMs: "10m" as unknown as number },
    { deliverAt: new Date("soon") },
    { delayMs: 1, deliverAt: new Date() },
    ...["", " k", "文書"].map((key) => ({ delayMs: 1, key })),
  ];
  for (const options of wrong) {
    await assert.rejects(stream.append(1, options as LaterOptions), TypeError);
  }
  await assert.rejects(stream.append(new Blob(["1"]), { delayMs: 1 }), TypeError);
  assert.deepEqual(requests, []);
});

Deno.test("waiting() asks for further pages of the same stream, and not of a new one at its path", async () => {
  const { stream, requests } = given(({ url }) => {
    const [id, next] = url.includes("after") ? ["2-2", null] : ["1-1", "1-1"];
    const messages = [{ id, key: null, deliver_at: AT, held: false, body: "[1]" }];
    const page = { content_type: "application/json", count: 2, next, messages };
    return Response.json(page, { headers: { "stream-incarnation": "first" } });
  });
  assert.deepEqual(await Array.fromAsync(stream.waiting(), ({ id }) => id), ["1-1", "2-2"]);
  assert.deepEqual(requests, [
    "GET /a/b%2Fc/later",
    "GET /a/b%2Fc/later?after=1-1&incarnation=first",
  ]);
});
