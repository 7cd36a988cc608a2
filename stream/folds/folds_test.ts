import assert from "node:assert/strict";
import { appendOf, createOf, openBucketOf } from "../../tests/fixtures/commands.ts";
import { MODULE_BYTES_MAX } from "./folds.ts";
import { newSlab, sliceOf } from "../hot/log.ts";
import { GroupState } from "../state.ts";
import {
  brief,
  cut,
  KEY,
  Log,
  SETTINGS,
  storedOf,
  TRIMMING,
  withOnlyCopy,
} from "../testing/fold_log_test.ts";

Deno.test("a stream can have one own fold", () => {
  const log = new Log();
  assert.equal(brief(log.bind(SETTINGS, undefined, "demo/none")), "stream_not_found");
  assert.equal(brief(log.bind(undefined)), "fold_not_found");
  assert.equal(brief(log.bind({ ...SETTINGS, takes: "json" })), "content_type_mismatch");
  assert.equal(brief(log.bind(SETTINGS)), "created");
  assert.equal(brief(log.bind(SETTINGS)), "the same");
  assert.equal(brief(log.bind(TRIMMING)), "fold_exists");
  assert.equal(brief(log.bind(undefined)), "the same");
  assert.equal(log.state.folds.any, false);
});

Deno.test("a stream's own fold has priority over that of its bucket", () => {
  const log = new Log();
  log.bindBucket({ ...SETTINGS, fold: "yjs" });
  const ofBucket = log.state.folds.of(log.stream);
  log.bind(SETTINGS);
  const own = log.state.folds.of(log.stream);
  assert.deepEqual([ofBucket?.settings.fold, own?.settings.fold], ["yjs", "latest-by-key"]);
  assert.notEqual(ofBucket?.version, own?.version);
  log.bind(undefined);
  assert.deepEqual(log.state.folds.of(log.stream), ofBucket);
});

Deno.test("the fold of a bucket is only used for streams with a supported content type", () => {
  const log = new Log();
  log.do(createOf("demo/j", { contentType: "application/json" }));
  log.bindBucket({ ...SETTINGS, takes: "json" });
  const folded = [...log.state.streams.values()].filter((stream) => log.state.folds.of(stream));
  assert.deepEqual(folded.map(({ key }) => key), ["demo/j"]);
});

Deno.test("groups only apply newer folds of a bucket, and settle them when all groups have them", () => {
  const log = new Log();
  assert.equal(brief(log.bindBucket(SETTINGS, 0, "none")), "bucket_not_found");
  const result = log.bindBucket(SETTINGS);
  assert.ok("ok" in result && result.ok === "folding" && !result.settled);
  const { version } = result;
  const settings = { ...SETTINGS, numericKeys: undefined, decimalStrings: undefined };
  assert.deepEqual(log.state.folds.unsettled(), [{ bucket: "demo", version, settings }]);
  assert.equal(brief(log.bindBucket(TRIMMING, version)), "the same");
  assert.equal(log.state.folds.buckets.get("demo")?.settings?.trims, false);
  log.do({ type: "settle_fold", bucket: "demo", version });
  assert.deepEqual(log.state.folds.unsettled(), []);
  log.bindBucket(undefined, version + 1);
  assert.equal(log.state.folds.of(log.stream), undefined);
});

Deno.test("the fold of a deleted stream doesn't count as failed, even if a fork remains", () => {
  const log = new Log();
  log.bind(SETTINGS);
  log.do(appendOf(KEY, "abc"));
  log.fail(0);
  assert.equal(log.state.folds.failed.size, 1);
  log.do({ type: "create", key: "demo/fork", closed: false, fork: { source: KEY, subOffset: 0 } });
  log.do({ type: "delete", key: KEY });
  assert.ok(log.stream.softDeleted);
  assert.equal(log.state.folds.failed.size, 0);
});

Deno.test("a bucket loses its fold if it is created again, but not if a delete fails", () => {
  const log = new Log();
  log.bindBucket(SETTINGS);
  const set = (phase: "open" | "closed", version: number) =>
    log.do({ type: "set_bucket", bucket: "demo", phase, version });
  set("closed", 100);
  set("open", 101);
  assert.ok(log.state.folds.of(log.stream) !== undefined);
  set("closed", 200);
  set("open", 202);
  assert.equal(log.state.folds.of(log.stream), undefined);
  // A delayed change from before.
  log.bindBucket(SETTINGS, 50);
  assert.equal(log.state.folds.of(log.stream), undefined);
});

Deno.test("modules exist as long as a fold uses them, and their total size is limited", () => {
  const log = new Log();
  const { modules } = log.state.folds;
  log.do(createOf("demo/b"));
  log.bind({ ...SETTINGS, fold: "d1" }, "module 1");
  log.bind({ ...SETTINGS, fold: "d1" }, "module 1", "demo/b");
  assert.deepEqual([...modules.keys()], ["d1"]);
  log.bind(undefined);
  assert.deepEqual([...modules.keys()], ["d1"]);
  log.do({ type: "delete", key: "demo/b" });
  assert.deepEqual([...modules.keys()], []);
  const body = { data: sliceOf(new Uint8Array(MODULE_BYTES_MAX + 1)) };
  const huge = log.do({ type: "fold", key: KEY, settings: { ...SETTINGS, fold: "d2" }, body });
  assert.equal(brief(huge), "fold_limit");
  // The home group of a bucket has already decided.
  const settings = { ...SETTINGS, fold: "d2" };
  log.do({ type: "fold_bucket", bucket: "demo", version: 1, settings, body });
  assert.deepEqual([...modules.keys()], ["d2"]);
});

Deno.test("a state is due after a number of bytes, and replaces the previous one", () => {
  const log = new Log();
  log.bind(SETTINGS);
  log.do(appendOf(KEY, "123456789"));
  assert.deepEqual(log.due, []);
  log.do(appendOf(KEY, "0"));
  assert.deepEqual(log.due, [KEY]);
  assert.equal(brief(log.store(10)), "published");
  assert.deepEqual([log.due, log.objects], [[], [110]]);
  assert.equal(brief(log.store(9)), "repeated");
  assert.equal(brief(log.store(11)), "repeated", "beyond the tail");
  log.do(appendOf(KEY, "123456789012"));
  assert.equal(brief(log.store(21)), "published");
  assert.deepEqual([log.due, log.objects, log.stream.rare?.earliest], [[], [121], 0]);
  log.bind(undefined);
  assert.deepEqual(log.objects, []);
  assert.equal(brief(log.store(22)), "fold_not_found");
});

Deno.test("a large state is stored less often", () => {
  const log = new Log();
  log.bind(SETTINGS);
  log.do(appendOf(KEY, "1234567890"));
  log.store(10, 1, KEY, 8 << 20);
  log.do(appendOf(KEY, "x".repeat((2 << 20) - 1)));
  assert.deepEqual(log.due, []);
  log.do(appendOf(KEY, "x"));
  assert.deepEqual(log.due, [KEY]);
});

Deno.test("a fold that trims publishes its states, and clients can't publish snapshots", () => {
  const log = new Log();
  log.bind(TRIMMING);
  log.do(appendOf(KEY, "12345"));
  log.do(appendOf(KEY, "67890"));
  const object = { number: 1, term: 1, length: 3 };
  const publish = { type: "publish", key: KEY, offset: 5, object, digest: "d" } as const;
  assert.equal(brief(log.do({ ...publish, contentType: "text/plain" })), "fold_publishes");
  log.store(5);
  const { earliest, snapshot } = log.stream.rare ?? {};
  assert.deepEqual([earliest, snapshot?.offset, snapshot?.number], [5, 5, 105]);
  assert.equal(snapshot?.contentType, "application/json");
  log.bind(undefined);
  assert.deepEqual(log.objects, [105], "the snapshot stays");
});

Deno.test("a fold starts again with a snapshot of a client", () => {
  const log = new Log();
  log.bind(SETTINGS);
  for (const text of ["12345", "67890", "12345"]) log.do(appendOf(KEY, text));
  log.store(5);
  log.fail(5);
  assert.deepEqual([log.due, log.state.folds.failed.size], [[], 1]);
  const object = { number: 1, term: 1, length: 3 };
  const contentType = "text/plain";
  log.do({ type: "publish", key: KEY, offset: 10, object, contentType, digest: "d" });
  assert.deepEqual([log.stream.rare?.folded, log.state.folds.failed.size], [undefined, 0]);
  assert.deepEqual(log.objects, [1]);
});

Deno.test("states and failures from before a client's snapshot are ignored", () => {
  const log = new Log();
  log.bind(SETTINGS);
  for (const text of ["12345", "67890", "12345"]) log.do(appendOf(KEY, text));
  const { incarnation } = log.stream;
  const before = { key: KEY, incarnation, ...log.foldOf(log.stream), position: 15 };
  const object = { number: 1, term: 1, length: 3 };
  const contentType = "text/plain";
  log.do({ type: "publish", key: KEY, offset: 5, object, contentType, digest: "d" });
  const other = { number: 2, term: 1, length: 3 };
  assert.equal(
    brief(log.do({ type: "store_state", ...before, object: other, digest: "d" })),
    "fold_not_found",
  );
  log.do({ type: "fail_fold", ...before, reason: "trapped", detail: "unreachable" });
  assert.equal(log.stream.rare?.folded, undefined);
});

Deno.test("a fork starts with the stored state if it has the same fold", () => {
  const log = new Log();
  log.bindBucket(SETTINGS);
  log.do(appendOf(KEY, "12345"));
  log.do(appendOf(KEY, "67890"));
  log.store(5);
  const fork = (key: string, offset: number) =>
    log.do(createOf(key, { fork: { source: KEY, offset, subOffset: 0 } }));
  fork("demo/late", 10);
  fork("demo/early", 0);
  const stored = (key: string) => log.state.streams.get(key)?.rare?.folded?.stored?.position;
  assert.deepEqual([stored("demo/late"), stored("demo/early")], [5, undefined]);
  log.bindBucket(undefined);
  assert.deepEqual(log.objects, []);
});

Deno.test("a fork in another bucket doesn't start with the state of another fold", () => {
  const log = new Log();
  log.do(openBucketOf("other"));
  log.bindBucket(SETTINGS, 50);
  // Another home group has decided, also at index 50.
  log.bindBucket({ ...SETTINGS, fold: "json-merge-patch" }, 50, "other");
  log.do(appendOf(KEY, "12345"));
  log.store(5);
  log.do(createOf("other/fork", { fork: { source: KEY, offset: 5, subOffset: 0 } }));
  assert.equal(log.state.streams.get("other/fork")?.rare?.folded, undefined);
});

Deno.test("no states are stored for a deleted stream with forks", () => {
  const log = new Log();
  log.bind(SETTINGS);
  log.do(appendOf(KEY, "1234567890"));
  log.do(createOf("demo/fork", { fork: { source: KEY, offset: 0, subOffset: 0 } }));
  log.do({ type: "delete", key: KEY });
  assert.deepEqual([log.stream.softDeleted, log.due], [true, []]);
});

Deno.test("a stored state doesn't extend the TTL of a stream", () => {
  const log = new Log();
  log.do(createOf("demo/ttl", { ttlSeconds: 60 }));
  log.bind(TRIMMING, undefined, "demo/ttl");
  log.do(appendOf("demo/ttl", "1234567890"));
  const touchedMs = log.state.streams.get("demo/ttl")?.rare?.touchedMs;
  assert.equal(brief(log.store(10, 1, "demo/ttl")), "published");
  assert.equal(log.state.streams.get("demo/ttl")?.rare?.touchedMs, touchedMs);
});

Deno.test("a copy of a group has space for the same number of modules", async () => {
  const log = new Log();
  log.do({ type: "use_version", version: 4 });
  log.do(createOf("demo/b"));
  log.bind({ ...SETTINGS, fold: "d1" }, "m".repeat(4 << 20));
  const options = { group: 0, formation: "f", allocate: newSlab };
  log.state = await GroupState.import(log.state.export(), options);
  assert.equal(
    brief(log.bind({ ...SETTINGS, fold: "d2" }, "n".repeat(4 << 20), "demo/b")),
    "created",
  );
});

Deno.test("an export contains all folds, states and failures", async () => {
  const log = new Log();
  log.do({ type: "use_version", version: 4 });
  log.do(createOf("demo/b"));
  log.bind({ ...SETTINGS, fold: "d1" }, "m".repeat(200_000));
  log.bindBucket(TRIMMING);
  log.do(openBucketOf("other"));
  log.bindBucket(SETTINGS, 0, "other");
  log.bindBucket(undefined, 0, "other");
  for (const key of [KEY, "demo/b"]) log.do(appendOf(key, "1234567890"));
  log.store(10);
  log.do(appendOf(KEY, "1234567890"));
  log.fail(15);
  const options = { group: 0, formation: "f", allocate: newSlab };
  const copy = await GroupState.import(log.state.export(1_000), options);
  assert.equal(copy.stateHash(), log.state.stateHash());
  assert.deepEqual(copy.folds.modules, log.state.folds.modules);
  assert.deepEqual(Array.from(copy.folds.due, ({ key }) => key), ["demo/b"]);
  assert.deepEqual([copy.folds.failed.size, copy.folds.own.size], [1, 1]);
  assert.deepEqual(copy.folds.unsettled(), log.state.folds.unsettled());
});

Deno.test("a state that is the only copy of messages passes between stream and bucket", () => {
  const log = withOnlyCopy((log) => log.bindBucket(SETTINGS));
  log.bind({ ...SETTINGS, storeEvery: 99 });
  assert.deepEqual([storedOf(log), log.objects], [110, [110]]);
  log.bind(undefined);
  assert.deepEqual([storedOf(log), log.objects], [110, [110]]);
  log.bind(TRIMMING);
  assert.equal(storedOf(log), 110);
  log.store(15);
  assert.deepEqual([storedOf(log), log.stream.rare?.snapshot?.number], [undefined, 115]);
  assert.deepEqual(log.objects, [115]);
});

Deno.test("before command version 10, another binding of a fold starts without a state", () => {
  const log = withOnlyCopy((log) => log.bindBucket(SETTINGS), 9);
  log.bind(SETTINGS);
  assert.deepEqual([storedOf(log), log.objects], [undefined, []]);
});

Deno.test("the only copy of messages waits for its fold, and no other fold gets it", async () => {
  const log = withOnlyCopy((log) => log.bindBucket(SETTINGS));
  log.bind({ ...SETTINGS, fold: "yjs" });
  assert.equal(storedOf(log), undefined);
  log.store(15);
  const hash = log.state.stateHash();
  const options = { group: 0, formation: "f", allocate: newSlab };
  log.state = await GroupState.import(log.state.export(), options);
  assert.equal(log.state.stateHash(), hash);
  cut(log, 10);
  log.bind(undefined);
  assert.equal(storedOf(log), 110);
  log.do({ type: "delete", key: KEY });
  assert.deepEqual(log.objects, []);
});

Deno.test("a state without its fold goes with the messages after it, or with its stream", () => {
  const object = { number: 200, term: 1, length: 3 };
  const ends: ((log: Log) => unknown)[] = [
    (log) => cut(log, 15),
    (log) => log.do({ type: "delete", key: KEY }),
    (log) => log.do({ type: "publish", key: KEY, offset: 5, object, contentType: "", digest: "d" }),
    (log) => [log.bind({ ...TRIMMING, fold: "yjs" }), log.store(15)],
  ];
  for (const end of ends) {
    const log = withOnlyCopy((log) => log.bind(SETTINGS));
    log.bind(undefined);
    assert.deepEqual(log.objects, [110]);
    end(log);
    assert.ok(!log.objects.includes(110));
  }
});

Deno.test("a state outlasts a cut that arrives while its fold is being bound again", () => {
  const log = new Log();
  log.do({ type: "use_version", version: 10 });
  log.do({ type: "retain", key: KEY, retention: { maxBytes: 5 } });
  log.bind(SETTINGS);
  for (const text of ["12345", "67890"]) log.do(appendOf(KEY, text));
  log.store(10);
  log.bind(undefined);
  cut(log, 5);
  log.bind(SETTINGS);
  assert.equal(storedOf(log), 110);
});

Deno.test("a fork gets the only copy of messages, for a fold that it has now or later", () => {
  const log = withOnlyCopy((log) => log.bind(SETTINGS));
  const fork = (key: string) => log.do(createOf(key, { fork: { source: KEY, subOffset: 0 } }));
  fork("demo/unfolded");
  log.bind(undefined);
  fork("demo/both-unfolded");
  log.bindBucket(TRIMMING);
  log.bind(SETTINGS);
  fork("demo/trimming");
  for (const key of log.state.streams.keys()) assert.equal(storedOf(log, key), 110, key);
  assert.equal(log.state.cold.objects.get(110)?.references, 4);
});

Deno.test("a fork never gets a state that contains messages after its end", () => {
  for (const isSpare of [false, true]) {
    const log = withOnlyCopy((log) => log.bindBucket(SETTINGS));
    if (isSpare) log.bindBucket(undefined);
    for (const offset of [5, 10]) {
      const fork = { source: KEY, offset, subOffset: 0 };
      assert.ok("ok" in log.do(createOf(`demo/${offset}`, { fork })));
    }
    if (isSpare) log.bindBucket(SETTINGS);
    assert.deepEqual([storedOf(log, "demo/5"), storedOf(log, "demo/10")], [undefined, 110]);
  }
});

Deno.test("a snapshot can skip the message at which a fold that trims has failed", () => {
  for (const [version, expected] of [[9, "fold_publishes"], [10, "published"]] as const) {
    const log = new Log();
    log.do({ type: "use_version", version });
    log.bind(TRIMMING);
    for (const text of ["12345", "67890", "12345"]) log.do(appendOf(KEY, text));
    const object = { number: 1, term: 1, length: 3 };
    const publish = (offset: number) =>
      brief(log.do({ type: "publish", key: KEY, offset, object, contentType: "", digest: "d" }));
    assert.equal(publish(10), "fold_publishes");
    log.fail(5);
    assert.equal(publish(5), "fold_publishes");
    assert.equal(publish(10), expected);
    assert.equal(log.state.folds.failed.size, version === 10 ? 0 : 1);
  }
});
