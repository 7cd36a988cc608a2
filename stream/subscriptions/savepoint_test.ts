import assert from "node:assert/strict";
import type { Command, ParallelSettings, StreamReturn } from "../commands.ts";
import { cursorsOf } from "../copies/cursors.ts";
import { newSlab, sliceOf } from "../hot/log.ts";
import { canPark } from "../parking/residency.ts";
import { GroupState } from "../state.ts";
import { CursorSavepoint } from "./savepoint.ts";

const GROUP = { group: 0, formation: "f0000000" };
const OWN = { id: "/bot", version: 1 };
const KEY = "jobs/a";
const STREAM = { key: KEY, contentType: "text/plain", closed: false };
const PLACE = { incarnation: "f.0.1", offset: 200 };
const QUEUE = { concurrency: 1, deadLetters: "dead/all" };

/** A group with a subscription of one stream, whose events have a byte each. */
class Given {
  readonly state = new GroupState(GROUP);
  #generation = 0;

  constructor(parallel: ParallelSettings | undefined) {
    this.run({ type: "use_version", version: 19 });
    this.run({ type: "set_bucket", bucket: "jobs", phase: "open", version: 2 });
    this.run({ type: "open_cursors", ...OWN, revision: 1, home: 0, links: [KEY], parallel });
    this.run({ type: "create", ...STREAM, retention: { maxAgeSeconds: 1 } });
  }

  get stream() {
    return this.state.streams.get(KEY) ?? assert.fail();
  }

  run(command: Command): void {
    assert.ok("ok" in this.state.apply(command, this.state.index + 1, 1_000), command.type);
  }

  append(count: number): void {
    const body = { data: sliceOf(new Uint8Array(1)) };
    for (let n = 0; n < count; n++) this.run({ type: "append", ...STREAM, body });
  }

  work(offset: number, end: StreamReturn = { as: "done" }): void {
    const claim = { ...OWN, generation: ++this.#generation };
    this.run({ type: "offer_streams", ...claim, limit: 1 });
    this.run({ type: "ack", ...claim, end, acks: [{ key: KEY, offset }] });
    this.run({ type: "offer_streams", ...OWN, generation: 0, limit: 1 });
  }

  /** What a recovered cluster has to do in the stream. */
  async recovered(savepoint?: CursorSavepoint) {
    const pieces = Array.from(this.state.export(undefined, savepoint), (piece) => piece.slice());
    const state = await GroupState.import(pieces, { ...GROUP, allocate: newSlab });
    state.cursorSets.restart();
    const stream = state.streams.get(KEY), [cursor] = stream ? cursorsOf(state, stream) : [];
    const retried = cursor?.letters.filter(({ retried }) => retried).map(({ to }) => to);
    return { position: cursor?.position, retried, wakes: state.cursorSets.unreported.size > 0 };
  }
}

for (const parallel of [undefined, QUEUE]) {
  Deno.test(`an export reopens the jobs since its savepoint, ${parallel ? "with" : "without"} concurrency`, async () => {
    const given = new Given(parallel);
    given.append(2);
    given.work(2);
    using savepoint = new CursorSavepoint(given.state.cursorSets);
    assert.equal((await given.recovered(savepoint)).position, 2);
    given.append(3);
    given.work(3);
    given.work(5);
    const hash = given.state.stateHash();
    assert.deepEqual(await given.recovered(savepoint), { position: 2, retried: [], wakes: true });
    assert.equal(given.state.stateHash(), hash);
    assert.deepEqual(await given.recovered(), { position: 5, retried: [], wakes: false });

    given.run({ type: "trim", cuts: [{ key: KEY, incarnation: given.stream.incarnation, to: 4 }] });
    assert.equal((await given.recovered(savepoint)).position, 4);
  });
}

Deno.test("an export reopens a dead letter whose retry has succeeded since its savepoint", async () => {
  const given = new Given(QUEUE), stream = { key: KEY, incarnation: given.stream.incarnation };
  given.append(1);
  given.work(0, { as: "failed", givesUp: true });
  given.run({ type: "give_up", ...OWN, ...stream, from: 0, to: 1, place: PLACE });
  const events = [{ ...stream, from: 0, until: 1, isTracked: true }];
  given.run({ type: "change_letters", ...OWN, action: "retry", place: PLACE, events });
  using savepoint = new CursorSavepoint(given.state.cursorSets);
  given.work(1);
  assert.deepEqual((await given.recovered()).retried, []);
  assert.deepEqual(await given.recovered(savepoint), { position: 1, retried: [1], wakes: true });
});

Deno.test("a savepoint keeps its streams resident until it ends, and forgets deleted ones", async () => {
  const given = new Given(QUEUE),
    { state } = given,
    savepoint = new CursorSavepoint(state.cursorSets);
  given.append(1);
  given.work(1);
  given.run({ type: "trim", cuts: [{ key: KEY, incarnation: given.stream.incarnation, to: 1 }] });
  assert.equal(canPark(state, given.stream), false);
  savepoint[Symbol.dispose]();
  assert.equal(canPark(state, given.stream), true);

  using next = new CursorSavepoint(state.cursorSets);
  given.append(1);
  given.work(2);
  given.run({ type: "delete", key: KEY });
  assert.ok(next.isEmpty);
  given.run({ type: "create", ...STREAM });
  assert.equal((await given.recovered(next)).position, 0);
});
