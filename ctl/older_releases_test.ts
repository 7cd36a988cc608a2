import assert from "node:assert/strict";
import type { NodeMetrics, PeerMetrics } from "../protocol/mod.ts";
import { formationProblemIn, withCauses } from "./older_releases.ts";

Deno.test("formationProblemIn() finds the reason, and the backup if the message offers one", () => {
  assert.equal(formationProblemIn("the cluster has not formed yet"), undefined);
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

Deno.test("withCauses() finds the cause in the words of older releases, and keeps a reported one", () => {
  const causeOf = (peer: Omit<PeerMetrics, "connected">) => {
    const peers = { nodes: { 2: { connected: false, ...peer } } };
    return withCauses({ peers } as unknown as NodeMetrics).peers?.nodes?.[2]?.cause;
  };
  assert.equal(causeOf({ problem: "has another cluster secret than this node" }), "secret");
  assert.equal(causeOf({ problem: "speaks versions 3 to 4 of the peer protocol" }), "version");
  assert.equal(causeOf({ problem: "can't be reached: connection refused" }), null);
  assert.equal(causeOf({ problem: "belongs to cluster", cause: null }), null);
});
