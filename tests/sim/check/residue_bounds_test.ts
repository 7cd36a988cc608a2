import assert from "node:assert/strict";
import type { Group } from "../../../group/mod.ts";
import { groupOf as homeOf } from "../../../shard/mod.ts";
import { type Command, GroupState } from "../../../stream/mod.ts";
import { SimClock } from "../clock.ts";
import { SimDisk } from "../disk.ts";
import { drawPlan } from "../plan.ts";
import { SimRandom } from "../random.ts";
import { checkDiskUsage, TimeChecker } from "./bounds.ts";
import { checkResidue } from "./residue.ts";

/** The parts of a group that the checkers use. */
function groupOf(id: number, ...commands: Command[]): Group {
  const state = new GroupState({ group: id, formation: "f" });
  commands.forEach((command, at) => state.apply(command, at + 1, at));
  return { id, state, nowMs: 0 } as unknown as Group;
}

const OPEN: Command = { type: "set_bucket", bucket: "alpha", phase: "open", version: 2 };

Deno.test("checkResidue() accepts groups that agree", () => {
  checkResidue([groupOf(0, OPEN), groupOf(1, OPEN)]);
});

Deno.test("checkResidue() throws if an intent is left", () => {
  const group = groupOf(0, { type: "intend_bucket", bucket: "alpha", action: "create" });
  assert.throws(() => checkResidue([group]), /errands left/);
});

Deno.test("checkResidue() throws if a reservation is left", () => {
  const reserve: Command = { type: "reserve", key: "alpha/one", target: 1, deadlineMs: 10 };
  assert.throws(() => checkResidue([groupOf(0, OPEN, reserve)]), /errands left/);
});

Deno.test("checkResidue() throws if the home of a bucket doesn't know that a group has it", () => {
  const home = homeOf("alpha", 2);
  const groups = [0, 1].map((id) => id === home ? groupOf(id) : groupOf(id, OPEN));
  assert.throws(() => checkResidue(groups), /its home doesn't know/);
  const join: Command = { type: "intend_bucket", bucket: "alpha", action: "create" };
  const version: Command = { type: "use_version", version: 6 };
  const alone = groups.with(home, groupOf(home, version, join));
  assert.throws(() => checkResidue(alone), /its home doesn't know/);
  checkResidue(groups.with(home, groupOf(home, version, { ...join, group: 1 - home })));
});

Deno.test("checkResidue() throws if a stream has no bucket", () => {
  const create: Command = { type: "create", key: "alpha/one", closed: false };
  const close: Command = { ...OPEN, phase: "closed", version: 4 };
  assert.throws(() => checkResidue([groupOf(0, OPEN, create, close)]), /in open buckets/);
});

Deno.test("checkDiskUsage() throws if the disk has too much data", async () => {
  const clock = new SimClock();
  const disk = new SimDisk({ random: new SimRandom(1), clock });
  const plan = drawPlan(new SimRandom(1));
  const groups = [groupOf(0)];
  checkDiskUsage(disk, plan, groups);
  const file = await clock.until(disk.open("/leak", { create: true }));
  await clock.until(file.truncate(64 << 20));
  assert.throws(() => checkDiskUsage(disk, plan, groups), /on disk/);
});

Deno.test("TimeChecker throws if group time follows the wall clock", () => {
  const checker = new TimeChecker();
  const group = groupOf(0) as { nowMs: number } & Group;
  checker.check([group], 0, 0);
  const check = (nowMs: number, wallMs: number) => () =>
    checker.check([Object.assign(group, { nowMs })], 10, wallMs);
  check(100, 100)();
  assert.throws(check(200, 100), /went ahead/);
  assert.throws(check(5_000, 5_000), /went ahead/);
});
