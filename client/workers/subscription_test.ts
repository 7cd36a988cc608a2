import assert from "node:assert/strict";
import { clientOf, failure } from "../../tests/client/answers.ts";

Deno.test("a subscription can be created while the cluster is being upgraded", async () => {
  const { requests, ursula } = clientOf([
    failure(404, "SUBSCRIPTION_NOT_FOUND"),
    new Response(null, { status: 201, headers: { "stream-next-offset": "0" } }),
    failure(409, "upgrade_unfinished"),
    new Response("{}", { status: 201 }),
  ]);
  assert.equal(await ursula.subscription("orders").create({ pattern: "orders/*" }), true);
  const settings = await Promise.all(requests.slice(2).map((request) => request.json()));
  assert.deepEqual(settings.map(({ concurrency }) => concurrency), [1_000, undefined]);
});
