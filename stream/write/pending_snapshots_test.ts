import assert from "node:assert/strict";
import { SINCE } from "../codec/codec.ts";
import type { FoldSettings } from "../commands.ts";
import { originOf } from "../folds/folds.ts";
import { canPark } from "../parking/residency.ts";
import { pendingOf, type Stream } from "../stream.ts";
import { LETTER_RETENTION_MS } from "../subscriptions/letters.ts";
import { Script } from "../testing/script_test.ts";
import { duePromotions } from "./pending_snapshots.ts";

const KEY = "demo/a";
const ALL = { id: "/all", version: 1 };

/** A stream with four jobs of two bytes each. */
class Jobs extends Script {
  constructor(version: number = SINCE.pendingSnapshots) {
    super();
    this.run(`use ${version}\nset demo open 2`);
    const parallel = { concurrency: 2, deadLetters: "work/k" };
    const set = { ...ALL, revision: 1, home: 3, pattern: "**", parallel, links: [] };
    this.apply({ type: "open_cursors", ...set });
    this.run(`put ${KEY} json=[1,2,3,4]`);
  }

  get stream(): Stream {
    return this.state.streams.get(KEY) ?? assert.fail();
  }

  get target() {
    return { key: KEY, incarnation: this.stream.incarnation };
  }

  /** The positions of the first message, the snapshot and the pending ones; and the lost jobs. */
  get view(): unknown[] {
    const { earliest = 0, snapshot } = this.stream.rare ?? {};
    const lost = this.state.cursorSets.get(ALL.id)?.loss?.messages ?? 0;
    return [earliest, snapshot?.offset, pendingOf(this.stream).map(({ offset }) => offset), lost];
  }

  publish(offset: number, length = 10): string {
    const object = { number: this.state.cold.nextNumber, term: 1, length };
    const what = { offset, object, contentType: "a/b", digest: "d", byClient: true };
    const provenIn = this.stream.incarnation;
    const outcome = this.apply({ type: "publish", key: KEY, ...what, provenIn });
    if ("refused" in outcome) return outcome.refused;
    return outcome.ok === "published" && outcome.isPending ? "pending" : outcome.ok;
  }

  finishTo(offset: number): void {
    const lease = { ...ALL, generation: this.index };
    this.apply({ type: "offer_streams", ...lease, limit: 1 });
    this.apply({ type: "ack", ...lease, acks: [{ key: KEY, offset }], end: { as: "done" } });
  }

  /** Opens a dead letter for the first job. */
  openLetter(): void {
    const events = [{ ...this.target, from: 0, until: 2, isTracked: false }];
    const place = { incarnation: "f.0.1", offset: 200 };
    this.apply({ type: "change_letters", ...ALL, action: "retry", place, events });
  }

  due() {
    return duePromotions(this.state, this.stampMs, 9);
  }

  bind(trims: boolean): void {
    const settings: FoldSettings = {
      ...{ fold: "latest-by-key", contentType: "a/b", takes: "all", storeEvery: 1, trims },
    };
    this.apply({ type: "fold", key: KEY, settings, body: undefined });
  }

  /** Names the stream's fold and its beginning, as its driver does. */
  get folded() {
    const fold = this.state.folds.of(this.stream) ?? assert.fail();
    return { ...this.target, fold: fold.version, origin: originOf(this.stream, fold) };
  }

  storeState(position: number, folded = this.folded): void {
    const object = { number: this.state.cold.nextNumber, term: 1, length: 5 };
    this.apply({ type: "store_state", ...folded, position, object, digest: "s" });
  }

  fail(position: number): void {
    this.apply({ type: "fail_fold", ...this.folded, position, reason: "trapped", detail: "" });
  }
}

Deno.test("an old log entry still deletes the jobs, and accepts an empty snapshot", () => {
  const jobs = new Jobs(SINCE.pendingSnapshots - 1);
  jobs.bind(false);
  assert.equal(jobs.publish(4, 0), "published");
  assert.deepEqual(jobs.view, [4, 4, [], 0]);
});

Deno.test("pending snapshots count for the size, keep their objects, and survive an import", async () => {
  const jobs = new Jobs();
  for (const offset of [2, 4, 6]) assert.equal(jobs.publish(offset), "pending");
  await jobs.reload();
  assert.deepEqual([jobs.view, jobs.stream.bucket.bytes], [[0, undefined, [2, 6], 0], 28]);
  jobs.run("objects -> 1: 10 in 1, 2: 0 in 0 since 1000, 3: 10 in 1, next 4");
  jobs.finishTo(6);
  jobs.apply({ type: "promote", cuts: jobs.due() });
  assert.deepEqual([jobs.view, jobs.stream.bucket.bytes], [[6, 6, [], 0], 12]);
  jobs.run("objects -> 1: 0 in 0 since 1000, 2: 0 in 0 since 1000, 3: 10 in 1, next 4");
});

Deno.test("a deleted stream drops its pending snapshots, even if it stays for a fork", () => {
  for (const forks of [[], ["demo/f"]]) {
    const jobs = new Jobs();
    jobs.publish(4);
    for (const fork of forks) jobs.run(`put ${fork} from=${KEY}`);
    jobs.run(`delete ${KEY}\nobjects -> 1: 0 in 0 since 1000, next 2`);
    assert.deepEqual(jobs.due(), []);
    jobs.finish(forks);
  }
});

Deno.test("a snapshot is due once the cursor reaches it, also inside a cold range", () => {
  const jobs = new Jobs();
  jobs.publish(4);
  jobs.flush(99, 99);
  jobs.finishTo(2);
  assert.deepEqual(jobs.due(), []);
  jobs.finishTo(4);
  assert.deepEqual(jobs.due(), [{ ...jobs.target, to: 4 }]);
});

Deno.test("a pending snapshot prevents parking", () => {
  const jobs = new Jobs();
  jobs.publish(4);
  jobs.flush(99);
  jobs.apply({ type: "close_cursors", id: ALL.id, revision: 2 });
  assert.equal(canPark(jobs.state, jobs.stream), false);
  jobs.apply({ type: "promote", cuts: jobs.due() });
  assert.equal(canPark(jobs.state, jobs.stream), true);
});

Deno.test("a promotion does nothing if a job has been reopened since it was proposed", () => {
  const jobs = new Jobs();
  jobs.publish(4);
  jobs.finishTo(8);
  const cuts = jobs.due();
  assert.equal(cuts.length, 1);
  jobs.openLetter();
  jobs.apply({ type: "promote", cuts });
  assert.deepEqual(jobs.view, [0, undefined, [4], 0]);
});

Deno.test("an open dead letter only holds a snapshot up for a week, and is then lost", () => {
  const jobs = new Jobs();
  const lease = { ...ALL, generation: 1 }, place = { incarnation: "f.0.1", offset: 200 };
  jobs.apply({ type: "offer_streams", ...lease, limit: 1 });
  jobs.apply({ type: "ack", ...lease, acks: [], end: { as: "failed", givesUp: true, until: 2 } });
  jobs.apply({ type: "give_up", ...ALL, ...jobs.target, from: 0, to: 2, place });
  jobs.finishTo(8);
  assert.equal(jobs.publish(4), "pending");
  jobs.stampMs += LETTER_RETENTION_MS - 1;
  assert.deepEqual(jobs.due(), []);
  jobs.stampMs++;
  jobs.apply({ type: "promote", cuts: jobs.due() });
  assert.deepEqual(jobs.view, [4, 4, [], 1]);
});

Deno.test("duePromotions() gets to every stream in turn", () => {
  const jobs = new Jobs();
  jobs.publish(4);
  jobs.run("put demo/b body=b");
  const object = { number: 9, term: 1, length: 1 }, what = { contentType: "a/b", digest: "d" };
  jobs.apply({ type: "publish", key: "demo/b", offset: 1, object, ...what, byClient: true });
  jobs.apply({ type: "close_cursors", id: ALL.id, revision: 2 });
  const keys = [0, 1, 2].map(() => duePromotions(jobs.state, 0, 1).map(({ key }) => key));
  assert.deepEqual(keys, [[KEY], ["demo/b"], [KEY]]);
});

Deno.test("a cut beyond a pending snapshot waits until the fold has started again from it", () => {
  const jobs = new Jobs();
  jobs.bind(false);
  jobs.publish(2);
  jobs.apply({ type: "retain", key: KEY, retention: { maxBytes: 2 } });
  const trim = () => jobs.apply({ type: "trim", cuts: [{ ...jobs.target, to: 6 }] });
  trim();
  assert.deepEqual(jobs.view, [0, undefined, [2], 0]);
  jobs.storeState(8);
  trim();
  assert.deepEqual([jobs.view, jobs.stream.rare?.folded], [[2, 2, [], 1], undefined]);
  jobs.storeState(8);
  trim();
  assert.deepEqual(jobs.view, [6, undefined, [], 3]);
});

Deno.test("the state of a fold that trims supersedes a snapshot that was pending before", () => {
  const jobs = new Jobs();
  jobs.publish(4);
  jobs.bind(true);
  jobs.finishTo(8);
  const early = jobs.folded;
  jobs.storeState(2, early);
  assert.deepEqual(jobs.view, [2, 2, [4], 0]);
  jobs.storeState(8, early);
  assert.deepEqual(jobs.view, [8, 8, [], 0]);
});

for (const [trims, length] of [[true, 10], [false, 0]] as const) {
  Deno.test(`a pending snapshot is dropped if a later fold forbids it (trim ${trims})`, () => {
    const given = () => {
      const jobs = new Jobs();
      assert.equal(jobs.publish(4, length), "pending");
      jobs.bind(trims);
      return jobs;
    };
    const done = given();
    done.finishTo(8);
    done.apply({ type: "promote", cuts: done.due() });
    assert.deepEqual(done.view, [0, undefined, [], 0]);

    // Retention never cuts beyond the snapshot of a running fold that trims.
    if (trims) return;
    const cut = given();
    cut.storeState(8);
    cut.apply({ type: "retain", key: KEY, retention: { maxBytes: 2 } });
    cut.apply({ type: "trim", cuts: [{ ...cut.target, to: 6 }] });
    assert.deepEqual(cut.view.slice(0, 3), [6, undefined, []]);
  });
}

Deno.test("the repair of a failed fold doesn't wait, and counts the jobs that it deletes", () => {
  const jobs = new Jobs();
  jobs.bind(false);
  for (const offset of [4, 8]) jobs.publish(offset);
  jobs.fail(2);
  assert.equal(jobs.publish(2), "snapshot_conflict");
  assert.equal(jobs.publish(4, 0), "empty_body");
  assert.equal(jobs.publish(4), "published");
  assert.deepEqual(jobs.view, [4, 4, [8], 2]);
});

Deno.test("an empty snapshot only repairs a fold whose last good state is empty", () => {
  const jobs = new Jobs();
  jobs.bind(true);
  jobs.fail(0);
  assert.equal(jobs.publish(2, 0), "published");
  jobs.storeState(4);
  jobs.fail(4);
  assert.equal(jobs.publish(6, 0), "empty_body");
});
