import assert from "node:assert/strict";
import { type Command, GroupState, type StreamFacts } from "../stream/mod.ts";
import { appendOf, createOf, openBucketOf, textOf } from "../tests/fixtures/commands.ts";
import { GivenReplicas } from "../tests/fixtures/replicas.ts";
import type { Group } from "./mod.ts";
import { RAFT_TIMING } from "./options.ts";
import { joinSlices } from "./results.ts";
import { type LiveEvent, Watches } from "./watch.ts";
import { watchIn } from "../tests/fixtures/watches.ts";

const KEY = "demo/a";
const TIMEOUT_MS = RAFT_TIMING.electionTimeoutMs;

class Stage {
  readonly state = new GroupState({ group: 0, formation: "f0000000" });
  readonly watches = new Watches();
  #index = 0;

  constructor() {
    this.apply(openBucketOf("demo"), createOf(KEY));
  }

  apply(...commands: Command[]): void {
    for (const command of commands) this.state.apply(command, ++this.#index, this.#index);
    for (const key of this.state.changed) this.watches.wake(key, this.state);
    this.state.changed.clear();
  }

  get facts(): StreamFacts {
    const found = this.state.find(KEY);
    if (!("incarnation" in found)) throw new Error("the stream is not there");
    return found;
  }

  watch(): { told: string[]; watcher: (event: LiveEvent) => void } {
    const told: string[] = [];
    const watcher = (event: LiveEvent) => void told.push(lineOf(event));
    this.watches.add(KEY, this.facts, watcher);
    return { told, watcher };
  }
}

function lineOf({ from, to, slices, closed, ended }: LiveEvent): string {
  if (ended) return "ended";
  const bytes = slices && joinSlices(slices);
  const text = bytes === undefined ? "too much" : bytes.length > 9 ? bytes.length : textOf(bytes);
  return `${from}-${to} ${text}${closed ? " closed" : ""}`;
}

Deno.test("Watches.wake() tells all watchers the same, each from where it began", () => {
  const stage = new Stage();
  stage.apply(appendOf(KEY, "old"));
  const first = stage.watch();
  stage.apply(appendOf(KEY, "a"), appendOf(KEY, "b"));
  const second = stage.watch();
  stage.apply(appendOf(KEY, "c"));
  assert.deepEqual(first.told, ["3-5 ab", "5-6 c"]);
  assert.deepEqual(second.told, ["5-6 c"]);
});

Deno.test("Watches.wake() sends no bytes along when there are more than 256 KiB", () => {
  const stage = new Stage();
  const { told } = stage.watch();
  stage.apply(appendOf(KEY, "x".repeat(262_144)));
  stage.apply(appendOf(KEY, "x".repeat(262_144)), appendOf(KEY, "y"));
  stage.apply(appendOf(KEY, "z"));
  assert.deepEqual(told, ["0-262144 262144", "262144-524289 too much", "524289-524290 z"]);
});

Deno.test("Watches.wake() only makes an event longer than 30,000 bytes for a single message", () => {
  const stage = new Stage();
  const { told } = stage.watch();
  const appends = [10_000, 20_000, 10, 50_000].map((bytes) => appendOf(KEY, "x".repeat(bytes)));
  stage.apply(...appends, appendOf(KEY, "z", { closed: true }));
  assert.deepEqual(told, [
    "0-30000 30000",
    "30000-30010 10",
    "30010-80010 50000",
    "80010-80011 z closed",
  ]);
});

Deno.test("Watches.wake() tells that the stream closed, with its last bytes or without", () => {
  const stage = new Stage();
  const { told } = stage.watch();
  stage.apply(appendOf(KEY, "end", { closed: true }));
  assert.deepEqual(told, ["0-3 end closed"]);
  const other = new Stage();
  const alone = other.watch();
  other.apply(appendOf(KEY, "", { body: undefined, closed: true }));
  assert.deepEqual(alone.told, ["0-0  closed"]);
});

Deno.test("Watches.wake() goes on if new messages are deleted before it can send them", () => {
  const stage = new Stage();
  stage.apply({ type: "delete", key: KEY }, createOf(KEY, { retention: { maxBytes: 1 } }));
  const { told } = stage.watch();
  const cuts = [{ key: KEY, incarnation: stage.facts.incarnation, to: 1 }];
  stage.apply(appendOf(KEY, "a"), appendOf(KEY, "b"), { type: "trim", cuts });
  stage.apply(appendOf(KEY, "c"));
  assert.deepEqual(told, ["0-2 too much", "2-3 c"]);
});

Deno.test("Watches.wake() ends a watch when the incarnation is over, and the next one is another", () => {
  const stage = new Stage();
  const { told } = stage.watch();
  stage.apply({ type: "delete", key: KEY }, createOf(KEY), appendOf(KEY, "new life"));
  assert.deepEqual(told, ["ended"]);
  assert.equal(stage.watches.streams.size, 0);
  const next = stage.watch();
  stage.apply(appendOf(KEY, "!"));
  assert.deepEqual([told, next.told], [["ended"], ["8-9 !"]]);
});

Deno.test("Watches.remove() stops one watcher, and the last one takes the stream along", () => {
  const stage = new Stage();
  const first = stage.watch();
  const second = stage.watch();
  stage.watches.remove(KEY, first.watcher);
  stage.apply(appendOf(KEY, "a"));
  assert.deepEqual([first.told, second.told], [[], ["0-1 a"]]);
  assert.deepEqual([...stage.watches.streams.keys()], [KEY]);
  stage.watches.remove(KEY, second.watcher);
  stage.watches.remove(KEY, second.watcher);
  assert.equal(stage.watches.streams.size, 0);
});

Deno.test("Watches lets a watcher leave or come while it is told", () => {
  const stage = new Stage();
  const told: string[] = [];
  const leaver = (event: LiveEvent) => {
    told.push(`leaver ${lineOf(event)}`);
    stage.watches.remove(KEY, leaver);
  };
  stage.watches.add(KEY, stage.facts, leaver);
  const other = stage.watch();
  stage.apply(appendOf(KEY, "a"));
  stage.apply(appendOf(KEY, "b"));
  assert.deepEqual(told, ["leaver 0-1 a"]);
  assert.deepEqual(other.told, ["0-1 a", "1-2 b"]);
});

Deno.test("Watches.endAll() ends every watch once", () => {
  const stage = new Stage();
  const { told } = stage.watch();
  stage.watches.endAll();
  stage.watches.endAll();
  stage.apply(appendOf(KEY, "a"));
  assert.deepEqual(told, ["ended"]);
});

Deno.test("Watches.add() begins afresh when the stream is another incarnation's", () => {
  const stage = new Stage();
  stage.watches.add(KEY, { ...stage.facts, incarnation: "gone" }, () => assert.fail());
  const { told } = stage.watch();
  stage.apply(appendOf(KEY, "a"));
  assert.deepEqual(told, ["0-1 a"]);
});

/** Whether a watch ends if it is checked at these times. */
function givenStale() {
  const asked: ((proven: boolean) => void)[] = [];
  const reads = { confirm: (done: (proven: boolean) => void) => void asked.push(done) };
  const stage = new Stage();
  const isStale = (nowMs: number, silentMs: number, hasRoom: boolean) => {
    const { told } = stage.watch();
    stage.watches.endIfStale(nowMs, silentMs, hasRoom, reads);
    return told.length > 0;
  };
  return { asked, isStale };
}

Deno.test("Watches.endIfStale() after two election timeouts without a leader", () => {
  const { asked, isStale } = givenStale();
  assert.equal(isStale(5_000, 2 * TIMEOUT_MS, true), false);
  assert.equal(isStale(5_000, 2 * TIMEOUT_MS + 1, true), true);
  assert.deepEqual(asked, []);
});

Deno.test("Watches.endIfStale() without room asks now and then, and when nobody answers", () => {
  const { asked, isStale } = givenStale();
  const stale = (nowMs: number) => isStale(nowMs, 0, false);
  assert.deepEqual([stale(1_000), stale(1_020)], [false, false]);
  asked[0]?.(true);
  const againMs = 1_000 + TIMEOUT_MS;
  assert.deepEqual([stale(againMs - 1), asked.length], [false, 1]);
  assert.deepEqual([stale(againMs), stale(againMs + 2 * TIMEOUT_MS)], [false, false]);
  assert.equal(asked.length, 2);
  assert.equal(stale(againMs + 2 * TIMEOUT_MS + 1), true);
  asked[1]?.(true);
  assert.deepEqual([isStale(9_000, 0, true), asked.length], [false, 2]);
});

/** Five replicas with a leader, and the events of a watcher of `demo/a` on `watched`. */
async function givenReplicas(pick: (leader: Group, others: Group[]) => Group) {
  const replicas = new GivenReplicas({ count: 5 });
  const leader = await replicas.elect();
  await replicas.submit(leader, openBucketOf("demo"));
  const created = await replicas.submit(leader, createOf(KEY));
  assert.ok("ok" in created && created.ok === "created");
  const others = replicas.groups.filter((group) => group !== leader);
  const watched = pick(leader, others);
  const events: LiveEvent[] = [];
  let facts: unknown;
  Promise.resolve(watchIn(watched, KEY, created.facts.incarnation, (event) => events.push(event)))
    .then((found) => facts = found);
  await replicas.until(() => facts);
  return { replicas, leader, others, watched, events };
}

const flags = (events: readonly LiveEvent[]) => events.map(({ ended, lost }) => [ended, lost]);

Deno.test("live reads go on through a change of leaders", async () => {
  const { replicas, leader, others, events } = await givenReplicas((_, [first]) => first as Group);
  leader.transfer((others[1] as Group).member);
  await replicas.run(2_000);
  await replicas.submit(replicas.leader, appendOf(KEY, "x"));
  await replicas.run(100);
  assert.deepEqual(flags(events), [[false, undefined]]);
});

for (
  const [who, pick] of [
    ["a leader", (leader: Group) => leader],
    ["who follows it", (_: Group, [first]: Group[]) => first as Group],
  ] as const
) {
  Deno.test(`live reads end when a minority is cut off, on ${who}`, async () => {
    const { replicas, leader, others, events } = await givenReplicas(pick);
    const minority = new Set([leader.member, others[0]?.member]);
    replicas.cut = (from, to) => minority.has(from) !== minority.has(to);
    await replicas.run(700);
    assert.deepEqual(events, [], "an election may yet go well");
    await replicas.run(1_000);
    assert.deepEqual(flags(events), [[true, true]]);
  });
}

Deno.test("live reads end on a replica that is no member any more", async () => {
  const { replicas, leader, watched, events } = await givenReplicas((_, [first]) => first as Group);
  const voters = replicas.groups.filter((group) => group !== watched).map(({ member }) => member);
  leader.propose({ type: "resize", voters: 2, copies: 2 }, () => {});
  await replicas.run(100);
  assert.equal(leader.changeMembership({ voters, learners: [] }), undefined);
  await replicas.run(2_500);
  assert.deepEqual(flags(events), [[true, true]]);
});

Deno.test("touchedKeys() has a stream only while a watcher extends its TTL", () => {
  const stage = new Stage();
  const { watches, facts } = stage;
  const read = () => [...watches.touchedKeys()];
  watches.add(KEY, facts, () => {}, false);
  assert.deepEqual(read(), []);
  const both = [stage.watch(), stage.watch()];
  for (const { watcher } of both) {
    assert.deepEqual(read(), [KEY]);
    watches.remove(KEY, watcher);
  }
  assert.deepEqual(read(), []);
  stage.watch();
  watches.endAll();
  assert.deepEqual(read(), []);
});
