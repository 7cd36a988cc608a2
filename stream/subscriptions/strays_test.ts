import assert from "node:assert/strict";
import type { CommandOf } from "../commands.ts";
import { newSlab } from "../hot/log.ts";
import { GroupState } from "../state.ts";
import { liveState } from "../testing/live_state_test.ts";
import { Script } from "../testing/script_test.ts";

const OWN = { id: "/own", version: 1 };
const KEY = "demo/a";

/** A group with a stream of two bytes, and steps for a subscription with several leases. */
function given(commandVersion: number) {
  const script = new Script();
  script.run(`use ${commandVersion}\nset demo open 2\nput ${KEY} body=ab`);
  let generation = 0;
  const open = (settings: Partial<CommandOf<"open_cursors">>) => {
    const revision = script.state.index;
    const defaults = { ...OWN, revision, home: 3, links: [], parallel: { concurrency: 2 } };
    script.apply({ type: "open_cursors", ...defaults, ...settings });
  };
  /** Asks for the first byte once more. Returns whether that was accepted. */
  const retry = (): boolean => {
    const incarnation = script.state.streams.get(KEY)?.incarnation ?? "";
    const events = [{ key: KEY, incarnation, from: 0, until: 1 }];
    const result = script.apply({ type: "retry", ...OWN, events });
    return "missing" in result && result.missing.length === 0;
  };
  /** Lets workers process all that they can get. Returns what that was. */
  const work = (): string[] => {
    const offer = { type: "offer_streams", ...OWN, generation: ++generation, limit: 1 } as const;
    const result = script.apply(offer);
    const [stream] = "ok" in result && result.ok === "offered" ? result.streams : assert.fail();
    if (stream === undefined) return [];
    const acks = [{ key: stream.key, offset: stream.tail }];
    script.apply({ type: "ack", ...OWN, generation, end: { as: "done" }, acks });
    return [`${stream.key} ${stream.acked}-${stream.tail}`, ...work()];
  };
  return { script, open, retry, work };
}

function imported(state: GroupState): Promise<GroupState> {
  const { group, formation } = state;
  const options = { group, formation, pinsFlushed: true, allocate: newSlab };
  return GroupState.import(state.export(), options);
}

async function assertRestorable({ state }: Script): Promise<void> {
  assert.deepEqual(liveState(await imported(state)), liveState(state));
}

type Given = ReturnType<typeof given>;

function retryBeforeBackfill({ script, open, retry, work }: Given): void {
  open({ pattern: "**", past: 0 });
  script.run(`post ${KEY} body=c`);
  work();
  retry();
  script.apply({ type: "backfill", ...OWN, mark: 0 });
  script.run("put demo/b body=b");
}

const FAILURES = { concurrency: 2, maxAttempts: 1, deadLetters: "demo/failures" };
const OTHER = { id: "/other", version: 1 };

/** Ways in which another subscription takes the stream away from patterns. */
const TAKEOVERS: Record<string, (group: Given) => void> = {
  "for failures": ({ open }) => open({ ...OTHER, parallel: { ...FAILURES, deadLetters: KEY } }),
  "for wake events": ({ open }) => open({ ...OTHER, wakeStream: KEY }),
  "for wake events, with its first link": ({ script }) => {
    const change = { since: 0, revision: 1, home: 3, wakeStream: KEY, links: [] };
    script.apply({ type: "relink_cursors", ...OTHER, ...change });
  },
};

/** Unlinks two streams without cursors: an event of one was given up, and one of the other deleted. */
function unlinkAfterLosses({ script, open }: Given): void {
  open({ links: [KEY], parallel: FAILURES });
  script.run(`post ${KEY} body=cd`);
  const event = { key: KEY, incarnation: script.state.streams.get(KEY)?.incarnation ?? "" };
  script.apply({ type: "offer_streams", ...OWN, generation: 1, limit: 1 });
  script.apply({ type: "ack", ...OWN, generation: 1, end: { as: "failed" }, acks: [] });
  script.apply({ type: "give_up", ...OWN, ...event, from: 2, to: 4 });
  script.run("put demo/b");
  open({ links: [KEY, "demo/b"], parallel: FAILURES });
  script.run("post demo/b body=ab");
  script.apply({ type: "retain", key: "demo/b", retention: { maxBytes: 1 } });
  const incarnation = script.state.streams.get("demo/b")?.incarnation ?? "";
  script.apply({ type: "trim", cuts: [{ key: "demo/b", incarnation, to: 2 }] });
  open({ links: [], parallel: FAILURES });
}

for (const version of [9, 10]) {
  const isNew = version === 10;

  Deno.test(`backfill only keeps a stream with a retry since version 10: ${version}`, async () => {
    const group = given(version);
    retryBeforeBackfill(group);
    if (isNew) await assertRestorable(group.script);
    assert.deepEqual(group.work(), isNew ? ["demo/a 0-1", "demo/b 0-1"] : []);
  });

  Deno.test(`existing messages only outlast an early retry since version 10: ${version}`, () => {
    const { script, open, retry, work } = given(version);
    open({ pattern: "**", past: 0 });
    retry();
    script.apply({ type: "backfill", ...OWN, mark: 0 });
    assert.deepEqual(work(), isNew ? ["demo/a 0-1", "demo/a 0-2"] : []);
  });

  Deno.test(`retry only refuses a stream of others since version 10: ${version}`, () => {
    const { open, retry, work } = given(version);
    open({ links: ["demo/other"] });
    assert.equal(retry(), !isNew);
    assert.deepEqual(work(), isNew ? [] : ["demo/a 0-1"]);
  });

  for (const [name, takeOver] of Object.entries(TAKEOVERS)) {
    Deno.test(`a stream ${name} only loses its cursors since version 10: ${version}`, () => {
      const group = given(version);
      group.open({ pattern: "**", parallel: FAILURES });
      group.script.run(`post ${KEY} body=c`);
      takeOver(group);
      assert.deepEqual(group.work(), isNew ? [] : ["demo/a 2-3"]);
    });
  }

  Deno.test(`open_cursors only forgets all about unlinked streams since version 10: ${version}`, () => {
    const group = given(version);
    unlinkAfterLosses(group);
    const { deleted, queue } = group.script.state.cursorSets.get(OWN.id) ?? assert.fail();
    assert.deepEqual([deleted?.size, queue?.givenUp], isNew ? [0, 0] : [1, 1]);
  });
}

/** Histories that leave strays before version 10, and what workers get after the move to it. */
const DAMAGES: Record<string, [(group: Given) => void, string[]]> = {
  "a retry without a cursor": [retryBeforeBackfill, ["demo/b 0-1", "demo/a 0-1"]],
  "a deleted stream without a cursor": [(group) => {
    retryBeforeBackfill(group);
    group.script.apply({ type: "delete", key: KEY });
  }, ["demo/b 0-1"]],
  "a stream of others that has grown": [({ script, open, retry }) => {
    open({});
    retry();
    script.run(`post ${KEY} body=c`);
  }, []],
  "a stream that has grown before it was linked": [({ script, open, retry }) => {
    open({});
    retry();
    script.run(`post ${KEY} body=c`);
    open({ links: [KEY] });
  }, ["demo/a 0-1", "demo/a 2-3"]],
  "a deleted stream that a worker has in its second turn": [({ script, open, retry }) => {
    open({ links: ["demo/b"] });
    script.run("put demo/b body=b");
    retry();
    script.apply({ type: "offer_streams", ...OWN, generation: 1, limit: 1 });
    const acks = [{ key: "demo/b", offset: 1 }];
    script.apply({ type: "ack", ...OWN, generation: 1, end: { as: "done" }, next: true, acks });
    script.apply({ type: "delete", key: KEY });
  }, []],
  "losses of unlinked streams": [(group) => {
    unlinkAfterLosses(group);
    for (const key of [KEY, "demo/b"]) group.script.apply({ type: "delete", key });
  }, []],
};

for (const [name, [damage, expected]] of Object.entries(DAMAGES)) {
  Deno.test(`version 10 repairs ${name}, on a live and on an imported replica`, async () => {
    const group = given(9), { script } = group;
    damage(group);
    const copy = await imported(script.state);
    script.run("use 10");
    copy.apply({ type: "use_version", version: 10 }, script.state.index, script.state.stampMs);
    assert.deepEqual(liveState(copy), liveState(script.state));
    await assertRestorable(script);
    assert.deepEqual(group.work(), expected);
  });
}

Deno.test("waiting() finds new events of a backlog that began with `concurrency`", async () => {
  const { script, open, retry } = given(10);
  const waiting = () => Array.from(script.state.cursorSets.waiting(), ({ id }) => id);
  open({ pattern: "**" });
  retry();
  assert.deepEqual(waiting(), []);
  open({ pattern: "**", parallel: undefined });
  script.run(`post ${KEY} body=c`);
  assert.deepEqual(waiting(), [OWN.id]);
  await assertRestorable(script);
});
