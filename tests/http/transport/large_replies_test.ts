/** Large responses share memory over time. No client may ever get bytes that were meant for another. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { gunzipSync, zstdDecompressSync } from "node:zlib";
import { isLong } from "../../long.ts";
import { Api } from "../client.ts";
import { exchange, type RawAnswer, RawConnection, request } from "../raw.ts";
import { TestFile } from "../test_file.ts";

const MESSAGES = 30;
const MESSAGE_BYTES = 100_000;
/** Responses on a slow connection. Together, they are more than the system's buffers take. */
const PIPELINED = 4;

const file = new TestFile();
const api = new Api(file.process({ memory: true }));

/** A stream that only has this letter. Each read of it begins at another message. */
async function streamOf(letter: string) {
  const path = await api.create("text/plain", letter.repeat(MESSAGE_BYTES));
  const post = request(
    "POST",
    path,
    { "content-type": "text/plain" },
    letter.repeat(MESSAGE_BYTES),
  );
  using connection = await RawConnection.open(api.server.address);
  for (let n = 1; n < MESSAGES; n++) {
    await connection.write(post);
    assert.equal((await connection.answer())?.status, 204);
  }
  return {
    read: (skipped: number, encoding = "identity") =>
      request("GET", `${path}?offset=${skipped * MESSAGE_BYTES}`, { "accept-encoding": encoding }),
    check(skipped: number, reply: RawAnswer | undefined) {
      assert.equal(reply?.status, 200);
      const encoding = reply.headers.get("content-encoding");
      const unpack = encoding === "zstd" ? zstdDecompressSync : gunzipSync;
      const bytes = encoding === undefined ? reply.bytes : unpack(reply.bytes);
      const length = Number(reply.headers.get("stream-next-offset")) - skipped * MESSAGE_BYTES;
      assert.ok(Buffer.alloc(length, letter).equals(bytes), `a response for ${letter} is wrong`);
    },
  };
}

file.test("slow, vanishing and fast readers only get the bytes of their own streams", async () => {
  const { address } = api.server;
  const [slow, gone, fast] = [await streamOf("s"), await streamOf("g"), await streamOf("f")];
  for (let round = 0; round < (isLong ? 3 : 2); round++) {
    const skips = Array.from({ length: PIPELINED }, (_, n) => round * PIPELINED + n);
    using waiting = await RawConnection.open(address);
    await waiting.write(skips.map((skipped) => slow.read(skipped)).join(""));
    {
      using leaving = await RawConnection.open(address);
      await leaving.write(skips.map((skipped) => gone.read(skipped)).join(""));
      await leaving.head();
    }
    for (const skipped of skips) {
      const reads = [[skipped, "identity"], [skipped + 12, skipped % 2 ? "zstd" : "gzip"]] as const;
      await Promise.all(reads.map(async ([from, encoding]) => {
        fast.check(from, await exchange(address, fast.read(from, encoding)));
      }));
    }
    for (const skipped of skips) slow.check(skipped, await waiting.answer());
  }
});
