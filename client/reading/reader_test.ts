import assert from "node:assert/strict";
import { failure } from "../../tests/client/answers.ts";
import { Ursula } from "../mod.ts";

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

/** A stream that has lost its first messages, and is replaced right after it has said so. */
function replacedStream(end: string) {
  const ursula = new Ursula("http://one", {
    fetch(input) {
      const { pathname, searchParams } = new URL(`${input}`);
      if (!pathname.endsWith("/bootstrap")) {
        return Promise.resolve(failure(410, "offset_trimmed", { "stream-incarnation": "old" }));
      }
      if (searchParams.get("incarnation") === "old") {
        return Promise.resolve(failure(412, "incarnation_mismatch"));
      }
      const parts = ["", "7"].map((body) =>
        `--x\r\ncontent-type: application/json\r\n\r\n${body}\r\n`
      );
      const headers = {
        "content-type": "multipart/mixed; boundary=x",
        "stream-snapshot-offset": "-1",
        "stream-next-offset": end,
        "stream-incarnation": "new",
      };
      return Promise.resolve(new Response(`${parts.join("")}--x--\r\n`, { headers }));
    },
  });
  return ursula.stream<number>("a/b");
}

Deno.test("a reader whose offset is gone doesn't continue in a stream that replaces it", async () => {
  // The new stream can end before or after the offset.
  for (const end of ["02", "90"]) {
    const reader = replacedStream(end).open({ from: "50", live: false });
    await assert.rejects(Array.fromAsync(reader), { code: "incarnation_mismatch" });
  }
});

Deno.test("a reader that has nothing yet begins with the stream that exists by then", async () => {
  assert.deepEqual(await Array.fromAsync(replacedStream("02").open({ live: false })), [7]);
});

Deno.test("without a snapshot, a long bootstrap's messages don't turn into rows", async () => {
  const messages = Array.from({ length: 5_000 }, (_, index) => `${index}`.padEnd(100));
  const headers = { "stream-next-offset": "900000", "stream-up-to-date": "true" };
  const parts = ["", ...messages.map((message) => JSON.stringify(message))]
    .map((body) => `--x\r\ncontent-type: application/json\r\n\r\n${body}\r\n`);
  const responses = [
    failure(410, "offset_trimmed"),
    new Response(`${parts.join("")}--x--\r\n`, {
      headers: {
        ...headers,
        "content-type": "multipart/mixed; boundary=x",
        "stream-snapshot-offset": "-1",
      },
    }),
  ];
  const fetch = () => Promise.resolve(responses.shift() ?? Response.json(["row"], { headers }));
  const reader = new Ursula("http://one", { fetch }).stream("a/b").open({ live: false });
  assert.deepEqual(await Array.fromAsync(reader), messages);
});
