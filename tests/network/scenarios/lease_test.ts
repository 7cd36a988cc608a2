/**
 * A leader that still believes in its read lease after the others have replaced it.
 *
 * In a plain partition, the leader steps down before another one acknowledges a write, so its reads
 * would be right even with a lease that never ends. A paused leader can't step down, and finds reads
 * waiting when it continues. Then only the time limit of the lease prevents a stale read.
 */

import { eventually } from "../../http/expect.ts";
import { RawConnection, request } from "../../http/raw.ts";
import { variants } from "../../long.ts";
import { tailOf } from "../clients.ts";
import { ELECTION_MS_MAX, NetworkCluster } from "../cluster.ts";
import { networkTest } from "../network_case.ts";
import type { NetworkNode } from "../node.ts";
import type { Recorder } from "../recorder.ts";
import { Workload } from "../workload.ts";

/** The reads race with the timer at which the leader steps down, so there are several. */
const CONNECTIONS = 8;

networkTest(
  import.meta,
  "a leader that is cut off and paused across an election serves no stale reads",
  async (network) => {
    const cluster = await NetworkCluster.prepare(network);
    await cluster.run(() =>
      Workload.during(cluster, {}, async (workload) => {
        for (const [group, stream] of variants(workload.streams).entries()) {
          const leader = await cluster.leaderOf(group);
          const read = request("HEAD", `/${stream.key}`);
          const connections = await Promise.all(
            Array.from({ length: CONNECTIONS }, () => accepted(leader, read)),
          );
          leader.pause();
          await cluster.isolate(leader);
          const sinceMs = performance.now();
          await eventually(
            () => Promise.resolve(stream.acknowledgedSince(sinceMs).length > 0),
            "another leader acknowledges a write",
            ELECTION_MS_MAX,
          );

          const reads = await Promise.all(connections.map((one) => queue(stream, one, read)));
          leader.continue();
          await Promise.all(reads.map(({ done }) => done));
          await workload.progress(cluster.peersOf(leader));
          await network.heal();
          await workload.progress();
        }
      })
    );
  },
);

/** Opens a connection that the node has already accepted, so that it reads from it without delay. */
async function accepted(node: NetworkNode, read: string): Promise<RawConnection> {
  const connection = await RawConnection.open(node.address);
  await connection.write(read);
  await connection.answer(undefined, { head: true });
  return connection;
}

/** Sends a read, which becomes part of the history. Resolves before the response, unlike `done`. */
async function queue(
  stream: Recorder,
  connection: RawConnection,
  read: string,
): Promise<{ done: Promise<unknown> }> {
  const sent = Promise.withResolvers<void>();
  const done = stream.read("a client of the paused leader", async () => {
    using open = connection;
    await open.write(read);
    sent.resolve();
    return tailOf(await open.answer(undefined, { head: true }));
  });
  await Promise.race([sent.promise, done]);
  return { done };
}
