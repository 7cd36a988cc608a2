import assert from "node:assert/strict";
import { Ursula } from "../mod.ts";

const END = "00000000000000100000";

Deno.test({
  name: "a load whose bootstrap is above the limit leaves no timer that keeps the program alive",
  sanitizeOps: true,
  sanitizeResources: true,
  async fn() {
    const headers = {
      "stream-incarnation": "f.0.1",
      "stream-next-offset": END,
      "stream-up-to-date": "true",
    };
    const omitted = {
      "stream-snapshot-offset": "-1",
      "stream-earliest-offset": "00000000000000000000",
      "stream-content-type": "application/json",
    };
    const fetch = (url: unknown): Promise<Response> =>
      Promise.resolve(
        `${url}`.includes("/bootstrap")
          ? new Response(null, { status: 204, headers: { ...headers, ...omitted } })
          : Response.json(["a"], { headers }),
      );
    const stream = new Ursula("http://127.0.0.1:1", { fetch }).stream("demo/a");
    assert.deepEqual(await Array.fromAsync(stream.open({ live: false, onSnapshot() {} })), ["a"]);
  },
});
