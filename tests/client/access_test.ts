/** Tokens with few permissions. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { Ursula } from "../../client/mod.ts";
import { start } from "../http/client.ts";

Deno.test("a token that can only append is enough for append()", async () => {
  const file = await Deno.makeTempFile({ suffix: ".json" });
  const entry = (name: string, permissions: readonly string[]) => ({
    name,
    sha256: createHash("sha256").update(name).digest("hex"),
    streams: { "inbox/**": permissions },
  });
  const tokens = [entry("owner", ["create", "read"]), entry("guest", ["append"])];
  await Deno.writeTextFile(file, JSON.stringify({ tokens }));
  try {
    await using server = await start({ memory: true, args: ["--auth-file", file] });
    const owner = new Ursula(server.url, { token: "owner" });
    const guest = new Ursula(server.url, { token: "guest" });
    await owner.stream("inbox/json").create();
    await guest.stream<string>("inbox/json").append("hello");
    assert.deepEqual((await owner.stream("inbox/json").last(1)).messages, ["hello"]);
    const contentType = "text/plain";
    await owner.stream("inbox/text").create({ contentType });
    const text = guest.stream<Uint8Array>("inbox/text", { contentType });
    await text.append("hello");
    await assert.rejects(text.last(1), { code: "forbidden" });
  } finally {
    await Deno.remove(file);
  }
});
