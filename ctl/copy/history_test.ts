import assert from "node:assert/strict";
import { type CopyChanges, formatLogPosition, type Transfer } from "../../protocol/mod.ts";
import { CopyHistory } from "./history.ts";
import { Renaming, StreamSelection } from "./stream_selection.ts";
import type { Remote } from "./remote.ts";

const NAMES = { from: "live/a", to: "live/a" };
const FOLLOWED = { kind: "copy", from: "", to: "", following: true } as const;
/** The record of the standby `s`, whose primary `p` has two groups. */
const STANDBY: Transfer = {
  ...FOLLOWED,
  source: "p",
  position: "p~5~a",
  position_ms: 2_000,
  target: "s",
};

const created = (group: number, index: number, created_ms = 999) => ({
  incarnation: `p.${group}.${index.toString(36)}`,
  created_ms,
});

/** A command from one cluster to another, each with its records. */
function given(from: string, to: string, records: Record<string, Transfer[]>) {
  const stored: Transfer[] = [];
  const send = (_: string, { body }: { body: string }) =>
    Promise.resolve(stored.push(JSON.parse(body)));
  const of = (cluster: string) => ({ cluster, transfers: records[cluster] ?? [] });
  const remote = { send } as unknown as Remote; // the only part that is used
  return {
    stored,
    history: new CopyHistory(
      remote,
      new Renaming(new StreamSelection("/"), undefined),
      of(to),
      of(from),
    ),
  };
}

function changesAt(indexes: number[], more: Partial<CopyChanges> = {}): CopyChanges {
  const lists = { streams: [], copies: [], buckets: [], subscriptions: false, complete: true };
  return {
    cluster: "p",
    cursor: formatLogPosition("p", indexes),
    times: [9e12],
    ...lists,
    ...more,
  };
}

Deno.test("a record proves exactly the streams up to its position in their group", () => {
  const forward = given("p", "s", { s: [STANDBY] }).history;
  const back = given("s", "p", { s: [STANDBY] }).history;
  for (
    const [group, index, had] of [
      [0, 5, true],
      [0, 6, false],
      [1, 10, true],
      [1, 11, false],
      [2, 1, false],
    ] as const
  ) {
    assert.equal(forward.targetHad("p", NAMES, created(group, index)), had);
    assert.equal(back.sourceHad("s", NAMES, created(group, index)), had);
  }
});

Deno.test("a record proves no deletion if it is from an older release, a limited token or before a recovery", () => {
  const older = { ...FOLLOWED, source: "p", synced_ms: 1_000 };
  for (const record of [older, { ...STANDBY, partial: true }, { ...STANDBY, target: "lost" }]) {
    const { history } = given("p", "s", { s: [record] });
    assert.equal(history.targetHad("p", NAMES, created(0, 1)), false);
    assert.equal(history.targetMayHaveHad("p", NAMES, created(0, 1)), record === older);
    assert.equal(
      given("s", "p", { s: [record] }).history.sourceHad("s", NAMES, created(0, 1)),
      false,
    );
  }
  const { history } = given("p", "s", { s: [{ ...STANDBY, partial: true }] });
  history.observe(changesAt([5, 10], { partial: true }));
  assert.ok(history.targetMayHaveHad("p", NAMES, created(0, 1)), "a limited token revives nothing");
});

Deno.test("the record doesn't pass a stream that the target never got", async () => {
  const { history, stored } = given("p", "s", {});
  history.advance(changesAt([5]));
  history.noteVisit(NAMES.from, false);
  history.advance(changesAt([9]));
  await history.store();
  assert.deepEqual([5, 6].map((index) => history.targetHad("p", NAMES, created(0, index))), [
    true,
    false,
  ]);
  assert.ok(history.targetHad("p", { from: "live/b", to: "live/b" }, created(0, 9)));
  history.noteVisit(NAMES.from, true);
  history.advance(changesAt([9]));
  await history.store();
  assert.deepEqual(stored.map(({ position }) => position), ["p~5", "p~9"]);
});

Deno.test("a reused log index proves nothing, and the record remembers a rollback of the source", async () => {
  const reused = created(0, 4, 2_001);
  assert.equal(given("s", "p", { s: [STANDBY] }).history.sourceHad("s", NAMES, reused), false);
  const termFrom = (index: number, ms: number) => ({
    terms: [[{ index, ms, previous_ms: 1 }], []],
  });
  const signs = [
    (history: CopyHistory) => history.observe(changesAt([6, 9])),
    (history: CopyHistory) => history.observe(changesAt([20, 20], termFrom(5, 2_001))),
  ];
  for (const show of signs) {
    const { history, stored } = given("p", "s", { s: [STANDBY] });
    history.observe(changesAt([20, 20], termFrom(5, 2_000)));
    history.observe(changesAt([20, 20], termFrom(6, 2_001)));
    assert.equal(history.hasSourceLostWrites, false);
    show(history);
    assert.equal(history.targetHad("p", NAMES, reused), false);
    history.advance(changesAt([20, 20]));
    await history.store();
    assert.ok(given("p", "s", { s: stored }).history.hasSourceLostWrites);
  }
});

Deno.test("clusters swap roles by turns, whatever their clocks say", async () => {
  const records = { s: [{ ...STANDBY, turn: 0, updated_ms: 9e12 }], p: [] as Transfer[] };
  const swaps = (from: string, to: string) => {
    const mode = given(from, to, records).history.modeFor(true);
    return mode.is === "failback" ? mode.swapsRoles : mode.is;
  };
  assert.deepEqual(
    [swaps("x", "y"), swaps("p", "s"), swaps("s", "p")],
    ["migration", "standby", true],
  );
  const { history, stored } = given("s", "p", records);
  await history.store(false);
  records.p = stored.map((one) => ({ ...one, updated_ms: 1 }));
  assert.deepEqual([swaps("p", "s"), swaps("s", "p")], [true, false]);
});
