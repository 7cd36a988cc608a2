import assert from "node:assert/strict";
import { groupOf } from "../../shard/mod.ts";
import { appendOf, createOf } from "../../tests/fixtures/commands.ts";
import { askNow, LossyAccess } from "../../tests/fixtures/access.ts";
import { followOlderRules, givenShard, keyIn } from "../../tests/fixtures/shard.ts";
import { type Command, COMMAND_VERSION } from "../../stream/mod.ts";
import { Buckets } from "./buckets.ts";
import { pause } from "../../io/mod.ts";
import { streamsOf } from "../../tests/fixtures/streams.ts";

const GROUPS = 3;
const HOME = groupOf("demo", GROUPS);

/** @param version whose rules the groups follow */
async function givenRules(version: number) {
  const { clock, shard } = await givenShard({ groupCount: GROUPS });
  followOlderRules(shard, version);
  const access = new LossyAccess(shard, clock);
  const buckets = new Buckets(access, clock);
  const streams = streamsOf(access, clock, buckets);
  const ids = [0, 1, 2];
  const phaseIn = (group: number) => askNow(shard, group, "bucket", { bucket: "demo" }).view?.phase;
  /** Groups that don't know the bucket ask its home. */
  const phases = () => ids.map((group) => phaseIn(group) ?? phaseIn(HOME));
  const intents = () => ids.flatMap((group) => askNow(shard, group, "errands", {}).intents);
  /** Finishes everything like the sweep. */
  const finish = async () => {
    for (const { bucket, intent } of intents()) {
      assert.ok(intent !== undefined);
      await clock.until(buckets.finish(bucket, intent.action, intent.version));
    }
  };
  const create = () => clock.until(buckets.create("demo"));
  const remove = () => clock.until(buckets.delete("demo"));
  const stream = keyIn(2, GROUPS, "demo/s");
  const make = (key: string) => streams.create(createOf(key), "refuse");
  const put = () => clock.until(make(stream));
  const drop = () => clock.until(shard.submit(2, { type: "delete", key: stream }));
  const parts = { clock, shard, access, buckets };
  return { ...parts, phases, intents, finish, create, remove, make, put, drop };
}

type Given = () => ReturnType<typeof givenRules>;

/** Tests the present rules, and those before groups learned of buckets with their first stream. */
function test(name: string, run: (given: Given) => Promise<void>): void {
  for (const version of [5, COMMAND_VERSION]) {
    Deno.test(`${name} (command version ${version})`, () => run(() => givenRules(version)));
  }
}

const OPEN = ["open", "open", "open"];
const GONE = [undefined, undefined, undefined];

test("create() opens a bucket in every group, and says when it was there", async (given) => {
  const { create, phases, intents, put } = await given();
  assert.deepEqual(await create(), { ok: "created" });
  assert.deepEqual(phases(), OPEN);
  assert.deepEqual(intents(), []);
  assert.ok("ok" in await put());
  assert.deepEqual(await create(), { ok: "existed" });
});

test("delete() refuses when a stream is there, and the bucket stays as it was", async (given) => {
  const { create, remove, phases, intents, put, drop } = await given();
  await create();
  await put();
  assert.deepEqual(await remove(), { refused: "bucket_not_empty" });
  assert.deepEqual(phases(), OPEN);
  assert.deepEqual(intents(), []);
  await drop();
  assert.ok("ok" in await put());
  await drop();
  assert.deepEqual(await remove(), { ok: "deleted" });
  assert.deepEqual(phases(), GONE);
  assert.deepEqual(await put(), { refused: "bucket_not_found" });
});

test("delete() says when there is no bucket, and a bucket can be made anew", async (given) => {
  const { create, remove, phases } = await given();
  assert.deepEqual(await remove(), { refused: "bucket_not_found" });
  for (let life = 0; life < 3; life++) {
    assert.deepEqual(await create(), { ok: "created" });
    assert.deepEqual(phases(), OPEN);
    assert.deepEqual(await remove(), { ok: "deleted" });
    assert.deepEqual(phases(), GONE);
  }
});

test("requests for the same bucket at the same time wait for each other", async (given) => {
  const { clock, buckets, phases, intents } = await given();
  const results = await clock.until(Promise.all([
    buckets.create("demo"),
    buckets.create("demo"),
    buckets.delete("demo"),
    buckets.create("demo"),
  ]));
  for (const result of results) {
    assert.ok("ok" in result || ("refused" in result && result.refused === "bucket_not_found"));
  }
  assert.deepEqual(intents(), []);
  const there = phases();
  assert.ok(there.every((phase) => phase === there[0]), `${there}`);
});

test("a stream is created before the bucket closes, or not at all", async (given) => {
  for (let delay = 0; delay < 6; delay++) {
    const { clock, shard, buckets, create, make, phases } = await given();
    await create();
    const removed = buckets.delete("demo");
    await clock.run(delay / 10);
    const key = keyIn(1, GROUPS, "demo/s");
    const made = make(key);
    const [answer, stream] = await clock.until(Promise.all([removed, made]));
    if ("ok" in stream) {
      assert.deepEqual(answer, { refused: "bucket_not_empty" });
      assert.ok("ok" in await clock.until(shard.submit(1, appendOf(key, "x"))));
    } else {
      assert.deepEqual(answer, { ok: "deleted" });
      assert.deepEqual(phases(), GONE);
    }
  }
});

test("whoever waits for an intent that nobody finishes is told so in the end", async (given) => {
  const { clock, access, buckets, create, finish, phases } = await given();
  await create();
  access.loses = (_group, { type }) => type === "settle_bucket";
  buckets.delete("demo");
  await clock.run(100);
  const before = clock.monotonicMs();
  assert.deepEqual(await create(), { refused: "bucket_busy" });
  assert.ok(clock.monotonicMs() - before >= 5_000);
  access.loses = () => false;
  await finish();
  assert.deepEqual(phases(), GONE);
  assert.deepEqual(await create(), { ok: "created" });
});

/** Interrupts a request at each of its steps, and lets another node finish it. */
async function cutAtEachStep(
  given: Given,
  prepare: (stage: Awaited<ReturnType<Given>>) => Promise<void>,
  begin: (buckets: Buckets) => Promise<unknown>,
  check: (stage: Awaited<ReturnType<Given>>, step: number) => Promise<void>,
  meanwhile: (stage: Awaited<ReturnType<Given>>) => Promise<unknown> = async () => {},
): Promise<void> {
  for (let step = 0;; step++) {
    const stage = await given();
    await prepare(stage);
    let left = step;
    let lost = false;
    stage.access.loses = () => {
      if (left > 0) left--;
      else lost = true;
      return lost;
    };
    begin(stage.buckets);
    await stage.clock.run(100);
    stage.access.loses = () => false;
    await meanwhile(stage);
    await stage.finish();
    await stage.finish();
    assert.deepEqual(stage.intents(), [], `step ${step}`);
    await check(stage, step);
    if (!lost) return assert.ok(step > 0);
  }
}

test("create() is finished by anybody when it was cut off at any step", async (given) => {
  await cutAtEachStep(
    given,
    async () => {},
    (buckets) => buckets.create("demo"),
    async ({ create, phases }, step) => {
      if (step > 0) assert.deepEqual(phases(), OPEN, `step ${step}`);
      await create();
      assert.deepEqual(phases(), OPEN);
    },
  );
});

test("delete() is finished by anybody when it was cut off at any step", async (given) => {
  await cutAtEachStep(
    given,
    async ({ create }) => void await create(),
    (buckets) => buckets.delete("demo"),
    async ({ create, phases }, step) => {
      assert.deepEqual(phases(), step === 0 ? OPEN : GONE, `step ${step}`);
      await create();
      assert.deepEqual(phases(), OPEN);
    },
  );
});

test("a delete that met a stream is taken back by anybody, cut off at any step", async (given) => {
  await cutAtEachStep(
    given,
    async ({ create, put }) => {
      await create();
      await put();
    },
    (buckets) => buckets.delete("demo"),
    async ({ create, remove, phases, drop }, step) => {
      assert.deepEqual(phases(), OPEN, `step ${step}`);
      assert.deepEqual(await create(), { ok: "existed" });
      await drop();
      assert.deepEqual(await remove(), { ok: "deleted" });
    },
  );
});

test("a delete that met a stream ends the same everywhere when that stream goes meanwhile", async (given) => {
  await cutAtEachStep(
    given,
    async ({ create, put }) => {
      await create();
      await put();
    },
    (buckets) => buckets.delete("demo"),
    async ({ create, phases }, step) => {
      const [first] = phases();
      assert.deepEqual(phases(), [first, first, first], `step ${step}`);
      await create();
      assert.deepEqual(phases(), OPEN);
    },
    ({ drop }) => drop(),
  );
});

test("finish() answers for an intent that somebody else finished meanwhile", async (given) => {
  const { clock, shard, buckets, create, remove, put, drop, phases } = await given();
  const finish = (action: "create" | "delete", version: number) =>
    clock.until(buckets.finish("demo", action, version));
  const versionOf = async (action: "create" | "delete") => {
    const command: Command = { type: "intend_bucket", bucket: "demo", action };
    const result = await clock.until(shard.submit(HOME, command));
    assert.ok("ok" in result && result.ok === "bucket");
    return result.version;
  };
  const first = await versionOf("create");
  assert.deepEqual(await finish("create", first), { ok: "created" });
  assert.deepEqual(await finish("create", first), { ok: "created" });
  await put();
  const second = await versionOf("delete");
  assert.deepEqual(await finish("delete", second), { refused: "bucket_not_empty" });
  assert.deepEqual(await finish("delete", second), { refused: "bucket_not_empty" });
  await drop();
  const third = await versionOf("delete");
  assert.deepEqual(await finish("delete", third), { ok: "deleted" });
  await create();
  await put();
  assert.deepEqual(await finish("delete", third), { unavailable: "outcome_unknown" });
  await drop();
  assert.deepEqual(phases(), OPEN, "what came later stands");
  assert.deepEqual(await remove(), { ok: "deleted" });
});

test("two who finish a delete while its last stream ends agree, whatever their order", async (given) => {
  const seen = new Set<string>();
  for (let at = 0; at < 40; at++) {
    const { clock, shard, access, buckets, create, put, phases, intents, finish } = await given();
    const stream = keyIn(2, GROUPS, "demo/s");
    await create();
    await put();
    // Each command takes a different time, so that the steps of all three are mixed in many ways.
    let count = at * 7;
    access.delayMs = () => (count = (count * 31 + 17) % 101) % 13;
    const intend: Command = { type: "intend_bucket", bucket: "demo", action: "delete" };
    const intent = await clock.until(shard.submit(HOME, intend));
    assert.ok("ok" in intent && intent.ok === "bucket");
    const ends = (async () => {
      await pause(clock, at % 14);
      await shard.submit(2, { type: "delete", key: stream });
    })();
    const finishing = () => buckets.finish("demo", "delete", intent.version);
    const [one, other] = await clock.until(Promise.all([finishing(), finishing(), ends]));
    assert.deepEqual(one, other, `run ${at}`);
    await finish();
    assert.deepEqual(intents(), []);
    seen.add(JSON.stringify(one));
    assert.deepEqual(phases(), "ok" in one ? GONE : OPEN, `run ${at}: ${JSON.stringify(one)}`);
  }
  assert.equal(seen.size, 2, "both ends were met");
});

test("a step that nobody answered is taken again, and once is as good as twice", async (given) => {
  for (const type of ["set_bucket", "settle_bucket"] as const) {
    const { access, create, remove, phases, intents } = await given();
    let lost = 0;
    access.forgets = (_group, command) => command.type === type && lost++ < 5;
    assert.deepEqual(await create(), { ok: "created" });
    assert.deepEqual(phases(), OPEN);
    lost = 0;
    assert.deepEqual(await remove(), { ok: "deleted" });
    assert.deepEqual(phases(), GONE);
    assert.deepEqual(intents(), []);
    assert.ok(lost > 5);
  }
});

test("an intent that nobody answered is not sent again, and is finished by the sweep", async (given) => {
  const { access, create, phases, finish } = await given();
  access.forgets = (_group, { type }) => type === "intend_bucket";
  assert.deepEqual(await create(), { unavailable: "outcome_unknown" });
  assert.deepEqual(access.sent, [`${HOME} intend_bucket`]);
  access.forgets = () => false;
  await finish();
  assert.deepEqual(phases(), OPEN);
});

test("an outcome is unknown once a group without a leader stands in the way", async (given) => {
  const { access, create, remove, finish, phases } = await given();
  await create();
  access.refuses = (_group, { type }) => type === "set_bucket";
  assert.deepEqual(await remove(), { unavailable: "outcome_unknown" });
  access.refuses = () => false;
  await finish();
  assert.deepEqual(phases(), GONE);
  await create();
  access.refuses = (_group, { type }) => type === "settle_bucket";
  assert.deepEqual(await remove(), { unavailable: "outcome_unknown" });
  access.refuses = () => false;
  await finish();
  assert.deepEqual(phases(), GONE);
});
