/** Health follows what happens to requests and backups. */

import assert from "node:assert/strict";
import { clientUrl } from "./site.ts";
import { storyTest, succeed } from "./story.ts";

const READS = {
  "plain": "/chats/old",
  "multiplexed": "/__ursula/live?stream=chats/old&live=long-poll",
  "bootstrap": "/chats/old/bootstrap",
};

for (const [kind, path] of Object.entries(READS)) {
  storyTest(
    `status isn't ok while backups and ${kind} reads fail without S3, but the node stays ready`,
    { nodes: 3, coldBackend: "s3" },
    async (operator) => {
      const { site } = operator;
      const url = clientUrl(operator.anyNode());
      await fetch(`${url}/v1/stream/chats/old`, { method: "PUT", body: "old" });
      await succeed(operator, "flush-cold /chats/old");
      const bucket = site.buckets.at("s3://first");
      bucket.faults.isDown = true;
      await site.pause(70_000);
      assert.equal((await operator.status())?.code, "cold_failing");
      for (const endMs = site.nowMs + 45_000; site.nowMs < endMs; await site.pause(1_000)) {
        const text = await fetch(url + path).then((one) => one.text());
        assert.match(text, /cold_unavailable/);
      }
      assert.equal((await operator.status())?.code, "requests_failing");
      assert.equal((await (await fetch(`${url}/__ursula/health`)).json()).severity, "page");
      for (const probe of ["/healthz", "/readyz"]) assert.ok((await fetch(url + probe)).ok);
      bucket.heal();
    },
  );
}
