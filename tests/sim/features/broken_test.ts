/** Tests that the checkers of leases, folds and audiences find each of these bugs. */

import assert from "node:assert/strict";
import type { Group } from "../../../group/mod.ts";
import { Feed } from "../../../shard/mod.ts";
import { INVARIANTS } from "../../../stream/invariant.ts";
import type { Command } from "../../../stream/mod.ts";
import { CursorTable } from "../../../stream/subscriptions/cursor_table.ts";
import type { Plan } from "../plan.ts";
import { simulate } from "../simulation.ts";
import { Violation } from "../violation.ts";
import { FOCUSED, onlyFeatures } from "./plan.ts";

const SEEDS_MAX = 12;

interface Runs {
  readonly features?: readonly string[];
  readonly faults?: Plan["faults"];
  /** Skips seeds that don't find the bug. */
  readonly first?: number;
}

/** Runs seeds until one fails, and returns the message. */
async function noticed(
  onGroup: (group: Group) => void,
  { features = ["leases"], faults = ["stop"], first = 1 }: Runs = {},
): Promise<string> {
  const plan = (drawn: Plan): Plan => ({ ...onlyFeatures(features)(drawn), faults });
  for (let seed = first; seed <= SEEDS_MAX; seed++) {
    const { failure } = await simulate(seed, { nodes: 1, plan, onGroup });
    if (failure === undefined) continue;
    assert.ok(failure instanceof Violation, String(failure.stack));
    return failure.message;
  }
  return "nothing";
}

/** Replaces the commands that a group proposes. */
function replacing(
  change: (command: Command, group: Group) => Command,
): (group: Group) => void {
  return (group) => {
    const propose = group.propose.bind(group);
    group.propose = (command, done) => propose(change(command, group), done);
  };
}

const NOTHING: Command = { type: "touch", keys: [] };

Deno.test("the checker finds a cluster that misses some events", async () => {
  // All replicas have this bug, including the reference of the checker.
  const { appended } = CursorTable.prototype;
  CursorTable.prototype.appended = function (...event) {
    if (event[0].tail % 5 > 0) appended.apply(this, event);
  };
  // An invariant could find it before the checker does.
  const { isEnabled } = INVARIANTS;
  INVARIANTS.isEnabled = false;
  try {
    assert.match(await noticed(() => {}), /^leases: .*: nobody has processed more than/);
  } finally {
    CursorTable.prototype.appended = appended;
    INVARIANTS.isEnabled = isEnabled;
  }
});

Deno.test("the checker finds a home group that gets no events", async () => {
  const found = await noticed(
    replacing((command) => command.type === "report_pending" ? NOTHING : command),
  );
  assert.match(found, /^leases: .* doesn't come to rest/);
});

Deno.test("the checker finds a group that acknowledges more than a worker", async () => {
  const found = await noticed(replacing((command) => {
    if (command.type !== "ack") return command;
    return { ...command, acks: command.acks.map(({ key }) => ({ key, offset: 2 ** 40 })) };
  }));
  assert.match(found, /^leases: .*: nobody has processed more than/);
});

Deno.test("the checker finds a group that forgets acknowledgements", async () => {
  let count = 0;
  const found = await noticed(replacing((command) => {
    return command.type === "ack" && ++count % 3 === 0 ? { ...command, acks: [] } : command;
  }));
  assert.match(found, /^leases: .*: generation \d+ acknowledged/);
});

Deno.test("the checker finds a home group that accepts acknowledgements of old workers", async () => {
  const found = await noticed(
    replacing((command, { state }) => {
      const isAck = command.type === "lease" && ["extend", "finish"].includes(command.action);
      const present = isAck ? state.subscriptions.get(command.id) : undefined;
      if (!isAck || present === undefined || present.settings.parallel) return command;
      return { ...command, generation: present.generation, wakeId: present.wakeId };
    }),
    { first: 6 },
  );
  assert.match(found, /^leases: .* (acknowledged|takes an acknowledgement) after/);
});

Deno.test("the checker finds a subscription that continues after its deletion", async () => {
  const found = await noticed(replacing((command) => {
    return command.type === "unsubscribe" ? { type: "relink", id: command.id, links: [] } : command;
  }));
  assert.match(found, /^leases: /);
});

Deno.test("the checker finds a state that is stored at a wrong offset", async () => {
  // Each message of the checksum fold has 16 bytes.
  const early = replacing((command) =>
    command.type === "store_state" ? { ...command, position: command.position - 16 } : command
  );
  assert.match(
    await noticed(early, { features: FOCUSED.folds }),
    /^features: scene\/\d+: the state (at|after) /,
  );
});

const SNAPSHOTS = { features: ["snapshots", "lone_workers"], faults: [] };

Deno.test("the checker finds a snapshot that deletes jobs", async () => {
  const eager = replacing((command) =>
    command.type === "publish" ? { ...command, byClient: undefined } : command
  );
  assert.match(await noticed(eager, SNAPSHOTS), /gets a snapshot instead of the messages/);
});

Deno.test("the checker finds a checkpoint that outlasts its deletion", async () => {
  const kept = replacing((command) => command.type === "drop_checkpoint" ? NOTHING : command);
  const runs = { features: ["checkpoints"], faults: [] };
  assert.match(await noticed(kept, runs), /the checkpoint .*(instead of|is refused)/);
});

Deno.test("the checker finds a snapshot that stays pending", async () => {
  const idle = replacing((command) => command.type === "promote" ? NOTHING : command);
  assert.match(await noticed(idle, SNAPSHOTS), /is never promoted/);
});

Deno.test("the checker finds groups that don't know a bucket's fold", async () => {
  // Groups keep their first fold, so that requests for states still succeed.
  const stale = replacing((command, { state }) =>
    command.type === "fold_bucket" && command.version > 0 && state.folds.buckets.has("scene")
      ? NOTHING
      : command
  );
  const found = await noticed(stale, { features: ["folds"], first: 3 });
  assert.match(found, /^features: not all groups have the bucket's fold/);
});

for (const [end, first] of [["closed", 1], ["ended", 3]] as const) {
  Deno.test(`the checker finds a feed that drops "${end}" during a delivery`, async () => {
    const { deliver } = Feed.prototype;
    Feed.prototype.deliver = function (event) {
      const isDelivering = this.batchFrom(event.from - 1, Infinity) !== undefined;
      if (!isDelivering || !event[end]) deliver.call(this, event);
    };
    try {
      const found = await noticed(() => {}, { features: ["audience"], faults: [], first });
      assert.match(found, /doesn't learn of the end/);
    } finally {
      Feed.prototype.deliver = deliver;
    }
  });
}
