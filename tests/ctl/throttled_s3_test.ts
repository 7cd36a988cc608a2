/** The real SDK behind a proxy that throttles and delays. Uses the environment's S3, if it has one. */

import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { setTimeout as sleep } from "node:timers/promises";
import { hasRealS3, realS3, s3Flags, startS3 } from "../cold/s3_servers.ts";
import { eventually } from "../http/expect.ts";
import { NodeWithin } from "../http/node.ts";
import { isLong } from "../long.ts";
import { HttpProxy } from "../proxy.ts";
import { ask, JSON_TYPE, must, operating } from "./copies.ts";

Deno.test.sanitizer({ ops: false, resources: false });

const SLOW_DOWN = {
  status: 503,
  headers: { "content-type": "application/xml" },
  body: [Buffer.from("<Error><Code>SlowDown</Code></Error>")],
};
const SLOW_MS = isLong ? 4_000 : 300;
const READY_MS_MAX = 120_000;

Deno.test("backup, restore and recovery succeed while S3 throttles and is sometimes slow", async () => {
  const s3 = await (hasRealS3() ? realS3() : startS3());
  await using _stopping = { [Symbol.asyncDispose]: () => s3.stop() };
  const throttled = new Set<string>();
  let requests = 0;
  await using proxy = await HttpProxy.start(s3.endpoint, async (request, forward) => {
    const name = `${request.method} ${request.path}${request.query}`, number = ++requests;
    if (number % 20 === 0) await sleep(SLOW_MS);
    if (throttled.delete(name)) return await forward(request);
    throttled.add(name);
    // Some requests take effect although they fail.
    if (number % 3 === 0) await Array.fromAsync((await forward(request)).body);
    return SLOW_DOWN;
  });
  const { args, env } = s3Flags({ ...s3, endpoint: proxy.url });
  const start = (...more: string[]) =>
    NodeWithin.start({ args: ["--raft-group-count", "1", ...args, ...more], env });
  const ready = (node: NodeWithin) =>
    eventually(
      async () => (await ask(node, "GET", "/readyz")).status === 200,
      "the node is ready",
      READY_MS_MAX,
    );

  await using lost = await start();
  await ready(lost);
  const { json } = operating(lost, { ...env, URSULA_COLD_S3_ENDPOINT: proxy.url });
  await must(lost, "PUT", "/demo");
  await must(lost, "PUT", "/demo/a", JSON_TYPE, '["cold"]');
  await json("flush-cold", "--all");
  await must(lost, "POST", "/demo/a", JSON_TYPE, '["hot"]');
  await json("backup");
  await json("backup", "verify", `s3://${s3.bucket}`);
  await json("restore", "/demo/a", "--as", "/demo/b", "--yes");
  await json("backup");
  await lost.stop();

  await using recovered = await start("--recover", "latest");
  await ready(recovered);
  for (const path of ["/demo/a", "/demo/b"]) {
    assert.deepEqual(await (await fetch(recovered.url + path)).json(), ["cold", "hot"]);
  }
});
