/** States of folds through any node while leaders change. */

import { ADMIN_PATHS } from "../../protocol/mod.ts";
import { KINDS } from "../folds/kinds.ts";
import { testStates } from "../folds/property.ts";
import type { RequestParts } from "../http/client.ts";
import { isLong } from "../long.ts";
import type { Cluster } from "./cluster.ts";
import { withCluster } from "./cluster_case.ts";
import { drain, order } from "./operator.ts";
import { send } from "./send.ts";
import { simTest } from "./simulation.ts";

const FLUSH = ["--cold-flush-bytes", "4KiB", "--cold-flush-interval-ms", "20"];

/** Changes the leaders in turn, and sometimes kills a node. */
function troubleIn(cluster: Cluster): () => Promise<void> {
  let count = 0;
  return async () => {
    const node = cluster.node(1 + count % 3);
    if (++count % 3 === 0) {
      await node.kill();
      await node.start();
      await cluster.ready();
    } else {
      await drain(node);
      await order(node, ADMIN_PATHS.maintenance, "DELETE");
    }
  };
}

for (const kind of isLong ? KINDS : KINDS.slice(-1)) {
  simTest(`${kind.name}: all nodes return the state of all messages`, async () => {
    await withCluster({ groups: 4, args: FLUSH }, async (cluster) => {
      let requests = 0;
      const target = {
        send: (method: string, path: string, parts: RequestParts = {}) => {
          const { url } = cluster.node(1 + requests++ % 3);
          return send(url + path, method, parts);
        },
        trouble: troubleIn(cluster),
      };
      await testStates(target, kind, { runs: isLong ? 50 : 5, troubles: 20 });
    }, isLong ? 1_800_000 : undefined);
  });
}
