import assert from "node:assert/strict";
import { Ursula } from "./mod.ts";

/** A stream that a recovery cuts off at 40 after a reader has read up to 100. */
function recoveredStream() {
  const ursula = new Ursula("http://one", {
    fetch(input) {
      const { searchParams } = new URL(input instanceof Request ? input.url : input);
      const offset = searchParams.get("offset");
      const headers = new Headers({
        "content-type": "application/json",
        "stream-up-to-date": "true",
        "stream-incarnation": "a",
      });
      const respond = (next: string, body: string | null) => {
        headers.set("stream-next-offset", next);
        return Promise.resolve(new Response(body, { status: body === null ? 204 : 200, headers }));
      };
      if (offset === "-1") return respond("100", "[1,2]");
      if (offset !== "100") return respond("300", "[3]");
      headers.set("stream-truncated-offset", "40");
      return respond("200", null);
    },
  });
  return ursula.stream<number>("a/b");
}

Deno.test("reading fails if a recovery has lost messages that were already read", async () => {
  const read: number[] = [];
  const reading = async () => {
    for await (const message of recoveredStream().open()) read.push(message);
  };
  await assert.rejects(reading(), { code: "stream_truncated", offset: "40" });
  assert.deepEqual(read, [1, 2]);
});

Deno.test("batches() returns where a recovery has cut off the stream, and continues", async () => {
  const found: unknown[] = [];
  for await (const { messages, truncatedOffset } of recoveredStream().open().batches()) {
    found.push([messages, truncatedOffset]);
    if (found.length === 3) break;
  }
  assert.deepEqual(found, [[[1, 2], undefined], [[], "40"], [[3], undefined]]);
});
