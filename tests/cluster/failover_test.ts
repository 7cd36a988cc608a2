/** Clients that never retry write through a healthy node while the leader fails. */

import { DurableStream, IdempotentProducer } from "@durable-streams/client";
import assert from "node:assert/strict";
import { ADMIN_PATHS } from "../../protocol/mod.ts";
import { send as sendOnce } from "../http/client.ts";
import { assertStatus, pause } from "../http/expect.ts";
import type { Cluster } from "./cluster.ts";
import { withCluster } from "./cluster_case.ts";
import type { ClusterNode } from "./cluster_node.ts";
import { OneShotProducer } from "./one_shot_producer.ts";
import { orderLeader } from "./operator.ts";
import { send } from "./send.ts";
import type { SimHost } from "./sim_hosts.ts";
import { simClusterTest, simulate } from "./simulation.ts";

const PATH = "/v1/stream/answers/1";
const JSON_TYPE = { "content-type": "application/json" };
const UNKNOWN = "503 outcome_unknown";

interface Scene {
  readonly cluster: Cluster;
  readonly leader: ClusterNode;
  readonly healthy: ClusterNode;
  readonly third: ClusterNode;
  /** Writes to an empty stream through the healthy node. */
  readonly producer: OneShotProducer;
}

/** Only simulated, because a stalled process would be a second failure. */
function failoverTest(name: string, body: (scene: Scene) => Promise<void>): void {
  Deno.test(name, () =>
    simulate(() =>
      withCluster({ groups: 1, links: true }, async (cluster) => {
        const [group] = await cluster.node(1).groups();
        const leader = cluster.node(group?.leader ?? 0);
        const [healthy, third] = cluster.nodes.filter((node) => node !== leader);
        assert.ok(healthy && third);
        assertStatus(await send(third.url + PATH, "PUT", { headers: JSON_TYPE }), 201);
        const producer = new OneShotProducer(healthy.url + PATH);
        await body({ cluster, leader, healthy, third, producer });
        cluster.heal();
        await cluster.startAll();
      })
    ));
}

async function stored(url: string): Promise<unknown[]> {
  return JSON.parse((await send(url, "GET")).text);
}

/** Sends a request while the leader is frozen, and then kills the leader. */
async function duringCrash<T>({ leader }: Scene, request: () => Promise<T>): Promise<T> {
  leader.pause();
  const result = request();
  await pause(200);
  await leader.kill();
  return await result;
}

/** Sends a request that the leader commits, but whose reply is lost. Then kills the leader. */
async function withLostReply<T>(
  { cluster, leader, healthy }: Scene,
  request: () => Promise<T>,
  meanwhile?: () => Promise<void>,
): Promise<T> {
  cluster.cut(leader.id, healthy.id, { oneWay: true });
  const result = request();
  await pause(100);
  await meanwhile?.();
  await leader.kill();
  return await result;
}

const FAULTS: Readonly<Record<string, (scene: Scene) => Promise<unknown>>> = {
  "crashes": (scene) => duringCrash(scene, () => Promise.resolve()),
  "crashes before it replies": (scene) => withLostReply(scene, () => Promise.resolve()),
  "stops": ({ leader }) => leader.stop(),
  "is partitioned": ({ cluster, leader }) => Promise.resolve(cluster.isolate(leader.id)),
  async "freezes"({ leader }) {
    leader.pause();
    await pause(8_000);
    leader.continue();
  },
  async "has a disk that hangs"({ leader }) {
    const { disk } = leader.host as SimHost;
    disk.syncMsMin = 30_000;
    await pause(30_000);
    disk.syncMsMin = 0;
  },
  "hands over": ({ cluster, third }) => orderLeader(cluster, ADMIN_PATHS.transfer(0, third.id)),
};

/** Pipelines 100 appends, and starts a fault before one of them. All must be stored in order. */
async function assertSurvives(
  producer: OneShotProducer,
  faultAt: number,
  fault: () => Promise<unknown>,
): Promise<void> {
  const words = [...Array(100).keys()];
  const responses: Promise<string>[] = [];
  let failing: Promise<unknown> | undefined;
  for (const word of words) {
    if (word === faultAt) failing = fault();
    responses.push(producer.append(word));
    await pause(30);
  }
  assert.deepEqual((await Promise.all(responses)).filter((one) => !/^20[04]$/.test(one)), []);
  assert.deepEqual(await stored(producer.url), words);
  await failing;
}

for (const [name, fault] of Object.entries(FAULTS)) {
  for (const seq of [0, 10]) {
    failoverTest(
      `pipelined appends all succeed if the leader ${name} at sequence number ${seq}`,
      (scene) => assertSurvives(scene.producer, seq, () => fault(scene)),
    );
  }
}

failoverTest(
  "pipelined appends all succeed through a leader that is deposed",
  ({ cluster, leader }) =>
    assertSurvives(new OneShotProducer(leader.url + PATH), 10, async () => {
      cluster.isolate(leader.id);
      await pause(1_500);
      cluster.heal();
    }),
);

failoverTest("a new epoch survives if its appends go through different nodes", async (scene) => {
  const { producer, leader, third } = scene;
  await producer.append("a");
  const stamp = (seq: number) => ({ "producer-epoch": "1", "producer-seq": `${seq}` });
  leader.pause();
  const first = producer.append("b", stamp(0));
  await pause(1_200);
  const second = new OneShotProducer(third.url + PATH).append("c", stamp(1));
  assert.deepEqual([await first, await second], ["200", "200"]);
  assert.deepEqual(await stored(producer.url), ["a", "b", "c"]);
  assert.equal(await producer.append("d", { "producer-epoch": "2" }), "400 producer_epoch_start");
  leader.continue();
});

failoverTest(
  "a producer that was fenced before its append learns so, and can claim",
  async (scene) => {
    const { producer } = scene;
    for (const epoch of ["2", "3"]) {
      await new OneShotProducer(producer.url).append(epoch, { "producer-epoch": epoch });
    }
    await pause(100);
    assert.equal(await duringCrash(scene, () => producer.append("a")), "403 producer_epoch_stale");
  },
);

failoverTest(
  "a stored append isn't refused because its producer was fenced since",
  async (scene) => {
    const response = await withLostReply(scene, () => scene.producer.append("a"), async () => {
      await new OneShotProducer(scene.third.url + PATH).append("b", { "producer-epoch": "1" });
    });
    assert.equal(response, UNKNOWN);
    assert.deepEqual(await stored(scene.producer.url), ["a", "b"]);
  },
);

failoverTest("a retry of an append that was stored gets 204, despite If-Match", async (scene) => {
  const { producer } = scene;
  const tail = (await send(producer.url, "HEAD")).headers.get("stream-next-offset") ?? "";
  const headers = { "if-match": tail, "stream-closed": "true" };
  assert.equal(await withLostReply(scene, () => producer.append("a", headers)), "204");
  assert.deepEqual(await stored(producer.url), ["a"]);
});

failoverTest("a large append and its successor survive a failover", async (scene) => {
  const { producer, leader, third } = scene;
  const large = "x".repeat(400_000);
  // The body reaches all nodes, but the leader can't apply the command in time.
  (leader.host as SimHost).disk.syncMsMin = 1_000;
  const first = producer.append(large);
  await pause(200);
  const second = producer.append("b");
  await pause(100);
  (leader.host as SimHost).disk.syncMsMin = 0;
  await leader.kill();
  assert.deepEqual([await first, await second], ["204", "200"]);
  assert.deepEqual(await stored(third.url + PATH), [large, "b"]);
});

for (const before of [[], ["a"]]) {
  failoverTest(`append ${before.length} isn't retried into a recreated stream`, async (scene) => {
    const url = scene.third.url + PATH;
    for (const word of before) await scene.producer.append(word);
    const response = await withLostReply(scene, () => scene.producer.append("old"), async () => {
      assert.deepEqual(await stored(url), [...before, "old"]);
      assertStatus(await send(url, "DELETE"), 204);
      assertStatus(await send(url, "PUT", { headers: JSON_TYPE }), 201);
      const successor = new OneShotProducer(url);
      for (const word of before) await successor.append(word);
    });
    assert.equal(response, UNKNOWN);
    assert.deepEqual(await stored(url), before);
  });
}

failoverTest("an append is retried if the stream was recreated before it", async (scene) => {
  const { producer } = scene;
  assertStatus(await send(producer.url, "DELETE"), 204);
  assertStatus(await send(producer.url, "PUT", { headers: JSON_TYPE }), 201);
  await pause(100);
  assert.equal(await duringCrash(scene, () => producer.append("a")), "200");
});

failoverTest("a stored append isn't refused because the stream has closed since", async (scene) => {
  const response = await withLostReply(scene, () => scene.producer.append("a"), async () => {
    await send(scene.third.url + PATH, "POST", { headers: { "stream-closed": "true" } });
  });
  assert.equal(response, UNKNOWN);
});

failoverTest("a stored append isn't refused because the quorum is lost", async (scene) => {
  const { producer, third } = scene;
  assert.equal(await withLostReply(scene, () => producer.append("a"), () => third.kill()), UNKNOWN);
});

failoverTest("appends without a producer and scheduled messages aren't retried", async (scene) => {
  const { producer } = scene;
  const [plain, scheduled] = await withLostReply(scene, () =>
    Promise.all([
      sendOnce(producer.url, "POST", { headers: JSON_TYPE, body: "1" }),
      producer.append(2, { "stream-delay": "3600" }),
    ]));
  assert.deepEqual([plain.status, scheduled], [424, UNKNOWN]);
  assert.deepEqual(await stored(producer.url), [1]);
});

failoverTest("a close without a producer survives a failover", async (scene) => {
  const { url } = scene.producer;
  const close = () => sendOnce(url, "POST", { headers: { "stream-closed": "true" } });
  assertStatus(await duringCrash(scene, close), 204);
  assert.equal((await send(url, "HEAD")).headers.get("stream-closed"), "true");
});

failoverTest("a Yjs update survives a failover", async (scene) => {
  const url = `${scene.healthy.url}/v1/yjs/notes/docs/a`;
  const headers = { "content-type": "application/octet-stream" };
  assertStatus(await send(url, "PUT", { headers }), 201);
  // An empty update, after its length.
  const body = new Uint8Array([2, 0, 0]);
  assertStatus(await duringCrash(scene, () => sendOnce(url, "POST", { headers, body })), 204);
  assert.deepEqual((await send(`${url}?offset=-1`, "GET")).bytes, body);
});

simClusterTest(
  "the official producer completes every answer while another node is killed",
  { cores: 2 },
  async (cluster) => {
    const [group] = await cluster.node(1).groups();
    const victim = cluster.node(group?.leader ?? 1);
    const healthy = cluster.node(victim.id % 3 + 1);
    const words = [...Array(20).keys()];
    const urls = Array.from({ length: 24 }, (_, at) => `${healthy.url}/v1/stream/official/${at}`);
    for (const url of urls) await send(url, "PUT", { headers: JSON_TYPE });
    const errors: Error[] = [];
    const producers = urls.map((url) => {
      const stream = new DurableStream({ url, contentType: "application/json" });
      return new IdempotentProducer(stream, "model", {
        onError: (error) => errors.push(error),
        // The producer leaves the bodies of its responses open.
        fetch: (...request) =>
          fetch(...request).then(async (one) => new Response(await one.text() || null, one)),
      });
    });
    for (const word of words) {
      if (word === 5) victim.pause();
      if (word === 8) await victim.kill();
      for (const producer of producers) producer.append(String(word));
      await pause(100);
    }
    await Promise.all(producers.map((producer) => producer.close()));
    assert.deepEqual(errors, []);
    for (const url of urls) assert.deepEqual(await stored(url), words);
    await victim.start();
  },
);
