import assert from "node:assert/strict";
import { clientOf, failure } from "../../tests/client/answers.ts";

Deno.test("failed() leaves out other subscriptions that have the same stream for failures", async () => {
  const letters = ["mails", "orders", "mails"].map((subscription) =>
    JSON.stringify({
      subscription,
      stream: `${subscription}/1`,
      incarnation: "f.0.1",
      offset: "0",
      error: "broken",
      attempts: 3,
    })
  );
  // The first part is the snapshot.
  const parts = ["", ...letters].map((body) =>
    `--x\r\ncontent-type: application/json\r\n\r\n${body}\r\n`
  );
  const headers = {
    "content-type": "multipart/mixed; boundary=x",
    "stream-snapshot-offset": "-1",
    "stream-next-offset": "300",
  };
  const { ursula } = clientOf([
    Response.json({ id: "orders", dead_letter_stream: "failures" }),
    new Response(`${parts.join("")}--x--\r\n`, { headers }),
    ...letters.map(() => failure(404, "stream_not_found")),
  ]);
  assert.deepEqual(await Array.fromAsync(ursula.subscription("orders").failed()), [
    {
      id: "f.0.1.0",
      status: "open",
      stream: "orders/1",
      message: undefined,
      error: "broken",
      attempts: 3,
    },
  ]);
});
