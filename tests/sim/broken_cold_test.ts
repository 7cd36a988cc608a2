/** Tests that the checkers of the simulation find a bug in each of these cold tiers. */

import assert from "node:assert/strict";
import type { Group } from "../../group/mod.ts";
import { RangeRead } from "../../node/streams/streams.ts";
import type { ShardRuntime } from "../../node/runtime.ts";
import type { ByteParts, ColdStore } from "../../storage/cold/mod.ts";
import type { ColdPiece, GroupState } from "../../stream/mod.ts";
import type { ColdPlan, Plan } from "./plan.ts";
import { simulate, type SimulationOptions } from "./simulation.ts";
import { Violation } from "./violation.ts";
import { WatchedStore } from "./watched_store.ts";

const SEEDS_MAX = 12;

/**
 * Runs seeds until one fails with a message that matches `meant`, and returns the message.
 *
 * @param first skips seeds that don't find the bug
 */
async function noticed(options: SimulationOptions, meant = /./, first = 1): Promise<string> {
  let message = "nobody";
  for (let seed = first; seed <= SEEDS_MAX; seed++) {
    const { failure } = await simulate(seed, { nodes: 3, ...options });
    if (failure === undefined) continue;
    assert.ok(failure instanceof Violation, String(failure.stack));
    message = failure.message;
    if (meant.test(message)) break;
  }
  return message;
}

/** Only a few faults, but a lot of work for the cold tier. */
function busy(kind: ColdPlan["kind"], more: Partial<ColdPlan> = {}): (plan: Plan) => Plan {
  return (plan) => {
    const { cluster } = plan;
    assert.ok(cluster !== undefined);
    return {
      ...plan,
      fsync: true,
      thinkMsMax: 10,
      publishers: 0,
      cluster: { ...cluster, memory: false, faults: ["transfer", "kill", "transfer", "kill"] },
      cold: {
        kind,
        flushIntervalMs: 50,
        flushMinHotBytes: 256,
        flushMaxBytes: 1024,
        flushesMax: 4,
        hotBytesPerGroupMax: 1 << 26,
        keepsMs: 2_000,
        cacheBytesMax: 0,
        timing: { sweepMs: 200, listMs: 500, mergeMs: 200, mergePauseMs: 20, underWayMs: 1_000 },
        latencyMsMax: 50,
        faults: [],
        sweepsOut: false,
        ...more,
      },
    };
  };
}

/** A store whose `put()` returns before the object is stored. */
class HastyStore extends WatchedStore {
  constructor(store: ColdStore) {
    super(store, { put() {}, deleted() {} });
  }

  override async put(key: string, size: number, parts: ByteParts): Promise<void> {
    const copies: Uint8Array[] = [];
    for await (const part of parts) copies.push(part.slice());
    this.inner.put(key, size, copies).catch(() => {});
  }
}

Deno.test("the checkers find a flusher that commits before it has uploaded", async () => {
  const onStore = (_: unknown, store: ColdStore) => new HastyStore(store);
  assert.match(await noticed({ plan: busy("shared"), onStore }), /^objects: flush refers to/);
});

Deno.test("the checkers find a replica that unpins an object before its copy is durable", async () => {
  const onStore = (_: unknown, store: ColdStore) => new HastyStore(store);
  assert.match(await noticed({ plan: busy("own"), onStore }), /^objects: node \d unpins/);
});

for (const kind of ["shared", "own"] as const) {
  Deno.test(`the checkers find a sweeper that deletes without condemning (${kind})`, async () => {
    const onGroup = (group: Group) => {
      const propose = group.propose.bind(group);
      group.propose = (command, done) => {
        if (command.type !== "condemn") return propose(command, done);
        propose({ type: "touch", keys: [] }, (answer) => done("ok" in answer ? DONE : answer));
      };
      believeAllCondemned(group.state);
    };
    // During a flush, the log may refer to the deleted object. Another check would notice that
    // first.
    const words = /has not condemned it/;
    const first = kind === "shared" ? 3 : 1;
    assert.match(await noticed({ plan: busy(kind), onGroup }, words, first), words);
  });
}

const DONE = { ok: "done" } as const;

/** `isCondemned()` returns true for every number, except while the state applies an entry. */
function believeAllCondemned(state: GroupState): void {
  const { objects } = state.cold;
  const apply = state.apply.bind(state);
  const isCondemned = objects.isCondemned.bind(objects);
  let applies = false;
  state.apply = (...entry) => {
    applies = true;
    const outcome = apply(...entry);
    applies = false;
    return outcome;
  };
  objects.isCondemned = (number) => !applies || isCondemned(number);
}

Deno.test("the checkers find a sweeper that deletes used objects", async () => {
  const onGroup = ({ state }: Group) => {
    state.cold.unreferenced = () => [...state.cold.objects.all()];
  };
  assert.match(
    await noticed({ plan: busy("shared"), onGroup }),
    /^objects: .*, and the log refers to it/,
  );
});

Deno.test("the checkers find a reader that returns shifted bytes", async () => {
  const shifted = (piece: ColdPiece): ColdPiece => ({ ...piece, at: Math.max(0, piece.at - 1) });
  const onGroup = ({ state }: Group) => {
    const read = state.read.bind(state);
    state.read = (...asked) => {
      const found = read(...asked);
      if (!("cold" in found) || found.cold === undefined) return found;
      const pieces = found.cold.pieces.map((piece) => "slab" in piece ? piece : shifted(piece));
      return { ...found, cold: { ...found.cold, pieces } };
    };
  };
  assert.match(await noticed({ plan: busy("shared"), onGroup }), /^ledger: /);
});

Deno.test("the checkers find a sweeper that does nothing", async () => {
  const onGroup = ({ state }: Group) => {
    state.cold.unreferenced = () => [];
  };
  const plan = (drawn: Plan) =>
    busy("shared", { sweepsOut: true })({ ...drawn, variesParking: false });
  assert.match(await noticed({ plan, onGroup }, /./, 2), /^orphans: /);
});

/** Publishes snapshots, with a lot of work for the cold tier. */
function publishing(plan: Plan): Plan {
  return { ...busy("shared")(plan), publishers: 2, bodyBytesMax: 300 };
}

Deno.test("the checkers find a node that acknowledges a snapshot without publishing it", async () => {
  const onUp = ({ snapshots }: ShardRuntime) => {
    const publish = snapshots.publish.bind(snapshots);
    let count = 0;
    snapshots.publish = async (publication) => {
      if (++count % 3 > 0) return await publish(publication);
      const found = await snapshots.find(publication.key, undefined, false);
      if (!("facts" in found) || found.facts === undefined) return await publish(publication);
      return { ok: "published", facts: found.facts, repeated: false };
    };
  };
  assert.match(await noticed({ plan: publishing, onUp }), /^snapshots: .* was found, after/);
});

Deno.test("the checkers find a range read that returns two messages as one", async () => {
  const onUp = ({ streams }: ShardRuntime) => {
    const begin = streams.beginRangeRead.bind(streams);
    streams.beginRangeRead = async (request) => {
      const begun = await begin(request);
      if (!(begun instanceof RangeRead)) return begun;
      const next = begun.next.bind(begun);
      begun.next = async () => {
        const stretch = await next();
        return "ends" in stretch ? { ...stretch, ends: stretch.ends.slice(1) } : stretch;
      };
      return begun;
    };
  };
  assert.match(await noticed({ plan: publishing, onUp }), /^snapshots: .* messages end at/);
});
