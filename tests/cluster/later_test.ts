/** Scheduled messages in a real cluster. The simulator has all other failures. */

import assert from "node:assert/strict";
import { Ursula } from "../../client/mod.ts";
import { simClusterTest } from "./simulation.ts";

const STREAMS = 12;

simClusterTest(
  "scheduled messages appear once and not early, although a node is killed while they wait",
  { cores: 2 },
  async (cluster) => {
    const ursula = new Ursula(cluster.nodes.map(({ url }) => url));
    const streams = Array.from({ length: STREAMS }, (_, n) => ursula.stream<number>(`later/${n}`));
    await Promise.all(streams.map(async (stream) => {
      await stream.create();
      await stream.append(0, { delayMs: 3_600_000, key: "cancelled" });
      assert.equal((await Array.fromAsync(stream.waiting()))[0]?.key, "cancelled");
    }));
    const times = [500, 1_000, 2_000].map((ms) => Date.now() + ms);
    await Promise.all(
      streams.flatMap((stream) =>
        times.map((ms) => stream.append(ms, { deliverAt: new Date(ms) }))
      ),
    );
    await cluster.node(1).kill();
    await Promise.all(streams.map(async (stream) => {
      for await (const ms of stream.open()) {
        assert.ok(Date.now() >= ms - 1, `${ms - Date.now()} ms early`);
        if (ms === times.at(-1)) break;
      }
      await stream.cancel("cancelled");
    }));
    await cluster.node(1).start();
    for (const stream of streams) {
      assert.deepEqual(await Array.fromAsync(stream.open({ live: false })), times);
      assert.deepEqual(await Array.fromAsync(stream.waiting()), []);
    }
  },
);
