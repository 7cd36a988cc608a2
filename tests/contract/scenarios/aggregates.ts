/** A load returns the state of all messages, or fails. */

import assert from "node:assert/strict";
import { pass } from "../faults.ts";
import { writes } from "../network.ts";
import { type Context, forEach, type Scenario } from "../scenario.ts";
import { OFFSET_ZERO } from "../server.ts";

const stateOf = (seen: string[], version = 1) => ({ version, seen });

/** A stream has the messages `a`, `b` and `c`. Each state is stored after `count` of them. */
interface Stored {
  readonly count: number;
  readonly version?: number;
}

const STARTS: Record<string, { snapshot?: Stored; checkpoint?: Stored; seen: string[] }> = {
  "the first message": { seen: ["a", "b", "c"] },
  "the checkpoint": { checkpoint: { count: 2 }, seen: ["checkpoint", "c"] },
  "a checkpoint at the end": { checkpoint: { count: 3 }, seen: ["checkpoint"] },
  "the snapshot": { snapshot: { count: 1 }, seen: ["snapshot", "b", "c"] },
  "a snapshot at offset 0": { snapshot: { count: 0 }, seen: ["snapshot", "a", "b", "c"] },
  "a snapshot at the end": { snapshot: { count: 3 }, seen: ["snapshot"] },
  "the first message if it rejects the checkpoint": {
    checkpoint: { count: 3, version: 0 },
    seen: ["a", "b", "c"],
  },
  "the snapshot if it rejects the checkpoint": {
    snapshot: { count: 1 },
    checkpoint: { count: 2, version: 0 },
    seen: ["snapshot", "b", "c"],
  },
  "a checkpoint after an outdated snapshot": {
    snapshot: { count: 1, version: 0 },
    checkpoint: { count: 2 },
    seen: ["checkpoint", "c"],
  },
};

/** Each spoils a stream whose only message ends at `end`. */
const FAILURES: Record<string, [string, (context: Context, end: string) => Promise<unknown>]> = {
  "it rejects the snapshot": [
    "snapshot_rejected",
    ({ server, stream }, end) => server.put(`${stream}/snapshot/${end}`, stateOf([], 0)),
  ],
  "retention has emptied the stream": [
    "messages_skipped",
    ({ server, stream }) => server.expire(stream),
  ],
  "retention has cut the beginning": [
    "messages_skipped",
    ({ server, stream }) => server.expire(stream).then(() => server.append(stream, "b")),
  ],
  "an empty snapshot has deleted messages": [
    "messages_skipped",
    ({ server, stream }, end) => server.publishEmpty(stream, end),
  ],
  "the stream is missing": ["stream_not_found", ({ server, stream }) => server.delete(stream)],
};

export const AGGREGATES: Scenario[] = [
  ...forEach(STARTS, (start, { seen, ...states }) => ({
    name: `a load begins at ${start}, and saves nothing`,
    needs: ["aggregates"],
    everyRuntime: start === "the first message if it rejects the checkpoint",
    async run({ client, network, server, stream }) {
      const ends = await server.create(stream, ["a", "b", "c"]);
      for (const [kind, { count, version }] of Object.entries(states)) {
        await server.put(
          `${stream}/${kind}/${ends[count - 1] ?? OFFSET_ZERO}`,
          stateOf([kind], version),
        );
      }
      const saves = Object.assign(network.inject(writes, pass), { isOptional: true });
      const incarnation = await server.incarnation(stream);
      // The second load shows that the reducer hasn't changed the initial state.
      for (const _ of [1, 2]) {
        const loaded = await client.run({ op: "load", stream });
        assert.deepEqual(loaded, { state: stateOf(seen), offset: ends[2], incarnation });
      }
      saves.assertCount(0);
    },
  })),
  ...forEach({ open: false, closed: true }, (kind, isClosed) => ({
    name: `an empty stream that is ${kind} has the initial state`,
    needs: ["aggregates"],
    async run({ client, server, stream }) {
      await server.create(stream);
      if (isClosed) await server.close(stream);
      const incarnation = await server.incarnation(stream);
      const loaded = await client.run({ op: "load", stream });
      assert.deepEqual(loaded, { state: stateOf([]), offset: OFFSET_ZERO, incarnation });
    },
  })),
  ...forEach(FAILURES, (why, [code, spoil]) => ({
    name: `a load fails if ${why}`,
    needs: ["aggregates"],
    async run(context) {
      const { client, server, stream } = context;
      const [end = ""] = await server.create(stream, ["a"]);
      await spoil(context, end);
      await client.start({ op: "load", stream }).fails({ code });
    },
  })),
];
