/** Replacing a fold, discarding its state, and the settings that only new bindings have. */

import assert from "node:assert/strict";
import { appendOf, createOf } from "../../tests/fixtures/commands.ts";
import { SINCE } from "../codec/codec.ts";
import type { FoldSettings } from "../commands.ts";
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
import { findOnlyCopy } from "./only_copies.ts";
import { snapshotFor } from "./state_names.ts";

const VERSION = SINCE.replacingFolds;
const REPLACE = { replaces: true }, DISCARD = { discards: true };
const TOTALS = { ...SETTINGS, fold: "totals-by-key" };
const moduleOf = (digit: string): FoldSettings => ({ ...SETTINGS, fold: digit.repeat(64) });
const [A, B, C] = [moduleOf("a"), moduleOf("b"), moduleOf("c")];
const NEEDED = "fold_state_needed";

function changeBucket(log: Log, settings: FoldSettings | undefined, more: object = {}) {
  return log.do({
    type: "fold_bucket",
    bucket: "demo",
    version: 0,
    settings,
    body: undefined,
    ...more,
  });
}

function newLog(version: number = VERSION): Log {
  const log = new Log();
  log.do({ type: "use_version", version });
  return log;
}

/** A stream of 10 bytes whose first 5 are only in the snapshot 105, which its fold has published. */
function withSnapshot(bind: (log: Log) => unknown, version: number = VERSION): Log {
  const log = newLog(version);
  bind(log);
  for (const text of ["12345", "67890"]) log.do(appendOf(KEY, text));
  log.store(5);
  log.do({ type: "use_version", version: VERSION });
  return log;
}

/** The snapshot that the fold of a stream begins with. */
function startOf(log: Log): number | undefined {
  return snapshotFor(log.stream, log.state.folds.of(log.stream)?.settings.fold ?? "")?.number;
}

Deno.test("a module after a module, and the same built-in, inherit the only copy of messages", () => {
  for (const folds of [[A, B, C, A], [SETTINGS, { ...SETTINGS, storeEvery: 1 }, TRIMMING]]) {
    const own = withOnlyCopy((log) => log.bind(folds[0]), VERSION);
    const all = withOnlyCopy((log) => log.bindBucket(folds[0]), VERSION);
    const overridden = withOnlyCopy((log) => log.bindBucket(folds[0]), VERSION);
    for (const log of [own, all]) {
      log.do(createOf("demo/fork", { fork: { source: KEY, subOffset: 0 } }));
    }
    for (const next of folds.slice(1)) {
      assert.equal(brief(own.bind(next)), "fold_exists");
      assert.equal(brief(all.bindBucket(next)), "fold_exists");
      for (const log of [own, overridden]) {
        assert.equal(brief(log.change(next, REPLACE)), "created");
      }
      assert.equal(brief(own.change(next, REPLACE, "demo/fork")), "created");
      assert.equal(brief(changeBucket(all, next, REPLACE)), "created");
      for (const log of [own, all, overridden]) {
        for (const key of log.state.streams.keys()) assert.equal(storedOf(log, key), 110);
      }
    }
  }
});

Deno.test("a stream can take over the state of its bucket's newest module, and give it back", () => {
  const log = withOnlyCopy((log) => log.bindBucket(A), VERSION);
  changeBucket(log, B, REPLACE);
  assert.equal(brief(log.bind(A)), NEEDED);
  for (const settings of [B, undefined]) {
    assert.ok("ok" in log.bind(settings));
    assert.equal(storedOf(log), 110);
  }
});

Deno.test("a replaced fold starts again if the stream has all messages", () => {
  for (const next of [B, { ...A, storeEvery: 1 }, SETTINGS]) {
    const log = newLog();
    log.do({ type: "retain", key: KEY, retention: { maxBytes: 99 } });
    log.bind(A);
    log.do(appendOf(KEY, "12345"));
    log.store(5);
    assert.equal(brief(log.change(next, REPLACE)), "created");
    assert.equal(storedOf(log), undefined);
  }
});

Deno.test("any other change of a stream's fold has to discard the only copy of messages", () => {
  const changes: [(log: Log) => unknown, FoldSettings | undefined, object][] = [
    [(log) => log.bind(TOTALS), undefined, {}],
    [(log) => log.bind(TOTALS), SETTINGS, REPLACE],
    [(log) => log.bind(TOTALS), A, REPLACE],
    [(log) => log.bind(A), TOTALS, REPLACE],
    [(log) => log.bindBucket(TOTALS), SETTINGS, {}],
    [(log) => log.bindBucket(A), B, {}],
    [(log) => [log.bindBucket(A), log.bind(B)], undefined, {}],
  ];
  for (const [bind, next, consent] of changes) {
    const log = withOnlyCopy(bind, VERSION), hash = JSON.stringify(log.stream.rare);
    assert.equal(brief(log.change(next, consent)), NEEDED);
    assert.equal(JSON.stringify(log.stream.rare), hash);
    assert.ok("ok" in log.change(next, { ...consent, ...DISCARD }));
    assert.deepEqual([storedOf(log), log.objects], [undefined, []]);
  }
});

Deno.test("a fork doesn't bind a fold that would ignore the only copy of its messages", () => {
  const log = withOnlyCopy((log) => log.bind(A), VERSION);
  log.do(createOf("demo/fork", { fork: { source: KEY, subOffset: 0 } }));
  assert.equal(brief(log.bind(B, undefined, "demo/fork")), NEEDED);
  assert.equal(brief(log.bind(A, undefined, "demo/fork")), "created");
  assert.equal(storedOf(log, "demo/fork"), 110);
});

Deno.test("repeating a change doesn't discard the new fold's state", () => {
  const log = withOnlyCopy((log) => log.bind(A), VERSION);
  assert.equal(brief(log.change(A, { ...REPLACE, ...DISCARD })), "the same");
  assert.equal(storedOf(log), 110);
});

Deno.test("another kind of fold never continues from the snapshot of a fold that trims", () => {
  for (const version of [VERSION - 1, VERSION]) {
    const own = withSnapshot((log) => log.bind({ ...TOTALS, trims: true }), version);
    assert.equal(brief(own.change(TOTALS, REPLACE)), "created");
    assert.equal(startOf(own), 105);
    assert.equal(brief(own.change(SETTINGS, REPLACE)), NEEDED);
    own.change(SETTINGS, { ...REPLACE, ...DISCARD });

    const all = withSnapshot((log) => log.bindBucket({ ...TOTALS, trims: true }), version);
    assert.equal(brief(all.bind(SETTINGS)), NEEDED);
    assert.deepEqual(findOnlyCopy(all.state, "demo", SETTINGS, undefined), { key: KEY });
    changeBucket(all, SETTINGS, { ...REPLACE, ...DISCARD });
    for (const log of [own, all]) {
      assert.deepEqual([startOf(log), log.stream.rare?.snapshot?.number], [undefined, 105]);
    }
  }
});

Deno.test("a fold that trims can be deleted, because its snapshot stays, unless there is a limit", () => {
  const log = withSnapshot((log) => log.bind({ ...TOTALS, trims: true }));
  log.do({ type: "retain", key: KEY, retention: { maxBytes: 99 } });
  assert.equal(brief(log.bind(undefined)), NEEDED);
  log.do({ type: "retain", key: KEY, retention: { maxBytes: 0 } });
  assert.ok("ok" in log.bind(undefined));
  assert.equal(brief(log.bind(SETTINGS)), NEEDED);
  assert.equal(brief(log.bind(A)), "created");
  assert.equal(startOf(log), 105);
});

Deno.test("a bucket's home group only drops a fold after a search, or with the state", () => {
  for (const next of [undefined, SETTINGS]) {
    const log = newLog();
    log.bindBucket(TOTALS);
    assert.equal(brief(changeBucket(log, next, REPLACE)), NEEDED);
    assert.deepEqual(findOnlyCopy(log.state, "demo", next, undefined), {});
    assert.ok("ok" in changeBucket(log, next, { ...REPLACE, isHarmless: true }));
  }
});

Deno.test("findOnlyCopy() searches a bucket in parts, and skips streams with their own fold", () => {
  const log = withOnlyCopy((log) => log.bindBucket(SETTINGS), VERSION);
  for (let n = 0; n < 600; n++) log.do(createOf(`demo/${n}`));
  const { last } = findOnlyCopy(log.state, "demo", undefined, undefined);
  assert.deepEqual(findOnlyCopy(log.state, "demo", undefined, last ?? assert.fail()), { key: KEY });
  log.bind(SETTINGS);
  assert.deepEqual(findOnlyCopy(log.state, "demo", undefined, last), {});
});

Deno.test("a state that a bucket has discarded doesn't come back, and goes with the next one", () => {
  const log = withOnlyCopy((log) => log.bindBucket(SETTINGS), VERSION);
  changeBucket(log, undefined, DISCARD);
  changeBucket(log, SETTINGS, { isHarmless: true });
  assert.equal(storedOf(log), undefined);
  log.store(15);
  assert.deepEqual(log.objects, [115]);
});

Deno.test("a group that misses the change that discards still discards, and only once", () => {
  const log = withOnlyCopy((log) => log.bindBucket(SETTINGS, 100), VERSION);
  changeBucket(log, SETTINGS, { version: 102, discardedIn: 101 });
  assert.equal(storedOf(log), undefined);
  log.store(15);
  changeBucket(log, TRIMMING, { version: 103, discardedIn: 101 });
  assert.equal(storedOf(log), 115);
});

Deno.test("a bucket only discards the snapshots of streams that its fold takes", () => {
  const log = withSnapshot((log) => log.bind(TRIMMING));
  log.bind(undefined);
  log.bindBucket({ ...SETTINGS, takes: "json" });
  changeBucket(log, undefined, DISCARD);
  log.bind(SETTINGS);
  assert.equal(startOf(log), 105);
});

Deno.test("new bindings take numeric keys, and old ones once they are replaced", () => {
  type Change = (log: Log, settings: FoldSettings, consent: object) => ReturnType<Log["do"]>;
  for (const change of [(log, ...rest) => log.change(...rest), changeBucket] satisfies Change[]) {
    const hasThem = (log: Log) => log.state.folds.of(log.stream)?.settings.numericKeys === true;
    const log = newLog(VERSION - 1);
    change(log, SETTINGS, {});
    log.do({ type: "use_version", version: VERSION });
    assert.deepEqual([brief(change(log, SETTINGS, {})), hasThem(log)], ["the same", false]);
    assert.equal(brief(change(log, { ...SETTINGS, numericKeys: true }, {})), "fold_exists");
    assert.deepEqual([brief(change(log, SETTINGS, REPLACE)), hasThem(log)], ["created", true]);
    for (const consent of [{}, REPLACE]) {
      assert.equal(brief(change(log, SETTINGS, consent)), "the same");
    }

    const asked = [
      SETTINGS,
      TOTALS,
      { ...SETTINGS, numericKeys: false },
      { ...SETTINGS, fold: "yjs" },
    ];
    const found = asked.map((settings) => {
      const log = newLog();
      change(log, settings, {});
      return hasThem(log);
    });
    assert.deepEqual(found, [true, true, false, false]);
  }
});

Deno.test("another group never adds numeric keys to what a bucket's home group has decided", () => {
  const log = newLog();
  log.bindBucket(SETTINGS, 100);
  assert.equal(log.state.folds.of(log.stream)?.settings.numericKeys, undefined);
});

Deno.test("the state of an unused stream replaces no message, and lets a limit delete them", () => {
  const log = newLog();
  log.bind(TRIMMING);
  for (const text of ["12345", "67890"]) log.do(appendOf(KEY, text));
  const { incarnation } = log.stream, object = { number: 1, term: 1, length: 2 };
  const state = { incarnation, ...log.foldOf(log.stream), position: 10, object, digest: "d" };
  log.do({ type: "store_state", key: KEY, ...state, isUnused: true });
  assert.deepEqual([log.stream.rare?.earliest, log.due, log.state.folds.unused.size], [0, [], 1]);
  log.do({ type: "retain", key: KEY, retention: { maxBytes: 5 } });
  cut(log, 5);
  log.do(appendOf(KEY, "good"));
  log.store(14);
  assert.deepEqual([log.stream.rare?.earliest, log.state.folds.unused.size], [14, 0]);
});

Deno.test("new bindings count decimal strings, and old ones once they are replaced", () => {
  type Change = (log: Log, settings: FoldSettings, consent: object) => ReturnType<Log["do"]>;
  const hasThem = (log: Log) => log.state.folds.of(log.stream)?.settings.decimalStrings === true;
  for (const change of [(log, ...rest) => log.change(...rest), changeBucket] satisfies Change[]) {
    const log = newLog(SINCE.decimalStrings - 1);
    change(log, TOTALS, {});
    assert.equal(brief(change(log, TOTALS, REPLACE)), "the same");
    log.do({ type: "use_version", version: SINCE.decimalStrings });
    assert.deepEqual([brief(change(log, TOTALS, {})), hasThem(log)], ["the same", false]);
    assert.equal(brief(change(log, { ...TOTALS, decimalStrings: true }, {})), "fold_exists");
    assert.deepEqual([brief(change(log, TOTALS, REPLACE)), hasThem(log)], ["created", true]);
    assert.equal(brief(change(log, TOTALS, {})), "the same");

    const found = [TOTALS, { ...TOTALS, decimalStrings: false }, SETTINGS].map((settings) => {
      const log = newLog(SINCE.decimalStrings);
      change(log, settings, {});
      return hasThem(log);
    });
    assert.deepEqual(found, [true, false, false]);
  }
  const other = newLog(SINCE.decimalStrings);
  other.bindBucket(TOTALS, 100);
  assert.ok(!hasThem(other), "only the home group of a bucket decides");
});
