import assert from "node:assert/strict";
import * as fc from "fast-check";
import { isLong } from "../../tests/long.ts";
import { pause } from "../../io/mod.ts";
import { groupOf } from "../../shard/mod.ts";
import { COMMAND_VERSION_MIN, viewOf } from "../../stream/mod.ts";
import { LossyAccess } from "../../tests/fixtures/access.ts";
import { createOf } from "../../tests/fixtures/commands.ts";
import { streamsOf } from "../../tests/fixtures/streams.ts";
import { followOlderRules, givenShard, keyIn } from "../../tests/fixtures/shard.ts";
import { SubscriptionChanges } from "./changes.ts";

const GROUPS = 6;
const ALL = [0, 1, 2, 3, 4, 5];
const HOME = groupOf("demo", GROUPS);
/** In different groups, and none in the home of their bucket. */
const KEYS = ALL.filter((group) => group !== HOME).map((group) => keyIn(group, GROUPS, "demo/s"));
const [SOURCE = "", ...PATHS] = KEYS;

async function given() {
  const { clock, shard } = await givenShard({ groupCount: GROUPS });
  const access = new LossyAccess(shard, clock);
  const streams = streamsOf(access, clock);
  const changes = new SubscriptionChanges(access, clock);
  const subscribe = (id: string, links: string[] = [], pattern?: string) =>
    changes.change({
      type: "subscribe",
      id,
      digest: id,
      delivery: "webhook",
      url: "http://127.0.0.1:1/",
      pattern,
      leaseMs: 30_000,
      origin: "http://127.0.0.1:4437/demo",
      links,
    });
  const link = (id: string, key: string, linked: boolean) =>
    changes.change({ type: "relink", id, links: [{ key, linked }] });
  const fork = (key: string) =>
    streams.create(createOf(key, { fork: { source: SOURCE, subOffset: 0 } }), "refuse");
  const remove = (key: string) => streams.delete({ type: "delete", key });
  /** Subscriptions that hear of appends to a path. */
  const hearing = (key: string) =>
    ALL.flatMap((id) => {
      const { streams, cursorSets } = shard.group(id).state;
      const stream = streams.get(key);
      return stream === undefined ? [] : cursorSets.of(stream).map(({ id }) => id);
    });
  await clock.until(streams.create(createOf(SOURCE), "make"));
  return { clock, shard, access, streams, changes, subscribe, link, fork, remove, hearing };
}

/** The groups that got a command, and how often. */
function told({ sent }: LossyAccess, type: string): string[] {
  return sent.splice(0).filter((line) => line.endsWith(` ${type}`)).sort();
}

Deno.test("a change of links goes to the path's group and to the home of its bucket", async () => {
  const { clock, access, subscribe, link } = await given();
  const [key = "", other = ""] = PATHS;
  const groups = (...keys: string[]) =>
    [HOME, ...keys.map((key) => groupOf(key, GROUPS))].map((group) => `${group} relink_cursors`)
      .sort();
  await clock.until(subscribe("/named", [key]));
  assert.deepEqual(told(access, "relink_cursors"), groups(key));
  await clock.until(link("/named", other, true));
  assert.deepEqual(told(access, "relink_cursors"), groups(other));
  await clock.until(link("/named", other, false));
  assert.deepEqual(told(access, "relink_cursors"), groups(other));
});

Deno.test("only groups that know of a subscription are told of its end", async () => {
  const { clock, shard, access, changes, subscribe, link } = await given();
  const [key = "", other = "", another = ""] = PATHS;
  await clock.until(subscribe("/named", [key]));
  await clock.until(link("/named", other, true));
  await clock.until(link("/named", key, false));
  access.sent.length = 0;
  await clock.until(changes.change({ type: "unsubscribe", id: "/named" }));
  const groups = [HOME, groupOf(key, GROUPS), groupOf(other, GROUPS)];
  assert.deepEqual(
    told(access, "close_cursors"),
    groups.map((group) => `${group} close_cursors`).sort(),
  );
  await clock.until(subscribe("/all", [another], "demo/**"));
  assert.equal(told(access, "open_cursors").length, GROUPS);
  await clock.until(changes.change({ type: "unsubscribe", id: "/all" }));
  assert.equal(told(access, "close_cursors").length, GROUPS);
  for (const id of ALL) assert.equal(shard.group(id).state.cursorSets.size, 0);
});

Deno.test("a fork is linked by its path, whichever came first", async () => {
  const { clock, subscribe, link, fork, remove, hearing } = await given();
  const [key = ""] = PATHS;
  await clock.until(subscribe("/named", [key]));
  await clock.until(fork(key));
  assert.deepEqual(hearing(key), ["/named"]);
  await clock.until(link("/named", key, false));
  assert.deepEqual(hearing(key), []);
  await clock.until(link("/named", key, true));
  assert.deepEqual(hearing(key), ["/named"]);
  await clock.until(remove(key));
  await clock.until(link("/named", key, false));
  await clock.until(fork(key));
  assert.deepEqual(hearing(key), [], "the link of the first fork is gone");
});

const step = fc.record({
  action: fc.constantFrom("link", "unlink", "fork", "create", "remove"),
  id: fc.constantFrom("/a", "demo/b"),
  path: fc.nat(1),
  atMs: fc.nat(60),
});

Deno.test("a fork isn't created until its subscriptions can follow it", async () => {
  const { clock, shard, access, changes, subscribe, link, fork, hearing } = await given();
  const [key = "", other = ""] = PATHS;
  await clock.until(subscribe("/named", [key]));
  access.refuses = (_, { type }) => type === "settle_subscription";
  await clock.until(link("/named", other, true));
  access.refuses = () => false;
  assert.deepEqual(await clock.until(fork(key)), { refused: "subscription_busy" });

  const home = groupOf("/named", GROUPS);
  const found = await access.ask(home, "subscription", { id: "/named" });
  assert.ok("subscription" in found && found.subscription);
  await clock.until(changes.propagate(found.subscription, false));
  assert.equal(shard.group(groupOf(key, GROUPS)).state.paths.get(key), undefined);
  assert.ok("ok" in await clock.until(fork(key)));
  assert.deepEqual(hearing(key), ["/named"]);
});

Deno.test("subscriptions hear of the streams that they name, whatever happens at once", async () => {
  const property = fc.property(
    fc.array(step, { minLength: 2, maxLength: 14 }),
    fc.array(fc.nat(12), { minLength: 1, maxLength: 20 }),
    async (steps, delays) => {
      const stage = await given();
      const { clock, access, streams, subscribe, link, fork, remove, hearing } = stage;
      for (const id of ["/a", "demo/b"]) await clock.until(subscribe(id));
      let sent = 0;
      access.delayMs = () => delays[sent++ % delays.length] ?? 0;
      await clock.until(Promise.all(steps.map(async ({ action, id, path, atMs }) => {
        const key = PATHS[path] ?? "";
        await pause(clock, atMs);
        if (action === "fork") await fork(key);
        else if (action === "create") await streams.create(createOf(key), "refuse");
        else if (action === "remove") await remove(key);
        else await link(id, key, action === "link");
      })));
      for (const key of PATHS.slice(0, 2)) {
        if (await clock.until(streams.findGroup(key)) === undefined) continue;
        const linking = ["/a", "demo/b"].filter((id) =>
          stage.shard.group(groupOf(id, GROUPS)).state.subscriptions.get(id)?.links.has(key)
        );
        assert.deepEqual(hearing(key).sort(), linking);
      }
    },
  );
  await fc.assert(property, { numRuns: isLong ? 1000 : 30 });
});

Deno.test("a change that may have been applied never fails with a definite error", async () => {
  const { clock, access, subscribe, link } = await given();
  const unknown = { unavailable: "outcome_unknown" };
  access.refuses = () => true;
  assert.deepEqual(await clock.until(subscribe("demo/a")), { unavailable: "no_leader" });

  // The leader applies the command, and fails before it responds.
  let attempts = 0;
  access.forgets = () => true;
  access.refuses = () => attempts++ > 0;
  assert.deepEqual(await clock.until(subscribe("demo/a")), unknown);

  // Only the home group gets the change.
  access.forgets = access.refuses = () => false;
  assert.ok("created" in await clock.until(subscribe("demo/b")));
  access.refuses = (_, { type }) => type !== "relink";
  assert.deepEqual(await clock.until(link("demo/b", SOURCE, true)), unknown);
});

Deno.test("a change isn't acknowledged while a leader follows the rules before local links", async () => {
  const { clock, shard, changes, subscribe, fork, hearing } = await given();
  const [key = ""] = PATHS, id = "/named";
  const path = { groups: [groupOf(key, GROUPS)], group: (id: number) => shard.group(id) };
  followOlderRules(path, 5);
  assert.deepEqual(await clock.until(subscribe(id, [key])), { unavailable: "outcome_unknown" });

  followOlderRules(path, COMMAND_VERSION_MIN);
  const found = shard.group(groupOf(id, GROUPS)).state.subscriptions.get(id) ?? assert.fail();
  assert.equal(await clock.until(changes.propagate(viewOf(found), false)), undefined);
  await clock.until(fork(key));
  assert.deepEqual(hearing(key), [id]);
});
