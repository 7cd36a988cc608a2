import assert from "node:assert/strict";
import { formationProblemIn } from "./older_releases.ts";

Deno.test("formationProblemIn() finds the reason, and the backup if the message offers one", () => {
  const reason = "s3://b has data of the cluster main, but this node has none: mount its disks, " +
    "or start with --recover latest to begin with the backup of 2026-01-02 03:04:05 UTC, " +
    "or start with --new-cluster 1f to begin an empty cluster";
  assert.deepEqual(formationProblemIn(`the cluster has not formed yet: ${reason}`), {
    reason,
    backup: "2026-01-02 03:04:05 UTC",
  });
  assert.deepEqual(
    formationProblemIn("the cluster has not formed yet: no answer from node 1 yet"),
    {
      reason: "no answer from node 1 yet",
      backup: undefined,
    },
  );
});
