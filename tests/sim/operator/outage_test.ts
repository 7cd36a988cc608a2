/** Health follows an outage of the cold store, and nothing of it stays afterwards. */

import assert from "node:assert/strict";
import type { BucketFaults } from "../cold_store.ts";
import { clientUrl } from "./site.ts";
import { storyTest, succeed } from "./story.ts";

const FAULTS: Record<string, (faults: BucketFaults, id: number) => unknown> = {
  "is down": (faults) => faults.isDown = true,
  "hangs": (faults, id) => faults.silent.add(id),
  "refuses writes": (faults, id) => faults.readOnly.add(id),
};

for (const [name, begin] of Object.entries(FAULTS)) {
  for (const nodes of [1, 3]) {
    storyTest(
      `status of ${nodes} nodes is a ticket while S3 ${name}, and clean a minute later`,
      { nodes, coldBackend: "s3" },
      async (operator, machines) => {
        const { site } = operator, bucket = site.buckets.at("s3://first");
        const url = clientUrl(operator.anyNode());
        for (const { id } of machines) begin(bucket.faults, id);
        await site.pause(150_000);
        const { health } = JSON.parse((await operator.ctl("status --json")).stdout);
        assert.deepEqual([health.code, health.severity], ["cold_failing", "ticket"]);
        assert.doesNotMatch(health.sentence, /s3:/);
        assert.equal((await (await fetch(`${url}/__ursula/health`)).json()).code, "cold_failing");
        assert.ok((await fetch(`${url}/readyz`)).ok);
        bucket.heal();
        await site.pause(60_000);
        const after = JSON.parse(await succeed(operator, "status --json"));
        assert.deepEqual([after.health.code, after.warnings], ["ok", []]);
      },
    );
  }
}
