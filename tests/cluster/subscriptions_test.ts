/**
 * Workers process streams with webhooks and pull-wake, while nodes are killed and paused and
 * workers crash. Each event must be processed at least once. If workers write results as in
 * `subscriptions/results.ts`, each event must have exactly one result.
 */

import assert from "node:assert/strict";
import { ADMIN_PATHS } from "../../protocol/admin/api.ts";
import type { SubscriptionList } from "../../protocol/admin/schemas/subscriptions.ts";
import { random, SEED } from "../crash/random.ts";
import { eventually, pause } from "../http/expect.ts";
import { longTest } from "../long.ts";
import type { Cluster } from "./cluster.ts";
import { withCluster } from "./cluster_case.ts";
import { order } from "./operator.ts";
import { AnyNode } from "./subscriptions/any_node.ts";
import { Journal } from "./subscriptions/journal.ts";
import { PullWorkers } from "./subscriptions/pull_workers.ts";
import { outputOf, readSource } from "./subscriptions/results.ts";
import { Sources } from "./subscriptions/sources.ts";
import { type Behavior, WebhookWorkers } from "./subscriptions/webhook_workers.ts";
import type { Processing, WokenStream } from "./subscriptions/worker.ts";

/** Number of streams in each part of the sources. Each part has two subscriptions. */
const STREAMS_PER_PART = 100;
const PARTS = 10;
const ROUNDS = 6;
const PULL_WORKERS = 4;
const WAKE_STREAM = "wakes/all";
const TEST_MS_MAX = 1_800_000;
/** Maximum time for processing everything after the last fault. */
const SETTLE_MS_MAX = 300_000;
/** Long enough to elect another leader. */
const PAUSED_MS = 3_000;
/** Probability of a long pause after a read, from 0 to 1. */
const STALLS = 0.02;
const BEHAVIOR: Behavior = {
  random: random(SEED),
  leaseMs: 5_000,
  troubles: 0.3,
};

interface Subscription {
  readonly id: string;
  readonly paths: readonly string[];
  readonly hasResults: boolean;
}

// In normal runs, the simulator does this with its own workers.
longTest(
  "workers process each event while nodes and workers fail",
  () =>
    withCluster({ groups: 8 }, async (cluster) => {
      const client = new AnyNode(cluster);
      const journal = new Journal();
      const parts = Array.from(
        { length: PARTS },
        (_, part) => Array.from({ length: STREAMS_PER_PART }, (_, at) => `source/${part}/${at}`),
      );
      const sources = new Sources(cluster, parts.flat());
      const subscriptions = new Map<string, Subscription>();
      const of = (id: string): Processing => {
        const hasResults = subscriptions.get(id)?.hasResults === true;
        return { client: new AnyNode(cluster, id.length), journal, hasResults, stall };
      };
      await using webhooks = new WebhookWorkers(of, BEHAVIOR);
      await client.send("PUT", `/v1/stream/${WAKE_STREAM}`);
      // The other streams are created when the subscriptions already exist.
      await sources.create(parts.slice(0, PARTS / 2).flat());
      for (const [part, paths] of parts.entries()) {
        for (const type of ["webhook", "pull-wake"]) {
          const id = `${type}-${part}`;
          subscriptions.set(id, { id, paths, hasResults: part % 2 === 1 });
          const { status, text } = await client.send("PUT", subscriptionPath(id), {
            json: {
              type,
              ...(part % 4 < 2 ? { pattern: `source/${part}/*` } : { streams: paths }),
              ...(type === "webhook"
                ? { webhook: { url: webhooks.url } }
                : { wake_stream: WAKE_STREAM }),
              lease_ttl_ms: BEHAVIOR.leaseMs,
            },
          });
          assert.ok(status === 201 || status === 200, text);
        }
      }
      await sources.create(parts.slice(PARTS / 2).flat());

      const clients = Array.from({ length: PULL_WORKERS }, (_, at) => new AnyNode(cluster, at));
      await using pulls = new PullWorkers(WAKE_STREAM, clients, of, BEHAVIOR);
      const failure = Promise.race([webhooks.failure, pulls.failure]);
      const stop = new AbortController();
      const writing = sources.write(stop.signal, 1);
      let faults = 0;
      try {
        await Promise.race([writing, failure, disturb(cluster, webhooks).then((n) => faults = n)]);
      } finally {
        stop.abort();
        await writing;
      }
      await cluster.ready();

      const isProcessed = async () => {
        for (const subscription of subscriptions.values()) {
          if (!await isAcknowledged(client, subscription)) return false;
        }
        const { body } = await order<SubscriptionList>(
          cluster.node(1),
          ADMIN_PATHS.subscriptions,
          "GET",
        );
        return body.subscriptions?.every(({ state }) => state === "idle") === true;
      };
      await Promise.race([
        failure,
        eventually(isProcessed, "everything is processed", SETTLE_MS_MAX),
      ]);
      for (const { id, paths, hasResults } of subscriptions.values()) {
        assert.equal(journal.missing(id, paths, sources), 0, `${id} has missed events`);
        if (hasResults) await verifyResults(client, id, paths, sources);
      }
      const incidents = Array.from(journal.incidents, ([what, count]) => `${count} ${what}`);
      console.log(`  ${sources.total} events on ${sources.counts.size} streams, ${faults} faults`);
      console.log(`  ${journal.repeated} processed again, ${incidents.join(", ")}`);
    }, TEST_MS_MAX),
);

/** Lets some workers continue after their lease has ended. */
async function stall(): Promise<void> {
  if (BEHAVIOR.random() < STALLS) await pause(BEHAVIOR.leaseMs * 1.5);
}

function subscriptionPath(id: string): string {
  return `/v1/stream/__ds/subscriptions/${id}`;
}

/** Kills and pauses nodes, and stops the receiver of webhooks. Returns the number of faults. */
async function disturb(cluster: Cluster, webhooks: WebhookWorkers): Promise<number> {
  let faults = 0;
  await pause(1_000);
  for (let round = 0; round < ROUNDS; round++) {
    const killed = cluster.node(round % 3 + 1), paused = cluster.node((round + 1) % 3 + 1);
    await killed.kill();
    await pause(PAUSED_MS / 2);
    await killed.start();
    paused.pause();
    await pause(PAUSED_MS);
    paused.continue();
    await paused.ready();
    await webhooks.rest(PAUSED_MS / 2);
    faults += 3;
    if (round % 3 !== 2) continue;
    await Promise.all(cluster.nodes.map((node) => node.kill()));
    await cluster.startAll();
    faults += cluster.nodes.length;
  }
  return faults;
}

/** Whether all events are acknowledged. */
async function isAcknowledged(client: AnyNode, { id, paths }: Subscription): Promise<boolean> {
  const { text } = await client.send("GET", subscriptionPath(id));
  const { streams } = JSON.parse(text) as { streams: WokenStream[] };
  assert.equal(streams.length, paths.length, id);
  return streams.every(({ has_pending }) => !has_pending);
}

/** Checks that each event has one result, in the order of the source. */
async function verifyResults(
  client: AnyNode,
  id: string,
  paths: readonly string[],
  sources: Sources,
): Promise<void> {
  for (const path of paths) {
    const results: unknown[] = [];
    for (let from = "-1";;) {
      const { events, next, isLast } = await readSource(client, outputOf(id, path), from);
      results.push(...events);
      if (isLast) break;
      from = next;
    }
    const expected = Array.from({ length: sources.counts.get(path) ?? 0 }, (_, n) => ({
      result: n,
    }));
    assert.deepEqual(results, expected, `results of ${path} for ${id}`);
  }
}
