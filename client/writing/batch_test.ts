import assert from "node:assert/strict";
import { clientOf, failure, JSON_STREAM } from "../../tests/client/answers.ts";
import { type Appended, UrsulaError } from "../mod.ts";

/** The results of appending these messages, with `ok` for each that is stored. */
async function resultsOf(responses: Response[], messages: readonly number[]) {
  const { requests, ursula } = clientOf([
    new Response(null, { headers: JSON_STREAM }),
    ...responses,
  ]);
  const error = await ursula.stream("a").appendBatch(messages).then(() => assert.fail(), (e) => e);
  assert.ok(error instanceof UrsulaError, `${error}`);
  const results = error.results?.map((one: Appended | UrsulaError) =>
    one instanceof UrsulaError ? one.code : "ok"
  );
  return { results, requests: requests.length - 1, maybeApplied: error.maybeApplied };
}

Deno.test("appendBatch() has a result for each message of a request that was refused", async () => {
  const responses = [failure(409, "stream_closed")];
  assert.deepEqual(await resultsOf(responses, [1, 2, 3]), {
    results: ["stream_closed", "stream_closed", "stream_closed"],
    requests: 1,
    maybeApplied: false,
  });
});

Deno.test("appendBatch() sends fewer messages at a time if a request is too large", async () => {
  const responses = [
    failure(413, "payload_too_large"),
    new Response(null, { headers: { "stream-next-offset": "4".padStart(20, "0") } }),
    failure(409, "stream_closed"),
  ];
  assert.deepEqual(await resultsOf(responses, [1, 2, 3, 4]), {
    results: ["ok", "ok", "stream_closed", "stream_closed"],
    requests: 3,
    maybeApplied: true,
  });
});

Deno.test("appendBatch() needs about one request for each of many invalid messages", async () => {
  const responses = Array.from({ length: 500 }, () => failure(400, "invalid_json"));
  const { results, requests } = await resultsOf(responses, Array(64).fill(1));
  assert.deepEqual([results, requests], [Array(64).fill("invalid_json"), 64 + Math.log2(64)]);
});
