/** SIGKILL and SIGTERM under load. `tests/long/` has longer tests with strict limits. */

import assert from "node:assert/strict";
import { ADMIN_PATHS } from "../../protocol/mod.ts";
import { assertStatus } from "../http/expect.ts";
import { isLong } from "../long.ts";
import { sharedClusterTest } from "./cluster_case.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { Load } from "./load.ts";
import { groupOn, orderLeader } from "./operator.ts";
import { append, send } from "./send.ts";
import { simClusterTest } from "./simulation.ts";

/** Checks that writes continue at all. A busy machine can be slow. */
const GAP = { gapMsMax: 20_000 };
/** More than fits into a message between nodes with others. */
const MESSAGE_BYTES = 700 << 10;

sharedClusterTest(
  "every acknowledged append survives a node's SIGKILL and another one's SIGTERM",
  { cores: 2 },
  (cluster) =>
    Load.during(cluster, {
      streams: isLong ? 24 : 12,
      readers: isLong ? 12 : 6,
      paceMs: isLong ? 20 : 250,
    }, async (load) => {
      const [first, second] = cluster.nodes;
      await load.fault("SIGKILL of node 1", () => first?.kill(), GAP);
      await load.fault("start of node 1", () => first?.start(), GAP);
      await load.fault("SIGTERM of node 2", () => second?.stop(), GAP);
      await load.fault("start of node 2", () => second?.start(), GAP);
    }),
);

simClusterTest(
  "a node that was down gets large messages from a leader that only has them on disk",
  { groups: 1 },
  async (cluster) => {
    const path = "/v1/stream/large/a";
    const headers = { "content-type": "application/octet-stream" };
    const [first, second, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
    assertStatus(await send(first.url + path, "PUT", { headers }), 201);
    await third.kill();
    for (let count = 0; count < 8; count++) {
      const body = new Uint8Array(MESSAGE_BYTES);
      await append(first.url + path, { headers, body });
    }
    // Followers keep little in memory, so the new leader has to read its journal.
    const { leader_id } = await groupOn(first, 0);
    const next = leader_id === first.id ? second : first;
    const moved = await orderLeader(cluster, ADMIN_PATHS.transfer(0, next.id));
    assert.equal(moved.status, 200);
    // The end of the test waits until it has them.
    await third.launch();
  },
);
