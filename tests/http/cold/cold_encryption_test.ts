/** A real node, whose S3 client runs in another thread, with a store that doesn't encrypt. */

import assert from "node:assert/strict";
import { s3Flags } from "../../cold/s3_servers.ts";
import { startStrictS3 } from "../../cold/strict_s3.ts";
import { startServer } from "../../server.ts";
import { eventually } from "../expect.ts";

const WARNING = /warn .*ignores the encryption AES256/g;

Deno.test("a node warns once, and runs, if its store doesn't confirm the encryption", async () => {
  const s3 = startStrictS3({ encryption: { kind: "AES256" } });
  try {
    const { args, env } = s3Flags({ ...s3, accessKeyId: "a", secretAccessKey: "b" });
    const more = ["--cold-s3-encryption", "AES256", "--core-count", "1"];
    await using server = await startServer({ args: [...args, ...more], env });
    const warnings = async (): Promise<number> =>
      (await server.stderr()).match(WARNING)?.length ?? 0;
    await eventually(async () => await warnings() > 0, "the warning");
    const response = await fetch(`${server.url}/v1/stream/news`, { method: "PUT" });
    await response.body?.cancel();
    assert.deepEqual([response.status, await warnings()], [201, 1]);
  } finally {
    await s3.stop();
  }
});
