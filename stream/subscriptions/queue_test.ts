import assert from "node:assert/strict";
import * as fc from "fast-check";
import type { Command, CommandOf, StreamReturn } from "../commands.ts";
import { newSlab, sliceOf } from "../hot/log.ts";
import type { OfferedStream, SubscriptionView } from "../outcomes.ts";
import { GroupState } from "../state.ts";

const ID = "/bot";
const KEYS = ["chats/a", "chats/b", "chats/c"];
const LEASE_MS = 1_000;
const PARALLEL = { concurrency: 2, maxAttempts: 2, deadLetters: "chats/failures" };

/** A group that is the home of a subscription, and has its streams. */
class Given {
  state = new GroupState({ group: 0, formation: "f0000000" });
  #nowMs = 0;
  #wakes = 0;
  #generation = 0;

  constructor(version = 6) {
    this.run({ type: "use_version", version });
    this.run({ type: "set_bucket", bucket: "chats", phase: "open", version: 2 });
    for (const key of KEYS) {
      this.run({ type: "create", key, contentType: "text/plain", closed: false });
    }
    const settings = { digest: "d", delivery: "pull-wake", pattern: "chats/*" } as const;
    const described = { leaseMs: LEASE_MS, origin: "http://h", parallel: PARALLEL, links: [] };
    this.run({ type: "subscribe", id: ID, ...settings, ...described });
    const revision = this.version;
    const cursorSet = {
      id: ID,
      version: revision,
      revision,
      home: 0,
      pattern: "chats/*",
      links: [],
    };
    this.run({ type: "open_cursors", ...cursorSet, parallel: PARALLEL });
    this.run({ type: "settle_subscription", id: ID, revision });
  }

  get version(): number {
    return this.state.subscriptions.get(ID)?.version ?? 0;
  }

  run(command: Command) {
    return this.state.apply(command, this.state.index + 1, this.#nowMs);
  }

  pass(ms: number): void {
    this.#nowMs += ms;
    this.run({ type: "end_pauses", id: ID, version: this.version });
  }

  append(key: string): void {
    const body = { data: sliceOf(new TextEncoder().encode("x")) };
    this.run({ type: "append", key, contentType: "text/plain", closed: false, body });
    this.tell();
  }

  tell(): void {
    const backlogs = Array.from(this.state.cursorSets.unreported, ({ id, version, since }) => {
      return { id, version, since };
    });
    this.run({ type: "report_pending", group: 0, backlogs });
    this.run({ type: "mark_reported", backlogs });
  }

  /** Gives a worker a lease. */
  claim(last?: CommandOf<"lease">["last"]): SubscriptionView {
    const wakeId = `w${++this.#wakes}`;
    const lease = { type: "lease", id: ID, action: "claim", generation: 0, wakeId, last } as const;
    const result = this.run(lease);
    assert.ok("ok" in result && result.ok === "subscribed");
    return result.subscription;
  }

  offer(generation: number): OfferedStream | undefined {
    const offer = {
      type: "offer_streams",
      id: ID,
      version: this.version,
      generation,
      limit: 1,
    } as const;
    const result = this.run(offer);
    assert.ok("ok" in result && result.ok === "offered");
    if (result.over > 0) {
      this.run({
        type: "report_drained",
        id: ID,
        version: this.version,
        group: 0,
        since: result.over,
      });
    }
    return result.streams[0];
  }

  ack(generation: number, key: string, offset: number, as?: StreamReturn["as"], more = {}): string {
    const end = as && { as, ...more };
    const acks = [{ key, offset }];
    const result = this.run({ type: "ack", id: ID, version: this.version, generation, end, acks });
    this.tell();
    return "ok" in result ? result.ok : "refused" in result ? result.refused : "";
  }

  /** Gives the next stream to a worker that is never heard of again. Returns that stream. */
  lose(hasBegun: boolean, more = {}): OfferedStream | undefined {
    const generation = ++this.#generation, stream = this.offer(generation);
    const ack = { type: "ack", id: ID, version: this.version, generation, acks: [] } as const;
    if (hasBegun) this.run({ ...ack, begun: true });
    this.run({ ...ack, end: { as: "expired", ...more } });
    return stream;
  }

  /** When the pause of each failed stream ends, counted from now. */
  get pausesMs(): number[] {
    const troubles = this.state.cursorSets.get(ID)?.queue?.troubles.values() ?? [];
    return Array.from(troubles, ({ untilMs }) => untilMs - this.#nowMs);
  }

  async restart(): Promise<void> {
    const pieces = [...this.state.export()].map((piece) => piece.slice());
    const hash = this.state.stateHash();
    const options = { group: 0, formation: "f0000000", allocate: newSlab };
    this.state = await GroupState.import(pieces, options);
    assert.equal(this.state.stateHash(), hash);
  }
}

Deno.test("events that lose their leases together only get different pauses since command version 21", async () => {
  for (const [version, lengths] of [[20, 1], [21, KEYS.length]] as const) {
    const given = new Given(version);
    for (const key of KEYS) given.append(key);
    const lost = [...KEYS, ...KEYS].map(() => given.lose(true)?.lostLeases);
    assert.deepEqual(lost, [undefined, undefined, undefined, 1, 1, 1]);
    await given.restart();
    const { pausesMs } = given;
    assert.equal(new Set(pausesMs).size, lengths);
    assert.ok(pausesMs.every((ms) => ms > 500 && ms <= 1_000), `${pausesMs}`);
    given.pass(Math.min(...pausesMs));
    assert.equal(given.state.cursorSets.get(ID)?.queue?.free.size, KEYS.length / lengths);
  }
});

Deno.test("a webhook that is cut off only counts if its worker has begun", () => {
  const given = new Given(21), cutOff = { isUncounted: true };
  given.append("chats/a");
  const attempts = [false, true, false, false].map((begun) => given.lose(begun, cutOff)?.attempt);
  assert.deepEqual(attempts, [1, 1, 2, 2]);
});

Deno.test("a delayed offer gives no stream to a lease that has ended", () => {
  const given = new Given();
  given.append("chats/a");
  const { generation } = given.claim();
  // The worker's node has died before it asked for the stream.
  given.ack(generation, "chats/a", 0, "expired");
  assert.equal(given.offer(generation), undefined);
  assert.equal(given.offer(generation + 1)?.key, "chats/a");
  assert.equal(given.offer(generation + 1)?.key, "chats/a", "the same again");
  assert.equal(given.offer(generation + 2), undefined);
});

Deno.test("a repeated request for the next stream gets the same lease", () => {
  const given = new Given();
  given.append("chats/a");
  given.append("chats/b");
  const { generation } = given.claim();
  const next = given.claim({ generation, group: 0 });
  assert.equal(given.claim({ generation, group: 0 }).generation, next.generation);
  assert.equal(next.workers, 1);
});

Deno.test("no more workers than `concurrency` have a lease", () => {
  const given = new Given();
  for (const key of KEYS) given.append(key);
  const leases = KEYS.map(() => {
    const { group, generation } = given.claim();
    if (group !== undefined) given.offer(generation);
    return group;
  });
  assert.deepEqual(leases, [0, 0, undefined]);
});

Deno.test("leases that run out count less than reported failures", () => {
  const given = new Given();
  given.append("chats/a");
  const lost = () => given.state.cursorSets.get(ID)?.queue?.lost.size;
  let generation = 1;
  for (let at = 0; at < 16; at++) {
    given.pass(60_000);
    assert.equal(given.offer(++generation)?.attempt, at + 1);
    given.ack(generation, "chats/a", 0, "expired");
    assert.equal(lost(), 0);
  }
  for (const expected of [0, 1]) {
    given.pass(60_000);
    given.offer(++generation);
    given.ack(generation, "chats/a", 0, "failed");
    assert.equal(lost(), expected);
  }
});

Deno.test("if workers say that they begin, other leases count only once for an event", () => {
  const given = new Given();
  given.append("chats/a");
  let generation = 1;
  /** Returns the number of the attempt, which ends with the worker's process. */
  const attempt = (begins: boolean) => {
    given.pass(60_000);
    const found = given.offer(++generation)?.attempt;
    const begin = { type: "ack", id: ID, version: given.version, generation, acks: [] } as const;
    if (begins) given.run({ ...begin, begun: true });
    // It can come again.
    if (begins) given.run({ ...begin, begun: true });
    given.ack(generation, "chats/a", 0, "expired");
    return found;
  };
  assert.deepEqual([1, 2, 3].map(() => attempt(false)), [1, 2, 3], "workers of older clients");
  assert.equal(attempt(true), 4);
  assert.deepEqual(Array.from({ length: 30 }, () => attempt(false)), Array(30).fill(5));
  assert.deepEqual(Array.from({ length: 14 }, () => attempt(true)).slice(0, 3), [5, 6, 7]);
  assert.equal(given.state.cursorSets.get(ID)?.queue?.lost.size, 1);
});

Deno.test("pauses that workers have chosen end in the order of their ends, also after a restart", async () => {
  const given = new Given(12);
  let generation = 1;
  for (const [at, pauseMs] of [90_000, 500, 3_000].entries()) {
    const key = KEYS[at] ?? "";
    given.append(key);
    given.offer(++generation);
    given.ack(generation, key, 0, "failed", { pauseMs });
  }
  await given.restart();
  const found = [499, 1, 2_499, 1, 86_999, 1].map((ms) => {
    given.pass(ms);
    return given.offer(++generation)?.key;
  });
  assert.deepEqual(found, [undefined, "chats/b", undefined, "chats/c", undefined, "chats/a"]);
});

Deno.test("what a worker decides has no effect before command version 12", () => {
  for (const decision of [{ pauseMs: 90_000, isUncounted: true }, { givesUp: true }]) {
    const given = new Given(11);
    given.append("chats/a");
    given.offer(2);
    given.ack(2, "chats/a", 0, "failed", decision);
    given.pass(1_000);
    assert.equal(given.offer(3)?.attempt, 2);
  }
});

Deno.test("a lease that ends after an attempt that didn't count is the first one", () => {
  const given = new Given(12);
  given.append("chats/a");
  given.offer(2);
  given.run({ type: "ack", id: ID, version: given.version, generation: 2, acks: [], begun: true });
  given.ack(2, "chats/a", 0, "failed", { pauseMs: 100, isUncounted: true });
  given.pass(100);
  // So its worker doesn't say that it begins.
  assert.equal(given.offer(3)?.attempt, 1);
  given.ack(3, "chats/a", 0, "expired");
  assert.equal(given.offer(4)?.attempt, 2);
});

type Step = (given: Given, held: Map<string, number>) => void | Promise<void>;

const key = fc.constantFrom(...KEYS);
const step: fc.Arbitrary<Step> = fc.oneof(
  key.map((key): Step => (given) => given.append(key)),
  fc.constant<Step>((given, held) => {
    const { group, generation } = given.claim();
    const stream = group === undefined ? undefined : given.offer(generation);
    if (stream === undefined) return;
    assert.ok(!held.has(stream.key), `${stream.key} has two workers`);
    held.set(stream.key, generation);
  }),
  fc.record({ key, as: fc.constantFrom("done", "failed", "expired"), moves: fc.boolean() }).map(
    ({ key, as, moves }): Step => (given, held) => {
      const generation = held.get(key);
      if (generation === undefined) return;
      held.delete(key);
      const begin = { id: ID, version: given.version, generation, begun: moves, acks: [] };
      given.run({ type: "ack", ...begin });
      given.ack(generation, key, moves ? 1e6 : 0, as);
      given.run({ type: "lease", id: ID, action: "finish", generation, wakeId: "" });
    },
  ),
  fc.constant<Step>((given) => given.pass(5_000)),
  fc.constant<Step>((given) => given.restart()),
);

Deno.test("each stream has one worker at a time, and the home knows of all that are free", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40 }), async (steps) => {
      const given = new Given();
      const held = new Map<string, number>();
      for (const step of steps) {
        await step(given, held);
        const { free = new Set() } = given.state.cursorSets.get(ID)?.queue ?? {};
        given.tell();
        const { work } = given.state.subscriptions.get(ID) ?? {};
        assert.ok(free.size === 0 || work?.size === 1, "a free stream that nobody would get");
      }
    }),
    { numRuns: 300 },
  );
});
