/** Append batches through any node are complete and in order, even while leaders change. */

import assert from "node:assert/strict";
import { batchOf } from "../fixtures/batch.ts";
import { assertStatus, pause } from "../http/expect.ts";
import { isLong } from "../long.ts";
import { broken } from "../writers/requests.ts";
import type { Cluster } from "./cluster.ts";
import { contentOf } from "../writers/read_back.ts";
import { send } from "./send.ts";
import { simClusterTest } from "./simulation.ts";

const ITEMS = 40;
const WRITERS = 12;
const ATTEMPT_MS_MAX = 10_000;
/** Pause of a writer after each batch. */
const PACE_MS = isLong ? 15 : 200;
const TEXT = { "content-type": "text/plain" };

/** The result of each batch, by number. A batch is never sent twice. */
type Fate = "applied" | "unknown" | "not applied";

class BatchWriter {
  readonly path: string;
  readonly fates: Fate[] = [];
  readonly #cluster: Cluster;
  readonly #at: number;

  constructor(cluster: Cluster, at: number) {
    this.#cluster = cluster;
    this.#at = at;
    this.path = `batches/s${at}`;
  }

  async create(): Promise<void> {
    const url = `${this.#cluster.node(1).url}/v1/stream/${this.path}`;
    assertStatus(await send(url, "PUT", { headers: TEXT }), 201);
  }

  async run(stop: AbortSignal): Promise<void> {
    for (let n = 0; !stop.aborted; n++) {
      this.fates.push(await this.#send(n));
      await pause(PACE_MS);
    }
  }

  /** Checks that the stream only contains complete batches, each at most once, in order. */
  check(content: string): void {
    const seen: number[] = [];
    for (let at = 0; at < content.length;) {
      const head = /^(\d+)\.0;/.exec(content.slice(at, at + 12));
      assert.ok(head, `${this.path}: no batch begins at ${at}`);
      const n = Number(head[1]);
      const batch = this.#items(n).join("");
      assert.ok(content.startsWith(batch, at), `${this.path}: batch ${n} is not whole`);
      assert.ok(!seen.includes(n), `${this.path}: batch ${n} is there twice`);
      seen.push(n);
      at += batch.length;
    }
    for (const [n, fate] of this.fates.entries()) {
      assert.ok(fate === "unknown" || seen.includes(n) === (fate === "applied"), `${n} is ${fate}`);
    }
    // A batch with an unknown result can arrive later than others.
    const applied = seen.filter((n) => this.fates[n] === "applied");
    assert.deepEqual(applied, applied.toSorted((one, other) => one - other), this.path);
  }

  #items(n: number): string[] {
    return Array.from({ length: ITEMS }, (_, item) => `${n}.${item}${"x".repeat(item * 9)};`);
  }

  async #send(n: number): Promise<Fate> {
    const node = this.#cluster.node((this.#at + n) % this.#cluster.nodes.length + 1);
    try {
      const answer = await fetch(`${node.url}/v1/append-batch/${this.path}`, {
        method: "POST",
        headers: TEXT,
        body: batchOf(this.#items(n)),
        signal: AbortSignal.timeout(ATTEMPT_MS_MAX),
      });
      const text = await answer.text();
      if (answer.status === 424) return "unknown";
      if (answer.status === 503) return "not applied";
      assert.equal(answer.status, 200, text);
      const items: { status: number }[] = JSON.parse(text);
      assert.deepEqual(items.map(({ status }) => status), Array(ITEMS).fill(204));
      return "applied";
    } catch (error) {
      if (!broken(error)) throw error;
      return "unknown";
    }
  }
}

async function underLoad(cluster: Cluster, faults: () => Promise<void>): Promise<BatchWriter[]> {
  const writers = Array.from({ length: WRITERS }, (_, at) => new BatchWriter(cluster, at));
  await Promise.all(writers.map((writer) => writer.create()));
  const stop = new AbortController();
  const running = Promise.all(writers.map((writer) => writer.run(stop.signal)));
  try {
    await Promise.race([running, faults()]);
  } finally {
    stop.abort();
    await running;
  }
  for (const writer of writers) {
    for (const node of cluster.nodes) {
      writer.check(await contentOf(node, `/v1/stream/${writer.path}`));
    }
  }
  return writers;
}

simClusterTest(
  "batches through any node are complete and in order while leaders change",
  // With two cores, a batch can reach a node and a shard that don't lead its group.
  { cores: 2 },
  async (cluster) => {
    const writers = await underLoad(cluster, async () => {
      await pause(1_000);
      for (const node of cluster.nodes.slice(isLong ? 0 : 2)) {
        await node.kill();
        await pause(1_000);
        await node.start();
        await pause(500);
      }
      const [first] = cluster.nodes;
      await first?.stop();
      await pause(500);
      await first?.start();
      await pause(500);
    });
    const fates = writers.flatMap((writer) => writer.fates);
    const count = (fate: Fate) => fates.filter((one) => one === fate).length;
    console.log(
      `${fates.length} batches: ${count("applied")} applied, ${count("unknown")} unknown, ` +
        `${count("not applied")} refused`,
    );
    assert.ok(count("applied") > 100, "most of the time the cluster works");
  },
);
