import assert from "node:assert/strict";
import { pause } from "../../io/mod.ts";
import { FITNESS, type PeerInfo } from "../../peer/mod.ts";
import { type ColdStore, MemoryColdStore } from "../../storage/cold/mod.ts";
import { SimClock } from "../../tests/sim/clock.ts";
import { SimRandom } from "../../tests/sim/random.ts";
import { MonitoredStore } from "../cold/monitored_store.ts";
import { NodeFitness, sharedFitness } from "./node_fitness.ts";
import { NodeTransfers } from "./node_transfers.ts";
import { largeProbe, smallProbe } from "./probe_kinds.ts";
import { StoreProbe } from "./store_probe.ts";
import { YieldingStore } from "./yielding_store.ts";

const IDS = [1, 2, 3];
const OBJECT_BYTES = 64 << 10;
const HUNG_MS = 3_600_000;
const TICK_MS = 250;

/** How long a request takes. */
type Latency = (request: { node: number; key: string; bytes: number }) => number;

/** Three nodes. Nodes 1 and 2 upload objects unless they are impaired; node 3 leads no group. */
function given() {
  const clock = new SimClock(), infos = IDS.map(() => ({ fitness: 0 }));
  let latency: Latency = () => 0;
  const probed = new Set<string>();
  const ticks = infos.map((info, at) => {
    const node = at + 1;
    const send = async (key: string, bytes: number, signal?: AbortSignal) => {
      if (key !== "object") probed.add(key);
      await pause(clock, latency({ node, key, bytes }), signal);
      signal?.throwIfAborted();
    };
    const store: ColdStore = Object.create(new MemoryColdStore(), { isShared: { value: true } });
    store.put = (key, size, _parts, signal) => send(key, size, signal);
    store.get = (key, _at, length, signal) =>
      send(key, length, signal).then(() => new Uint8Array());
    const real = new MonitoredStore(store, clock);
    const cells = sharedFitness(1), transfers = new NodeTransfers(cells);
    const fitness = new NodeFitness(cells, 0, info, () => {});
    // Only the flags of a peer are used.
    const peer = (id: number) => infos[id - 1] as PeerInfo;
    const peers = { nodes: IDS.filter((id) => id !== node), peer };
    const probes = [
      { kind: smallProbe("small", real), store },
      {
        kind: largeProbe("large", OBJECT_BYTES),
        store: new YieldingStore(store, transfers, clock),
      },
    ].map((own) =>
      new StoreProbe({ ...own, fitness, peers, clock, log: (line) => assert.fail(line) })
    );
    let upload: AbortController | undefined;
    return () => {
      const isImpaired = probes.some((probe) => probe.isImpaired);
      if (isImpaired) upload?.abort();
      else if (upload === undefined && node < 3) {
        const { signal } = upload = new AbortController(), end = () => upload = undefined;
        real.put("object", OBJECT_BYTES, [], signal).then(end, end);
      }
      transfers.publish(real.transfers);
      fitness.set(FITNESS.storeIsSuspect, real.isSuspect);
      fitness.set(FITNESS.transfersStall, real.isStalled);
      fitness.set(FITNESS.coldStore, isImpaired);
      fitness.refresh();
      return isImpaired ? [node] : [];
    };
  });
  /** Returns the impaired nodes at the beginning and after each change. */
  const run = async (seconds: number, given: Latency) => {
    latency = given;
    const changes: string[] = [];
    for (let ms = 0; ms < seconds * 1_000; ms += TICK_MS) {
      const impaired = ticks.flatMap((tick) => tick()).join() || "none";
      if (impaired !== changes.at(-1)) changes.push(impaired);
      await clock.run(TICK_MS);
    }
    return changes;
  };
  return { run, probed, infos };
}

Deno.test("StoreProbe sends nothing while requests succeed", async () => {
  const { run, probed } = given();
  assert.deepEqual([await run(30, () => 500), probed.size], [["none"], 0]);
});

const FAULTS_OF_ONE: [name: string, seconds: number, Latency][] = [
  ["requests hang", 12, ({ node }) => node === 1 ? HUNG_MS : 30],
  ["large requests hang", 45, ({ node, bytes }) => node === 1 && bytes > 20_000 ? HUNG_MS : 30],
];
for (const [name, seconds, latency] of FAULTS_OF_ONE) {
  Deno.test(`StoreProbe blames a node whose ${name}, until they work again`, async () => {
    const { run, infos } = given();
    assert.deepEqual(await run(seconds, latency), ["none", "1"]);
    assert.deepEqual(await run(100, latency), ["1"]);
    assert.deepEqual(await run(70, () => 30), ["1", "none"]);
    assert.deepEqual(infos.map(({ fitness }) => fitness), [0, 0, 0]);
  });
}

const random = new SimRandom(1);
const DOUBTS: Record<string, Latency> = {
  "half of all requests are slow": () => random.chance(0.5) ? 4_000 : 30,
  "a fifth of all requests time out": () => random.chance(0.2) ? 30_000 : 30,
  "all requests take about as long as a probe may": () => 7_000 + random.below(4_000),
  "large requests are too slow on all nodes": ({ bytes }) => bytes > 20_000 ? 50_000 : 30,
  "the store has an outage": () => 50_000,
  "only its probes fail": ({ node, key }) => key === "object" ? 3_000 : node === 1 ? HUNG_MS : 30,
};
for (const [name, latency] of Object.entries(DOUBTS)) {
  Deno.test(`StoreProbe blames no node if ${name}, or afterwards`, async () => {
    const { run, probed } = given();
    assert.deepEqual(await run(200, latency), ["none"]);
    assert.deepEqual(await run(60, () => 30), ["none"]);
    assert.ok(probed.has("small"));
  });
}
