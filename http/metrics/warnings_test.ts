import assert from "node:assert/strict";
import {
  FOLD_FACTS,
  groupFacts,
  nodeFacts,
  shardFacts,
  SUBSCRIPTION_FACTS,
} from "../../tests/fixtures/node_facts.ts";
import type { ShardFacts } from "../../shard/mod.ts";
import { backupsReport } from "./features/backups.ts";
import { warningsOf } from "./warnings.ts";

/** Warnings of a node with this shard. */
function warningsWith(more: Partial<ShardFacts>): string[] {
  return warningsOf(nodeFacts([shardFacts(more)])).map(({ code, message }) =>
    `${code}: ${message}`
  );
}

Deno.test("warningsOf() is empty for a healthy node", () => {
  assert.deepEqual(warningsWith({ groups: [groupFacts()] }), []);
  const { disk, hotBytes } = shardFacts();
  const early = { ...disk, freeBytes: 1e12, refused: 7 };
  assert.deepEqual(warningsWith({ disk: early, hotBytes: { ...hotBytes, refused: 3 } }), []);
});

Deno.test("warningsOf() explains why writes are refused", () => {
  const { disk } = shardFacts();
  const full = groupFacts({ coldFull: true, leads: true });
  const rows: [Partial<ShardFacts>, RegExp][] = [
    [
      { disk: { ...disk, low: true, freeBytes: 300 * 1024 ** 2 } },
      /^disk: rejects writes.*300 MiB/,
    ],
    [{ refusedLately: ["disk_free_bytes"] }, /^disk: rejects writes.*too many nodes/],
    [
      {
        hotBytes: { now: 3 * 1024 ** 3, max: 1024 ** 3, refused: 0 },
        hotBytesLimit: 2 * 1024 ** 3,
      },
      /^memory: rejects writes.*3\.0 GiB.*limit is 2\.0 GiB/,
    ],
    [{ groups: [full] }, /^cold_backlog: rejects writes to 1 group because .*cold storage/],
    [{ refusedLately: ["cold_backlog"] }, /^cold_backlog: rejects writes because/],
    [{ refusedLately: ["writes_in_flight"] }, /rejected writes.*--max-append-wait/],
    [{ refusedLately: ["proposals_in_flight"] }, /rejected writes/],
    [{ refusedLately: ["live_readers"] }, /--max-live-readers/],
    [{ refusedLately: ["reader_memory"] }, /^live_readers: .*no memory for more[^-]*$/],
    [{ refusedLately: ["reader_handles"] }, /^live_readers: .*file descriptors; raise ulimit -n$/],
    [{ refusedLately: ["write_queue"] }, /^writes_in_flight: .*waiting writes was full$/],
    [{ refusedLately: ["own_disk"] }, /^disk: .*its disk was almost full$/],
    [{ refusedLately: ["body_bytes_in_flight"] }, /--max-body-bytes-in-flight/],
    [{ refusedLately: ["bootstrap_kept_bytes"] }, /ended bootstraps/],
  ];
  for (const [more, message] of rows) {
    const warnings = warningsWith(more);
    assert.equal(warnings.length, 1, `${message}`);
    assert.match(warnings[0] ?? "", message);
  }
  assert.deepEqual(warningsWith({ groups: [{ ...full, leads: false }] }), [], "another node leads");
});

Deno.test("warningsOf() reports unavailable keys and outdated files", () => {
  const none = { now: 0, max: 0, refused: 0 };
  const traffic = { responses: new Float64Array(0), durations: new Float64Array(0) };
  const plane = { liveReaders: none, bodies: none, traffic };
  assert.deepEqual(warningsWith({ plane }), []);
  assert.deepEqual(warningsWith({ plane: { ...plane, keysProblem: "no answer from it" } }), [
    "keys: misses new and removed keys: no answer from it",
  ]);
  assert.deepEqual(warningsWith({ plane: { ...plane, fileProblems: ["auth file a: no JSON"] } }), [
    "files: uses an old version of a file: auth file a: no JSON",
  ]);
});

Deno.test("warningsOf() warns two weeks before a certificate expires", () => {
  const dayMs = 86_400_000;
  const at = (days: number) =>
    warningsOf(nodeFacts([], {
      wallMs: 100 * dayMs,
      certificates: [{ use: "nodes", expiresMs: (100 + days) * dayMs }],
    })).map(({ code, message }) => `${code}: ${message}`).join();
  assert.equal(at(14), "");
  assert.match(
    at(13.5),
    /^certificate_nodes: .*--cluster-tls-cert.* expires in 13 days, on 1970-04-/,
  );
  assert.match(at(1), / expires in 1 day,/);
  assert.match(at(-0.1), / expired on 1970-04-10 21:36 UTC; renew it/);
});

Deno.test("warningsOf() contains errors of the cold store", () => {
  const uploads = "s3 bucket: AccessDenied";
  const warnings = warningsWith({ coldTrouble: { uploads, reads: "no answer" } });
  assert.deepEqual(warnings, [
    "cold_uploads: can't upload to cold storage: s3 bucket: AccessDenied",
    "cold_reads: can't read from cold storage: no answer",
  ]);
});

Deno.test("warningsOf() names the folder that a recovered cluster still needs", () => {
  const coldTrouble = { uploads: undefined, reads: undefined, recoveredFrom: ["9b1d", "9b1d"] };
  assert.deepEqual(warningsWith({ coldTrouble }), [
    "cold_recovered: still copies objects of the recovered cluster: keep the folder 9b1d/ in cold storage",
  ]);
});

Deno.test("warningsOf() reports an unfinished upgrade on one node", () => {
  const groups = [
    groupFacts({ leads: true }),
    groupFacts({ id: 1, leads: true, awaitsUpgrade: true }),
    groupFacts({ id: 2, awaitsUpgrade: true }),
  ];
  const [warning = "", ...others] = warningsWith({ groups });
  assert.match(warning, /^upgrade: .*ursulactl upgrade --finish$/);
  assert.deepEqual(others, []);
  assert.deepEqual(warningsWith({ groups: groups.slice(2) }), [], "another node leads");
});

Deno.test("warningsOf() reports paused webhooks and failed wakes", () => {
  const subscriptions = { ...SUBSCRIPTION_FACTS, paused: 0, streamsFailing: 0 };
  const [failing, ...others] = warningsWith({ subscriptions });
  assert.match(
    failing ?? "",
    /^subscriptions: can't wake the workers of 3 subscriptions;.*ursulactl/,
  );
  assert.deepEqual(others, []);
  const [paused] = warningsWith({ subscriptions: SUBSCRIPTION_FACTS });
  assert.match(
    paused ?? "",
    /^webhooks_paused: holds back .* 3 subscriptions.*subscriptions resume$/,
  );
});

Deno.test("warningsOf() reports events that workers can't process", () => {
  const quiet = { total: 1, failing: 0 };
  const facts = { ...SUBSCRIPTION_FACTS, webhooks: quiet, pullWakes: quiet, paused: 0 };
  assert.match(
    warningsWith({ subscriptions: facts }).join(),
    /^subscription_events: has events of 6 streams that workers .*run: ursulactl subscriptions$/,
  );
});

Deno.test("warningsOf() names subscriptions that have lost events", () => {
  const subscriptions = { ...SUBSCRIPTION_FACTS, losing: ["shop/mail", "bot"] };
  assert.match(
    warningsWith({ subscriptions }).join(),
    /subscription_losses: has 2 subscriptions \("bot", "shop\/mail"\) that lost/,
  );
});

Deno.test("warningsOf() reports what copies hold, and tells no standby to release it", () => {
  const holding = (heldSubscriptions: number, heldStreams: number) =>
    warningsWith({ copies: { heldSubscriptions, heldStreams, transfers: [] } }).join();
  assert.equal(holding(0, 0), "");
  assert.match(
    holding(1, 0),
    /^jobs_held: .*holds 1 subscription after .* unless this is a standby/,
  );
  assert.match(holding(0, 2), /holds the jobs of 2 streams after/);
});

Deno.test("warningsOf() reports failed folds", () => {
  assert.deepEqual(warningsWith({ folds: { ...FOLD_FACTS, failed: 0 } }), []);
  assert.deepEqual(warningsWith({ folds: FOLD_FACTS }), [
    "folds: can't fold messages of 2 streams; to find out why, run: ursulactl folds",
  ]);
});

Deno.test("warningsOf() names each node that keeps groups that should leave it", () => {
  const groups = [
    groupFacts({ heldBack: ["3.c"] }),
    groupFacts({ id: 1, heldBack: ["3.c", "4.d"] }),
  ];
  const warnings = warningsOf({ ...nodeFacts([shardFacts({ groups })]), groups });
  assert.deepEqual(warnings.map(({ code, node_id }) => `${code} ${node_id}`), [
    "held_back 3",
    "held_back 4",
  ]);
});

Deno.test("warningsOf() names a node that has no memory for the groups that should move to it", () => {
  const groups = [
    groupFacts({ fullNode: 4 }),
    groupFacts({ id: 1, fullNode: 4 }),
    groupFacts({ id: 2 }),
  ];
  const warnings = warningsOf({ ...nodeFacts([shardFacts({ groups })]), groups });
  assert.deepEqual(warnings.map(({ code, node_id }) => `${code} ${node_id}`), [
    "no_room_for_groups 4",
  ]);
});

Deno.test("warningsOf() names the readers if they take the memory that large bodies need", () => {
  const none = { now: 0, max: 0, refused: 0 };
  const room = { refused: 1, readerBytes: 40 * 1024 ** 2 };
  const plane = { room, bodies: none } as unknown as ShardFacts["plane"]; // the part that it uses
  const hotBytes = { now: 3 * 1024 ** 2, max: 0, refused: 0 };
  assert.deepEqual(warningsWith({ plane, hotBytes, refusedLately: ["memory_room"] }), [
    "memory_room: rejected large requests within the last minute, because its memory is short " +
    "(40 MiB for slow and live readers, 3.0 MiB for recent data)",
  ]);
});

Deno.test("backups count as failing while garbage collection finds a listing incomplete", () => {
  const rounds = { intervalMs: 0, retentionMs: 0, completed: 0, failed: 0 };
  const backups = {
    storedBytes: 0,
    rounds: { ...rounds, lastMs: undefined, dueMs: undefined, problem: undefined },
  };
  const fine = shardFacts({ backups });
  const short = shardFacts({ backups, coldTrouble: { ...fine.coldTrouble, hasGap: true } });
  const failing = [fine, short].map((shard) => backupsReport([shard], String)?.failing);
  assert.deepEqual(failing, [false, true]);
});

Deno.test("warningsOf() quotes the bucket of held messages", () => {
  const later = { waiting: 1, held: 1, heldIn: "a $(b)", overdueMs: 0, delivered: 0 };
  assert.match(warningsWith({ later }).join(), / --bucket 'a \$\(b\)'$/);
});
