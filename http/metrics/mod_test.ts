import assert from "node:assert/strict";
import {
  busyShard,
  COLD_FACTS,
  groupFacts,
  nodeFacts,
  shardFacts,
} from "../../tests/fixtures/node_facts.ts";
import { givenPlane } from "../../tests/fixtures/plane.ts";
import { readMetrics, type Sample } from "../../tests/fixtures/prometheus.ts";
import { coldSetupOf } from "../../tests/fixtures/shard.ts";
import { PEER_PROTOCOL_VERSION } from "../../peer/mod.ts";
import type { ShardFacts } from "../../shard/mod.ts";
import type { NodeFacts } from "./context.ts";
import { INSTRUMENTS, metricRows, metricsJson, metricsText } from "./mod.ts";
import type { Histogram } from "./json.ts";
import { lookUp } from "./samples.ts";
import type { Metric } from "./metric.ts";
import { METRICS } from "./table.ts";

const PEER = { connected: true, wallOffsetMs: 250, problem: undefined, copyAt: undefined };

function withPeers(shard: ShardFacts): ShardFacts {
  const peers = [{ ...PEER, nodeId: 2 }, { ...PEER, nodeId: 3 }];
  return { ...shard, peers, buckets: { demo: 13 } };
}

const BUSY: NodeFacts = nodeFacts([
  withPeers(busyShard(0, [
    groupFacts({ id: 0, hotBytes: 3, streams: 2, term: 7 }),
    groupFacts({ id: 2, leader: undefined, caughtUp: false, hasRoom: false, overloads: 4 }),
  ])),
  busyShard(1, [
    groupFacts({
      ...{ id: 1, shard: 1, leader: "1.a", leads: true, commitIndex: 9, appliedIndex: 5 },
      followers: [
        { member: "2.b", match: 9, silentMs: 10, stalled: undefined },
        { member: "3.c", match: 2, silentMs: 10, stalled: { entries: 7, sinceMs: 1_000, ms: 0 } },
      ],
    }),
    groupFacts({
      id: 3,
      shard: 1,
      votes: false,
      halted: "lost_elsewhere",
      coldLacking: 6,
      coldBytes: 10,
      proposals: 8,
    }),
  ]),
], {
  uptimeMs: 12_345.6,
  certificates: [{ use: "clients", expiresMs: 5_000 }, { use: "nodes", expiresMs: 86_400_000 }],
  clusterId: 'quo"te\\d',
  stopping: true,
  health: { code: "node_down", severity: "page", sentence: "", commands: [], nodes: [2] },
  process: { residentBytes: 1 << 28, cpuMs: 1_234.5, handles: { open: 30, max: 1024 } },
});

Deno.test("metricsText() and metricsJson() agree for a busy node", () => {
  assertAgree(textOf(BUSY), jsonOf(BUSY));
});

Deno.test("metricsText() and metricsJson() agree for an idle node", () => {
  const facts = nodeFacts([shardFacts({ groups: [groupFacts()] })]);
  assertAgree(textOf(facts), jsonOf(facts));
});

Deno.test("metricRows() has the same values as the text, each with a known instrument", () => {
  const written = metricRows(BUSY).map(({ name, value, labels }) => {
    assert.ok(INSTRUMENTS.some((instrument) => instrument.name === name), name);
    const named = Object.entries(labels).map(([label, value]) =>
      `${label}="${String(value).replaceAll("\\", "\\\\").replaceAll('"', '\\"')}"`
    );
    return `${name}${named.length === 0 ? "" : `{${named}}`} ${value}`;
  });
  assert.deepEqual(written, textOf(BUSY).split("\n").filter((line) => /^\w/.test(line)));
});

Deno.test("a bucket's label is its name, even if that looks like a number", () => {
  const names = ["42", "0042", "00042", "1234567890123456789", "1234567890123456790"];
  const buckets = Object.fromEntries(names.map((name) => [name, 1]));
  const facts = nodeFacts([shardFacts({ groups: [groupFacts()], buckets })]);
  const rows = metricRows(facts).filter(({ name }) => name === "ursula_bucket_bytes");
  assert.deepEqual(rows.map(({ labels }) => labels.bucket), names);
  for (const name of names) assert.ok(textOf(facts).includes(`{bucket="${name}"} 1\n`), name);
});

Deno.test("metricsText() has every metric of the table for a busy node", () => {
  const families = readMetrics(textOf(BUSY));
  assert.deepEqual([...families.keys()], METRICS.map(({ name }) => name));
  assert.deepEqual(
    families.get("ursula_node_info")?.samples.map(({ labels, value }) => [labels, value]),
    [[{
      node_id: "1",
      cluster_id: 'quo"te\\d',
      version: "0",
      commit: "",
      peer_protocol: `${PEER_PROTOCOL_VERSION}`,
    }, 1]],
  );
});

Deno.test("the names of metrics follow the conventions of Prometheus", () => {
  const names = new Set<string>();
  for (const { name, type, help, labels } of METRICS) {
    // Standard metrics of processes have standard names.
    assert.match(name, /^(?:ursula(?:_[a-z]+)+|process_[a-z_]+)$/, name);
    assert.ok(!names.has(name), `${name} comes once`);
    names.add(name);
    assert.equal(name.endsWith("_total"), type === "counter", `${name} is a ${type}`);
    if (type === "histogram") assert.match(name, /_seconds$/, name);
    // Names have base units, and end with the unit.
    assert.doesNotMatch(name, /_(?:ms|millis|micros|nanos|minutes|hours|kib|mib|kb|mb|percent)\b/);
    assert.doesNotMatch(name, /_(?:seconds|bytes)_(?!total$)/, name);
    // These are added by Prometheus, or belong into a query.
    assert.doesNotMatch(name, /_(?:count|sum|bucket|gauge|counter|histogram)$/, name);
    assert.match(help, /^[A-Z1].*\.$/, `${name}: ${help}`);
    for (const label of labels) {
      assert.match(label, /^[a-z_]+$/, name);
      assert.ok(!["le", "quantile", "job", "instance"].includes(label), name);
    }
  }
});

Deno.test("metricsText() counts groups by their problems", () => {
  const families = readMetrics(textOf(BUSY));
  const value = (name: string) => families.get(name)?.samples[0]?.value;
  assert.deepEqual([value("ursula_groups"), value("ursula_groups_led")], [4, 1]);
  assert.equal(value("ursula_groups_without_leader"), 1);
  assert.equal(value("ursula_groups_without_room"), 1);
  assert.equal(value("ursula_groups_without_vote"), 1);
  assert.equal(value("ursula_groups_not_caught_up"), 1);
  assert.equal(value("ursula_raft_unapplied_entries"), 4);
  assert.equal(value("ursula_raft_terms_total"), 10);
  const stalled = families.get("ursula_raft_stalled_entries")?.samples;
  assert.deepEqual(stalled?.map(({ labels, value }) => [labels.node_id, value]), [
    ["2", 0],
    ["3", 7],
  ]);
  const halted = families.get("ursula_group_halted")?.samples;
  assert.deepEqual(halted?.map(({ labels, value }) => [labels.reason, labels.group, value]), [
    ["lost_elsewhere", "3", 1],
  ]);
  assert.equal(value("ursula_ready"), 0);
  const leaders = families.get("ursula_group_leader_id")?.samples.map((sample) => sample.value);
  assert.deepEqual(leaders, [2, 0, 1, 2]);
});

Deno.test("metricsText() counts other data directories and connected ones", () => {
  const groups = [groupFacts(), groupFacts({ id: 1, learners: ["4.d"] })];
  const families = readMetrics(textOf(nodeFacts([shardFacts({ groups })])));
  const value = (name: string) => families.get(name)?.samples[0]?.value;
  assert.deepEqual([value("ursula_peers"), value("ursula_peers_reached")], [3, 2]);
});

Deno.test("metricsText() adds the calls of all other cores to a core", () => {
  const depths = readMetrics(textOf(BUSY)).get("ursula_mailbox_depth")?.samples;
  assert.deepEqual(depths?.map(({ labels, value }) => [labels.core, value]), [
    ["0", 5 + 6],
    ["1", 7 + 8],
  ]);
});

Deno.test("metricsJson() has the documented fields", () => {
  const json = jsonOf(BUSY);
  assert.deepEqual([json.node_id, json.version, json.uptime_ms], [1, "0", 12_346]);
  assert.match(json.not_ready_because, /shutting down/);
  assert.deepEqual(json.http.responses.append, { "204": 2, "500": 0, "503": 2 });
  assert.equal(json.cold.objects, 2 * COLD_FACTS.objects);
  assert.equal(json.journal.fsync_latency.count, 6);
  assert.deepEqual(json.raft_groups[2].core_id, 1);
  assert.equal(json.cores[1].appends, 101);
});

Deno.test("metricsJson() adds up the cold tiers of the shards", () => {
  const shards = [
    shardFacts({ cold: COLD_FACTS }),
    shardFacts({ id: 1, cold: { ...COLD_FACTS, objects: 100 } }),
    shardFacts({ id: 2 }),
  ];
  assert.deepEqual(jsonOf(nodeFacts(shards)).cold, {
    objects: 101,
    bytes: 4,
    stored_bytes: 0,
    hot_bytes: 6,
    pinned_bytes: 8,
    backlog_bytes: 14,
    flushes: 10,
    flushed_bytes: 12,
    upload_failures: 14,
    read_failures: 16,
    failures: 30,
    backpressure_events: 18,
    deleted_objects: 20,
    merges: 30,
    merged_bytes: 32,
    cache_bytes: 22,
    fetches: 24,
    blocks_found: 26,
    blocks_missed: 28,
  });
});

Deno.test("a node without cold storage has no metrics for it", () => {
  const facts = nodeFacts([shardFacts()]);
  assert.equal(jsonOf(facts).cold, null);
  assert.doesNotMatch(textOf(facts), /ursula_cold_/);
});

Deno.test("a node's metrics include its cold storage and the part of each group", async () => {
  const bare = await givenPlane();
  assert.equal((await (await bare.ask("GET", "/__ursula/metrics")).json()).cold, null);
  await bare.close();
  const { ask, close } = await givenPlane({}, { cold: coldSetupOf() });
  await ask("PUT", "/v1/stream/a", "abc");
  const { cold, raft_groups } = await (await ask("GET", "/__ursula/metrics")).json();
  assert.deepEqual([cold.objects, cold.backlog_bytes, cold.failures], [0, 3, 0]);
  assert.deepEqual(raft_groups.map((group: { cold_bytes: number }) => group.cold_bytes), [0, 0]);
  assert.match(await (await ask("GET", "/metrics")).text(), /^ursula_cold_hot_bytes 3$/m);
  await close();
});

function textOf(facts: NodeFacts): string {
  return metricsText(facts).body as string;
}

function jsonOf(facts: NodeFacts) {
  return JSON.parse(metricsJson(facts).body as string);
}

/**
 * Checks that a text and a JSON report of the same moment are equal: each metric is in the table,
 * and has the values at its path in the JSON.
 */
function assertAgree(text: string, json: unknown): void {
  const families = readMetrics(text);
  for (const metric of METRICS) {
    const { name, type, help, labels, path } = metric;
    const family = families.get(name);
    const wanted = path === "" ? undefined : lookUp(json, path);
    if (wanted?.length === 0) {
      assert.equal(family, undefined, `${name} is of what the node does not have`);
      continue;
    }
    assert.ok(family !== undefined, `${name} is in the text`);
    assert.deepEqual([family.type, family.help], [type, help], name);
    for (const sample of family.samples) {
      assert.deepEqual(Object.keys(sample.labels), [...labels], name);
    }
    families.delete(name);
    if (wanted === undefined) continue;
    assert.equal(family.samples.length, wanted.length, name);
    for (const found of wanted) {
      const sample = family.samples.find((one) =>
        labels.every((label, at) => one.labels[label] === String(found.labels[at]))
      );
      assert.ok(sample !== undefined, `${name} of ${found.labels}`);
      assertSame(metric, sample, found.value);
    }
  }
  assert.deepEqual([...families.keys()], [], "what is in the text is in the table");
}

function assertSame({ name, type, path }: Metric, sample: Sample, value: unknown): void {
  if (type !== "histogram") {
    const factor = path.endsWith("_ms") ? 1_000 : 1;
    return assert.equal(sample.value * factor, Number(value), name);
  }
  const { count, sum_seconds, buckets } = value as Histogram;
  assert.deepEqual([sample.count, sample.sum], [count, sum_seconds], name);
  assert.deepEqual(
    sample.buckets,
    Object.fromEntries(buckets.map((bucket) => [bucket.le, bucket.count])),
    name,
  );
  assert.equal(buckets.at(-1)?.count, count, `${name}: all are in the last bucket`);
  buckets.reduce((below, bucket) => {
    assert.ok(bucket.count >= below, `${name} is cumulative`);
    return bucket.count;
  }, 0);
}
